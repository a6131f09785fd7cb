import { ifIntact } from '../../base/machine-failure.ts'
import type { Batch } from '../../records/batch.ts'
import { HASH_NAMES, type HashName, partitionByHash } from './key-hashes.ts'

/** The keys of so many partitions that have records are looked at. */
export const SAMPLED_PARTITIONS = 32
/** The partitions share so many records. One busy key may have most of them. */
const SAMPLED_RECORDS = 2048
/** Keys prove a hash only if chance would fit them as well in one of 2^10 samples at most. */
const PROOF_BITS = 10
/** A few keys in the wrong partition do not disprove a hash. The growth of a topic moves at least half of them. */
const MIN_EXPLAINED_SHARE = 0.75

export interface SampledKey {
  readonly key: Uint8Array
  readonly partition: number
  /** The time of the key's last record there. */
  timestamp: bigint
}

/** What the keys of a topic say about its producers. */
export interface KeyEvidence {
  /** The hashes that put the keys where they are, in the order of preference. A small sample may fit several. */
  readonly explaining: readonly HashName[]
  /**
   * The hash that enough keys show to be the producers'. If no hash explains the sample, the topic has probably grown, and its
   * newest keys decide.
   */
  readonly proven: HashName | undefined
}

/** Which records of a partition a batch is of. */
export type LogEnd = 'first' | 'last'

/**
 * The distinct keys of the last records of some partitions of a topic. A few busy keys may fit several hashes, or those records
 * may have no keys. The first records of the highest partition then decide, because they are from after the topic's last growth.
 */
export class KeySample {
  /** How many of its records a partition contributes. */
  readonly recordsPerPartition: number
  readonly #partitions: number
  readonly #keys = { first: new Map<string, SampledKey>(), last: new Map<string, SampledKey>() }
  readonly #counts = new Map<string, number>()

  constructor(partitions: number) {
    this.#partitions = partitions
    this.recordsPerPartition = Math.ceil(SAMPLED_RECORDS / Math.min(partitions, SAMPLED_PARTITIONS))
  }

  get isEmpty(): boolean {
    return this.#keys.first.size === 0 && this.#keys.last.size === 0
  }

  /** All sampled keys, the newest first. A key occurs once for each partition and end that has it. */
  get keys(): readonly SampledKey[] {
    return newestFirst([...this.#keys.last.values(), ...this.#keys.first.values()])
  }

  /** Whether the last keys leave a choice among the hashes, or are too few to prove theirs. */
  get needsFirstKeys(): boolean {
    const { explaining, proven } = this.#evidenceOf('last', 'murmur2')
    return explaining.length > (proven === undefined ? 0 : 1)
  }

  /** Takes the keys of a batch, and returns whether its partition should give more. A damaged batch shows nothing. */
  add(partition: number, end: LogEnd, batch: Batch): boolean {
    const [keys, part] = [this.#keys[end], `${partition} ${end}`]
    let left = this.#counts.get(part) ?? this.recordsPerPartition
    ifIntact(() => {
      if (batch.isControl || !batch.isValid()) return
      for (const { key, timestamp } of batch.records()) {
        // librdkafka spreads empty keys at random.
        if (key === null || key.length === 0) continue
        const own = Buffer.from(key)
        const name = `${partition} ${own.toString('latin1')}`
        left -= Number(!keys.has(name))
        keys.set(name, { key: own, partition, timestamp })
        if (left <= 0) return
      }
    })
    this.#counts.set(part, left)
    return left > 0
  }

  /** @param preferred goes first among the hashes that explain the keys equally well */
  evidence(preferred: HashName): KeyEvidence {
    const first = this.#evidenceOf('first', preferred)
    if (this.#keys.last.size === 0) return first
    const last = this.#evidenceOf('last', preferred)
    const explaining = last.explaining.filter((name) => first.explaining.includes(name))
    if (explaining.length === 0) return last
    const { size } = new Set([...this.#keys.last.keys(), ...this.#keys.first.keys()])
    return { explaining, proven: this.#isProof(size) ? explaining[0] : undefined }
  }

  /** Whether so many keys that all fit a hash prove it. One key fits a wrong hash as often as it hits any one partition. */
  #isProof(keyCount: number): boolean {
    return keyCount * Math.log2(this.#partitions) >= PROOF_BITS
  }

  /** Every hash explains an end without keys. */
  #evidenceOf(end: LogEnd, preferred: HashName): KeyEvidence {
    const keys = newestFirst([...this.#keys[end].values()])
    const bitsPerKey = Math.log2(this.#partitions)
    const scores = [...new Set([preferred, ...HASH_NAMES])].map((name) => {
      const hits = keys.map(
        ({ key, partition }) => partitionByHash(name, key, this.#partitions) === partition,
      )
      return { name, hitCount: hits.filter(Boolean).length, newestCount: hits.indexOf(false) }
    })
    const exact = scores.filter(({ hitCount }) => hitCount === keys.length)
    const close = scores.filter(
      ({ hitCount }) =>
        hitCount >= MIN_EXPLAINED_SHARE * keys.length &&
        hitCount * bitsPerKey - bitsOfChoice(keys.length, keys.length - hitCount) >= PROOF_BITS,
    )
    const newest = scores.find(({ newestCount }) => this.#isProof(newestCount))
    const explaining = (exact.length > 0 ? exact : close).map(({ name }) => name)
    const [best = newest?.name] = explaining
    return { explaining, proven: this.#isProof(keys.length) ? best : undefined }
  }
}

function newestFirst(keys: readonly SampledKey[]): SampledKey[] {
  return keys.toSorted((a, b) => Number(b.timestamp - a.timestamp))
}

/** The logarithm of the number of ways in which some of the keys can be the missed ones. */
function bitsOfChoice(count: number, missed: number): number {
  let bits = 0
  for (let index = 0; index < missed; index++) bits += Math.log2((count - index) / (index + 1))
  return bits
}

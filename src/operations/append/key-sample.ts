/**
 * Infers which hash a topic's producers use, from a sample of the keys that the topic already has,
 * so that an append can put new keys where those producers would. A hash explains the sample if it
 * maps the keys to the partitions that they are in. It is proven if there are enough keys to rule
 * out chance. operations/append/partition-chooser.ts uses the result.
 */
import { ifIntact } from '../../base/machine-failure.ts'
import type { Batch } from '../../records/batch.ts'
import { HASH_NAMES, type HashName, partitionByHash } from './key-hashes.ts'

/** The largest number of non-empty partitions that are sampled. */
export const SAMPLED_PARTITIONS = 32
/**
 * The number of records to sample, divided among the partitions. It is large because one busy key
 * may have most of them.
 */
const SAMPLED_RECORDS = 2048
/** The keys prove a hash only if at most one in 2^10 random samples would fit it as well. */
const PROOF_BITS = 10
/**
 * The share of the keys that a hash must place correctly to explain the sample. A few keys in the
 * wrong partition do not disprove a hash, whereas adding partitions to a topic moves at least half
 * of them.
 */
const MIN_EXPLAINED_SHARE = 0.75

export interface SampledKey {
  readonly key: Uint8Array
  readonly partition: number
  /** The timestamp of the key's last sampled record in that partition. */
  timestamp: bigint
}

/** The conclusions from a sample of a topic's keys about the hash of its producers. */
export interface KeyEvidence {
  /**
   * The hashes that map the keys to the partitions that they are in, in the order of preference. A
   * small sample may fit several.
   */
  readonly explaining: readonly HashName[]
  /**
   * The hash that enough keys show to be the producers', or undefined if there is none. If no hash
   * explains the whole sample, the topic has probably gained partitions, and a hash that fits
   * enough of the newest keys counts as proven.
   */
  readonly proven: HashName | undefined
}

/** The end of a partition from which a batch is sampled: its first records or its last ones. */
export type SampledEnd = 'first' | 'last'

/**
 * Collects the distinct keys of the last records in some partitions of a topic. That may not be
 * enough, because a few busy keys can fit several hashes, or those records may have no keys. The
 * first records of the highest partition are then sampled too, because they were written after the
 * topic last gained partitions.
 */
export class KeySample {
  /**
   * The number of records to read from each partition, and the largest number of distinct keys to
   * take from one end of it.
   */
  readonly recordsPerPartition: number
  readonly #partitions: number
  readonly #keys = { first: new Map<string, SampledKey>(), last: new Map<string, SampledKey>() }
  /** The number of keys that may still be taken, by partition and end. */
  readonly #keysLeft = new Map<string, number>()

  constructor(partitions: number) {
    this.#partitions = partitions
    this.recordsPerPartition = Math.ceil(SAMPLED_RECORDS / Math.min(partitions, SAMPLED_PARTITIONS))
  }

  get isEmpty(): boolean {
    return this.#keys.first.size === 0 && this.#keys.last.size === 0
  }

  /**
   * All sampled keys, the newest first. A key occurs once for each partition and end in which it
   * was found.
   */
  get keys(): readonly SampledKey[] {
    return newestFirst([...this.#keys.last.values(), ...this.#keys.first.values()])
  }

  /**
   * Whether the first records must be sampled too, because the last keys fit several hashes, or are
   * too few to prove the one that they fit.
   */
  get needsFirstKeys(): boolean {
    const { explaining, proven } = this.#evidenceOf('last', 'murmur2')
    // A proven hash may be the only one that fits. Without a proof, even one fitting hash needs
    // more keys.
    return explaining.length > (proven === undefined ? 0 : 1)
  }

  /**
   * Adds the keys of a batch, and returns whether more batches from this end of the partition are
   * wanted. A damaged batch is ignored.
   */
  add(partition: number, end: SampledEnd, batch: Batch): boolean {
    const [keys, part] = [this.#keys[end], `${partition} ${end}`]
    let left = this.#keysLeft.get(part) ?? this.recordsPerPartition
    ifIntact(() => {
      if (batch.isControl || !batch.isValid()) return
      for (const { key, timestamp } of batch.records()) {
        // An empty key says nothing about the hash, because librdkafka spreads such records at
        // random.
        if (key === null || key.length === 0) continue
        const own = Buffer.from(key)
        const name = `${partition} ${own.toString('latin1')}`
        left -= Number(!keys.has(name))
        keys.set(name, { key: own, partition, timestamp })
        if (left <= 0) return
      }
    })
    this.#keysLeft.set(part, left)
    return left > 0
  }

  /**
   * Evaluates the keys of both ends together.
   * @param preferred the hash that goes first among those that explain the keys equally well
   */
  evidence(preferred: HashName): KeyEvidence {
    const first = this.#evidenceOf('first', preferred)
    if (this.#keys.last.size === 0) return first
    const last = this.#evidenceOf('last', preferred)
    const explaining = last.explaining.filter((name) => first.explaining.includes(name))
    // If no hash fits both ends, the last records decide, because they show the present producers.
    if (explaining.length === 0) return last
    const { size } = new Set([...this.#keys.last.keys(), ...this.#keys.first.keys()])
    return { explaining, proven: this.#isProof(size) ? explaining[0] : undefined }
  }

  /**
   * Returns whether `keyCount` keys that all fit a hash prove it. One key fits a wrong hash with a
   * probability of one in the number of partitions.
   */
  #isProof(keyCount: number): boolean {
    return keyCount * Math.log2(this.#partitions) >= PROOF_BITS
  }

  /**
   * Evaluates the keys of one end. If it has no keys, every hash explains it, and none is proven.
   */
  #evidenceOf(end: SampledEnd, preferred: HashName): KeyEvidence {
    const keys = newestFirst([...this.#keys[end].values()])
    const bitsPerKey = Math.log2(this.#partitions)
    // For each hash, `hitCount` is the number of keys that it places correctly, and `newestCount`
    // the number of newest keys before its first miss, or -1 if it misses none.
    const scores = [...new Set([preferred, ...HASH_NAMES])].map((name) => {
      const hits = keys.map(
        ({ key, partition }) => partitionByHash(name, key, this.#partitions) === partition,
      )
      return { name, hitCount: hits.filter(Boolean).length, newestCount: hits.indexOf(false) }
    })
    const exactHashes = scores.filter(({ hitCount }) => hitCount === keys.length)
    // A hash that misses a few keys still explains the sample if its hits are too many for chance.
    const closeHashes = scores.filter(
      ({ hitCount }) =>
        hitCount >= MIN_EXPLAINED_SHARE * keys.length &&
        hitCount * bitsPerKey - bitsOfChoice(keys.length, keys.length - hitCount) >= PROOF_BITS,
    )
    // If no hash explains the sample, one that fits enough of the newest keys is taken, as after
    // the topic has gained partitions.
    const hashOfNewest = scores.find(({ newestCount }) => this.#isProof(newestCount))
    const explaining = (exactHashes.length > 0 ? exactHashes : closeHashes).map(({ name }) => name)
    const [best = hashOfNewest?.name] = explaining
    return { explaining, proven: this.#isProof(keys.length) ? best : undefined }
  }
}

function newestFirst(keys: readonly SampledKey[]): SampledKey[] {
  return keys.toSorted((a, b) => Number(b.timestamp - a.timestamp))
}

/**
 * Returns log2 of the binomial coefficient, which is the number of ways to choose the `missed` keys
 * among `count`. A hash that misses some keys loses that many bits of evidence.
 */
function bitsOfChoice(count: number, missed: number): number {
  let bits = 0
  for (let index = 0; index < missed; index++) bits += Math.log2((count - index) / (index + 1))
  return bits
}

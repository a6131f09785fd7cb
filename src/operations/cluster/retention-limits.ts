import { hasPolicy } from '../../internal-topics/placement/destination-configs.ts'
import { timestampText } from '../../sources/scan/segment-age.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import type { Extent } from './input-survey.ts'

const DAY_MS = 86_400_000n
/** A user who may not see the configs of a topic must expect the shortest retention that `log.retention.hours` can set. */
const SHORTEST_RETENTION_MS = 3_600_000n

/** A limit of retention that records are beyond. */
export interface Excess {
  readonly name: 'retention.ms' | 'retention.bytes'
  readonly value: string
  /** It follows "because". */
  readonly reason: string
}

/** Finds the records of one input that the retention of a topic would delete as soon as they have arrived. */
export class RetentionLimits {
  /** Negative for no limit. */
  readonly #retentionMs: bigint
  readonly #retentionBytes: number
  readonly #now: () => bigint
  #bytesLeft: number

  /**
   * @param all the configs of the topic, as far as they are known
   * @param ignored the limits of these names are not judged
   * @param partitions how many partitions share the bytes; Infinity if their size is not judged
   */
  constructor(
    all: ConfigProperties,
    ignored: ConfigProperties,
    partitions: number,
    now: () => bigint,
  ) {
    const configs = { ...all, ...Object.fromEntries(Object.keys(ignored).map((it) => [it, '-1'])) }
    const deletes = hasPolicy(configs, 'delete')
    const keepsTimestamps = configs['message.timestamp.type'] !== 'LogAppendTime'
    const retentionMs = BigInt(configs['retention.ms'] ?? SHORTEST_RETENTION_MS)
    this.#retentionMs = deletes && keepsTimestamps ? retentionMs : -1n
    this.#retentionBytes = deletes ? Number(configs['retention.bytes'] ?? -1) : -1
    this.#bytesLeft =
      this.#retentionBytes < 0 || partitions === Infinity
        ? Infinity
        : this.#retentionBytes * partitions
    this.#now = now
  }

  /** A record is old if it has expired, or will within this time: a day, and at most a tenth of the limit. */
  get marginMs(): bigint {
    return this.#retentionMs / 10n < DAY_MS ? this.#retentionMs / 10n : DAY_MS
  }

  /** Earlier timestamps are old. It is not positive if retention ignores the age. */
  get oldBefore(): bigint {
    return this.#retentionMs < 0n ? 0n : this.#now() - this.#retentionMs + this.marginMs
  }

  /** Takes each record once. */
  findExcess({ oldestTime, bytes }: Extent): Excess | undefined {
    return oldestTime < this.oldBefore ? this.excessOfOld(oldestTime) : this.findTooMany(bytes)
  }

  excessOfOld(timestamp: bigint): Excess {
    const reason = `a record is from ${timestampText(timestamp)}`
    return { name: 'retention.ms', value: String(this.#retentionMs), reason }
  }

  /** Takes each record once. */
  findTooMany(bytes: number): Excess | undefined {
    this.#bytesLeft -= bytes
    if (this.#bytesLeft >= 0) return undefined
    const value = String(this.#retentionBytes)
    return { name: 'retention.bytes', value, reason: 'the records take more bytes' }
  }
}

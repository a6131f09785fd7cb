import { hasPolicy } from '../../internal-topics/placement/destination-configs.ts'
import { timestampText } from '../../sources/scan/segment-age.ts'
import { type ConfigProperties, parseLogConfig } from '../../storage/index.ts'
import type { Extent } from './input-survey.ts'

const DAY_MS = 86_400_000n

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
   * @param configs those of the topic; Kafka's default stands in for an unknown one
   * @param partitions how many partitions share the bytes; Infinity if their size is not judged
   */
  constructor(configs: ConfigProperties, partitions: number, now: () => bigint) {
    const deletes = hasPolicy(configs, 'delete')
    const keepsTimestamps = configs['message.timestamp.type'] !== 'LogAppendTime'
    const retentionMs = BigInt(configs['retention.ms'] ?? parseLogConfig({}).retentionMs)
    this.#retentionMs = deletes && keepsTimestamps ? retentionMs : -1n
    this.#retentionBytes = deletes ? Number(configs['retention.bytes'] ?? -1) : -1
    this.#bytesLeft =
      this.#retentionBytes < 0 || partitions === Infinity
        ? Infinity
        : this.#retentionBytes * partitions
    this.#now = now
  }

  /** Takes each record once. */
  findExcess({ oldestTime, bytes }: Extent): Excess | undefined {
    return this.#findOld(oldestTime) ?? this.#findTooMany(bytes)
  }

  /** A record is old if it has expired, or will within a day and a tenth of its time. */
  #findOld(timestamp: bigint): Excess | undefined {
    const retentionMs = this.#retentionMs
    const marginMs = retentionMs / 10n < DAY_MS ? retentionMs / 10n : DAY_MS
    if (retentionMs < 0n || timestamp >= this.#now() - retentionMs + marginMs) return undefined
    const reason = `a record is from ${timestampText(timestamp)}`
    return { name: 'retention.ms', value: String(retentionMs), reason }
  }

  #findTooMany(bytes: number): Excess | undefined {
    this.#bytesLeft -= bytes
    if (this.#bytesLeft >= 0) return undefined
    const value = String(this.#retentionBytes)
    return { name: 'retention.bytes', value, reason: 'the records take more bytes' }
  }
}

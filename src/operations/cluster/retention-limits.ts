import { hasPolicy } from '../../internal-topics/placement/destination-configs.ts'
import type { InputRows } from '../../records/input-table.ts'
import { timestampText } from '../../sources/scan/segment-age.ts'
import { type ConfigProperties, parseLogConfig } from '../../storage/index.ts'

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

  get isUnlimited(): boolean {
    return this.#retentionMs < 0n && this.#bytesLeft === Infinity
  }

  /** Takes each row once. */
  findExcess(rows: InputRows): Excess | undefined {
    return this.#findOld(rows) ?? this.#findTooMany(rows)
  }

  /**
   * A record is old if it has expired, or will within a day and a tenth of its time. One without a timestamp of its own gets the
   * present or the time that the user has named, and is never old.
   */
  #findOld({ table, start, end }: InputRows): Excess | undefined {
    const retentionMs = this.#retentionMs
    if (retentionMs < 0n || table.isUniform) return undefined
    const marginMs = retentionMs / 10n < DAY_MS ? retentionMs / 10n : DAY_MS
    const oldest = this.#now() - retentionMs + marginMs
    for (let row = start; row < end; row++) {
      const timestamp = table.timestampOf(row)
      if (timestamp === undefined || timestamp >= oldest || timestamp < 0n) continue
      const reason = `a record is from ${timestampText(timestamp)}`
      return { name: 'retention.ms', value: String(retentionMs), reason }
    }
    return undefined
  }

  #findTooMany({ table, start, end }: InputRows): Excess | undefined {
    if (this.#bytesLeft === Infinity) return undefined
    for (let row = start; row < end; row++) this.#bytesLeft -= table.fieldsSize(row)
    if (this.#bytesLeft >= 0) return undefined
    const value = String(this.#retentionBytes)
    return { name: 'retention.bytes', value, reason: 'the records take more bytes' }
  }
}

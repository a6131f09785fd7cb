import { type ConfigProperties, parseLogConfig, parsePartitionFolder } from '../../storage/index.ts'
import type { PartitionTotals } from '../append/sink.ts'

const DAY_MS = 86_400_000n
const RESTORE = '"kafkats restore DIR --bootstrap-server HOST:PORT"'

export interface CopyNoteOptions {
  readonly topic: string
  /** The effective configs of the topic; undefined if the user may not see them. */
  readonly configs: ConfigProperties | undefined
  readonly isSourceCompacted: boolean
  readonly nowMs: bigint
}

/** Finds out how records that are produced to a topic fare differently there than where they came from. */
export class CopyNotes {
  readonly #options: CopyNoteOptions
  readonly #deletes: boolean
  readonly #retentionMs: bigint
  /** Records with an earlier timestamp have expired, or will within a day and a tenth of their time. */
  readonly #expiringBefore: bigint
  #from: string | undefined
  #fromPartition: number | undefined
  #movedCount = 0
  #expiringCount = 0

  constructor(options: CopyNoteOptions) {
    const { configs = {}, nowMs } = options
    const retentionMs = BigInt(configs['retention.ms'] ?? parseLogConfig({}).retentionMs)
    const marginMs = retentionMs / 10n < DAY_MS ? retentionMs / 10n : DAY_MS
    const keepsTimestamps = configs['message.timestamp.type'] !== 'LogAppendTime'
    this.#options = options
    this.#retentionMs = retentionMs
    this.#deletes = configs['cleanup.policy']?.includes('delete') ?? true
    this.#expiringBefore =
      this.#deletes && keepsTimestamps && retentionMs >= 0n ? nowMs - retentionMs + marginMs : 0n
  }

  /** @param to the partition that a partitioner chose; undefined if the user did */
  add(timestamp: bigint, from: string | undefined, to: number | undefined): void {
    if (timestamp < this.#expiringBefore && timestamp >= 0n) this.#expiringCount++
    if (from !== this.#from) {
      this.#from = from
      this.#fromPartition = parsePartitionFolder(from ?? '')?.partition
    }
    if (to !== undefined && to !== (this.#fromPartition ?? to)) this.#movedCount++
  }

  /** One sentence for each finding; none if nothing was appended. */
  notes(totals: readonly PartitionTotals[]): readonly string[] {
    if (totals.length === 0) return []
    const { topic, configs, isSourceCompacted } = this.#options
    const notes: string[] = []
    if (this.#movedCount > 0) {
      notes.push(
        `${recordsText(this.#movedCount)} changed partition; ${RESTORE} keeps the partitions of a log directory`,
      )
    }
    const prevents = (config: string): string =>
      `set ${config} on the topic now, and next time use --config or ${RESTORE}`
    if (this.#expiringCount > 0) {
      const has = configs === undefined ? `if ${topic} has the default` : `because ${topic} has`
      notes.push(
        `retention may soon delete ${recordsText(this.#expiringCount, 'old ')}, ${has} retention.ms=${this.#retentionMs}; ${prevents('retention.ms=-1')}`,
      )
    }
    const retentionBytes = Number(configs?.['retention.bytes'] ?? -1)
    if (
      this.#deletes &&
      retentionBytes >= 0 &&
      totals.some(({ bytes }) => bytes > retentionBytes)
    ) {
      notes.push(
        `retention may soon delete records, because they exceed retention.bytes=${retentionBytes} of ${topic}; ${prevents('retention.bytes=-1')}`,
      )
    }
    if (isSourceCompacted && configs?.['cleanup.policy'] === 'delete' && this.#retentionMs >= 0n) {
      notes.push(
        `the source is compacted, but ${topic} deletes records by their age; ${prevents('cleanup.policy=compact')}`,
      )
    }
    return notes
  }
}

function recordsText(count: number, adjective = ''): string {
  return `${count} ${adjective}${count === 1 ? 'record' : 'records'}`
}

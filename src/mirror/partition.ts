import { basename } from 'node:path'
import { type LeaderRange, PartitionCopy } from '../client/replica-fetcher/partition-copy.ts'
import type { PartitionData } from '../protocol/messages/fetch-response.ts'
import { batchesIn } from '../records/batches.ts'
import { copyAside } from '../server/adopt/copy-partition.ts'
import { batchFrom, type Log } from '../storage/index.ts'
import type { Deletions } from './deletions.ts'
import { fillGap } from './gap.ts'

interface MirrorCopyOptions {
  readonly topic: string
  readonly partition: number
  readonly topicId: string
  readonly log: Log
  readonly deletions: Deletions
  readonly onNote: (text: string) => void
  /** Called with the number of offsets that the copy had, and removed because the cluster has deleted them. */
  readonly onRemoved: (offsetCount: bigint) => void
}

/** A partition of a mirror. Unlike a replica it sets aside what the cluster has lost, and can keep what the cluster deletes. */
export class MirrorCopy extends PartitionCopy {
  readonly #options: MirrorCopyOptions

  constructor(options: MirrorCopyOptions) {
    const { log, topicId, onNote } = options
    const name = `${options.topic}-${options.partition}`
    super({
      ...options,
      beforeTruncation: (offset) => {
        const { logEndOffset, segments } = log
        const first = segments.findLast(({ baseOffset }) => baseOffset <= offset) ?? segments[0]
        const fromSegment = first?.baseOffset ?? 0n
        const aside = copyAside(log.dir, log.dir, { topicId, link: false, fromSegment })
        onNote(
          `the cluster has lost offsets ${offset} to ${logEndOffset - 1n} of ${name}; the mirror keeps them in ${basename(aside)}`,
        )
      },
      onMissed: (offset, endOffset) => onNote(missedText(name, offset, endOffset)),
    })
    this.#options = options
  }

  override take(data: PartitionData): number {
    const { deletions } = this.#options
    const { records, logStartOffset = -1n } = data
    const key = `${this.topicId}/${this.partition}`
    const due = logStartOffset < 0n ? undefined : deletions.see(key, logStartOffset)
    if (this.#keepsRecords && Buffer.isBuffer(records)) {
      const taken = this.#takeEndOfBatch(records)
      if (taken > 0) return taken
    }
    return this.#countRemoved(() => super.take({ ...data, logStartOffset: due ?? -1n }))
  }

  override outOfRange(range: LeaderRange): void {
    const { log, name } = this
    const { onNote } = this.#options
    if (!this.#keepsRecords || range.logStartOffset <= log.logEndOffset) {
      this.#countRemoved(() => super.outOfRange(range))
      return
    }
    onNote(missedText(name, log.logEndOffset, range.logStartOffset))
    for (const offset of fillGap(log, range.logStartOffset)) {
      onNote(
        `the transaction from offset ${offset} of ${name} counts as aborted, because its end may be among those offsets`,
      )
    }
  }

  get #keepsRecords(): boolean {
    return this.#options.deletions.areKept && this.log.sizeInBytes > 0
  }

  /**
   * A gap ends at the leader's log start offset, which may lie inside a batch. Then only the rest of that batch is appended.
   * @returns the size of the whole batch, or 0 if the records do not begin with such a batch
   */
  #takeEndOfBatch(records: Buffer): number {
    const { log } = this
    const [first] = batchesIn(records)
    if (first === undefined || first.magic < 2) return 0
    if (first.baseOffset >= log.logEndOffset || first.lastOffset < log.logEndOffset) return 0
    first.ensureValid()
    log.appendAsFollower(batchFrom(first, log.logEndOffset).buffer)
    return first.sizeInBytes
  }

  #countRemoved<T>(change: () => T): T {
    const { logStartOffset, logEndOffset } = this.log
    const result = change()
    const end = this.log.logStartOffset < logEndOffset ? this.log.logStartOffset : logEndOffset
    if (end > logStartOffset) this.#options.onRemoved(end - logStartOffset)
    return result
  }
}

function missedText(name: string, offset: bigint, endOffset: bigint): string {
  return `the cluster deleted offsets ${offset} to ${endOffset - 1n} of ${name} before they were copied`
}

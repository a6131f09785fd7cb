import { closeAfter } from '../../base/close-after.ts'
import { InvalidArgumentError, InvalidInputError } from '../../base/errors.ts'
import { highest } from '../../base/collections/highest.ts'
import { NO_TIMESTAMP } from '../../records/batch.ts'
import { RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import { segmentBases } from '../../storage/index.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { doubtText, type LostMarker } from '../../sources/outcomes/lost-marker.ts'
import { TransactionOutcomes } from '../../sources/outcomes/transaction-outcomes.ts'
import { undecidedText } from '../../read/transactions/committed-records.ts'
import { isBatchDamage } from '../../read/damage.ts'
import type { SelectedBatch } from '../../read/partition/listing-pass.ts'
import { partitionDirSource, type PartitionSource } from '../../read/partition-source.ts'
import { withRightNames } from '../../sources/scan/misnamed-segments.ts'
import { RecordCounts } from './record-counts.ts'
import type { RestoreDamage } from './result.ts'
import { type SourceBatch, sourceBatchOf } from '../copy/source-batch.ts'
import { damageIn } from './source-damage.ts'
import type { TopicNeeds } from './topic-needs.ts'
import type { OnPlanNote } from './plan-notes.ts'

/**
 * Receives the number of bytes of the source that were read, for the progress. The reader awaits
 * the result.
 */
export type OnRead = (bytes: number) => Promise<void> | undefined

export interface SourceLogOptions {
  readonly skipDamaged: boolean
  readonly untilTimestamp: bigint | undefined
  /**
   * The offsets of the source below which the records are to be counted, such as those that groups
   * have committed.
   */
  readonly positions: readonly bigint[]
  readonly needs: TopicNeeds
  readonly onRead: OnRead
  readonly onNote: OnPlanNote
}

/**
 * The records of one source partition that a restore sends. A first pass over the log decides which
 * they are, so that every later pass yields the same ones, even while a mirror appends.
 *
 * They are the records that a `read_committed` consumer would get if a broker started on this log.
 * That includes records above the checkpoint of the high watermark, which is some seconds old, and
 * those after a transaction that never ended.
 */
export class SourceLog {
  readonly path: PartitionPath
  readonly damage: RestoreDamage[]
  /** The offset after the last readable batch. */
  endOffset: bigint
  /**
   * The total size of all data batches, including those that are left out. `maxTimestamp` covers
   * the same batches.
   */
  sizeInBytes = 0
  maxTimestamp = NO_TIMESTAMP
  readonly #source: PartitionSource
  readonly #options: SourceLogOptions
  readonly #counts: RecordCounts
  readonly #transactions: TransactionOutcomes
  /** The last offsets of the batches whose checksums are right, and whose records cannot be read. */
  readonly #unreadable = new Set<bigint>()
  /**
   * The last offset and record count of the first batch, by which a later pass detects that the
   * start of the log has changed.
   */
  #head: string | undefined
  /**
   * The number of records in the batches of {@link sizeInBytes}, and their bytes without the batch
   * headers, because a restore may join batches.
   */
  readonly #stored = { records: 0, bytes: 0 }
  #totals: ReturnType<RecordCounts['totals']> | undefined

  private constructor(path: PartitionPath, options: SourceLogOptions) {
    this.path = path
    this.#source = partitionDirSource(path)
    this.#options = options
    this.#counts = new RecordCounts(options.positions)
    this.damage = damageIn(path, options.onNote)
    const { fs, dir } = path
    this.#transactions = new TransactionOutcomes({ ...path, fs: withRightNames(fs, dir) })
    this.endOffset = segmentBases(fs, dir)[0] ?? 0n
  }

  static async read(path: PartitionPath, options: SourceLogOptions): Promise<SourceLog> {
    const log = new SourceLog(path, options)
    await log.#firstPass()
    return log
  }

  get records(): number {
    return this.#totals?.records ?? 0
  }

  /**
   * Returns the number of records to restore below an offset of the source.
   * @param position one of {@link SourceLogOptions.positions}
   */
  recordsBelow(position: bigint): number {
    return this.#totals?.below.get(position) ?? 0
  }

  /**
   * Yields the records to restore in order, without the first `skipped`. Throws InvalidInputError
   * if the log has lost records since the first pass.
   */
  async *batches(skipped: number, onRead: OnRead): AsyncGenerator<SourceBatch, void> {
    const pass = await this.#source.open({ corrects: true, endOffset: this.endOffset })
    try {
      let isFirst = true
      for (let passed = 0; passed < this.records;) {
        const event = await pass.next()
        if (event === undefined || event.kind === 'tail') throw this.#sourceChangedError()
        if (event.kind !== 'batch' || this.#unreadable.has(event.batch.lastOffset)) continue
        const found = sourceBatchOf(event, this.#options.untilTimestamp)
        if (isFirst && headOf(found) !== this.#head) throw this.#sourceChangedError()
        isFirst = false
        if (found.count > 0 && this.#counts.has(found.batch)) {
          // This many of the batch's records lie beyond the first `skipped` ones.
          const rest = Math.min((passed += found.count) - skipped, found.count)
          if (rest === found.count) yield found
          else if (rest > 0)
            yield {
              ...found,
              count: rest,
              whole: undefined,
              records: () => [...found.records()].slice(-rest),
            }
        }
        await onRead(found.batch.sizeInBytes)
      }
    } finally {
      pass.close()
    }
  }

  async #firstPass(): Promise<void> {
    const { onRead, onNote } = this.#options
    const { name } = this.path
    await closeAfter(await this.#source.open({ corrects: true, control: true }), async (pass) => {
      for (let event = await pass.next(); event !== undefined; event = await pass.next()) {
        if (event.kind === 'tail') break
        if (event.kind === 'omission' && event.cause === 'overtaken')
          throw this.#sourceChangedError()
        if (event.kind === 'damage') this.#transactions.damaged()
        if (event.kind !== 'batch') continue
        this.#take(event)
        await onRead(event.batch.sizeInBytes)
      }
    })
    for (const marker of this.#transactions.lostAtEnd()) this.#endWithLostMarker(marker)
    for (const doubt of this.#transactions.doubts)
      onNote(doubtText(doubt, name), {
        name,
        ofSeveral: (names) =>
          `transactions in ${names} may have lost their markers, and count as ${doubt.countsAs}; "kafkats read" names their offsets`,
      })
    for (const { firstOffset } of this.#counts.openTransactions) {
      onNote(
        `the transaction that begins at offset ${firstOffset} of ${name} has not ended, so its records are left out; once later records are restored, they cannot be added`,
        {
          name,
          ofSeveral: (names) =>
            `transactions in ${names} have not ended, so their records are left out; once later records are restored, they cannot be added`,
        },
      )
    }
    this.#totals = this.#counts.totals()
    const { needs } = this.#options
    // The bytes of the restored records are estimated from their share of all stored records.
    const share = this.records / Math.max(1, this.#stored.records)
    needs.partitionBytes = Math.max(needs.partitionBytes, this.#stored.bytes * share)
  }

  /**
   * Accounts for one batch in the first pass: counts its records, and ends the transactions whose
   * markers it holds or follows. A batch whose records cannot be read becomes damage.
   */
  #take(event: SelectedBatch): void {
    const { batch } = event
    const { untilTimestamp, needs } = this.#options
    try {
      const found = batch.isControl ? undefined : sourceBatchOf(event, untilTimestamp)
      if (found !== undefined) needs.add(found)
      for (const marker of this.#transactions.lostBefore(batch))
        this.#endWithLostMarker(marker, batch.maxTimestamp)
      const ended = this.#transactions.observe(batch)
      this.endOffset = batch.lastOffset + 1n
      if (found !== undefined) {
        this.#head ??= headOf(found)
        this.#counts.add(found)
        this.sizeInBytes += batch.sizeInBytes
        this.#stored.records += batch.count ?? found.count
        this.#stored.bytes += Math.max(0, batch.sizeInBytes - RECORD_BATCH_OVERHEAD)
        this.maxTimestamp = highest(this.maxTimestamp, batch.maxTimestamp)
      }
      if (ended === undefined) return
      const isInTime = untilTimestamp === undefined || batch.maxTimestamp < untilTimestamp
      this.#counts.endTransaction(
        ended.producerId,
        ended.lastOffset,
        ended.outcome === 'commit' && isInTime,
      )
    } catch (error) {
      if (!isBatchDamage(error)) throw error
      this.#transactions.damaged()
      this.#unreadable.add(batch.lastOffset)
      this.damage.push({
        partition: this.path.name,
        firstOffset: this.endOffset,
        lastOffset: batch.lastOffset,
        message: error.message,
      })
    }
  }

  /**
   * Ends a transaction whose marker is lost, with the outcome that was inferred for it.
   * @param nextTimestamp the timestamp of the batch after the marker, which stands in for the
   * marker's own
   */
  #endWithLostMarker(marker: LostMarker, nextTimestamp?: bigint): void {
    const { producerId, firstOffset, lastOffset, outcome } = marker
    const { untilTimestamp: until, skipDamaged, onNote } = this.#options
    if (this.#transactions.isGuessed(marker) && !skipDamaged) {
      throw new InvalidArgumentError(undecidedText(this.path.displayPath, firstOffset), {
        hint: 'add the missing segments, or name the partition in its log directory; --skip-damaged restores the other records',
      })
    }
    const isInTime = until === undefined || (nextTimestamp ?? until) < until
    this.#counts.endTransaction(producerId, lastOffset, outcome === 'commit' && isInTime)
    if (outcome === 'abort') return
    const result = isInTime
      ? 'it may be incomplete'
      : 'the time of its commit is unknown, and it is left out'
    onNote(
      `the transaction that begins at offset ${firstOffset} of ${this.path.name} reaches into damage, so ${result}`,
      {
        name: this.path.name,
        ofSeveral: (names) => `transactions in ${names} reach into damage, so for each ${result}`,
      },
    )
  }

  #sourceChangedError(): InvalidInputError {
    return new InvalidInputError(
      `records were removed from ${this.path.displayPath} during the restore`,
      {
        hint: 'stop the mirror or the broker that writes there, or restore a copy of the directory',
      },
    )
  }
}

function headOf({ batch, count }: SourceBatch): string {
  return `${batch.lastOffset} ${count}`
}

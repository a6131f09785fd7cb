/**
 * The loop that every command uses to read a pass, which is one ordered walk over the selected
 * records of a partition. It hands records to the caller's callbacks, and turns damage into an
 * error or into an omission, which is a part that the answer lacks (sources/omission.ts).
 *
 * A pass delivers these events (`ReadEvent` in read/partition/listing-pass.ts):
 *
 * - Records come as a `batch`, as a `window` of many intact batches, or as a `piece`, which is the
 *   output that a worker thread has made of a byte range. A `cut` is the point before such a range.
 * - `passed` counts intact bytes that did not come as batches. It is only progress.
 * - `damage` has the error for bytes that are no intact batch. The event right after it says what
 *   the pass did about them: it has `skipped` the bytes, `corrected` a header field, or `doubted`
 *   the offsets of a batch that it still delivers.
 * - `tail` means that the log ends inside a batch.
 * - `gap` is a range of offsets without records, which need not be a loss.
 * - A `note` only informs the user, whereas an `omission` says that selected records are missing.
 *
 * Each callback that returns a boolean stops the loop with false. The callbacks whose names begin
 * with `take` receive records, so the loop also stops if their event comes and they are absent,
 * instead of dropping the records. An absent `onCut` or `onPassed` stops nothing.
 */
import { unlessAborted } from '../base/concurrency/unless-aborted.ts'
import { whileWaiting } from '../base/concurrency/while-waiting.ts'
import type { KafkatsError } from '../base/errors.ts'
import { isBatchDamage, knownBaseOffset } from './damage.ts'
import type { PieceCut, FinishedPiece } from './pieces/piece-cut.ts'
import type { ReadEvent, SelectedBatch, PartitionPass } from './partition/listing-pass.ts'
import type { PartitionSource } from './partition-source.ts'
import type { RecordWindow } from './selection/record-window.ts'
import { shellQuoted } from '../base/text/shell-quoted.ts'
import type { Omission } from '../sources/omission.ts'

/**
 * The loop yields to the event loop only after this many bytes of batches, because yielding costs
 * more than reading a small batch.
 */
const YIELD_AFTER_BYTES = 8 * 1024

export interface ConsumeOptions {
  /**
   * Whether to continue after damage, at the next valid batch, and report an omission instead of
   * throwing.
   */
  readonly skipDamaged: boolean
  /**
   * Whether the caller will continue when the log grows, so that an incomplete last batch is not
   * damage.
   */
  readonly follow?: boolean | undefined
  /**
   * Returns whether an incomplete last batch was left by a killed writer, and is to be taken as the
   * log end.
   */
  readonly isTorn?: ((error: KafkatsError) => boolean) | undefined
  /**
   * Receives each selected batch, and returns false to stop. Reading the batch's records throws if
   * they are damaged.
   */
  readonly take: (selected: SelectedBatch) => boolean | Promise<boolean>
  /**
   * Receives the records of many intact batches at once where the pass can offer that, and returns
   * false to stop.
   */
  readonly takeWindow?: ((window: RecordWindow) => boolean | Promise<boolean>) | undefined
  /**
   * Called before each piece, which is a byte range that a worker may read
   * (read/pieces/pieces.ts), whichever thread then reads it. It is called only if the
   * selection has an `output`, and returns false to stop.
   */
  readonly onCut?: ((cut: PieceCut) => boolean | Promise<boolean>) | undefined
  /** Receives the output that a worker has made of a piece, and returns false to stop. */
  readonly takePiece?: ((made: FinishedPiece) => boolean | Promise<boolean>) | undefined
  /**
   * Receives the number of bytes that the pass has gone through without delivering a batch, and
   * returns false to stop.
   */
  readonly onPassed?: ((bytes: number) => boolean) | undefined
  readonly onNote: (text: string) => void | Promise<void>
  readonly onOmission: (omission: Omission) => void | Promise<void>
  /**
   * Stops the loop even while the pass waits, as it does for a cluster whose request is being
   * retried.
   */
  readonly signal?: AbortSignal | undefined
  /**
   * Called when the pass has to wait, such as for a cluster's response, so that the output can be
   * flushed.
   */
  readonly onWait?: (() => Promise<void>) | undefined
  /** Lets the event loop handle signals and streams. It returns undefined if no pause is due. */
  readonly yieldToEventLoop: () => Promise<void> | undefined
}

/**
 * Reads a pass to its end. It throws at the first damage, and at an incomplete last batch unless a
 * writer is at work. With `skipDamaged` both become omissions. Lost offsets are always reported as
 * omissions, and never end the pass.
 *
 * @returns `end` at the log end, where more may come with `follow`; `done` after the last record of
 * the selection; `stopped` if a callback or the signal stopped it
 */
export async function consume(
  pass: PartitionPass,
  source: Pick<PartitionSource, 'isBeingWritten'>,
  options: ConsumeOptions,
): Promise<'end' | 'done' | 'stopped'> {
  const waitFor = whileWaiting(options.onWait)
  const { skipDamaged, take, takeWindow, onPassed, onNote, signal, yieldToEventLoop } = options
  const reportDamage = (text: string): void | Promise<void> =>
    options.onOmission({ cause: 'damaged', text })
  // The error of the last `damage` event, for the message of the `skipped`, `corrected` or
  // `doubted` event that follows it.
  let lastDamage: KafkatsError | undefined
  let unyieldedBytes = 0
  let isAfterBatch = false
  for (;;) {
    // A pass may be asked for a window only right after a batch or another window.
    const window: RecordWindow | undefined =
      isAfterBatch && takeWindow !== undefined ? pass.nextWindow() : undefined
    const found: ReturnType<PartitionPass['next']> = window
      ? { kind: 'window', window }
      : pass.next()
    // A pass over a directory answers synchronously, which saves an `await` for each event.
    const event: ReadEvent | undefined =
      found instanceof Promise ? await waitFor(unlessAborted(found, signal)) : found
    if (signal?.aborted === true) return 'stopped'
    if (event === undefined) return pass.isDone ? 'done' : 'end'
    isAfterBatch = event.kind === 'batch' || event.kind === 'window'
    switch (event.kind) {
      case 'window':
        // Without `takeWindow` no window is asked for, so the callback is present here.
        if ((await takeWindow?.(event.window)) !== true) return 'stopped'
        break
      case 'batch':
        try {
          const taken = take(event)
          if (!(typeof taken === 'boolean' ? taken : await taken)) return 'stopped'
        } catch (error) {
          // Records are decoded only when `take` reads them, so damage inside a batch is thrown
          // from there, and has no `damage` event.
          if (!isBatchDamage(error) || !skipDamaged) throw error
          const { batch, position, segment } = event
          await reportDamage(
            `skipped the batch at byte ${position} of ${segment}, offset ${knownBaseOffset(batch)}: ${error.message}`,
          )
        }
        unyieldedBytes += event.batch.sizeInBytes
        if (unyieldedBytes < YIELD_AFTER_BYTES) continue
        break
      case 'cut':
        if ((await options.onCut?.(event)) === false) return 'stopped'
        break
      case 'piece':
        // The pass has skipped the piece's records, so the loop cannot go on without `takePiece`.
        if ((await options.takePiece?.(event)) !== true) return 'stopped'
        break
      case 'passed':
        if (onPassed?.(event.bytes) === false) return 'stopped'
        break
      case 'note':
        await onNote(event.text)
        break
      case 'omission':
        await options.onOmission(event)
        break
      // A gap alone is nothing to report, because compaction leaves gaps too. Where offsets may be
      // lost, `LossWatch` (read/partition/loss-watch.ts) has already replaced the event by a note
      // or an omission.
      case 'gap':
        break
      case 'damage':
        if (!skipDamaged) throw event.error
        // The damage is reported at the next event, which says what became of the bytes.
        lastDamage = event.error
        break
      case 'skipped': {
        const { bytes, position, file, unproven } = event
        // `unproven` counts the records in the skipped bytes that can still be decoded.
        const records = unproven?.() ?? 0
        const dumpHint =
          records === 0
            ? ''
            : `; "kafkats dump ${shellQuoted(file)} --skip-damaged --print-data-log" still shows ${records === 1 ? 'a record' : `${records} records`} there`
        await reportDamage(
          `skipped ${bytes} bytes at byte ${position} of ${file}: ${lastDamage?.message ?? 'damaged'}${dumpHint}`,
        )
        break
      }
      case 'corrected': {
        const { position, file, correction } = event
        const { field, before, after } = correction
        await reportDamage(
          `corrected ${field} ${before} to ${after}, the only value that fits, at byte ${position} of ${file}: ${lastDamage?.message ?? 'damaged'}`,
        )
        break
      }
      case 'doubted':
        await reportDamage(
          `kept the batch at byte ${event.position} of ${event.file}, although its offsets may be false: ${lastDamage?.message ?? 'damaged'}`,
        )
        break
      case 'tail': {
        // A caller that follows the log waits for the rest of the batch.
        if (options.follow === true) return 'end'
        const { error } = event
        const place = `${error.file ?? ''}, byte ${error.position ?? 0}`
        if (source.isBeingWritten()) {
          await onNote(`the log ends inside a batch, which is being written: ${place}`)
        } else if (options.isTorn?.(error) === true) {
          await onNote(`the log ends inside a batch that its writer did not finish: ${place}`)
        } else if (skipDamaged) {
          await reportDamage(`left out the end of the log: ${error.message} (${place})`)
        } else throw error
        return 'done'
      }
    }
    unyieldedBytes = 0
    await yieldToEventLoop()
  }
}

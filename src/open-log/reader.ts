/**
 * Implements `read` of a log that was opened with `openLog`. It uses the same readers as the `read`
 * command. A pass is one ordered walk over the partition directory (read/partition/live-partition-pass.ts),
 * and one read opens a new pass after each truncation or deletion by the log's writer.
 */
import { lowest } from '../base/collections/highest.ts'
import { OffsetOutOfRangeError } from '../base/errors.ts'
import { clearTimeout, performance, setTimeout } from '../base/platform/timers.ts'
import { yieldToEventLoop } from '../sources/operation.ts'
import { deletedNote } from '../read/partition/change-notes.ts'
import { consume } from '../read/consume.ts'
import type { LivePartitionPass } from '../read/partition/live-partition-pass.ts'
import { LeftOutBatches, leftOutText } from '../read/transactions/left-out.ts'
import { type LogReadSelection, readSelectionOf } from './arguments.ts'
import { copyingInto } from './record-copies.ts'
import { withLibraryHint } from './hints.ts'
import type { ReadLogOptions, StoredRecord } from './record-log.ts'
import type { LogChange } from './writer.ts'
import { MAX_INT32, MAX_INT64 } from '../base/bytes/limits.ts'
import { ReadPin, type UnreadRange } from './read-pins.ts'
import type { LogFiles, StoredLog } from './stored-log.ts'
import { errorOf } from '../sources/omission.ts'

/**
 * The number of buffered records that are returned between two checks of the signal, at which the
 * event loop may also run.
 */
const RECORDS_PER_CHECK = 256

/** The parts of an open log that its readers need. */
export interface LogReaderContext {
  readonly stored: StoredLog
  /** The readers that have begun and not ended. */
  readonly readers: Set<RecordLogReader>
  readonly onNote: (text: string) => void
  readonly ensureOpen: () => void
}

type Next = IteratorResult<StoredRecord, undefined>
const DONE: Next = { done: true, value: undefined }

/**
 * One read of a log. It copies records ahead into a buffer, and returns them one by one. It is not
 * a generator, because a generator takes longer per record than reading does, and cannot be ended
 * while it waits.
 *
 * A read without `follow` pins the files that the log had when the read began, which keeps them
 * open (sources/scan/pinned-files.ts). A read with `follow` sees the log as it changes, and has a
 * `ReadPin` that limits the cleaner of the log's own writer.
 */
export class RecordLogReader implements AsyncIterableIterator<StoredRecord> {
  readonly #log: LogReaderContext
  readonly #options: ReadLogOptions
  #signal: AbortSignal | undefined
  /** The records that were read ahead. The records from `#index` on have not been returned yet. */
  #records: StoredRecord[] = []
  #index = 0
  /**
   * The selection that is left to read after the buffered records; undefined before the first call
   * of `next`.
   */
  #remaining: LogReadSelection | undefined
  #files: LogFiles | undefined
  #pass: LivePartitionPass | undefined
  /** Whether the pass has reached its end, so that only the buffered records are left. */
  #isAllRead = false
  #hasEnded = false
  /** The error that is thrown after the buffered records have been returned. */
  #error: unknown
  /** The error for the first lost offsets that were found. It is thrown at the log end. */
  #loss: Error | undefined
  /** The offset from which records lie after that loss. */
  #lossOffset: bigint | undefined
  /** The record that was last returned to the application. */
  #lastTaken: StoredRecord | undefined
  /** Whether reading ahead has reached the log end, and no change was reported since it began. */
  #isAtLogEnd = false
  /** Whether `#readAhead` is using the pass, which nothing else may then close. */
  #isConsuming = false
  #isLogClosed = false
  /** Whether the next pass continues an earlier one, which a truncation or a deletion has ended. */
  #isContinued = false
  #hasNotedLeftOut = false
  /** Counts the records of aborted or open transactions that the read has skipped. */
  readonly #leftOut = new LeftOutBatches()
  #pin: ReadPin | undefined
  /**
   * The number of changes that `onChange` has reported. `#seenChanges` is its value when reading
   * ahead last began.
   */
  #changeCount = 0
  #seenChanges = 0
  #unwatch: (() => void) | undefined
  /** The latest call of `next` that has to wait. Later calls queue behind it. */
  #pending: Promise<Next> | undefined
  /** Wakes the call of `next` that waits for a change of the log. */
  #endWait: (() => void) | undefined

  constructor(log: LogReaderContext, options: ReadLogOptions) {
    this.#log = log
    this.#options = options
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  next(): Promise<Next> {
    // The fast path leaves the last buffered record to `#nextSlowly`, which reads ahead before it
    // returns that record.
    const isReady = this.#index < this.#records.length - 1 && this.#index % RECORDS_PER_CHECK !== 0
    if (isReady && this.#pending === undefined) return Promise.resolve(this.#take())
    const run = (): Promise<Next> => this.#nextSlowly()
    const pending = (this.#pending?.then(run, run) ?? run()).finally(() => {
      if (this.#pending === pending) this.#pending = undefined
    })
    return (this.#pending = pending)
  }

  /**
   * Ends the read early. It rejects if the records that were returned already lie beyond lost
   * offsets, because the read will never reach the log end, where that loss would be thrown.
   */
  return(): Promise<Next> {
    const isPassed = (this.#lastTaken?.offset ?? -1n) >= (this.#lossOffset ?? MAX_INT64)
    const loss = isPassed && !this.#hasEnded ? this.#loss : undefined
    this.#end()
    return loss === undefined ? Promise.resolve(DONE) : Promise.reject(withLibraryHint(loss))
  }

  /**
   * Called when the application's iterator was garbage collected. The read ends after any pending
   * call of `next`, which the application may still await.
   */
  onDropped(): void {
    const end = (): void => this.#end()
    if (this.#pending === undefined) end()
    else this.#pending.then(end, end)
  }

  /**
   * Takes in a change of the log. After `closed`, the reader still yields the records that the log
   * had, but waits for no more.
   */
  onChange(change: LogChange | 'closed'): void {
    if (change === 'truncated')
      this.#rewind(this.#remaining as LogReadSelection, this.#log.stored.logEndOffset)
    if (change === 'deleted') this.#skipDeleted()
    if (change === 'closed') {
      this.#isLogClosed = true
      this.#releasePin()
      if (!this.#isConsuming) this.#pass?.close()
    }
    this.#changeCount++
    this.#isAtLogEnd = false
    this.#endWait?.()
  }

  /**
   * Adjusts the read to a truncation at `end`: it drops the buffered records from there on, and
   * continues with a new pass.
   */
  #rewind(rest: LogReadSelection, end: bigint): void {
    const { follow, startAt, endOffset } = rest
    const next = this.#records[this.#index]?.offset ?? startAt ?? 0n
    this.#records = this.#records.slice(this.#index).filter(({ offset }) => offset < end)
    this.#index = 0
    // A read without `follow` that has closed its files has nothing more to fetch.
    if (!follow && this.#files === undefined) return
    this.#isContinued = true
    this.#closePass()
    this.#files?.reader.onTruncated()
    this.#isAllRead = false
    this.#error = undefined
    const cut = lowest(end, rest.highWatermark?.())
    this.#remaining = {
      ...rest,
      startAt: startAt === undefined ? undefined : lowest(startAt, end),
      // The pinned segments beyond the new log end no longer belong to the log.
      ...(!follow && { endOffset: lowest(end, endOffset), highWatermark: () => cut }),
    }
    if (follow && this.#pin === undefined) this.#acquirePin()
    if (follow && next > end)
      this.#log.onNote(`${this.#log.stored.dir} was truncated; reading continues at offset ${end}`)
  }

  /**
   * Drops the records that `deleteRecords` has removed, for a read with `follow`. An open pass
   * keeps the log start with which it began, so it is replaced.
   */
  #skipDeleted(): void {
    const { stored, onNote } = this.#log
    const rest = this.#remaining as LogReadSelection
    if (!rest.follow) return
    const start = stored.deletedBelow
    // The position of a pass that is being consumed is ahead of the buffer, so it does not count.
    const passed = this.#isConsuming ? rest.startAt : (this.#pass?.nextOffset ?? rest.startAt)
    const from = this.#records[this.#index]?.offset ?? passed
    if (from !== undefined && from >= start) return
    const to = lowest(start, rest.endOffset)
    if (from !== undefined && from < to)
      onNote(deletedNote({ name: stored.dir }, { from, to }).text)
    this.#records = this.#records.slice(this.#index).filter(({ offset }) => offset >= start)
    this.#index = 0
    if (this.#records.length > 0) return
    this.#closePass()
    this.#isContinued = true
    if (from !== undefined) this.#remaining = { ...rest, startAt: start }
  }

  async #nextSlowly(): Promise<Next> {
    try {
      if (this.#remaining === undefined && !this.#hasEnded) this.#begin()
      for (;;) {
        await yieldToEventLoop()
        if (this.#hasEnded) return DONE
        this.#signal?.throwIfAborted()
        const left = this.#records.length - this.#index
        const isOver = this.#isAllRead || this.#error !== undefined
        // Reading stays one record ahead, so that the files are closed with the last record even if
        // the application never calls `next` again.
        if (left <= 1 && !isOver && !this.#isAtLogEnd) await this.#readAhead()
        else if (left > 0) {
          const next = this.#take()
          if (left === 1 && isOver) this.#release()
          return next
        } else if (this.#error !== undefined) throw this.#error as Error
        else if (isOver) this.#end()
        else await this.#wait()
      }
    } catch (error) {
      this.#end()
      throw withLibraryHint(error)
    }
  }

  #take(): Next {
    return { done: false, value: (this.#lastTaken = this.#records[this.#index++] as StoredRecord) }
  }

  #begin(): void {
    const selection = readSelectionOf(this.#options)
    const { ensureOpen, readers, stored } = this.#log
    const { writer } = stored
    ensureOpen()
    const { follow, endOffset } = selection
    this.#remaining = {
      ...selection,
      endOffset: follow || writer === undefined ? endOffset : lowest(writer.endOffset, endOffset),
      highWatermark: writer && (() => writer.endOffset),
    }
    this.#signal = this.#options.signal
    this.#signal?.addEventListener('abort', this.#release)
    readers.add(this)
    if (follow) {
      this.#unwatch = stored.watch(() => this.onChange('appended'))
      this.#acquirePin()
    } else if (this.#signal?.aborted !== true) this.#openPass()
  }

  #acquirePin(): void {
    const { ownCompaction } = this.#log.stored
    ownCompaction?.pins.add((this.#pin = new ReadPin(this.#unread)))
  }

  #releasePin(): void {
    if (this.#pin !== undefined) this.#log.stored.ownCompaction?.pins.delete(this.#pin)
    this.#pin = undefined
  }

  readonly #unread = (): UnreadRange => {
    const { startAt = 0n, endOffset, endTimestamp } = this.#remaining as LogReadSelection
    const nextOffset = this.#pass?.nextOffset ?? startAt
    return { nextOffset, endOffset, endsByTime: endTimestamp !== undefined }
  }

  /**
   * Copies the next records of the pass into the buffer, and records whether the pass has ended or
   * failed.
   */
  async #readAhead(): Promise<void> {
    const { stored, onNote } = this.#log
    const { follow } = this.#remaining as LogReadSelection
    // A writer in another process does not report the kind of its change, so each one may be a
    // deletion.
    if (stored.writer === undefined && this.#changeCount !== this.#seenChanges) this.#skipDeleted()
    this.#seenChanges = this.#changeCount
    const records: StoredRecord[] = []
    let pass = this.#pass
    // `end` means that the pass has reached the present log end, `done` that the selection is
    // complete, and `stopped` that `copyingInto` has paused the pass.
    let outcome: 'end' | 'done' | 'stopped' = 'done'
    let error: unknown
    this.#isConsuming = true
    try {
      stored.writer?.ensureSound()
      pass ??= this.#openPass()
      pass.refresh()
      outcome = await consume(pass, this.#files as LogFiles, {
        ...copyingInto(records),
        skipDamaged: false,
        follow: follow && stored.writer === undefined,
        isTorn: stored.isTorn,
        onNote,
        // An omission is a range that the read lacks (sources/omission.ts). The cause `overtaken`
        // means that the records were deleted during the read, which the application has asked for,
        // so that is no corruption.
        onOmission: (omission) => {
          const { cause, text } = omission
          const before = records.at(-1)?.offset
          this.#lossOffset ??= before === undefined ? (this.#remaining?.startAt ?? 0n) : before + 1n
          this.#loss ??=
            cause === 'overtaken'
              ? new OffsetOutOfRangeError(text, { file: stored.dir })
              : errorOf(omission)
        },
      })
    } catch (caught) {
      error = caught
    }
    this.#isConsuming = false
    // A truncation, a deletion or the end of the read may have dropped the pass while it was
    // consumed. Its records are then discarded.
    if (pass !== this.#pass || this.#isLogClosed) pass?.close()
    if (pass !== this.#pass) return
    this.#add(records)
    if (outcome === 'stopped') return
    this.#error = error ?? this.#loss
    this.#isAtLogEnd = this.#changeCount === this.#seenChanges
    this.#isAllRead = outcome === 'done' || !follow || (this.#isLogClosed && this.#isAtLogEnd)
    this.#noteLeftOut()
    if (!this.#isAllRead) return
    this.#closePass()
    this.#releasePin()
    // After an error the files stay open, because a truncation may yet remove the damage, and the
    // read then continues.
    if (this.#error === undefined) this.#closeFiles()
  }

  /**
   * Reports how many records of aborted or open transactions were left out. A read with `follow`
   * reports this only once, at the log end.
   */
  #noteLeftOut(): void {
    const { count } = this.#leftOut
    if (count === 0 || this.#hasNotedLeftOut) return
    this.#hasNotedLeftOut = true
    this.#log.onNote(leftOutText(count))
  }

  #add(records: StoredRecord[]): void {
    const last = records.at(-1)
    if (last !== undefined)
      this.#remaining = { ...(this.#remaining as LogReadSelection), startAt: last.offset + 1n }
    this.#records = this.#records.slice(this.#index).concat(records)
    this.#index = 0
  }

  #openPass(): LivePartitionPass {
    const { stored } = this.#log
    const rest = this.#withinLog(this.#remaining as LogReadSelection)
    stored.writer?.ensureSound()
    if (rest.follow) this.#closeFiles()
    const { reader } = (this.#files ??= stored.openFiles())
    const pass = reader.open({ ...rest, onRemoved: this.#onRemoved, onLeftOut: this.#leftOut.add })
    // A later pass must not count from the end again.
    if (rest.last !== undefined)
      this.#remaining = { ...rest, last: undefined, startAt: pass.nextOffset }
    return (this.#pass = pass)
  }

  /**
   * Called when a compaction or a truncation may have removed records from an offset on during a
   * read with `follow`. This matters only for a writer in another process, because the log's own
   * cleaner respects the read's pin.
   */
  readonly #onRemoved = (from: bigint): void => {
    const { stored, onNote } = this.#log
    const { dir, writer } = stored
    const { endOffset } = this.#remaining as LogReadSelection
    if (writer !== undefined) return
    if (endOffset === undefined || endOffset >= stored.logEndOffset)
      return onNote(`${dir} was compacted or truncated from offset ${from} on while it was read`)
    this.#loss ??= new OffsetOutOfRangeError(
      `${dir} was compacted while it was read, so keys may be missing whose newer records lie beyond the range; read it again`,
      { file: dir },
    )
  }

  /**
   * Moves the start of a continued read up to the log start, with a note. The new pass would
   * otherwise refuse the offsets that were deleted since the previous one.
   */
  #withinLog(rest: LogReadSelection): LogReadSelection {
    const { stored, onNote } = this.#log
    if (!this.#isContinued || !rest.follow) return rest
    const [from, to] = [rest.startAt, stored.logStartOffset]
    if (from === undefined || from >= to) return rest
    onNote(deletedNote({ name: stored.dir }, { from, to }).text)
    return { ...rest, startAt: to }
  }

  /**
   * Waits until the log changes or the read ends. The timer only keeps the process alive, which the
   * timer of `AbortSignal.timeout` does not.
   */
  async #wait(): Promise<void> {
    let timer: NodeJS.Timeout | undefined
    await new Promise<void>((resolve) => (timer = setTimeout((this.#endWait = resolve), MAX_INT32)))
    clearTimeout(timer)
    if (this.#pin !== undefined) this.#pin.behindSinceMs = performance.now()
  }

  /**
   * Closes the current pass. If `#readAhead` is consuming it, that method closes it afterwards and
   * drops its records.
   */
  #closePass(): void {
    if (!this.#isConsuming) this.#pass?.close()
    this.#pass = undefined
  }

  #closeFiles(): void {
    this.#files?.close()
    this.#files = undefined
  }

  /**
   * Frees the buffer, the files, the pin and the listeners. Unlike `#end`, it lets the next call of
   * `next` still throw an error or the signal's reason.
   */
  readonly #release = (): void => {
    this.#records = []
    this.#closePass()
    this.#closeFiles()
    this.#releasePin()
    this.#log.readers.delete(this)
    this.#unwatch?.()
    this.#signal?.removeEventListener('abort', this.#release)
    this.#endWait?.()
  }

  #end(): void {
    this.#hasEnded = true
    this.#release()
  }
}

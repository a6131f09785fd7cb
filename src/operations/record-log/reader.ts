import { lowest } from '../../base/collections/highest.ts'
import { CorruptBatchError } from '../../base/errors.ts'
import { clearTimeout, setTimeout } from '../../base/platform/timers.ts'
import { yieldToEventLoop } from '../../sources/operation.ts'
import { deletedNote } from '../../sources/read/change-notes.ts'
import { consume } from '../../sources/read/consume.ts'
import type { SourcePass } from '../../sources/read/record-pass.ts'
import type { RecordSource } from '../../sources/read/record-source.ts'
import { type Selection, selectionOf } from './arguments.ts'
import { copyingInto } from './copies.ts'
import { forProgram } from './hints.ts'
import type { ReadLogOptions, StoredRecord } from './record-log.ts'
import type { LogChange, LogWriter } from './writer.ts'

/** How often a read that follows looks for the records of another process. */
const POLL_MS = 50
/** So many records are handed out between two chances for the event loop. */
const RECORDS_PER_CHECK = 256

export interface OpenPass {
  readonly source: Pick<RecordSource, 'isBeingWritten'>
  readonly pass: SourcePass
}

/** What a reader needs of its log. */
export interface ReadLog {
  readonly dir: string
  /** Undefined if the log is read-only. */
  readonly writer: LogWriter | undefined
  /** The readers that have begun and not ended. */
  readonly readers: Set<LogReader>
  readonly onNote: (text: string) => void
  readonly ensureOpen: () => void
  /** Lists the directory as it is now. */
  readonly openPass: (selection: Selection) => OpenPass
}

type Next = IteratorResult<StoredRecord, undefined>
const DONE: Next = { done: true, value: undefined }

/**
 * Hands out the records of a pass over the log's directory. It is no generator, because that takes
 * longer for a record than reading it, and cannot be ended while it waits.
 */
export class LogReader implements AsyncIterableIterator<StoredRecord> {
  readonly #log: ReadLog
  readonly #options: ReadLogOptions
  #signal: AbortSignal | undefined
  /** The records that were read ahead. Those from the index on are still to be handed out. */
  #records: StoredRecord[] = []
  #index = 0
  /** What is left to read after them; undefined before the first record is asked for. */
  #rest: Selection | undefined
  #open: OpenPass | undefined
  #isAllRead = false
  #hasEnded = false
  /** It is thrown after the records that were read ahead. */
  #error: unknown
  /** The first lost offsets, which are thrown at the log end. */
  #loss: Error | undefined
  #isAtLogEnd = false
  #isConsuming = false
  #isLogClosed = false
  #wasTruncated = false
  /** A call of `next` that has to wait. Later calls queue behind it. */
  #pending: Promise<Next> | undefined
  #endWait: (() => void) | undefined

  constructor(log: ReadLog, options: ReadLogOptions) {
    this.#log = log
    this.#options = options
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  next(): Promise<Next> {
    const isReady = this.#index < this.#records.length && this.#index % RECORDS_PER_CHECK !== 0
    if (isReady && this.#pending === undefined) return Promise.resolve(this.#take())
    const run = (): Promise<Next> => this.#nextSlowly()
    const pending = (this.#pending?.then(run, run) ?? run()).finally(() => {
      if (this.#pending === pending) this.#pending = undefined
    })
    return (this.#pending = pending)
  }

  return(): Promise<Next> {
    this.#end()
    return Promise.resolve(DONE)
  }

  /** After `closed` a reader still yields the records that the log had, but waits for no more. */
  onChange(change: LogChange | 'closed'): void {
    if (change === 'truncated')
      this.#rewind(this.#rest as Selection, this.#log.writer?.endOffset ?? 0n)
    if (change === 'closed') {
      this.#isLogClosed = true
      if (!this.#isConsuming) this.#open?.pass.close()
    }
    this.#isAtLogEnd = false
    this.#endWait?.()
  }

  #rewind(rest: Selection, end: bigint): void {
    const { follow, startAt, endOffset } = rest
    const next = this.#records[this.#index]?.offset ?? startAt ?? 0n
    this.#records = this.#records.slice(this.#index).filter(({ offset }) => offset < end)
    this.#index = 0
    this.#wasTruncated = true
    this.#closePass()
    this.#isAllRead = false
    this.#error = undefined
    this.#rest = {
      ...rest,
      startAt: startAt === undefined ? undefined : lowest(startAt, end),
      endOffset: follow ? endOffset : lowest(end, endOffset),
    }
    if (follow && next > end)
      this.#log.onNote(`${this.#log.dir} was truncated; reading continues at offset ${end}`)
  }

  #take(): Next {
    return { done: false, value: this.#records[this.#index++] as StoredRecord }
  }

  async #nextSlowly(): Promise<Next> {
    try {
      if (this.#rest === undefined && !this.#hasEnded) this.#begin()
      for (;;) {
        await yieldToEventLoop()
        if (this.#hasEnded) return DONE
        this.#signal?.throwIfAborted()
        if (this.#index < this.#records.length) return this.#take()
        if (this.#error !== undefined) throw this.#error as Error
        if (this.#isAllRead) this.#end()
        else if (this.#isAtLogEnd) await this.#wait()
        else await this.#readAhead(this.#rest as Selection)
      }
    } catch (error) {
      this.#end()
      throw forProgram(error)
    }
  }

  #begin(): void {
    const selection = selectionOf(this.#options)
    const { ensureOpen, readers, writer } = this.#log
    ensureOpen()
    const { follow, endOffset } = selection
    this.#rest = {
      ...selection,
      endOffset: follow || writer === undefined ? endOffset : lowest(writer.endOffset, endOffset),
      highWatermark: writer && (() => writer.endOffset),
    }
    this.#signal = this.#options.signal
    this.#signal?.addEventListener('abort', this.#release)
    readers.add(this)
  }

  async #readAhead(rest: Selection): Promise<void> {
    const { writer, onNote } = this.#log
    writer?.ensureSound()
    const open = (this.#open ??= this.#log.openPass(this.#withinLog(rest)))
    const records: StoredRecord[] = []
    const endBefore = writer?.endOffset
    let outcome: 'end' | 'done' | 'stopped' = 'done'
    let error: unknown
    this.#isConsuming = true
    try {
      open.pass.refresh()
      outcome = await consume(open.pass, open.source, {
        ...copyingInto(records),
        skipDamaged: false,
        // The log's own writer leaves no incomplete batch, so its readers take one as damage.
        follow: rest.follow && writer === undefined,
        onNote: (text, isDamage) => {
          if (isDamage) this.#loss ??= new CorruptBatchError(text)
          else onNote(text)
        },
      })
    } catch (caught) {
      error = caught
    }
    this.#isConsuming = false
    if (open !== this.#open || this.#isLogClosed) open.pass.close()
    if (open !== this.#open) return
    const last = records.at(-1)
    if (last !== undefined) this.#rest = { ...rest, startAt: last.offset + 1n }
    this.#records = records
    this.#index = 0
    if (outcome === 'stopped') return
    this.#error = error ?? this.#loss
    this.#isAtLogEnd = writer?.endOffset === endBefore
    this.#isAllRead = outcome === 'done' || !rest.follow || (this.#isLogClosed && this.#isAtLogEnd)
  }

  /** The pass after a truncation is a new one, which would refuse offsets that retention has deleted. */
  #withinLog(rest: Selection): Selection {
    const { dir, writer, onNote } = this.#log
    const [from, to] = [rest.startAt, writer?.log.logStartOffset ?? 0n]
    if (!this.#wasTruncated || from === undefined || from >= to) return rest
    onNote(deletedNote({ name: dir }, { from, to }).text)
    return { ...rest, startAt: to }
  }

  /** The timer also keeps the process alive, which the timer of `AbortSignal.timeout` does not. */
  async #wait(): Promise<void> {
    let timer: NodeJS.Timeout | undefined
    await new Promise<void>((resolve) => (timer = setTimeout((this.#endWait = resolve), POLL_MS)))
    clearTimeout(timer)
    this.#isAtLogEnd = false
  }

  /** A pass that is being consumed is closed afterwards, and what it has read is dropped. */
  #closePass(): void {
    if (!this.#isConsuming) this.#open?.pass.close()
    this.#open = undefined
  }

  readonly #release = (): void => {
    this.#records = []
    this.#closePass()
    this.#log.readers.delete(this)
    this.#signal?.removeEventListener('abort', this.#release)
    this.#endWait?.()
  }

  #end(): void {
    this.#hasEnded = true
    this.#release()
  }
}

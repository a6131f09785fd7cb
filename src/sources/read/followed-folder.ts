import { statSync } from 'node:fs'
import { join } from 'node:path'
import { NotAPartitionError, StorageIoError } from '../../base/errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import { LOG_OVERHEAD_BYTES, RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import { diskFileSystem, LOG_SUFFIX } from '../../storage/index.ts'
import type { ReadEvent, SelectedBatch, SourcePass } from './record-pass.ts'

/** Batches that are remembered to find out what a truncation has left. */
const REMEMBERED = 1000

/** A batch that was read, as it was then. */
interface SeenBatch {
  readonly segment: string
  readonly position: number
  /** The fields that change when another batch takes its place. */
  readonly header: Buffer
  readonly baseOffset: bigint
  readonly lastOffset: bigint
}

/** A pass that was opened, and the range of the log then. */
export interface OpenedPass {
  readonly pass: SourcePass
  readonly startOffset: bigint
}

/**
 * Follows a partition directory whatever happens to it: over new segments, after a truncation from the last batch that
 * remains, from the new log start if segments were deleted before they were read, and after the directory was deleted when it is
 * there again.
 */
export class FollowedFolder implements SourcePass {
  readonly #dir: string
  readonly #open: (startOffset: bigint | undefined) => OpenedPass
  /** Undefined while there is no directory. */
  #pass: SourcePass | undefined
  #newest: NewestSegment | undefined
  #nextOffset: bigint
  #seen: SeenBatch[] = []
  #hasFailed = false
  #isWaiting = false
  readonly #notes: ReadEvent[] = []

  /**
   * @param open begins to read at an offset, moved into the log as it is then; without one at the start of what was selected
   */
  constructor(dir: string, open: (startOffset: bigint | undefined) => OpenedPass) {
    this.#dir = dir
    this.#open = open
    this.#newest = newestSegment(dir)
    const { pass, startOffset } = open(undefined)
    this.#pass = pass
    this.#nextOffset = startOffset
  }

  get isDone(): boolean {
    return this.#pass?.isDone === true
  }

  next(): ReadEvent | undefined {
    const note = this.#notes.shift()
    if (note !== undefined || this.#pass === undefined) return note
    let event: ReadEvent | undefined
    try {
      event = this.#pass.next() as ReadEvent | undefined
    } catch (error) {
      throwIfMachineFailure(error)
      // A file that became shorter, or is gone. The next refresh opens the directory again, once.
      if (!(error instanceof StorageIoError) || this.#hasFailed) throw error
      this.#hasFailed = true
      return undefined
    }
    if (event?.kind === 'damage' && !this.#isSame(newestSegment(this.#dir))) {
      this.#hasFailed = true
      return undefined
    }
    if (event?.kind === 'batch') this.#remember(event)
    return event
  }

  #remember({ batch, segment, position }: SelectedBatch): void {
    this.#hasFailed = false
    const { baseOffset, lastOffset } = batch
    const header = Buffer.from(batch.buffer.subarray(0, RECORD_BATCH_OVERHEAD))
    this.#seen.push({ segment, position, header, baseOffset, lastOffset })
    this.#nextOffset = lastOffset + 1n
    if (this.#seen.length > 2 * REMEMBERED) this.#seen.splice(0, REMEMBERED)
  }

  refresh(): void {
    const newest = newestSegment(this.#dir)
    if (newest === undefined) {
      if (!this.#isWaiting) this.#note(`${this.#dir} is gone; waiting until it exists again`)
      this.#isWaiting = true
      this.#pass?.close()
      this.#pass = undefined
      return
    }
    const isSame = !this.#hasFailed && this.#isSame(newest)
    this.#newest = newest
    if (isSame && this.#pass !== undefined) this.#pass.refresh()
    else this.#reopen(newest)
  }

  /** Whether the last segment is the one that was last, or follows it, and the last batch is still there. */
  #isSame(newest: NewestSegment | undefined): boolean {
    const known = this.#newest
    if (newest === undefined || known === undefined || newest.name < known.name) return false
    if (newest.name === known.name && newest.file !== known.file) return false
    const last = this.#seen.at(-1)
    return last === undefined || this.#isThere(last, newest)
  }

  /** Batches of earlier segments are not looked for: retention and compaction change those, truncation has taken later ones. */
  #isThere(batch: SeenBatch, newest: NewestSegment): boolean {
    if (batch.segment !== newest.name) return batch.segment < newest.name
    return hasBatch(this.#dir, batch)
  }

  #reopen(newest: NewestSegment): void {
    const kept = this.#seen.findLastIndex((batch) => this.#isThere(batch, newest))
    const isOther = kept === -1 && this.#isWaiting
    const wanted =
      this.#seen[kept] === undefined
        ? isOther
          ? 0n
          : (this.#seen[0]?.baseOffset ?? this.#nextOffset)
        : this.#seen[kept].lastOffset + 1n
    this.#pass?.close()
    this.#pass = undefined
    let opened: OpenedPass
    try {
      opened = this.#open(wanted)
    } catch (error) {
      throwIfMachineFailure(error)
      // It may be deleted or created right now.
      if (!(error instanceof StorageIoError) && !(error instanceof NotAPartitionError)) throw error
      return
    }
    const { startOffset } = opened
    const expected = this.#nextOffset
    if (this.#isWaiting) {
      this.#note(`${this.#dir} exists again; reading continues at offset ${startOffset}`)
    } else if (startOffset > expected) {
      this.#note(
        `offsets ${expected} to ${startOffset - 1n} were deleted before they were read; reading continues at offset ${startOffset}`,
      )
    } else if (startOffset < expected) {
      this.#note(`the log was truncated; reading continues at offset ${startOffset}`)
    }
    this.#pass = opened.pass
    this.#nextOffset = startOffset
    this.#isWaiting = false
    this.#seen = this.#seen.slice(0, kept + 1)
  }

  #note(text: string): void {
    this.#notes.push({ kind: 'note', text })
  }

  close(): void {
    this.#pass?.close()
  }
}

interface NewestSegment {
  readonly name: string
  /** Distinguishes it from another file of this name. */
  readonly file: number
}

/** The last segment, undefined if the directory has none. */
function newestSegment(dir: string): NewestSegment | undefined {
  try {
    const name = diskFileSystem.list(dir).findLast((each) => each.endsWith(LOG_SUFFIX))
    return name === undefined ? undefined : { name, file: statSync(join(dir, name)).ino }
  } catch (error) {
    throwIfMachineFailure(error)
    return undefined
  }
}

function hasBatch(dir: string, { segment, position, header }: SeenBatch): boolean {
  try {
    const file = diskFileSystem.open(join(dir, segment), 'read')
    try {
      const bytes = Buffer.alloc(header.length)
      const read = file.read(bytes, 0, bytes.length, position)
      return read >= Math.min(header.length, LOG_OVERHEAD_BYTES) && bytes.equals(header)
    } finally {
      file.close()
    }
  } catch (error) {
    throwIfMachineFailure(error)
    return false
  }
}

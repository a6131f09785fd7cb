import { join } from 'node:path'
import { countWhile } from '../../base/collections/count-while.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import {
  type CheckpointLine,
  encodeCheckpoint,
  parseCheckpoint,
  parseInt32,
  parseInt64,
  quoted,
  readCheckpoint,
  readCheckpointBytes,
  writeCheckpoint,
} from './text-checkpoint.ts'
import type { FileSystem } from '../files/file-system.ts'
import { LEADER_EPOCH_CHECKPOINT_NAME } from '../files/names.ts'

/** From `startOffset` on, batches carry `epoch`. A line `epoch startOffset` of `leader-epoch-checkpoint`. */
export interface EpochEntry {
  readonly epoch: number
  readonly startOffset: bigint
}

export interface EpochEndOffset {
  /** -1 if unknown. */
  readonly epoch: number
  /** First offset after the epoch; -1 if unknown. */
  readonly endOffset: bigint
}

const UNDEFINED: EpochEndOffset = { epoch: -1, endOffset: -1n }

/**
 * Which leader epoch wrote which offsets. Every change is handed to `write` at once, so the file never misses an entry.
 * Kafka writes after a truncation in the background; here the file lags only if the caller asks for that.
 *
 * Invariants: epochs and start offsets strictly rise; both are at least 0.
 *
 * Kafka: storage/internals/epoch/LeaderEpochFileCache.java
 */
export class LeaderEpochs {
  #entries: EpochEntry[] = []
  /** The entries are known to be in the file, in just this form. */
  #isWritten = false
  #isFileBehind = false
  #assignsLater = false
  /** What the file has beyond the entries, with the next one last. */
  #ahead: EpochEntry[] = []
  readonly #write: (entries: readonly EpochEntry[]) => void

  /**
   * @param entries assigned one after the other: one that does not rise removes those before it that it contradicts
   * @param write gets all entries after each change; without it the epochs live in memory only
   */
  constructor(
    entries: Iterable<EpochEntry> = [],
    write: (entries: readonly EpochEntry[]) => void = () => undefined,
  ) {
    this.#write = write
    for (const { epoch, startOffset } of entries) this.#assignInPlace(epoch, startOffset)
  }

  /** Epochs kept in a file, which is created empty when absent. */
  static open(fileSystem: FileSystem, path: string): LeaderEpochs {
    if (!fileSystem.exists(path)) fileSystem.open(path, 'create').close()
    const bytes = readCheckpointBytes(fileSystem, path)
    const found = parseCheckpoint(bytes, path, 2).map(readEpochEntry)
    const epochs = new LeaderEpochs(found, (entries) => {
      writeCheckpoint(fileSystem, path, entries.map(fieldsOf))
    })
    // The next write removes what an interrupted write left.
    epochs.#isWritten =
      !fileSystem.exists(`${path}.tmp`) &&
      bytes.equals(encodeCheckpoint(epochs.#entries.map(fieldsOf)))
    return epochs
  }

  /** The epochs of a file, none when it is absent; changes stay in memory. */
  static read(fileSystem: FileSystem, path: string): LeaderEpochs {
    if (!fileSystem.exists(path)) return new LeaderEpochs()
    return new LeaderEpochs(readCheckpoint(fileSystem, path, 2).map(readEpochEntry))
  }

  /** The epochs in the bytes of such a file. @param path for errors */
  static parse(bytes: Buffer, path: string): LeaderEpochs {
    return new LeaderEpochs(parseCheckpoint(bytes, path, 2).map(readEpochEntry))
  }

  /** In rising order. */
  get entries(): readonly EpochEntry[] {
    return this.#entries
  }

  get isEmpty(): boolean {
    return this.#entries.length === 0
  }

  get earliest(): EpochEntry | undefined {
    return this.#entries[0]
  }

  get latest(): EpochEntry | undefined {
    return this.#entries.at(-1)
  }

  get latestEpoch(): number | undefined {
    return this.latest?.epoch
  }

  /**
   * Records that `epoch` starts at `startOffset`. It does nothing if that epoch is the latest and started no later;
   * otherwise it removes entries with an epoch or a start at least as high.
   * @throws InvalidArgumentError when either is negative
   */
  assign(epoch: number, startOffset: bigint): void {
    const next = this.#ahead.at(-1)
    if (next?.epoch === epoch && next.startOffset === startOffset) {
      this.#entries.push(next)
      this.#ahead.pop()
      this.#isFileBehind = this.#ahead.length > 0
    } else if (this.#assignsLater) this.assignLater(epoch, startOffset)
    else if (this.#assign(epoch, startOffset)) this.#save()
  }

  /**
   * Writes the file with epochs that are about to be assigned, so that {@link assign} need not
   * write it for each. {@link catchUp} removes those that were not assigned, and so does the
   * opening after a crash. Nothing may be written aside meanwhile.
   * @param coming they rise from the latest on, and start at or above the log end
   * @internal
   */
  writeAhead(coming: readonly EpochEntry[]): void {
    this.#ahead = []
    this.#isWritten = false
    this.#isFileBehind = true
    this.#write([...this.#entries, ...coming])
    this.#ahead = coming.toReversed()
  }

  /**
   * As {@link assign}, for a caller that may meet tens of thousands of epochs, and calls
   * {@link catchUp} afterwards. Nothing may be written aside meanwhile.
   * @internal
   */
  assignLater(epoch: number, startOffset: bigint): void {
    if (!this.#assignInPlace(epoch, startOffset)) return
    this.#isWritten = false
    this.#isFileBehind = true
  }

  /**
   * For a new log that is of no use unless it is closed, which writes the file.
   * @internal
   */
  assignAllLater(): void {
    this.#assignsLater = true
  }

  #save(): void {
    this.#ahead = []
    this.#isWritten = false // it may fail
    this.#write(this.#entries)
    this.#isWritten = true
    this.#isFileBehind = false
  }

  /** Writing the file was put off, or begun aside and not finished, or it has epochs that are not assigned yet. */
  get isFileBehind(): boolean {
    return this.#isFileBehind
  }

  /** Writes the file if it {@link isFileBehind}. */
  catchUp(): void {
    if (!this.#isFileBehind) return
    this.#entries = [...this.#entries] // in the place of what is being written aside
    this.#save()
  }

  /**
   * Writes the file while other threads wait for the disk. A change meanwhile takes its place.
   * @param replace as `replaceFileAside`
   * @param next is written with the others, and assigned once it is durable
   */
  async saveAside(
    replace: (bytes: Buffer, isWanted: () => boolean) => Promise<boolean>,
    next?: EpochEntry & { readonly isWanted: () => boolean },
  ): Promise<void> {
    const before = this.#entries
    const after = next === undefined ? before : new LeaderEpochs([...before, next]).#entries
    const isWanted = (): boolean => this.#entries === before && next?.isWanted() !== false
    this.#isWritten = false
    this.#isFileBehind = true
    if (!(await replace(encodeCheckpoint(after.map(fieldsOf)), isWanted)) || !isWanted()) return
    this.#entries = after
    this.#isWritten = true
    this.#isFileBehind = false
  }

  /** {@link #assign} without a copy of all entries. */
  #assignInPlace(epoch: number, startOffset: bigint): boolean {
    const { latest } = this
    const rises = latest !== undefined && epoch > latest.epoch && startOffset > latest.startOffset
    if (rises) this.#entries.push({ epoch, startOffset })
    return rises || this.#assign(epoch, startOffset)
  }

  #assign(epoch: number, startOffset: bigint): boolean {
    if (epoch < 0 || startOffset < 0n) {
      throw new InvalidArgumentError(
        `leader epoch ${epoch} cannot start at offset ${startOffset}: neither may be negative`,
      )
    }
    const latest = this.latest
    if (latest !== undefined && latest.epoch === epoch && startOffset >= latest.startOffset) {
      return false
    }
    this.#dropFromEnd((entry) => entry.epoch >= epoch || entry.startOffset >= startOffset)
    this.#entries.push({ epoch, startOffset })
    return true
  }

  /** Makes a new array without the last entries that match; returns whether there were any. */
  #dropFromEnd(matches: (entry: EpochEntry) => boolean): boolean {
    const kept = this.#entries.findLastIndex((entry) => !matches(entry)) + 1
    const dropsAny = kept < this.#entries.length
    this.#entries = this.#entries.slice(0, kept)
    return dropsAny
  }

  /**
   * The greatest epoch not above `epoch` and its end offset, as OffsetsForLeaderEpoch answers.
   * The latest one ends at `logEndOffset`; one above the latest is unknown; one below the first ends where that starts.
   */
  endOffsetFor(epoch: number, logEndOffset: bigint): EpochEndOffset {
    if (epoch === UNDEFINED.epoch) return UNDEFINED
    if (epoch === this.latestEpoch) return { epoch, endOffset: logEndOffset }
    const higher = countWhile(this.#entries.length, (n) => (this.#entries[n]?.epoch ?? 0) <= epoch)
    const next = this.#entries[higher]
    if (next === undefined) return UNDEFINED
    const found = this.#entries[higher - 1]
    return { epoch: found?.epoch ?? epoch, endOffset: next.startOffset }
  }

  /** The epoch that an offset belongs to; undefined below the first. */
  epochForOffset(offset: bigint): number | undefined {
    const entries = this.#entries
    const count = countWhile(entries.length, (n) => (entries[n]?.startOffset ?? 0n) <= offset)
    return entries[count - 1]?.epoch
  }

  /** Forgets what starts at or above `endOffset`; a negative one changes nothing. */
  truncateFromEnd(endOffset: bigint): void {
    if (endOffset < 0n) return
    if (this.#dropFromEnd((entry) => entry.startOffset >= endOffset)) this.#save()
  }

  /**
   * Removes entries that ended at or below `startOffset`, and makes the epoch of that offset start there. Kafka writes
   * the file even if that changes nothing, as on each opening, but on another thread.
   * @param writesLater the caller sees to the file; an opening removes the same entries
   */
  truncateFromStart(startOffset: bigint, writesLater = false): void {
    const index = this.#entries.findLastIndex((entry) => entry.startOffset <= startOffset)
    const first = this.#entries[index]
    if (first === undefined) return
    if (index === 0 && first.startOffset === startOffset && this.#isWritten) return
    this.#entries = [{ epoch: first.epoch, startOffset }, ...this.#entries.slice(index + 1)]
    if (writesLater) this.#isFileBehind = true
    else this.#save()
  }

  /** Forgets all. */
  clear(): void {
    this.#entries = []
    this.#save()
  }
}

/** What `leader-epoch-checkpoint` lists; nothing if it is absent or damaged. A failed read is thrown. */
export function knownEpochs(fs: FileSystem, dir: string): readonly EpochEntry[] {
  const path = join(dir, LEADER_EPOCH_CHECKPOINT_NAME)
  return ifIntact(() => LeaderEpochs.read(fs, path).entries) ?? []
}

function fieldsOf({ epoch, startOffset }: EpochEntry): readonly [number, bigint] {
  return [epoch, startOffset]
}

function readEpochEntry({ fields, error }: CheckpointLine): EpochEntry {
  const [epochText = '', offsetText = ''] = fields
  const epoch = parseInt32(epochText)
  const startOffset = parseInt64(offsetText)
  if (epoch === undefined || epoch < 0) throw error(`${quoted(epochText)} is not an epoch`)
  if (startOffset === undefined || startOffset < 0n) {
    throw error(`${quoted(offsetText)} is not an offset`)
  }
  return { epoch, startOffset }
}

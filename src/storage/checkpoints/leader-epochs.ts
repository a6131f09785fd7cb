import { join } from 'node:path'
import { countWhile } from '../../base/collections/binary-search.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import {
  type CheckpointLine,
  encodeCheckpoint,
  parseCheckpoint,
  parseInt32,
  parseInt64,
  quoteDamagedText,
  readCheckpoint,
  readCheckpointBytes,
  writeCheckpoint,
} from './text-checkpoint.ts'
import type { FileSystem } from '../files/file-system.ts'
import { LEADER_EPOCH_CHECKPOINT_NAME } from '../files/names.ts'

/**
 * A line `epoch startOffset` of `leader-epoch-checkpoint`: batches from `startOffset` on have this
 * leader epoch.
 */
export interface EpochEntry {
  readonly epoch: number
  readonly startOffset: bigint
}

export interface EpochEndOffset {
  /** The leader epoch that was found, or -1 if it is unknown. */
  readonly epoch: number
  /** The first offset after the epoch, or -1 if it is unknown. */
  readonly endOffset: bigint
}

const UNDEFINED: EpochEndOffset = { epoch: -1, endOffset: -1n }

/**
 * The leader epoch cache of a partition, which maps each epoch to its first offset. Every change is
 * passed to `write` at once, so the file never lacks an entry. Kafka writes the file in the
 * background after a truncation. Here the file lags only if the caller asks for that.
 *
 * Invariants: epochs and start offsets strictly rise, and both are at least 0.
 *
 * Kafka: storage/internals/epoch/LeaderEpochFileCache.java
 */
export class LeaderEpochs {
  #entries: EpochEntry[] = []
  /**
   * Whether the file is known to hold exactly the present entries, so that an unchanged write can
   * be skipped.
   */
  #isWritten = false
  #isFileBehind = false
  #assignsLater = false
  /**
   * The entries that {@link writeAhead} has put in the file and that are not assigned yet, in
   * reverse order.
   */
  #writtenAhead: EpochEntry[] = []
  readonly #write: (entries: readonly EpochEntry[]) => void

  /**
   * @param entries are assigned in order. An entry that does not rise removes the earlier entries
   * that it contradicts.
   * @param write receives all entries after each change. Without it, the epochs exist only in
   * memory.
   */
  constructor(
    entries: Iterable<EpochEntry> = [],
    write: (entries: readonly EpochEntry[]) => void = () => undefined,
  ) {
    this.#write = write
    for (const { epoch, startOffset } of entries) this.#assignInPlace(epoch, startOffset)
  }

  /**
   * Returns the epochs of a file, to which every change is written. An absent file is created
   * empty.
   */
  static open(fileSystem: FileSystem, path: string): LeaderEpochs {
    if (!fileSystem.exists(path)) fileSystem.open(path, 'create').close()
    const bytes = readCheckpointBytes(fileSystem, path)
    const found = parseCheckpoint(bytes, path, 2).map(readEpochEntry)
    const epochs = new LeaderEpochs(found, (entries) => {
      writeCheckpoint(fileSystem, path, entries.map(fieldsOf))
    })
    // A `.tmp` file from an interrupted write counts as unwritten, so that the next write removes
    // it.
    epochs.#isWritten =
      !fileSystem.exists(`${path}.tmp`) &&
      bytes.equals(encodeCheckpoint(epochs.#entries.map(fieldsOf)))
    return epochs
  }

  /** Returns the epochs of a file, or none if the file is absent. Changes stay in memory. */
  static read(fileSystem: FileSystem, path: string): LeaderEpochs {
    if (!fileSystem.exists(path)) return new LeaderEpochs()
    return new LeaderEpochs(readCheckpoint(fileSystem, path, 2).map(readEpochEntry))
  }

  /**
   * Parses the bytes of a `leader-epoch-checkpoint`. Changes stay in memory.
   * @param path the path of the file, for error messages
   */
  static parse(bytes: Buffer, path: string): LeaderEpochs {
    return new LeaderEpochs(parseCheckpoint(bytes, path, 2).map(readEpochEntry))
  }

  /** The entries in rising order. */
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
   * Records that `epoch` starts at `startOffset`. Does nothing if that epoch is the latest and
   * started no later. Otherwise it first removes the entries whose epoch or start offset is at
   * least as high.
   * @throws InvalidArgumentError if either is negative
   */
  assign(epoch: number, startOffset: bigint): void {
    const next = this.#writtenAhead.at(-1)
    // `writeAhead` has put this entry in the file already, so it needs no write.
    if (next?.epoch === epoch && next.startOffset === startOffset) {
      this.#entries.push(next)
      this.#writtenAhead.pop()
      this.#isFileBehind = this.#writtenAhead.length > 0
    } else if (this.#assignsLater) this.assignLater(epoch, startOffset)
    else if (this.#assign(epoch, startOffset)) this.#save()
  }

  /**
   * Writes the file with epochs that are about to be assigned, so that {@link assign} need not
   * write it for each. {@link catchUp} removes those that were not assigned, and so does opening
   * the log after a crash. {@link saveInBackground} must not run meanwhile.
   * @param coming entries that rise from the latest one on, and start at or above the log end
   * @internal
   */
  writeAhead(coming: readonly EpochEntry[]): void {
    this.#writtenAhead = []
    this.#isWritten = false
    this.#isFileBehind = true
    this.#write([...this.#entries, ...coming])
    this.#writtenAhead = coming.toReversed()
  }

  /**
   * Works as {@link assign}, but does not write the file. It is for a caller that may assign tens
   * of thousands of epochs, and calls {@link catchUp} afterwards. {@link saveInBackground} must not
   * run meanwhile.
   * @internal
   */
  assignLater(epoch: number, startOffset: bigint): void {
    if (!this.#assignInPlace(epoch, startOffset)) return
    this.#isWritten = false
    this.#isFileBehind = true
  }

  /**
   * Makes every later {@link assign} work as {@link assignLater}. It is for a new log that is of no
   * use unless it is closed, which writes the file.
   * @internal
   */
  assignAllLater(): void {
    this.#assignsLater = true
  }

  #save(): void {
    this.#writtenAhead = []
    // The flag is cleared first, because the write may fail.
    this.#isWritten = false
    this.#write(this.#entries)
    this.#isWritten = true
    this.#isFileBehind = false
  }

  /**
   * Whether the file may differ from the entries: a write was postponed, a write in the background
   * has not finished, or the file has epochs that are not assigned yet.
   */
  get isFileBehind(): boolean {
    return this.#isFileBehind
  }

  /** Writes the file if it {@link isFileBehind}. */
  catchUp(): void {
    if (!this.#isFileBehind) return
    // A new array supersedes a running `saveInBackground`, which compares the arrays by identity.
    this.#entries = [...this.#entries]
    this.#save()
  }

  /**
   * Writes the file, and syncs it in the background. A change of the entries in the meantime
   * supersedes this write.
   * @param replace replaces the file as `replaceFileInBackground` does
   * @param next an entry that is written with the others, and assigned once it is durable
   */
  async saveInBackground(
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

  /** Works as {@link #assign}, but appends a rising entry without copying all entries. */
  #assignInPlace(epoch: number, startOffset: bigint): boolean {
    const { latest } = this
    const rises = latest !== undefined && epoch > latest.epoch && startOffset > latest.startOffset
    if (rises) this.#entries.push({ epoch, startOffset })
    return rises || this.#assign(epoch, startOffset)
  }

  /** Assigns an epoch in memory, and returns whether the entries have changed. */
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

  /**
   * Replaces the entries by a new array without the last entries that match, and returns whether
   * any did.
   */
  #dropFromEnd(matches: (entry: EpochEntry) => boolean): boolean {
    const kept = this.#entries.findLastIndex((entry) => !matches(entry)) + 1
    const dropsAny = kept < this.#entries.length
    this.#entries = this.#entries.slice(0, kept)
    return dropsAny
  }

  /**
   * Returns the greatest epoch that is not above `epoch`, with its end offset, as the response to
   * OffsetsForLeaderEpoch needs them. The latest epoch ends at `logEndOffset`. An epoch above the
   * latest is unknown, and an epoch below the first ends where the first starts.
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

  /**
   * Returns the epoch that an offset belongs to, or undefined for an offset below the first entry.
   */
  epochForOffset(offset: bigint): number | undefined {
    const entries = this.#entries
    const count = countWhile(entries.length, (n) => (entries[n]?.startOffset ?? 0n) <= offset)
    return entries[count - 1]?.epoch
  }

  /** Removes the entries that start at or above `endOffset`. A negative offset changes nothing. */
  truncateFromEnd(endOffset: bigint): void {
    if (endOffset < 0n) return
    if (this.#dropFromEnd((entry) => entry.startOffset >= endOffset)) this.#save()
  }

  /**
   * Removes the entries that end at or below `startOffset`, and makes the epoch of that offset
   * start there. Kafka writes the file even if that changes nothing, as at each opening, but on
   * another thread.
   * @param writesLater whether the caller writes the file later. That is safe, because opening the
   * log after a crash removes the same entries.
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

  /** Removes all entries, and writes the file. */
  clear(): void {
    this.#entries = []
    this.#save()
  }
}

/**
 * Returns the entries of a partition's `leader-epoch-checkpoint`, or none if the file is absent or
 * damaged. A failed read is thrown.
 */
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
  if (epoch === undefined || epoch < 0)
    throw error(`${quoteDamagedText(epochText)} is not an epoch`)
  if (startOffset === undefined || startOffset < 0n) {
    throw error(`${quoteDamagedText(offsetText)} is not an offset`)
  }
  return { epoch, startOffset }
}

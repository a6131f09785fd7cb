import { basename, dirname, join, resolve } from 'node:path'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { countWhile } from '../../base/collections/count-while.ts'
import { StorageIoError } from '../../base/errors.ts'
import type { ByteRange } from '../../base/platform/file-holes.ts'
import {
  type FileStat,
  type FileSystem,
  ForwardingFile,
  ForwardingFileSystem,
  hasMounts,
  LEADER_EPOCH_CHECKPOINT_NAME,
  logFileName,
  offsetOfFileName,
  type OpenFile,
  type OpenMode,
  osErrorCode,
  OWN_CHECKPOINT_NAME,
  PARTITION_METADATA_NAME,
  type RootState,
} from '../../storage/index.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { HeldFiles } from './held-files.ts'

/** The files that make up the log. A broker removes its other files, and replaces its checkpoints, without changing any record. */
const OF_LOG = /^\d+\.(?:log|index|timeindex|txnindex|snapshot)(?:\.swap)?$/
const OF_BATCHES = /\.log(?:\.swap)?$/
const OF_CLEANER = /\.(?:cleaned|swap|deleted)$/
const OF_PARTITION = [PARTITION_METADATA_NAME, LEADER_EPOCH_CHECKPOINT_NAME, OWN_CHECKPOINT_NAME]
/** A system call returns at least so many names at once. */
const NAMES_PER_CALL = 400
const MAX_LISTINGS = 5

/** A file as it was when a reader first looked at it. */
type Seen = Pick<FileStat, 'size' | 'inode'> & { readonly mtimeMs?: number }

/** The segments that a read needs. By default they begin with the first, and end with the last. */
export interface SegmentRange {
  /** These offsets lie in the first and in the last of them. */
  readonly from?: bigint | undefined
  readonly to?: bigint | undefined
  /** The read takes at most so many records. */
  readonly maxRecords?: number | undefined
}

export type StoredOffsets = Pick<RootState, 'logStartOffset' | 'highWatermark'>

/**
 * A partition directory that is listed once, so that all parts of a reader see the same segments. It is the file system through
 * which they read, and so it is the one place that notices when a broker has deleted, replaced or truncated a file since.
 *
 * Such a file gives a StorageIoError, or seems to be absent. Nothing that was concluded counts once {@link isOutdated} is true.
 * A file that is held ({@link hold}) can only be truncated.
 */
export class PartitionListing extends ForwardingFileSystem {
  readonly dir: string
  readonly names: readonly string[]
  /** See {@link logNamesIn}. */
  readonly logNames: readonly string[]
  /** The file system that shows the directory as it is now. */
  readonly current: FileSystem
  /** What the checkpoints said when the files were first held. Retention raises the log start, and a deleted topic has none. */
  heldOffsets: StoredOffsets | undefined
  readonly #held: HeldFiles
  readonly #holders = new Set<object>()
  /** By the name of a log: see {@link needOnly}. */
  readonly #neededBytes = new Map<string, number>()
  readonly #listed: ReadonlySet<string>
  readonly #seen = new Map<string, Seen>()
  /** The whole status of each log that {@link seeLogs} has looked at. */
  readonly #seenLogs = new Map<string, FileStat | undefined>()
  /** Readers name the directory as the user did, or by its absolute path. */
  readonly #spellings = new Set<string>()
  #isOutdated = false

  /** Throws StorageIoError. */
  constructor(fs: FileSystem, dir: string) {
    const held = new HeldFiles(unlisted(fs))
    super(held)
    this.#held = held
    this.current = unlisted(fs)
    this.dir = dir
    this.#spellings.add(dir)
    this.names = namesIn(this.below, dir)
    this.logNames = logNamesIn(this.names)
    this.#listed = new Set(this.names)
  }

  /** The file system itself if it is a listing of the directory; otherwise the directory is listed. */
  static of(fs: FileSystem, dir: string): PartitionListing {
    return fs instanceof PartitionListing && fs.#isOwn(dir) ? fs : new PartitionListing(fs, dir)
  }

  /** The same files, whose changes do not outdate the listing. */
  get unwatched(): FileSystem {
    return this.#held
  }

  get canHold(): boolean {
    return this.#held.canHold
  }

  /**
   * Looks at all logs, because one that is replaced or truncated before a reader gets there is noticed only if it was seen. They
   * belong together only if the directory still has the same ones afterwards.
   */
  seeLogs(): void {
    const unseen = this.logNames.filter((name) => !this.#seen.has(name))
    if (hasMounts(this) || unseen.length === 0) return
    for (const name of unseen) this.#seenLogs.set(name, this.stat(join(this.dir, name)))
    const names = ifIntact(() => this.current.list(this.dir)) ?? []
    if (!areSame(names, this.names) && !areSame(logNamesIn(names), this.logNames)) this.outdate()
  }

  /**
   * The names of the files that the read of some segments needs, with the logs first. A batch is judged by its neighbours, so the
   * segments next to them count too. So does the last one, which has the log end.
   */
  filesOf({ from = 0n, to = MAX_INT64, maxRecords = Infinity }: SegmentRange): string[] {
    const logs = this.logNames
    const indexOf = (offset: bigint): number =>
      Math.max(
        countWhile(logs.length, (n) => (offsetOfFileName(logs[n] ?? '') ?? 0n) <= offset) - 1,
        0,
      )
    const stemAt = (index: number): string =>
      logs[index]?.split('.', 1)[0] ?? logFileName(MAX_INT64)
    const first = indexOf(from)
    // Nearly every segment has a record.
    const last = Math.min(indexOf(to), first + maxRecords - 1)
    const [low, high, active] = [Math.max(first - 1, 0), last + 2, logs.length - 1].map(stemAt) as [
      string,
      string,
      string,
    ]
    const names = this.names.filter(
      (name) => ((name >= low && name < high) || name >= active) && OF_LOG.test(name),
    )
    return [
      ...names.filter((name) => OF_BATCHES.test(name)),
      ...OF_PARTITION.filter((name) => this.#listed.has(name)),
      ...names.filter((name) => !OF_BATCHES.test(name)),
    ]
  }

  /**
   * Keeps files as they are until each holder has called {@link release}. The listing is outdated afterwards if one has changed
   * already. The logs are opened last, so an index belongs to its log if that is still the one that was seen.
   * @returns false if there is no room for all
   */
  hold(holder: object, names: readonly string[]): boolean {
    this.seeLogs()
    if (!this.canHold || this.#isOutdated) return true
    this.#holders.add(holder)
    const paths = names.map((name) => join(this.dir, name))
    const added = paths.filter((path) => this.#held.heldStat(path) === undefined)
    const hasRoom = this.#held.hold(added)
    for (const path of added) {
      const stat = this.#held.heldStat(path)
      if (stat ? !this.#isAsSeen(basename(path), stat) : hasRoom && !this.current.exists(path))
        this.outdate()
    }
    return hasRoom
  }

  release(holder: object): void {
    if (!this.#holders.delete(holder) || this.#holders.size > 0) return
    this.#held.release()
    this.heldOffsets = undefined
  }

  /** Lets a log change beyond its first bytes, as one does whose preallocated space is trimmed. */
  needOnly(name: string, bytes: number): void {
    this.#neededBytes.set(name, Math.min(bytes, this.#neededBytes.get(name) ?? bytes))
  }

  /** A reader has found that a listed file is gone, is another one, or has become shorter. */
  get isOutdated(): boolean {
    return this.#isOutdated
  }

  /** A reader has found a change in another way. */
  outdate(): void {
    this.#isOutdated = true
  }

  /** Whether anything differs from what the readers have seen, even by an append. It lists the directory again. */
  hasChanged(): boolean {
    if (this.hasChangedAmong([...this.#seen.keys()])) return true
    return !areSame(ifIntact(() => namesIn(this.current, this.dir)) ?? [], this.names)
  }

  /** {@link hasChanged} for some files only. */
  hasChangedAmong(names: readonly string[]): boolean {
    return (
      this.#isOutdated ||
      names.some((name) => {
        const seen = this.#seen.get(name)
        if (seen === undefined) return false
        const now = this.below.stat(join(this.dir, name))
        if (now === undefined || isReplaced(seen, now)) return true
        return now.size !== seen.size || now.mtimeMs !== (seen.mtimeMs ?? now.mtimeMs)
      })
    )
  }

  /** Whether a `.log` file on the disk has lost bytes that a reader has seen. */
  hasLostBytes(name: string): boolean {
    const seen = this.#seen.get(name)
    if (seen === undefined || seen.size === 0) return false
    const now = this.current.stat(join(this.dir, name))
    return now === undefined || isReplaced(seen, now) || !this.#mayBecome(name, seen.size, now.size)
  }

  /** {@link hasLostBytes} for the segments with offsets of a range, which excludes its end. */
  hasLostOffsets(from: bigint, to = MAX_INT64): boolean {
    const names = this.logNames
    const baseAt = (at: number): bigint => offsetOfFileName(names[at] ?? '') ?? MAX_INT64
    const isInRange = (at: number): boolean => baseAt(at + 1) > from && baseAt(at) < to
    return from < to && names.some((name, at) => isInRange(at) && this.hasLostBytes(name))
  }

  /** Whether another file has taken the name of one that a reader has seen. */
  wasReplaced(name: string): boolean {
    const [seen, now] = [this.#seen.get(name), this.current.stat(join(this.dir, name))]
    return seen !== undefined && now !== undefined && isReplaced(seen, now)
  }

  override list(dir: string, enough?: number): string[] {
    return this.#isOwn(dir) ? [...this.names] : this.below.list(dir, enough)
  }

  override exists(path: string): boolean {
    return this.#nameOf(path) === undefined
      ? this.below.exists(path)
      : this.stat(path) !== undefined
  }

  override stat(path: string): FileStat | undefined {
    const name = this.#nameOf(path)
    if (name === undefined) return this.below.stat(path)
    // A broker may remove the segments outside a held range, which matters only to a reader that opens them.
    const isOutside = this.#holders.size > 0 && this.#held.heldStat(path) === undefined
    const seen = isOutside && name !== this.logNames.at(-1) ? this.#seenLogs.get(name) : undefined
    if (seen !== undefined) return seen
    const stat = this.below.stat(path)
    if (stat === undefined ? OF_LOG.test(name) : !this.#isAsSeen(name, stat))
      this.#isOutdated = true
    return stat
  }

  override open(path: string, mode: OpenMode): OpenFile {
    const name = this.#nameOf(path)
    if (name === undefined) return this.below.open(path, mode)
    const file = this.#unlessGone(() => this.below.open(path, mode))
    const { inode, openedSize: size } = file
    // The files of buckets and archives never change.
    if (inode === undefined || size === undefined) return file
    if (!this.#isAsSeen(name, { inode, size })) {
      file.close()
      throw this.#changed(path)
    }
    if (/\.(?:time)?index$/.test(name)) return new ListedFile(file, size, undefined)
    return new ListedFile(file, size, (now) => {
      if (!this.#mayBecome(name, size, now)) throw this.#changed(path)
    })
  }

  override readFile(path: string, maxBytes: number): Buffer {
    const name = this.#nameOf(path)
    if (name === undefined) return this.below.readFile(path, maxBytes)
    const bytes = this.#unlessGone(() => this.below.readFile(path, maxBytes))
    this.#isAsSeen(name, { size: bytes.length })
    return bytes
  }

  override copy(from: string, to: string): void {
    this.#unlessGone(() => this.below.copy(from, to))
  }

  #isOwn(dir: string): boolean {
    if (this.#spellings.has(dir)) return true
    const isOwn = resolve(dir) === resolve(this.dir)
    if (isOwn) this.#spellings.add(dir)
    return isOwn
  }

  /** Undefined for a file that was not listed. */
  #nameOf(path: string): string | undefined {
    const name = basename(path)
    return this.#listed.has(name) && this.#isOwn(dirname(path)) ? name : undefined
  }

  /** Remembers the first look at a file. */
  #isAsSeen(name: string, now: Seen): boolean {
    const seen = this.#seen.get(name)
    if (seen === undefined) this.#seen.set(name, now)
    if (seen === undefined || !OF_LOG.test(name)) return true
    return (
      !isReplaced(seen, now) &&
      (!OF_BATCHES.test(name) || this.#mayBecome(name, seen.size, now.size))
    )
  }

  /** Only the last log grows. An earlier one that does was truncated first. */
  #mayBecome(name: string, size: number, now: number): boolean {
    const neededBytes = this.#neededBytes.get(name)
    if (neededBytes !== undefined) return now >= neededBytes
    return now === size || (now > size && (name === this.logNames.at(-1) || !OF_BATCHES.test(name)))
  }

  #unlessGone<T>(read: () => T): T {
    try {
      return read()
    } catch (error) {
      if (osErrorCode(error) === 'ENOENT') this.#isOutdated = true
      throw error
    }
  }

  #changed(path: string): StorageIoError {
    this.#isOutdated = true
    return new StorageIoError(`${path} was replaced or truncated while it was read`, {
      file: path,
      hint: 'a broker is changing the directory: try again, or read a copy',
    })
  }
}

/** The file system below a listing, and any other itself. */
export function unlisted(fs: FileSystem): FileSystem {
  return fs instanceof PartitionListing ? fs.current : fs
}

/** The names of files with batches. During a swap, a `.log.swap` file may be the only one of its segment. */
export function logNamesIn(names: readonly string[]): readonly string[] {
  return names.filter((name) => OF_BATCHES.test(name) && offsetOfFileName(name) !== undefined)
}

/** A long listing takes several system calls, and can miss a file that the cleaner renames between two of them. */
function namesIn(fs: FileSystem, dir: string): readonly string[] {
  let names = fs.list(dir)
  for (let count = 1; count < MAX_LISTINGS; count++) {
    if (names.length < NAMES_PER_CALL || !names.some((name) => OF_CLEANER.test(name))) break
    const before = names
    if (areSame((names = fs.list(dir)), before)) break
  }
  return names
}

function areSame(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((name, at) => name === b[at])
}

function isReplaced(seen: Seen, now: Seen): boolean {
  return seen.inode !== undefined && now.inode !== undefined && seen.inode !== now.inode
}

/** A listed file that notices when it is cut while it is open. */
class ListedFile extends ForwardingFile {
  readonly hold: NonNullable<OpenFile['hold']>
  readonly #size: number
  readonly #checkSize: ((size: number) => void) | undefined

  /** @param checkSize throws for a size that the file cannot have; undefined for an index, which reads as before: a broker trims only its unused zeros */
  constructor(file: OpenFile, size: number, checkSize: ((size: number) => void) | undefined) {
    super(file)
    this.hold = () => file.hold?.() ?? (() => undefined)
    this.#size = size
    this.#checkSize = checkSize
  }

  override read(target: Uint8Array, targetStart: number, length: number, position: number): number {
    const read = this.file.read(target, targetStart, length, position)
    const expected = Math.min(length, this.#size - position)
    if (read >= expected) return read
    this.#checkSize?.(position + read)
    target.fill(0, targetStart + read, targetStart + expected)
    return expected
  }

  override size(): number {
    const size = this.file.size()
    this.#checkSize?.(size)
    return size
  }

  prefetch(position: number, length: number): Promise<void> | undefined {
    return this.file.prefetch?.(position, length)
  }

  dataRanges(range: ByteRange): readonly ByteRange[] {
    return this.file.dataRanges?.(range) ?? [range]
  }
}

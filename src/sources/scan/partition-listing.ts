/**
 * Gives a reader a consistent view of a partition directory that a broker may be changing. A
 * listing is the directory's file names at one moment, with the size and inode of each file when it
 * was first looked at. Its files can also be pinned, which keeps them open
 * (sources/scan/pinned-files.ts). If the listing becomes outdated, sources/locate/partition/live-partition.ts
 * makes a new one and repeats the work. In this file, a log is a `.log` file.
 */
import { basename, dirname, join, resolve } from 'node:path'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { countWhile } from '../../base/collections/binary-search.ts'
import { StorageIoError } from '../../base/errors.ts'
import type { FileExtent } from '../../base/platform/file-holes.ts'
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
  type LogDirState,
} from '../../storage/index.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { PinnedFiles } from './pinned-files.ts'

/**
 * Matches the files that make up the segments. A broker removes the directory's other files, and
 * replaces its checkpoints, without changing any record.
 */
const SEGMENT_FILE = /^\d+\.(?:log|index|timeindex|txnindex|snapshot)(?:\.swap)?$/
const LOG_FILE = /\.log(?:\.swap)?$/
const CLEANER_FILE = /\.(?:cleaned|swap|deleted)$/
const PARTITION_FILE_NAMES = [
  PARTITION_METADATA_NAME,
  LEADER_EPOCH_CHECKPOINT_NAME,
  OWN_CHECKPOINT_NAME,
]
/** The number of names that one system call returns at least. */
const NAMES_PER_CALL = 400
const MAX_LISTINGS = 5

/** The status of a file when a reader first looked at it. */
type SeenStat = Pick<FileStat, 'size' | 'inode'> & { readonly mtimeMs?: number }

/** The segments that a read needs. By default they begin with the first, and end with the last. */
export interface SegmentRange {
  /** An offset in the first needed segment. `to` is an offset in the last one. */
  readonly from?: bigint | undefined
  readonly to?: bigint | undefined
  /** The maximum number of records that the read takes. */
  readonly maxRecords?: number | undefined
}

/** The offsets of a partition in the checkpoints of its log directory. */
export type CheckpointedOffsets = Pick<LogDirState, 'logStartOffset' | 'highWatermark'>

/**
 * A partition directory that is listed once, so that all parts of a reader see the same segments.
 * It is the file system through which they read, and so it is the one place that notices when a
 * broker has deleted, replaced or truncated a file since.
 *
 * Such a file gives a StorageIoError, or seems to be absent. Once {@link isOutdated} is true,
 * nothing that was concluded from the listing is valid. A file that is pinned ({@link pin}) can
 * change only by a truncation.
 */
export class PartitionListing extends ForwardingFileSystem {
  readonly dir: string
  readonly names: readonly string[]
  /** See {@link logNamesIn}. */
  readonly logNames: readonly string[]
  /** The file system that shows the directory as it is now. */
  readonly current: FileSystem
  /**
   * The offsets in the checkpoints when the files were first pinned; undefined while none are. They
   * are kept because retention raises the log start, and a deleted topic has no entries.
   */
  pinnedOffsets: CheckpointedOffsets | undefined
  readonly #pinned: PinnedFiles
  readonly #pinOwners = new Set<object>()
  /** The number of bytes that readers need of each log, by its name; see {@link needOnly}. */
  readonly #neededBytes = new Map<string, number>()
  readonly #listed: ReadonlySet<string>
  readonly #seen = new Map<string, SeenStat>()
  /** The whole status of each log that {@link seeLogs} has looked at. */
  readonly #seenLogs = new Map<string, FileStat | undefined>()
  /**
   * The paths that are known to mean this directory. Readers name it as the user did, or by its
   * absolute path.
   */
  readonly #spellings = new Set<string>()
  #isOutdated = false

  /** Lists the directory. Throws StorageIoError. */
  constructor(fs: FileSystem, dir: string) {
    const pinned = new PinnedFiles(unlisted(fs))
    super(pinned)
    this.#pinned = pinned
    this.current = unlisted(fs)
    this.dir = dir
    this.#spellings.add(dir)
    this.names = namesIn(this.below, dir)
    this.logNames = logNamesIn(this.names)
    this.#listed = new Set(this.names)
  }

  /** Returns `fs` itself if it is a listing of the directory, and otherwise a new listing. */
  static of(fs: FileSystem, dir: string): PartitionListing {
    return fs instanceof PartitionListing && fs.#isOwn(dir) ? fs : new PartitionListing(fs, dir)
  }

  /** The same files, as a file system through which a change does not outdate the listing. */
  get unwatched(): FileSystem {
    return this.#pinned
  }

  get canPin(): boolean {
    return this.#pinned.canPin
  }

  /**
   * Records the status of all logs, because a log that is replaced or truncated before a reader
   * gets there is noticed only if it was seen before. The listing is outdated if the directory has
   * other logs afterwards, because the statuses may then not belong together.
   */
  seeLogs(): void {
    const unseen = this.logNames.filter((name) => !this.#seen.has(name))
    if (hasMounts(this) || unseen.length === 0) return
    for (const name of unseen) this.#seenLogs.set(name, this.stat(join(this.dir, name)))
    const names = ifIntact(() => this.current.list(this.dir)) ?? []
    if (!areSame(names, this.names) && !areSame(logNamesIn(names), this.logNames)) this.outdate()
  }

  /**
   * Returns the names of the files that a read of some segments needs, with the logs first. A batch
   * is checked against its neighbours, so the adjacent segments are included. So is the last one,
   * which has the log end.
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
    // Nearly every segment has a record, so a read of `maxRecords` records needs no more segments
    // than that.
    const last = Math.min(indexOf(to), first + maxRecords - 1)
    // The names of segment files sort like their offsets, so the range is a comparison of names.
    // `high` is exclusive, and `active` is the last segment.
    const [low, high, active] = [Math.max(first - 1, 0), last + 2, logs.length - 1].map(stemAt) as [
      string,
      string,
      string,
    ]
    const names = this.names.filter(
      (name) => ((name >= low && name < high) || name >= active) && SEGMENT_FILE.test(name),
    )
    return [
      ...names.filter((name) => LOG_FILE.test(name)),
      ...PARTITION_FILE_NAMES.filter((name) => this.#listed.has(name)),
      ...names.filter((name) => !LOG_FILE.test(name)),
    ]
  }

  /**
   * Pins files until each owner has called {@link release}. The listing becomes outdated if one of
   * them has already changed. The logs are opened last, so an index belongs to its log if that is
   * still the file that was seen.
   * @returns false if there is no room for all
   */
  pin(owner: object, names: readonly string[]): boolean {
    this.seeLogs()
    if (!this.canPin || this.#isOutdated) return true
    this.#pinOwners.add(owner)
    const paths = names.map((name) => join(this.dir, name))
    const added = paths.filter((path) => this.#pinned.pinnedStat(path) === undefined)
    const hasRoom = this.#pinned.pin(added)
    for (const path of added) {
      const stat = this.#pinned.pinnedStat(path)
      // A pinned file must be the one that was seen. A file that was not pinned although there was
      // room must still exist.
      if (stat ? !this.#isAsSeen(basename(path), stat) : hasRoom && !this.current.exists(path))
        this.outdate()
    }
    return hasRoom
  }

  release(owner: object): void {
    if (!this.#pinOwners.delete(owner) || this.#pinOwners.size > 0) return
    this.#pinned.release()
    this.pinnedOffsets = undefined
  }

  /**
   * Declares that only the first `bytes` of a log are needed, so that it may change beyond them, as
   * it does when its preallocated space is trimmed.
   */
  needOnly(name: string, bytes: number): void {
    this.#neededBytes.set(name, Math.min(bytes, this.#neededBytes.get(name) ?? bytes))
  }

  /** Whether a reader has found that a listed file is gone, was replaced, or has become shorter. */
  get isOutdated(): boolean {
    return this.#isOutdated
  }

  /** Marks the listing as outdated, for a reader that has found a change in another way. */
  outdate(): void {
    this.#isOutdated = true
  }

  /**
   * Whether anything differs from what the readers have seen, even by an append. It lists the
   * directory again.
   */
  hasChanged(): boolean {
    if (this.hasChangedAmong([...this.#seen.keys()])) return true
    return !areSame(ifIntact(() => namesIn(this.current, this.dir)) ?? [], this.names)
  }

  /** Like {@link hasChanged}, for some files only. */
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

  /**
   * Like {@link hasLostBytes}, for the segments with offsets from `from` up to but excluding `to`.
   */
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
    // The recorded status is returned for a segment outside the pinned range. A broker may remove
    // such a segment, which matters only to a reader that opens it.
    const isOutside = this.#pinOwners.size > 0 && this.#pinned.pinnedStat(path) === undefined
    const seen = isOutside && name !== this.logNames.at(-1) ? this.#seenLogs.get(name) : undefined
    if (seen !== undefined) return seen
    const stat = this.below.stat(path)
    // A file that is gone outdates the listing only if it belongs to a segment.
    if (stat === undefined ? SEGMENT_FILE.test(name) : !this.#isAsSeen(name, stat))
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

  /** Returns the name of a listed file; undefined for a path that is not in the listing. */
  #nameOf(path: string): string | undefined {
    const name = basename(path)
    return this.#listed.has(name) && this.#isOwn(dirname(path)) ? name : undefined
  }

  /**
   * Whether a file is still the one that was first seen, with a permitted size. The first call for
   * a name only records its status.
   */
  #isAsSeen(name: string, now: SeenStat): boolean {
    const seen = this.#seen.get(name)
    if (seen === undefined) this.#seen.set(name, now)
    if (seen === undefined || !SEGMENT_FILE.test(name)) return true
    return (
      !isReplaced(seen, now) && (!LOG_FILE.test(name) || this.#mayBecome(name, seen.size, now.size))
    )
  }

  /**
   * Whether a file may change from `size` to `now` bytes without losing what was read. Only the
   * last log grows. An earlier one that does was truncated first.
   */
  #mayBecome(name: string, size: number, now: number): boolean {
    const neededBytes = this.#neededBytes.get(name)
    if (neededBytes !== undefined) return now >= neededBytes
    return now === size || (now > size && (name === this.logNames.at(-1) || !LOG_FILE.test(name)))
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

/**
 * Returns the file system below a listing, which shows the directory as it is now. Any other file
 * system is returned as it is.
 */
export function unlisted(fs: FileSystem): FileSystem {
  return fs instanceof PartitionListing ? fs.current : fs
}

/**
 * Returns the names of the files that contain batches. During the cleaner's swap, a `.log.swap`
 * file may be the only one of its segment.
 */
export function logNamesIn(names: readonly string[]): readonly string[] {
  return names.filter((name) => LOG_FILE.test(name) && offsetOfFileName(name) !== undefined)
}

/**
 * Lists a directory, repeatedly if the cleaner is at work in a large one. A long listing takes
 * several system calls, and can miss a file that is renamed between two of them.
 */
function namesIn(fs: FileSystem, dir: string): readonly string[] {
  let names = fs.list(dir)
  for (let count = 1; count < MAX_LISTINGS; count++) {
    if (names.length < NAMES_PER_CALL || !names.some((name) => CLEANER_FILE.test(name))) break
    const before = names
    if (areSame((names = fs.list(dir)), before)) break
  }
  return names
}

function areSame(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((name, at) => name === b[at])
}

function isReplaced(seen: SeenStat, now: SeenStat): boolean {
  return seen.inode !== undefined && now.inode !== undefined && seen.inode !== now.inode
}

/** An open file of a listing, which notices when it is truncated. */
class ListedFile extends ForwardingFile {
  readonly pin: NonNullable<OpenFile['pin']>
  readonly #size: number
  readonly #checkSize: ((size: number) => void) | undefined

  /**
   * @param checkSize throws for a size that the file must not have. It is undefined for an index,
   * whose missing end reads as zeros, because a broker trims only unused zeros.
   */
  constructor(file: OpenFile, size: number, checkSize: ((size: number) => void) | undefined) {
    super(file)
    this.pin = () => file.pin?.() ?? (() => undefined)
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

  dataRanges(range: FileExtent): readonly FileExtent[] {
    return this.file.dataRanges?.(range) ?? [range]
  }
}

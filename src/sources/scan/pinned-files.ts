/**
 * Pinned files, which let a command read a consistent log while a broker is running.
 *
 * To pin a file is to open it before it is needed, and to keep the descriptor. Retention,
 * compaction and the deletion of a topic all delete or replace files, and an open descriptor still
 * reads the old content. A read that does not follow the log therefore pins the files of its range
 * when it begins, and every later `open` of such a path gets the pinned file.
 *
 * A pin has these limits:
 *
 * - It does not protect against a truncation, which changes a file in place.
 * - The disk space of a deleted file is freed only when its pin is released, so a read that follows
 *   the log pins nothing.
 * - Pins take at most a quarter of the process's file descriptors, and all are released if another
 *   file cannot be opened for lack of one.
 * - Nothing is pinned on Windows, in buckets or in archives.
 *
 * Pinning is therefore only a best effort. sources/scan/partition-listing.ts chooses the files to
 * pin, and notices when an unpinned file has changed.
 */
import { resolve } from 'node:path'
import { bestEffort } from '../../base/machine-failure.ts'
import type { FileExtent } from '../../base/platform/file-holes.ts'
import { renamesOpenFiles } from '../../base/platform/system.ts'
import {
  type FileStat,
  ForwardingFile,
  ForwardingFileSystem,
  hasMounts,
  isOutOfDescriptors,
  type OpenFile,
  openFileLimit,
  type OpenMode,
  readWhole,
} from '../../storage/index.ts'

interface Pin {
  readonly file: OpenFile
  /** The status of the file when it was opened. */
  readonly stat: FileStat
  /**
   * The number of users of the descriptor: the pin itself, and each reader that has the file open.
   */
  userCount: number
}

/** All instances that have pinned files in this thread. */
const PINNING_INSTANCES = new Set<PinnedFiles>()
let pinnedCount = 0
let maxPinnedCount: number | undefined

/**
 * Returns how many more files can be pinned. The limit is a quarter of the descriptors, because a
 * writer in the same process takes up to half, and the application needs some.
 */
export function roomForPins(): number {
  return (maxPinnedCount ??= Math.floor(openFileLimit() / 4)) - pinnedCount
}

/**
 * A file system that serves pinned files from their open descriptors, even after a broker has
 * deleted or replaced them. Any other path is forwarded to the disk.
 */
export class PinnedFiles extends ForwardingFileSystem {
  /** The pinned files, by absolute path. */
  readonly #pins = new Map<string, Pin>()

  /**
   * Whether files are pinned at all. The files of buckets and archives never change. On Windows, an
   * open file would make the broker's renames fail.
   */
  get canPin(): boolean {
    return !hasMounts(this) && renamesOpenFiles()
  }

  /**
   * Pins files until {@link release}, and skips those that cannot be read.
   * @param paths the files, with the most important ones first. Those are preferred if there is no
   * room for all, and are opened last.
   * @returns false if there is no room for all
   */
  pin(paths: readonly string[]): boolean {
    if (!this.canPin) return true
    const wanted = new Set(paths.map((path) => resolve(path)).filter((it) => !this.#pins.has(it)))
    const taken = [...wanted].slice(0, roomForPins())
    PINNING_INSTANCES.add(this)
    try {
      for (const path of taken.toReversed()) bestEffort(() => this.#add(path))
    } catch (error) {
      if (!isOutOfDescriptors(error)) throw error
      this.release()
      return false
    }
    return taken.length === wanted.size
  }

  /** Releases all pins. A file that a reader has open stays open until that reader closes it. */
  release(): void {
    PINNING_INSTANCES.delete(this)
    pinnedCount -= this.#pins.size
    this.#pins.forEach(dropUser)
    this.#pins.clear()
  }

  override exists(path: string): boolean {
    return this.#find(path) !== undefined || super.exists(path)
  }

  override stat(path: string): FileStat | undefined {
    const now = super.stat(path)
    const pin = this.#find(path)
    if (pin === undefined || now?.inode === pin.stat.inode) return now
    return { ...pin.stat, size: pin.file.size() }
  }

  override open(path: string, mode: OpenMode): OpenFile {
    const pin = mode === 'read' ? this.#find(path) : undefined
    return pin ? new PinnedFileHandle(pin, path) : withDescriptor(() => super.open(path, mode))
  }

  override readFile(path: string, maxBytes: number): Buffer {
    const pin = this.#find(path)
    if (pin === undefined) return withDescriptor(() => super.readFile(path, maxBytes))
    return readWhole(new PinnedFileHandle(pin, path), path, maxBytes)
  }

  /** Returns the status that a file had when it was pinned; undefined if it is not pinned. */
  pinnedStat(path: string): FileStat | undefined {
    return this.#find(path)?.stat
  }

  #add(path: string): void {
    const stat = this.below.stat(path)
    if (stat?.isFile !== true) return
    const file = this.below.open(path, 'read')
    const { inode, openedSize: size = stat.size } = file
    this.#pins.set(path, { file, stat: { ...stat, inode, size }, userCount: 1 })
    pinnedCount++
  }

  #find(path: string): Pin | undefined {
    if (this.#pins.size === 0) return undefined
    return this.#pins.get(path) ?? this.#pins.get(resolve(path))
  }
}

/**
 * Runs `open`, and releases all pins of this thread if no descriptor is left for it. A file that
 * has to be read matters more than any pin, as in a merge of nearly as many partitions as there are
 * descriptors.
 */
function withDescriptor<T>(open: () => T): T {
  try {
    return open()
  } catch (error) {
    if (!isOutOfDescriptors(error) || pinnedCount === 0) throw error
    for (const each of PINNING_INSTANCES) each.release()
    return open()
  }
}

function dropUser(pin: Pin): void {
  if (--pin.userCount === 0) pin.file.close()
}

/**
 * One reader's handle on a pinned file. Closing it closes the descriptor only if the pin and all
 * other handles are gone.
 */
class PinnedFileHandle extends ForwardingFile {
  readonly pin: NonNullable<OpenFile['pin']>
  readonly #path: string
  readonly #openedSize: number
  #pin: Pin | undefined

  constructor(pin: Pin, path: string) {
    super(pin.file)
    this.pin = () => pin.file.pin?.() ?? (() => undefined)
    this.#path = path
    this.#openedSize = pin.file.size()
    this.#pin = pin
    pin.userCount++
  }

  override get path(): string {
    return this.#path
  }

  override get openedSize(): number {
    return this.#openedSize
  }

  prefetch(position: number, length: number): Promise<void> | undefined {
    return this.file.prefetch?.(position, length)
  }

  dataRanges(range: FileExtent): readonly FileExtent[] {
    return this.file.dataRanges?.(range) ?? [range]
  }

  override close(): void {
    if (this.#pin !== undefined) dropUser(this.#pin)
    this.#pin = undefined
  }
}

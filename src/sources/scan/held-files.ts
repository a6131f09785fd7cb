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
import type { ByteRange } from '../../base/platform/file-holes.ts'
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

interface Held {
  readonly file: OpenFile
  /** The status of the file when it was opened. */
  readonly stat: FileStat
  /**
   * The number of users of the descriptor: the pin itself, and each reader that has the file open.
   */
  userCount: number
}

/** All instances that have pinned files in this thread. */
const HOLDING = new Set<HeldFiles>()
let heldCount = 0
let maxHeldCount: number | undefined

/**
 * Returns how many more files can be pinned. The limit is a quarter of the descriptors, because a
 * writer in the same process takes up to half, and the application needs some.
 */
export function roomForFiles(): number {
  return (maxHeldCount ??= Math.floor(openFileLimit() / 4)) - heldCount
}

/**
 * A file system that serves pinned files from their open descriptors, even after a broker has
 * deleted or replaced them. Any other path is forwarded to the disk.
 */
export class HeldFiles extends ForwardingFileSystem {
  /** The pinned files, by absolute path. */
  readonly #held = new Map<string, Held>()

  /**
   * Whether files are pinned at all. The files of buckets and archives never change. On Windows, an
   * open file would make the broker's renames fail.
   */
  get canHold(): boolean {
    return !hasMounts(this) && renamesOpenFiles()
  }

  /**
   * Pins files until {@link release}, and skips those that cannot be read.
   * @param paths the files, with the most important ones first. Those are preferred if there is no
   * room for all, and are opened last.
   * @returns false if there is no room for all
   */
  hold(paths: readonly string[]): boolean {
    if (!this.canHold) return true
    const wanted = new Set(paths.map((path) => resolve(path)).filter((it) => !this.#held.has(it)))
    const taken = [...wanted].slice(0, roomForFiles())
    HOLDING.add(this)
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
    HOLDING.delete(this)
    heldCount -= this.#held.size
    this.#held.forEach(leave)
    this.#held.clear()
  }

  override exists(path: string): boolean {
    return this.#find(path) !== undefined || super.exists(path)
  }

  override stat(path: string): FileStat | undefined {
    const now = super.stat(path)
    const held = this.#find(path)
    if (held === undefined || now?.inode === held.stat.inode) return now
    return { ...held.stat, size: held.file.size() }
  }

  override open(path: string, mode: OpenMode): OpenFile {
    const held = mode === 'read' ? this.#find(path) : undefined
    return held ? new HeldFile(held, path) : withDescriptor(() => super.open(path, mode))
  }

  override readFile(path: string, maxBytes: number): Buffer {
    const held = this.#find(path)
    if (held === undefined) return withDescriptor(() => super.readFile(path, maxBytes))
    return readWhole(new HeldFile(held, path), path, maxBytes)
  }

  /** Returns the status that a file had when it was pinned; undefined if it is not pinned. */
  heldStat(path: string): FileStat | undefined {
    return this.#find(path)?.stat
  }

  #add(path: string): void {
    const stat = this.below.stat(path)
    if (stat?.isFile !== true) return
    const file = this.below.open(path, 'read')
    const { inode, openedSize: size = stat.size } = file
    this.#held.set(path, { file, stat: { ...stat, inode, size }, userCount: 1 })
    heldCount++
  }

  #find(path: string): Held | undefined {
    if (this.#held.size === 0) return undefined
    return this.#held.get(path) ?? this.#held.get(resolve(path))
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
    if (!isOutOfDescriptors(error) || heldCount === 0) throw error
    for (const each of HOLDING) each.release()
    return open()
  }
}

function leave(held: Held): void {
  if (--held.userCount === 0) held.file.close()
}

/**
 * One reader's handle on a pinned file. Closing it closes the descriptor only if the pin and all
 * other handles are gone.
 */
class HeldFile extends ForwardingFile {
  readonly hold: NonNullable<OpenFile['hold']>
  readonly #path: string
  readonly #openedSize: number
  #held: Held | undefined

  constructor(held: Held, path: string) {
    super(held.file)
    this.hold = () => held.file.hold?.() ?? (() => undefined)
    this.#path = path
    this.#openedSize = held.file.size()
    this.#held = held
    held.userCount++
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

  dataRanges(range: ByteRange): readonly ByteRange[] {
    return this.file.dataRanges?.(range) ?? [range]
  }

  override close(): void {
    if (this.#held !== undefined) leave(this.#held)
    this.#held = undefined
  }
}

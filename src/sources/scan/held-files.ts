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
  /** As it was when the file was opened. */
  readonly stat: FileStat
  /** The hold itself is one of them. */
  userCount: number
}

/** All that hold a file in this thread. */
const HOLDING = new Set<HeldFiles>()
let heldCount = 0
let maxHeldCount: number | undefined

/** How many more files can be held. A writer in the same process takes up to half of the descriptors, and the program needs some. */
export function roomForFiles(): number {
  return (maxHeldCount ??= Math.floor(openFileLimit() / 4)) - heldCount
}

/**
 * Keeps files open, so that a reader still has them after a broker has deleted or replaced them. A truncation changes a file in place,
 * and shows through. The readers of a file that is not held get whatever is on the disk.
 */
export class HeldFiles extends ForwardingFileSystem {
  /** By the absolute path. */
  readonly #held = new Map<string, Held>()

  /** The files of buckets and archives never change. On Windows, an open file would make the broker fail. */
  get canHold(): boolean {
    return !hasMounts(this) && renamesOpenFiles()
  }

  /**
   * Holds files until {@link release}, and passes over those that cannot be read.
   * @param paths the most important ones first; they are opened last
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

  /** A file that a reader has open stays open until that reader closes it. */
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

  /** The status that a file had when it was held; undefined if it is not held. */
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

/** A file that has to be read goes before all that are held, as in a merge of nearly as many partitions as there are descriptors. */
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

/** One reader's share of a held file. */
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

import assert from 'node:assert/strict'
import { basename, dirname } from 'node:path'
import type { FileExtent } from '../../base/platform/file-holes.ts'
import { entriesOf } from './file-operations.ts'
import type { FileStat, FileSystem, DirEntries, OpenFile, OpenMode } from './file-system.ts'
import { ForwardingFile, ForwardingFileSystem } from './forwarding.ts'

/**
 * The most files whose descriptors are kept open. Further files of the directory are opened for
 * each use.
 */
const MAX_CACHED_FILES = 32
/** The smallest file that is searched for holes. */
const MIN_SPARSE_BYTES = 1024 * 1024

/**
 * A read-only cache of one partition directory, for planning a repair. The directory is listed
 * once, and each file is examined and opened once, so the plan sees the directory as it was at
 * first. Whoever acts on the plan must first make sure that the directory has not changed. The
 * owner calls {@link close}.
 */
export class CachedPartitionFileSystem extends ForwardingFileSystem {
  readonly #dir: string
  #entries: DirEntries | undefined
  readonly #stats = new Map<string, FileStat | undefined>()
  readonly #files = new Map<string, CachedFile>()

  constructor(below: FileSystem, dir: string) {
    super(below)
    this.#dir = dir
  }

  get #listed(): DirEntries {
    return (this.#entries ??= entriesOf(this.below, this.#dir))
  }

  /**
   * Returns an object that stays the same as long as the contents at `path` do, as a key for
   * caches. The cached directory counts as unchanging, so this file system is its version.
   */
  versionOf(path: string): object | undefined {
    return path === this.#dir ? this : this.below.versionOf?.(path)
  }

  override entries(dir: string): DirEntries | undefined {
    return dir === this.#dir ? this.#listed : super.entries(dir)
  }

  override list(dir: string, enough?: number): string[] {
    return dir === this.#dir ? [...this.#listed.keys()] : super.list(dir, enough)
  }

  override exists(path: string): boolean {
    return this.stat(path) !== undefined
  }

  override stat(path: string): FileStat | undefined {
    const known = this.#stats.get(path)
    if (known !== undefined || this.#stats.has(path)) return known
    const isAbsent = dirname(path) === this.#dir && !this.#listed.has(basename(path))
    const stat = isAbsent ? undefined : super.stat(path)
    this.#stats.set(path, stat)
    return stat
  }

  override open(path: string, mode: OpenMode): OpenFile {
    assert.equal(mode, 'read', `${path} may only be read`)
    const known = this.#files.get(path)
    if (known !== undefined) return known
    const file = super.open(path, mode)
    if (dirname(path) !== this.#dir || this.#files.size >= MAX_CACHED_FILES) return file
    const kept = new CachedFile(file)
    this.#files.set(path, kept)
    return kept
  }

  close(): void {
    for (const file of this.#files.values()) file.release()
    this.#files.clear()
  }
}

/** A cached file, whose `close` does nothing. It stays open until {@link release}. */
class CachedFile extends ForwardingFile {
  #size: number | undefined
  #dataEnd: number | undefined

  dataRanges(range: FileExtent): readonly FileExtent[] {
    return this.file.dataRanges?.(range) ?? [range]
  }

  /**
   * Reads as usual, but fills in the hole at the end of a preallocated index without reading it.
   * The system would otherwise fill pages of its cache with the zeros.
   */
  override read(target: Uint8Array, targetStart: number, length: number, position: number): number {
    const size = this.size()
    if (size < MIN_SPARSE_BYTES) return super.read(target, targetStart, length, position)
    this.#dataEnd ??= this.dataRanges([0, size]).at(-1)?.[1] ?? 0
    const total = Math.max(0, Math.min(length, size - position))
    const stored = Math.max(0, Math.min(total, this.#dataEnd - position))
    const read = super.read(target, targetStart, stored, position)
    if (read < stored) return read
    target.fill(0, targetStart + stored, targetStart + total)
    return total
  }

  override size(): number {
    return (this.#size ??= this.file.openedSize ?? this.file.size())
  }

  override close(): void {}

  release(): void {
    this.file.close()
  }
}

import { countUpTo } from '../../base/collections/binary-search.ts'
import type { FileSystem } from '../files/file-system.ts'
import { offsetOfFileName, SNAPSHOT_SUFFIX } from '../files/names.ts'
import { pathIn } from '../files/path-in.ts'

/**
 * The paths of a partition's producer snapshots, by their offsets. The offsets are kept sorted,
 * because recovery asks for the newest one at each of thousands of segments.
 */
export class SnapshotPaths {
  /**
   * Each path is stored, because Kafka's loader also accepts file names in another form than the
   * one that it writes.
   */
  readonly #paths = new Map<bigint, string>()
  readonly #offsets: bigint[] = []

  static list(fs: FileSystem, dir: string): SnapshotPaths {
    const found = new SnapshotPaths()
    for (const name of fs.list(dir)) {
      const offset = name.endsWith(SNAPSHOT_SUFFIX) ? offsetOfFileName(name) : undefined
      if (offset !== undefined) found.set(offset, pathIn(dir, name))
    }
    return found
  }

  /** The offsets in ascending order. This is the live list, which changes with the snapshots. */
  get offsets(): readonly bigint[] {
    return this.#offsets
  }

  /** Returns the offsets that are at most `from` or above `to`, in ascending order. */
  outside(from: bigint, to: bigint): bigint[] {
    const below = countUpTo(this.#offsets, from)
    const upTo = Math.max(below, countUpTo(this.#offsets, to))
    return this.#offsets.slice(0, below).concat(this.#offsets.slice(upTo))
  }

  get(offset: bigint): string | undefined {
    return this.#paths.get(offset)
  }

  set(offset: bigint, path: string): void {
    if (!this.#paths.has(offset)) this.#offsets.splice(countUpTo(this.#offsets, offset), 0, offset)
    this.#paths.set(offset, path)
  }

  delete(offset: bigint): void {
    if (this.#paths.delete(offset)) this.#offsets.splice(countUpTo(this.#offsets, offset) - 1, 1)
  }
}

import { countUpTo } from '../../base/collections/count-while.ts'
import type { FileSystem } from '../files/file-system.ts'
import { offsetOfFileName, SNAPSHOT_SUFFIX } from '../files/names.ts'
import { pathIn } from '../files/path-in.ts'

/**
 * The producer snapshots of a partition by their offsets. They are kept in order, because recovery
 * asks for the newest one at each of thousands of segments.
 */
export class SnapshotPaths {
  /** A name that Kafka's loader takes may have another form than the one it is written with. */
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

  /** Rising. The list changes with the snapshots. */
  get offsets(): readonly bigint[] {
    return this.#offsets
  }

  /** The offsets that are not in (`from`, `to`], rising. */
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

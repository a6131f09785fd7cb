import { basename, dirname, resolve } from 'node:path'
import type { FileSystem } from '../files/file-system.ts'
import { RenamingFileSystem } from '../files/forwarding.ts'
import { LOG_SUFFIX, offsetOfFileName, SWAP_SUFFIX } from '../files/names.ts'
import { finishedSwaps, offsetsOfSwaps } from './swap-files.ts'
import { readingContext } from '../segments/context.ts'

/**
 * A read-only view of a partition directory, with the segments that it will have after its next
 * recovery. A crash in the middle of a compaction can leave records only in finished `.swap` files.
 * The view shows these files under their final names, and hides the segments that they replace.
 */
export class SwapView extends RenamingFileSystem {
  readonly #dir: string
  readonly #finished: ReadonlySet<string>
  readonly #replaced: ReadonlySet<string>

  private constructor(
    below: FileSystem,
    dir: string,
    names: { readonly finished: readonly string[]; readonly replaced: readonly string[] },
  ) {
    super(below)
    this.#dir = resolve(dir)
    this.#finished = new Set(names.finished)
    this.#replaced = new Set(names.replaced)
  }

  /**
   * Returns the view, or `fs` itself if each `.log.swap` still has a segment of the same name, as
   * during a compaction that is still running.
   */
  static over(fs: FileSystem, dir: string): FileSystem {
    const names = fs.list(dir)
    const finished = finishedSwaps(names)
    const isNeeded = (name: string): boolean =>
      name.endsWith(LOG_SUFFIX + SWAP_SUFFIX) && !names.includes(plainName(name))
    if (!finished.some(isNeeded)) return fs
    const range = offsetsOfSwaps(readingContext(fs, dir), finished)
    const replaced = names.filter((name) => {
      const offset = name.endsWith(LOG_SUFFIX) ? offsetOfFileName(name) : undefined
      return (
        offset !== undefined && range !== undefined && offset >= range.from && offset < range.to
      )
    })
    return new SwapView(fs, dir, { finished, replaced })
  }

  /** Returns the path of the `.swap` file, until a starting broker has renamed that. */
  protected override actual(path: string): string {
    const swap = resolve(path + SWAP_SUFFIX)
    const isFinished = dirname(swap) === this.#dir && this.#finished.has(basename(swap))
    return isFinished && this.below.exists(swap) ? path + SWAP_SUFFIX : path
  }

  override list(dir: string): string[] {
    const names = this.below.list(dir)
    const finished = names.filter((name) => this.#finished.has(name))
    // The listing is unchanged for another directory, or if a starting broker has put the files in
    // place meanwhile.
    if (resolve(dir) !== this.#dir || finished.length === 0) return names
    const others = names.filter((name) => !this.#finished.has(name) && !this.#replaced.has(name))
    return [...new Set([...others, ...finished.map(plainName)])].sort()
  }
}

function plainName(swap: string): string {
  return swap.slice(0, -SWAP_SUFFIX.length)
}

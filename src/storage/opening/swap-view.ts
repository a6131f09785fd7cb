import { basename, dirname, resolve } from 'node:path'
import type { FileSystem } from '../files/file-system.ts'
import { RenamingFileSystem } from '../files/forwarding.ts'
import { LOG_SUFFIX, offsetOfFileName, SWAP_SUFFIX } from '../files/names.ts'
import { finishedSwaps, offsetsOfSwaps } from './swap-files.ts'
import { readingContext } from '../segments/context.ts'

/**
 * A partition directory that is only read, with its segments as the next start makes them. A crash in the middle of a compaction
 * can leave records in finished `.swap` files alone. Here these have their later names, and what they replace is gone.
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

  /** The same file system if no segment depends on a `.swap` file: a compaction that is at work is let be. */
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

  /** In the `.swap` file until a start has renamed it. */
  protected override actual(path: string): string {
    const swap = resolve(path + SWAP_SUFFIX)
    const isFinished = dirname(swap) === this.#dir && this.#finished.has(basename(swap))
    return isFinished && this.below.exists(swap) ? path + SWAP_SUFFIX : path
  }

  override list(dir: string): string[] {
    const names = this.below.list(dir)
    const finished = names.filter((name) => this.#finished.has(name))
    // Another directory, or a start has put them in place.
    if (resolve(dir) !== this.#dir || finished.length === 0) return names
    const others = names.filter((name) => !this.#finished.has(name) && !this.#replaced.has(name))
    return [...new Set([...others, ...finished.map(plainName)])].sort()
  }
}

function plainName(swap: string): string {
  return swap.slice(0, -SWAP_SUFFIX.length)
}

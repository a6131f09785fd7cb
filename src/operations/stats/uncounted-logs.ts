/**
 * Finds the partition directories that `stats --by topic` does not count, so that it can name them
 * in a note.
 */
import { bestEffort } from '../../base/machine-failure.ts'
import { usedBytesOf } from '../../sources/locate/partition/used-sizes.ts'
import { isChosen, type Source } from '../../sources/locate/source.ts'
import { parsePartitionDir } from '../../storage/index.ts'

/** A stray, future or deleted partition directory. */
export interface UncountedLog {
  readonly path: string
  readonly suffix: '-stray' | '-future' | '-delete'
  /** The size of its `.log` files. */
  readonly bytes: number
}

/**
 * Returns the stray, future and deleted directories of the selected topics in the named log
 * directories, the largest first.
 */
export function uncountedLogs(source: Source): UncountedLog[] {
  return source.named
    .flatMap((found) => (found.kind === 'data-root' ? found.partitions : []))
    .flatMap((each) => {
      const suffix = parsePartitionDir(each.name)?.suffix
      if (suffix === undefined || !isChosen(source, each)) return []
      // The sizes only go into a note, and a broker may have removed the directory meanwhile.
      const bytes = bestEffort(() => usedBytesOf(each))
      return bytes === undefined ? [] : { path: each.displayPath, suffix, bytes }
    })
    .sort((a, b) => b.bytes - a.bytes)
}

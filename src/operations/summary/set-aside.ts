import { bestEffort } from '../../base/machine-failure.ts'
import { usedBytesOf } from '../../sources/locate/used-sizes.ts'
import { isChosen, type Source } from '../../sources/locate/source.ts'
import { parsePartitionFolder } from '../../storage/index.ts'

/** A stray, future or deleted partition directory. */
export interface SetAsideLog {
  readonly path: string
  readonly suffix: '-stray' | '-future' | '-delete'
  /** Of its `.log` files. */
  readonly bytes: number
}

/** What the named log directories hold of the chosen topics beside their partitions, the largest first. */
export function setAsideLogs(source: Source): SetAsideLog[] {
  return source.named
    .flatMap((found) => (found.kind === 'data-root' ? found.partitions : []))
    .flatMap((each) => {
      const suffix = parsePartitionFolder(each.name)?.suffix
      if (suffix === undefined || !isChosen(source, each)) return []
      // The sizes only go into a note, and a broker may have removed the directory meanwhile.
      const bytes = bestEffort(() => usedBytesOf(each))
      return bytes === undefined ? [] : { path: each.shown, suffix, bytes }
    })
    .sort((a, b) => b.bytes - a.bytes)
}

import { basename, resolve, sep } from 'node:path'
import type { Source } from '../../sources/locate/source.ts'
import type { PartitionError } from '../../sources/error-json.ts'

/** What a result of one partition is called in a list. */
export interface RowName {
  readonly partition: string
  /** The partition directory; only in a list in which names repeat. */
  readonly directory?: string
}

export interface RowError extends RowName, PartitionError {}

/** Names the partition directories of a list. */
export function rowNamer(source: Source, dirs: readonly string[]): (dir: string) => RowName {
  const paths = [...new Set(dirs.map((dir) => resolve(dir)))]
  const repeats = new Set(paths.map((path) => basename(path))).size < paths.length
  return (dir) => ({
    partition: basename(resolve(dir)),
    ...(repeats && { directory: source.shown(dir) }),
  })
}

/** For text, rows with a directory are called by it, without the start that all have in common: `broker1/orders-0`. */
export function labelled<T extends RowName>(rows: readonly T[]): T[] {
  const paths = rows.map(({ directory, partition }) => (directory ?? partition).split(sep))
  const [first = []] = paths
  const from = first.findIndex((name, i) =>
    paths.some((path) => path[i] !== name || i >= path.length - 2),
  )
  return rows.map((row, i) => ({ ...row, partition: paths[i]?.slice(from).join(sep) ?? '' }))
}

/**
 * Names the partitions in the rows of a command's result, so that replicas with the same name can
 * be told apart.
 */
import { basename, resolve, sep } from 'node:path'
import type { Source } from '../../sources/locate/source.ts'
import type { PartitionError } from '../../sources/error-json.ts'

/** The name of one partition's row in a list of results. */
export interface RowName {
  readonly partition: string
  /** The partition directory. Present only in a list in which names repeat. */
  readonly directory?: string
}

export interface RowError extends RowName, PartitionError {}

/** Returns a function that gives the row name of each of these partition directories. */
export function rowNamer(source: Source, dirs: readonly string[]): (dir: string) => RowName {
  const paths = [...new Set(dirs.map((dir) => resolve(dir)))]
  const repeats = new Set(paths.map((path) => basename(path))).size < paths.length
  return (dir) => ({
    partition: basename(resolve(dir)),
    ...(repeats && { directory: source.toDisplayText(dir) }),
  })
}

/**
 * Prepares rows for text output. A row with a directory is named by it, without the leading path
 * that all share, as in `broker1/orders-0`.
 */
export function labelled<T extends RowName>(rows: readonly T[]): T[] {
  const paths = rows.map(({ directory, partition }) => (directory ?? partition).split(sep))
  const [first = []] = paths
  // A label begins at the first component in which the paths differ, but keeps at least the last
  // two.
  const from = first.findIndex((name, i) =>
    paths.some((path) => path[i] !== name || i >= path.length - 2),
  )
  return rows.map((row, i) => ({ ...row, partition: paths[i]?.slice(from).join(sep) ?? '' }))
}

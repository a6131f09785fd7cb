/**
 * Lets a command read a `.log.deleted` file that the user has named, as if the broker had not
 * deleted the segment.
 */
import { basename, dirname, resolve } from 'node:path'
import { highest } from '../../../base/collections/highest.ts'
import {
  DELETED_SUFFIX,
  type FileSystem,
  offsetOfFileName,
  parseFileName,
  RenamingFileSystem,
} from '../../../storage/index.ts'
import { uncheckedHeaders } from '../../scan/unchecked-headers.ts'
import {
  type FilePath,
  type PartitionPath,
  partitionPath,
  type ResolvedPath,
} from '../resolve-path.ts'

/** Whether a path is a `.log.deleted` file, which a broker keeps for `file.delete.delay.ms`. */
export function isDeletedSegment(found: ResolvedPath): boolean {
  const parsed = found.kind === 'file' ? parseFileName(found.name) : undefined
  return parsed?.kind === 'log' && parsed.suffix === DELETED_SUFFIX
}

/**
 * Returns the partition of a `.log.deleted` file as if its log began with that segment, and the
 * segment's base offset. The later segments are included, because they have the markers of the
 * segment's transactions.
 */
export function undeletedLog({ path, name, partition }: FilePath): {
  readonly partition: PartitionPath
  readonly segment: bigint
} {
  const { fs, dir, displayPath, node } = partition
  const segment = offsetOfFileName(name) ?? 0n
  let lastOffset = segment
  for (const batch of uncheckedHeaders(fs, path)) lastOffset = highest(lastOffset, batch.lastOffset)
  const view = new UndeletedView(fs, dir, { baseOffset: segment, lastOffset })
  return {
    partition: { ...partitionPath(view, dir, displayPath, node), keptStartOffset: segment },
    segment,
  }
}

interface Offsets {
  readonly baseOffset: bigint
  readonly lastOffset: bigint
}

/**
 * Presents the `.deleted` files of a partition directory under their original names, from the named
 * segment on. Compaction may have replaced that segment by others that cover the same offsets, and
 * those are hidden.
 */
class UndeletedView extends RenamingFileSystem {
  readonly #dir: string
  readonly #first: Offsets

  constructor(below: FileSystem, dir: string, first: Offsets) {
    super(below)
    this.#dir = dir
    this.#first = first
  }

  protected override actual(path: string): string {
    if (resolve(dirname(path)) !== this.#dir) return path
    const isFirst = offsetOfFileName(basename(path)) === this.#first.baseOffset
    return isFirst || !this.below.exists(path) ? path + DELETED_SUFFIX : path
  }

  override readFile(path: string, maxBytes: number): Buffer {
    return this.below.readFile(this.actual(path), maxBytes)
  }

  override list(dir: string): string[] {
    if (resolve(dir) !== this.#dir) return this.below.list(dir)
    const { baseOffset, lastOffset } = this.#first
    const names = this.below.list(dir).flatMap((name) => {
      const { baseOffset: offset, suffix } = parseFileName(name) ?? {}
      if (offset === undefined) return name
      if (suffix === '') return offset > lastOffset ? name : []
      const isRestored = suffix === DELETED_SUFFIX && (offset === baseOffset || offset > lastOffset)
      return isRestored ? name.slice(0, -suffix.length) : []
    })
    return [...new Set(names)].sort()
  }
}

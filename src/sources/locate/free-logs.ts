/** Tells the logs of a directory that are not named like partitions from the spare copies of its other logs. */
import { join } from 'node:path'
import { memoized } from '../../base/collections/memoized.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import type { NodeLookup } from '../../internal-topics/placement/node-layout.ts'
import type { Batch } from '../../records/batch.ts'
import { type FileSystem, freeLogsIn, offsetOfFileName } from '../../storage/index.ts'
import { believedHeaders } from '../scan/believed-headers.ts'
import { VolumeError } from './below.ts'
import { isRepairBackup } from './repair-backup.ts'
import {
  type DataRootPath,
  follow,
  type PartitionPath,
  partitionPath,
  type ResolvedPath,
  sideFilesOf,
} from './resolve-path.ts'

type Mark = Pick<Batch, 'lastOffset' | 'crc'>

/**
 * Takes a directory that has only freely named logs for a directory of partitions that has none yet.
 * @param error why the path did not resolve. It is thrown again for any other directory.
 */
export function asDirectoryOfLogs(
  error: unknown,
  {
    fs,
    path,
    nodes,
  }: { readonly fs: FileSystem; readonly path: string; readonly nodes: NodeLookup },
): DataRootPath {
  if (!(error instanceof VolumeError)) throw error
  const { absolute: dir, shown } = follow(fs, path)
  const otherNames = fs.list(dir)
  const logs = new Set(freeLogsIn(fs, dir, otherNames).map((name) => join(shown, name)))
  if (!error.below.every((each) => logs.has(each))) throw error
  return { kind: 'data-root', dir, shown, partitions: [], otherNames, node: nodes(dir) }
}

/** The freely named logs in a directory, without spare copies and those that are named by themselves. */
export function freeLogsOf(
  root: DataRootPath,
  named: readonly ResolvedPath[],
): readonly PartitionPath[] {
  const { dir, shown, node, otherNames, partitions } = root
  const { fs } = node
  const free = freeLogsIn(fs, dir, otherNames.toSorted())
    .map((name) => partitionPath(fs, join(dir, name), join(shown, name), node))
    .filter((log) => !isRepairBackup(log))
  const isNamed = (log: PartitionPath): boolean =>
    named.some((it) => (it.kind === 'file' ? it.partition : it).dir === log.dir)
  return withoutSpares(free, partitions).filter((log) => !isNamed(log))
}

/**
 * Leaves out each log that is a copy of an original or of another one. A log that is named after another needs only its topic id or
 * one of its batches for that, because the original may have changed since. Any other must have both its ends in the original.
 */
export function withoutSpares(
  logs: readonly PartitionPath[],
  originals: readonly PartitionPath[],
): readonly PartitionPath[] {
  if (logs.length === 0) return []
  const all = [...originals, ...logs]
  // A log that cannot be read is not proven to be a copy, so it stays and its reader reports it.
  const firstOf = memoized((log: PartitionPath) => bestEffort(() => findFirst(log)))
  const lastOf = memoized((log: PartitionPath) => bestEffort(() => findLast(log)))
  const byStart = Map.groupBy(all, (log) => firstOf(log)?.crc)
  const isCopy = (log: PartitionPath, of: PartitionPath): boolean => {
    const isShared = (mark: Mark | undefined): boolean =>
      mark !== undefined && bestEffort(() => findBatch(of, mark.lastOffset))?.crc === mark.crc
    if (!log.name.includes(of.name)) return isShared(firstOf(log)) && isShared(lastOf(log))
    const { topicId } = sideFilesOf(log)
    const isOfTopic = topicId !== undefined && topicId === sideFilesOf(of).topicId
    return isOfTopic || isShared(firstOf(log)) || isShared(lastOf(log))
  }
  return logs.filter((log) => {
    const namesakes = all.filter(({ name }) => log.name.includes(name))
    const first = firstOf(log)
    const twins = first === undefined ? [] : (byStart.get(first.crc) ?? [])
    // Of two logs that are copies of each other, only a name can tell the original.
    const isOriginal = (of: PartitionPath): boolean =>
      originals.includes(of) ||
      (log.name !== of.name && log.name.includes(of.name)) ||
      !isCopy(of, log)
    return ![...namesakes, ...twins].some((of) => of !== log && isCopy(log, of) && isOriginal(of))
  })
}

/** The first batch that reaches an offset, in the segment that would have it. Throws StorageIoError. */
export function findBatch({ fs, dir, logNames }: PartitionPath, offset: bigint): Mark | undefined {
  const name = logNames.findLast((each) => (offsetOfFileName(each) ?? 0n) <= offset)
  for (const { lastOffset, crc } of name === undefined ? [] : believedHeaders(fs, join(dir, name)))
    if (lastOffset >= offset) return { lastOffset, crc }
  return undefined
}

function findFirst({ fs, dir, logNames }: PartitionPath): Mark | undefined {
  for (const name of logNames)
    for (const { lastOffset, crc } of believedHeaders(fs, join(dir, name)))
      return { lastOffset, crc }
  return undefined
}

function findLast({ fs, dir, logNames }: PartitionPath): Mark | undefined {
  let last: Mark | undefined
  for (const name of logNames.toReversed()) {
    for (const { lastOffset, crc } of believedHeaders(fs, join(dir, name)))
      last = { lastOffset, crc }
    if (last !== undefined) break
  }
  return last
}

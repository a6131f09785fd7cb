/**
 * Finds the freely named logs in a directory. A freely named log is a log whose directory is not
 * named `topic-partition`, such as `events`. Such a directory may also be a spare copy of another
 * log, such as `orders-0.bak`, and spare copies are left out so that their records are not read
 * twice.
 */
import { join } from 'node:path'
import { memoized } from '../../base/collections/memoized.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import type { NodeLookup } from '../../kafka/internal-topics/placement/node-layout.ts'
import type { Batch } from '../../records/batch.ts'
import { type FileSystem, freelyNamedLogsIn, offsetOfFileName } from '../../storage/index.ts'
import { uncheckedHeaders } from '../scan/unchecked-headers.ts'
import { VolumeError } from './nested-log-dirs.ts'
import { isRepairBackup } from './partition/repair-backup.ts'
import {
  type LogDirPath,
  followPath,
  type PartitionPath,
  partitionPath,
  type ResolvedPath,
  sideFilesOf,
} from './resolve-path.ts'

/** The identity of a batch, by which it is recognized in another log. */
type BatchIdentity = Pick<Batch, 'lastOffset' | 'crc'>

/**
 * Resolves a directory that has only freely named logs as a log directory without partitions.
 * @param error the error with which resolving the path has failed. It is rethrown for any other
 * kind of directory.
 */
export function asDirectoryOfLogs(
  error: unknown,
  {
    fs,
    path,
    nodes,
  }: { readonly fs: FileSystem; readonly path: string; readonly nodes: NodeLookup },
): LogDirPath {
  if (!(error instanceof VolumeError)) throw error
  const { absolute: dir, displayPath } = followPath(fs, path)
  const otherNames = fs.list(dir)
  const logs = new Set(
    freelyNamedLogsIn(fs, dir, otherNames).map((name) => join(displayPath, name)),
  )
  if (!error.below.every((each) => logs.has(each))) throw error
  return { kind: 'data-root', dir, displayPath, partitions: [], otherNames, node: nodes(dir) }
}

/**
 * Returns the freely named logs in a log directory, except spare copies, backups of repairs, and
 * logs that the user has also named directly.
 */
export function freeLogsOf(
  logDir: LogDirPath,
  named: readonly ResolvedPath[],
): readonly PartitionPath[] {
  const { dir, displayPath, node, otherNames, partitions } = logDir
  const { fs } = node
  const free = freelyNamedLogsIn(fs, dir, otherNames.toSorted())
    .map((name) => partitionPath(fs, join(dir, name), join(displayPath, name), node))
    .filter((log) => !isRepairBackup(log))
  const isNamed = (log: PartitionPath): boolean =>
    named.some((it) => (it.kind === 'file' ? it.partition : it).dir === log.dir)
  return withoutSpares(free, partitions).filter((log) => !isNamed(log))
}

/**
 * Returns `logs` without those that are copies of one of `originals` or of another of `logs`. If a
 * log's name contains the other's name, a common topic id or a common first or last batch proves
 * the copy, because the original may have changed since. Otherwise both the first and the last
 * batch must be in the original.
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
    const isShared = (batch: BatchIdentity | undefined): boolean =>
      batch !== undefined && bestEffort(() => findBatch(of, batch.lastOffset))?.crc === batch.crc
    if (!log.name.includes(of.name)) return isShared(firstOf(log)) && isShared(lastOf(log))
    const { topicId } = sideFilesOf(log)
    const isOfTopic = topicId !== undefined && topicId === sideFilesOf(of).topicId
    return isOfTopic || isShared(firstOf(log)) || isShared(lastOf(log))
  }
  return logs.filter((log) => {
    const namesakes = all.filter(({ name }) => log.name.includes(name))
    const first = firstOf(log)
    const twins = first === undefined ? [] : (byStart.get(first.crc) ?? [])
    // If two logs are copies of each other, only their names can show which is the original.
    const isOriginal = (of: PartitionPath): boolean =>
      originals.includes(of) ||
      (log.name !== of.name && log.name.includes(of.name)) ||
      !isCopy(of, log)
    return ![...namesakes, ...twins].some((of) => of !== log && isCopy(log, of) && isOriginal(of))
  })
}

/**
 * Returns the first batch whose last offset is at least `offset`, in the segment that would contain
 * that offset. Returns undefined if the segment has no such batch. Throws StorageIoError.
 */
export function findBatch(
  { fs, dir, logNames }: PartitionPath,
  offset: bigint,
): BatchIdentity | undefined {
  const name = logNames.findLast((each) => (offsetOfFileName(each) ?? 0n) <= offset)
  for (const { lastOffset, crc } of name === undefined ? [] : uncheckedHeaders(fs, join(dir, name)))
    if (lastOffset >= offset) return { lastOffset, crc }
  return undefined
}

function findFirst({ fs, dir, logNames }: PartitionPath): BatchIdentity | undefined {
  for (const name of logNames)
    for (const { lastOffset, crc } of uncheckedHeaders(fs, join(dir, name)))
      return { lastOffset, crc }
  return undefined
}

function findLast({ fs, dir, logNames }: PartitionPath): BatchIdentity | undefined {
  let last: BatchIdentity | undefined
  for (const name of logNames.toReversed()) {
    for (const { lastOffset, crc } of uncheckedHeaders(fs, join(dir, name)))
      last = { lastOffset, crc }
    if (last !== undefined) break
  }
  return last
}

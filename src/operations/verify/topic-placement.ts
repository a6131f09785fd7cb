import { basename } from 'node:path'
import { parsePartitionDir } from '../../storage/index.ts'
import { FindingReporter, type FindingSink } from '../../sources/finding.ts'
import { checkDuplicatePartitions } from '../../sources/start-checks/log-dir-checks.ts'
import { metadataLogs } from '../../sources/start-checks/metadata-log.ts'
import { checkPlacement } from '../../sources/start-checks/placement.ts'
import { isChosen, type Source } from '../../sources/locate/source.ts'
import { LogDirCheck } from './log-dir.ts'

/**
 * Reports the partitions of the topics of `verify --topic` that a node has lost or has twice. A
 * walk over the directories of those topics alone cannot see that.
 */
export function checkTopicPlacement(source: Source, onFinding: FindingSink): void {
  if (source.topic === undefined) return
  const { fs } = source
  const logs = metadataLogs(fs)
  const reporter = new FindingReporter((finding, cure) => {
    const partition = parsePartitionDir(basename(finding.file))
    if (partition !== undefined && isChosen(source, partition)) onFinding(finding, cure)
  })
  const logDirs = source.chosen
    .filter((found) => found.kind === 'data-root')
    .map(({ displayPath, partitions }) => ({
      files: new LogDirCheck(fs, displayPath, reporter, [], logs),
      partitions,
    }))
    .filter(({ files }) => files.meta !== undefined)
  // The directories are grouped by their ids alone. `groupByNode` would take directories that share
  // a partition for copies of each other.
  const nodes = Map.groupBy(logDirs, ({ files: { meta } }) => `${meta?.clusterId} ${meta?.nodeId}`)
  for (const node of nodes.values()) {
    const dirs = node.flatMap(({ partitions }) => partitions.map(({ displayPath }) => displayPath))
    const disks = node.map(({ files }) => files)
    checkDuplicatePartitions(dirs, reporter)
    checkPlacement(fs, disks, logs, reporter, source.layouts)
  }
  reporter.flush()
}

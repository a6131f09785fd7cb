import { Flags } from '@oclif/core'
import { dirname, resolve } from 'node:path'
import { MultiPartitionRepairCommand } from '../cli/base/repair-command.ts'
import { repairFlags } from '../cli/flags/repair.ts'
import { topicFlags } from '../cli/flags/topic.ts'
import { logDirsBeside } from '../sources/start-checks/sibling-log-dirs.ts'
import type { Source } from '../sources/locate/source.ts'
import type { TopicIdSource } from '../sources/locate/partition/topic-ids.ts'
import { REINDEXING, reindexPartition, type ReindexOptions } from '../operations/reindex/run.ts'
import type { RepairResult, RepairTarget } from '../operations/repair/result.ts'
import {
  refuseContradictingIds,
  type IdentityInLog,
  type IdentitySources,
  logDirWithoutIdentity,
  missingIdentityError,
} from '../operations/reindex/meta-properties.ts'
import { ensureTopicId, needsTopicId } from '../operations/repair/side-files.ts'
import { repairTargets } from '../operations/repair/target.ts'
import { logDirOf, diskFileSystem } from '../storage/index.ts'
import type { PartitionError } from '../sources/error-json.ts'
import { repairEach } from '../operations/repair/each-partition.ts'

export default class Reindex extends MultiPartitionRepairCommand<RepairResult> {
  static override summary = 'Rebuild indexes, snapshots and damaged checkpoint files.'
  static override description = `Rebuilds the .index, .timeindex, .txnindex and .snapshot files from the logs, and \
replaces those that differ or are missing. Logs are only read. If a log is damaged or has lost offsets, its indexes are \
left unchanged, the command tells you how to repair it, and the exit status is 3.

Unreadable checkpoint and metadata files are rebuilt too: leader-epoch-checkpoint, partition.metadata, \
meta.properties and the log directory's checkpoints. Ids are taken from the metadata log, from other partitions and \
log directories, or from --topic-id, --node-id and --cluster-id. An id that contradicts the files is refused. \
docs/reference/repairs.md describes what can be lost.

The offset index gets an entry about every index.interval.bytes. A broker leaves larger gaps after a restart or \
compaction, so a healthy index may be replaced by a denser one.

A dry run \
exits with 3 if a file is missing or wrong; a valid index that would get other entries does not count.`
  static override examples = [
    {
      description: 'Check whether anything is missing or wrong.',
      command:
        '<%= config.bin %> reindex data/orders-0 --config index.interval.bytes=1024 --dry-run',
    },
    {
      description: 'Rebuild the indexes, with an entry every 512 bytes.',
      command: '<%= config.bin %> reindex data/orders-0 --config index.interval.bytes=512',
    },
  ]
  static override flags = {
    'topic-id': Flags.string({
      summary: 'Use this topic id for a partition.metadata that cannot be read.',
      helpValue: 'ID',
    }),
    'node-id': Flags.integer({
      summary: 'Use this node id for a meta.properties that cannot be read.',
      helpValue: 'N',
      min: 0,
      max: 2_147_483_647,
    }),
    'cluster-id': Flags.string({
      summary: 'Use this cluster id for a meta.properties that cannot be read.',
      helpValue: 'ID',
    }),
    ...topicFlags,
    ...repairFlags,
  }

  override async run(): Promise<RepairResult | readonly (RepairResult | PartitionError)[]> {
    const { argv, flags } = await this.parse(Reindex)
    const given = this.optionsOf(flags)
    const source = this.sourceOf(argv, flags, given)
    const targets = repairTargets(source)
    const topicIds = { topicId: flags['topic-id'], topicIdOf: await topicIdSource(targets) }
    ensureTopicId(targets, topicIds)
    const ids = { nodeId: flags['node-id'], clusterId: flags['cluster-id'] }
    // The identity (the ids in meta.properties) belongs to a log directory, so it is enough to
    // check one partition of each.
    const onePerLogDir = [...new Map(targets.map((each) => [dirname(each.dir), each])).values()]
    const identity = await identitySources(source, onePerLogDir, ids)
    const isIdGiven = flags['node-id'] !== undefined || flags['cluster-id'] !== undefined
    // An id from the flags is checked against the files of every log directory. Otherwise only
    // those that lack their identity are checked.
    const findLogDir = isIdGiven
      ? ({ dir }: RepairTarget): string | undefined => logDirOf(diskFileSystem, dir)
      : (target: RepairTarget): string | undefined =>
          logDirWithoutIdentity(target, diskFileSystem, identity)
    for (const logDir of new Set(
      (isIdGiven ? targets : onePerLogDir).flatMap((target) => findLogDir(target) ?? []),
    )) {
      refuseContradictingIds(diskFileSystem, logDir, identity)
    }
    const logDirs = source.paths.filter(
      (_, i) => source.topic === undefined && source.named[i]?.kind === 'data-root',
    )
    const isLogDirNamed = logDirs.length > 0
    const options = { ...given, ...topicIds, ...identity, isLogDirNamed }
    const results = await this.printRepairs(options, this.layoutOf(flags), (observers) =>
      repairEach(source, options, reindexPartition, observers, { kind: REINDEXING }),
    )
    const errors = this.#logDirErrors(logDirs, options)
    return errors.length === 0 ? results : [results, errors].flat()
  }

  /**
   * Returns an error for each named log directory that still lacks a usable `meta.properties`, so
   * that a broker would not start on it even after the repair.
   */
  #logDirErrors(paths: readonly string[], options: ReindexOptions): readonly PartitionError[] {
    return paths.flatMap((path) => {
      const error = missingIdentityError(options.fs, path, options)
      return error === undefined ? [] : this.partitionError(path, error)
    })
  }
}

/**
 * Returns a lookup of topic ids in the metadata log, or undefined if no partition needs an id. The
 * code that reads that log is loaded only when needed.
 */
async function topicIdSource(targets: readonly RepairTarget[]): Promise<TopicIdSource | undefined> {
  if (!targets.some((target) => needsTopicId(target))) return undefined
  const { topicIdsInLogs } = await import('../sources/start-checks/metadata-log.ts')
  return topicIdsInLogs(diskFileSystem)
}

/**
 * Gathers the places from which the ids of a lost `meta.properties` can be taken: the flags, the
 * other named log directories, and the metadata log. The code that reads that log is loaded only if
 * such a file is to be written.
 */
async function identitySources(
  { fs, paths, named }: Source,
  targets: readonly RepairTarget[],
  ids: IdentitySources['ids'],
): Promise<IdentitySources> {
  const logDirs = paths.map((path, i) =>
    named[i]?.kind === 'data-root' ? path : dirname(resolve(path)),
  )
  const isNeeded = targets.some(
    (target) => logDirWithoutIdentity(target, fs, { ids, logDirs }) !== undefined,
  )
  if (!isNeeded) return { ids, logDirs }
  const { identityFromLog, nodesFromLog } =
    await import('../operations/reindex/ids-from-metadata-log.ts')
  const identityOf = (logDir: string): IdentityInLog | undefined =>
    identityFromLog(logDir, logDirsBeside(fs, logDir, logDirs))
  return { ids, logDirs, identityOf, nodesOf: nodesFromLog }
}

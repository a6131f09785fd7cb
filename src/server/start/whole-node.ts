/**
 * Checks that a log directory holds all of a node's data before a single node writes to it, and
 * builds notes on the data that a broker cannot serve.
 */
import { join } from 'node:path'
import { InvalidArgumentError, InvalidConfigError } from '../../base/errors.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import {
  absenceNotes,
  namesText,
  placementNotes,
  remoteNotes,
} from '../../kafka/internal-topics/placement/notes.ts'
import { isTiered } from '../../kafka/internal-topics/placement/tiering.ts'
import {
  type BrokerLogs,
  diskFileSystem,
  freelyNamedLogsIn,
  type FileSystem,
  META_PROPERTIES_NAME,
} from '../../storage/index.ts'
import { adoptNodeCommand } from '../../kafka/internal-topics/placement/adopt-hint.ts'

/**
 * Refuses to write to a log directory as a single node unless all of the node's data is in it. A
 * start would create the partitions that the directory lacks, and Kafka does not start with a
 * partition in two directories. Tiered topics are refused too, because a start would drop their log
 * start offsets from the checkpoint.
 *
 * @param acceptLoss whether the partitions in log directories that cannot be found count as lost,
 * and may be created empty
 * @throws InvalidArgumentError, InvalidConfigError
 */
export function ensureWholeNode(logDir: string, node: NodeLayout, acceptLoss: boolean): void {
  const others = (): string =>
    `--read-only serves what is here, and ${adoptNodeCommand(diskFileSystem, [logDir, 'OTHER'])} copies all log directories of the node into one`
  if (node.isMetadataElsewhere && node.hasOtherDirectories) {
    throw new InvalidArgumentError(
      `nothing was changed, because ${logDir} is one of several log directories of its node: the metadata log is in ${node.metadataDir}`,
      { file: logDir, hint: others() },
    )
  }
  const absent = node.hasOtherDirectories ? node.absentPartitions() : []
  // Of the partitions that the metadata has and this directory lacks, only those of this node
  // count. If one of them is found in another directory, it is not lost, and `acceptLoss` does not
  // help.
  const absentOwnPartitions = absent.filter(({ location }) => location.kind !== 'other-brokers')
  const isAnyFoundElsewhere = absentOwnPartitions.some(
    ({ location }) => 'path' in location && location.path !== undefined,
  )
  if (absentOwnPartitions.length > 0 && (isAnyFoundElsewhere || !acceptLoss)) {
    throw new InvalidArgumentError(
      `nothing was changed, because ${logDir} is one of several log directories of its node: ${absenceNotes(absentOwnPartitions).join('; ')}`,
      {
        file: logDir,
        hint: isAnyFoundElsewhere
          ? others()
          : `${others()}; if the other disks are lost, --accept-loss creates their partitions empty`,
      },
    )
  }
  const [tiered] = node.topicNames.filter((topic) => isTiered(node.configsOf(topic)))
  if (tiered === undefined) return
  throw new InvalidConfigError(`the topic ${tiered} has tiered storage, which is not supported`, {
    hint: 'serve the local segments with --read-only',
  })
}

/**
 * Throws InvalidArgumentError for the directory of a test cluster, because the cluster could not
 * start on it once a broker had formatted it.
 */
export function refuseClusterDirectory(fs: FileSystem, dir: string): void {
  const isFormatted = (name: string): boolean => fs.exists(join(dir, name, META_PROPERTIES_NAME))
  if (isFormatted('.') || !isFormatted('broker1') || !fs.exists(join(dir, 'controller'))) return
  throw new InvalidArgumentError(`${dir} is the directory of a test cluster, not of one broker`, {
    file: dir,
    hint: 'continue with startCluster, or choose a new directory',
  })
}

/**
 * Returns notes on the partitions and the tiered segments that a read-only broker cannot serve
 * because they are not in its log directories.
 */
export function unservedNotes(
  node: NodeLayout,
  { logs }: Pick<BrokerLogs, 'logs'>,
): readonly string[] {
  const partitions = [...logs.values()].map(({ log }) => ({ node, dir: log.dir }))
  const leaderless =
    'the partitions that are not here have no leader, and some clients, such as KafkaJS, then read nothing of their topics; "kafkats adopt" makes a copy in which they are empty'
  return [
    ...placementNotes(node),
    ...(node.absentPartitions().length > 0 ? [leaderless] : []),
    ...remoteNotes(partitions, 'are not served'),
  ]
}

/**
 * Returns a note on the logs that are not served because they are not named like partitions, as
 * those of a program may be. Returns no note if there are none.
 */
export function freelyNamedLogNotes(fs: FileSystem, dirs: readonly string[]): readonly string[] {
  const logs = dirs.flatMap((dir) => freelyNamedLogsIn(fs, dir).map((name) => join(dir, name)))
  if (logs.length === 0) return []
  const [are, them] = logs.length === 1 ? ['is', 'it'] : ['are', 'them']
  return [
    `${namesText(logs)} ${are} not served, because a broker needs a name such as orders-0; "kafkats read ${logs.map(shellQuoted).join(' ')}" reads ${them}`,
  ]
}

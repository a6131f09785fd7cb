/**
 * The entry point of the `mirror` command, which keeps a copy of a cluster in a log directory. It
 * validates the options, repairs what the directory has lost, and then runs mirror/mirroring.ts.
 */
import { readCatalog } from '../kafka/client/catalog.ts'
import { Cluster, type ClusterClientOptions } from '../kafka/client/cluster.ts'
import { InvalidArgumentError } from '../base/errors.ts'
import { byTopicAndNumber } from '../kafka/internal-topics/internal-topics.ts'
import { readMetadataImage } from '../kafka/internal-topics/metadata/read-metadata-image.ts'
import { takeLosses } from './state-file.ts'
import { containsLogs, MirrorDir, type MirrorOrigin, readMirrorOrigin } from './mirror-dir.ts'
import { repairLosses } from './losses.ts'
import { Mirroring, type MirrorOptions } from './mirroring.ts'
import { MirrorTopicSelection } from './topic-selection.ts'

export type { MirrorOptions }

export interface MirroredPartition {
  readonly partition: string
  readonly topicId: string
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
}

export interface MirrorResult {
  readonly root: string
  readonly clusterId: string
  readonly partitions: readonly MirroredPartition[]
  /**
   * The number of groups that have offsets in the mirror. Undefined if the cluster's
   * `__consumer_offsets` is copied as a topic.
   */
  readonly groups: number | undefined
  /** The number of versions in the backup of the schema registry; undefined without a registry. */
  readonly schemas: number | undefined
  /** The number of bytes that this run copied. */
  readonly bytes: number
  /** How long the mirror keeps what the cluster deletes; -1 is forever. */
  readonly keepMs: number
}

/**
 * Copies partitions of a cluster into a log directory, byte for byte, and keeps copying new records
 * until it is stopped. It needs only the rights of a consumer. A later call continues where the
 * directory ends.
 * @throws BrokerUnreachableError, BrokerRefusedError, InvalidArgumentError, PartitionLockedError,
 * StorageIoError, and with `once` CorruptBatchError for records that the mirror has lost or missed,
 * and that no run has reported; what was copied stays
 */
export async function mirror(
  target: ClusterClientOptions,
  logDir: string,
  options: MirrorOptions = {},
): Promise<MirrorResult> {
  const stored = readMirrorOrigin(logDir)
  // A mirror that began with Kafka's internal topics always copies them.
  const internal = options.internal === true || stored?.internal === true
  const keepMs = options.keepMs ?? defaultKeepMs(logDir, stored, options)
  if (internal && keepMs > 0) {
    throw new InvalidArgumentError(
      'a mirror cannot have both --keep and --internal, because an exact copy of __consumer_offsets deletes the offsets that the cluster deletes',
      { hint: 'use a directory for each; committed offsets are copied without --internal too' },
    )
  }
  const selection = new MirrorTopicSelection(options, internal)
  const { now = Date.now, onNote = () => undefined, once = false, signal } = options
  const failures: unknown[] = []
  let result: MirrorResult | undefined
  const cluster = await Cluster.connect(target, signal)
  let mirrorDir: MirrorDir | undefined
  try {
    const catalog = await cluster.retrying(() => readCatalog(cluster))
    const image = stored && options.topics && readMetadataImage(logDir)
    await selection.check(cluster, catalog, [...(image?.topics.keys() ?? [])])
    const origin = { clusterId: catalog.clusterId, internal, keepMs }
    const hasBegun = stored?.clusterId === catalog.clusterId && containsLogs(logDir)
    const losses = (hasBegun && options.findLosses?.()) || []
    await repairLosses(losses, { ...origin, cluster, catalog, logDir, now, once, onNote })
    mirrorDir = MirrorDir.open(logDir, origin)
    const connect = (): Promise<Cluster> => Cluster.connect({ ...target, sameAs: cluster })
    const run = { ...options, keepMs, losses, connect }
    const mirroring = new Mirroring(cluster, mirrorDir, selection, run)
    await mirroring.run(catalog).catch((error: unknown) => failures.push(error))
    const { copies, groups, schemas, bytes } = mirroring
    const partitions = copies
      .toSorted(byTopicAndNumber)
      .map(({ name: partition, topicId, log: { logStartOffset, logEndOffset } }) => {
        return { partition, topicId, logStartOffset, logEndOffset }
      })
    mirrorDir.close()
    const { clusterId } = catalog
    result = {
      root: logDir,
      clusterId,
      partitions,
      groups,
      schemas,
      bytes,
      keepMs: keepMs === Infinity ? -1 : keepMs,
    }
  } catch (error) {
    failures.push(error)
    mirrorDir?.abandon()
  } finally {
    await cluster.close()
  }
  const [failure] = failures
  const loss = once && result !== undefined ? takeLosses(logDir, { onNote, signal }) : undefined
  if (loss !== undefined) {
    // A loss is thrown in preference to a failure, which may last for many runs and would hide it.
    if (failure instanceof Error) onNote(failure.message)
    throw loss
  }
  if (result === undefined || failures.length > 0) throw failure
  return result
}

/**
 * Returns `keepMs` for a run that does not give it: the stored duration if it is above zero, or
 * zero with `internal`. A stored zero is not reused, because only the user may say that a run
 * repeats the cluster's deletions. There is no default, because no duration suits every disk.
 */
function defaultKeepMs(
  logDir: string,
  stored: MirrorOrigin | undefined,
  { internal }: MirrorOptions,
): number {
  if (stored !== undefined && stored.keepMs > 0) return stored.keepMs
  if (internal === true) return 0
  const hint =
    stored?.internal === true
      ? "a mirror with the internal topics repeats the cluster's deletions, so each run needs --internal; for a backup, name another directory and give --keep 30d"
      : 'for a backup, give a duration such as "--keep 30d", or "--keep forever"; with "--keep 0", the mirror deletes whatever the cluster deletes, even by mistake'
  throw new InvalidArgumentError(
    `--keep is missing, which says how long ${logDir} keeps the records that the cluster deletes`,
    { hint },
  )
}

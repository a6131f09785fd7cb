/**
 * Repairs a mirror that has lost records on its own disk, such as a deleted segment file. At the
 * start of a run, the lost offsets are fetched again if the cluster still has them, and recorded as
 * lost otherwise.
 */
import { join } from 'node:path'
import { highest, lowest } from '../base/collections/highest.ts'
import { KafkatsError } from '../base/errors.ts'
import { shellQuoted } from '../base/text/shell-quoted.ts'
import { BatchFetcher } from '../kafka/client/batch-fetcher.ts'
import type { Catalog } from '../kafka/client/catalog.ts'
import type { Cluster } from '../kafka/client/cluster.ts'
import { HIGH_WATERMARK, listOffsets, LOG_START } from '../kafka/client/list-offsets.ts'
import { nameOfPartition } from '../kafka/client/partition-id.ts'
import { isRetriableFetchError } from '../kafka/client/replica-fetcher/replica-fetcher.ts'
import { TopicFetcher } from '../kafka/client/topic-fetcher.ts'
import { ClusterPartition } from '../kafka/client/cluster-partition.ts'
import { OFFSETS_TOPIC, SCHEMAS_TOPIC } from '../kafka/internal-topics/internal-topics.ts'
import { readMetadataImage } from '../kafka/internal-topics/metadata/read-metadata-image.ts'
import {
  registryBackupId,
  type LostOffsets,
  lostOffsetsText,
} from '../kafka/internal-topics/placement/mirror-state.ts'
import { listsPolicy } from '../kafka/internal-topics/placement/destination-configs.ts'
import { diskFileSystem, lockLogDir } from '../storage/index.ts'
import {
  MirrorStateFile,
  type MirrorStateFileOptions,
  compactedAwayLoss,
  OLDER_COPY_HINT,
} from './state-file.ts'
import type { MirrorOrigin } from './mirror-dir.ts'
import { MirrorLeases } from './leases.ts'
import { LostSegments } from './lost-segments.ts'

/**
 * A range of offsets that a partition of the mirror is proven to have lost. `from` is included, and
 * `to` is not.
 */
export interface MirrorLoss {
  readonly topic: string
  readonly partition: number
  readonly from: bigint
  readonly to: bigint
  /** Whether the offsets are missing before, between or after the remaining segments. */
  readonly where: 'start' | 'between' | 'end'
  /** Whether the whole log is gone. It may then have begun later than `from`. */
  readonly isWholeLog: boolean
}

interface RepairLossesOptions extends MirrorOrigin, MirrorStateFileOptions {
  readonly cluster: Cluster
  readonly catalog: Catalog
  readonly logDir: string
  readonly now: () => number
}

/**
 * Copies again the records that a closed mirror has lost and the cluster still has, and records the
 * rest in the state file. Call it before the logs are loaded, because loading removes the files
 * that prove a loss.
 * @throws BrokerRefusedError and BrokerUnreachableError for a failure that may be transient, and
 * PartitionLockedError
 */
export async function repairLosses(
  losses: readonly MirrorLoss[],
  options: RepairLossesOptions,
): Promise<void> {
  if (losses.length === 0) return
  const { logDir, internal, now, onNote } = options
  const lock = lockLogDir(diskFileSystem, logDir, {})
  try {
    const stateFile = new MirrorStateFile(logDir, options)
    for (const loss of losses) {
      const { topic, partition } = loss
      if (topic === OFFSETS_TOPIC && !internal) {
        onNote('the mirror has lost committed offsets, and copies those that the cluster has now')
        continue
      }
      const isSchemas = topic === SCHEMAS_TOPIC
      if (
        isSchemas &&
        readMetadataImage(logDir)?.topics.get(topic)?.topicId ===
          registryBackupId(options.clusterId)
      ) {
        const message =
          'the mirror has lost schemas, and can copy again only those that the registry still has'
        stateFile.addLoss({ topic, message, hint: OLDER_COPY_HINT })
        continue
      }
      for (const range of await copyAgain(loss, stateFile, options)) {
        const lost = { partition, firstOffset: range.from, lastOffset: range.to - 1n }
        const message = lostOffsetsText(topic, lost)
        const dir = join(logDir, nameOfPartition(loss))
        // `recover` cannot help if the whole log is gone: the mirror begins a new log after the
        // lost offsets, which `recover` takes for intact.
        const hint = loss.isWholeLog
          ? OLDER_COPY_HINT
          : `"kafkats recover ${shellQuoted(dir)} --from COPY" takes them from another backup`
        const { lostOffsets = [] } = stateFile.topicState(topic)
        if (lostOffsets.some((each) => covers(each, lost))) {
          onNote(message)
          continue
        }
        const timestamp = now()
        stateFile.change(topic, {
          lastGapTimestamp: timestamp,
          lostOffsets: [...lostOffsets, { ...lost, timestamp }],
        })
        stateFile.addLoss({ topic, message, hint })
      }
    }
  } finally {
    lock.release()
  }
}

function covers(recorded: LostOffsets, lost: Omit<LostOffsets, 'timestamp'>): boolean {
  return (
    recorded.partition === lost.partition &&
    recorded.firstOffset <= lost.firstOffset &&
    recorded.lastOffset >= lost.lastOffset
  )
}

type Span = Pick<MirrorLoss, 'from' | 'to'>

/**
 * Fetches the part of a loss that the cluster still has.
 * @returns the ranges that stay lost
 */
async function copyAgain(
  loss: MirrorLoss,
  stateFile: MirrorStateFile,
  options: RepairLossesOptions,
): Promise<Span[]> {
  const { cluster, logDir, keepMs, onNote } = options
  const source = await clusterRangeOf(loss, options)
  if (source === undefined) return [loss]
  // `from` and `to` bound the part of the loss that the cluster has. The offsets below it are
  // deleted there, and those above it lie beyond the high watermark.
  const from = lowest(highest(loss.from, source.from), loss.to)
  let to = highest(from, lowest(loss.to, source.to))
  // A lost end needs no work here, because the mirror's regular fetch continues at the log end
  // offset.
  if (from < to && loss.where !== 'end') {
    const fetcher = new TopicFetcher(cluster, 'read_uncommitted')
    const batches = new BatchFetcher(fetcher, source.leader, { startOffset: from, endOffset: to })
    const segments = new LostSegments(join(logDir, nameOfPartition(loss)), loss.from)
    to = await segments.fetch(batches, { from, to })
    if (segments.skipsOffsets && loss.where === 'between') {
      // The cluster may have removed a lost tombstone whose key an earlier segment of the mirror still has.
      stateFile.markMayLackTombstones(loss.topic, loss.partition)
      if (keepMs > 0)
        stateFile.addLoss(compactedAwayLoss(loss.topic, `a part of ${nameOfPartition(loss)}`))
    }
    segments.place()
  }
  if (from < to)
    onNote(
      `the mirror has lost offsets ${from} to ${to - 1n} of ${nameOfPartition(loss)}, and copies them again`,
    )
  // Offsets that the cluster has deleted are no loss with --keep 0, because the mirror would remove
  // them anyway.
  const isMissed = keepMs > 0 && (!loss.isWholeLog || from === loss.to)
  // This case is a wholly lost log whose end the cluster still has. Its true start is unknown.
  if (keepMs > 0 && !isMissed) reportKeptLog(loss, from, stateFile, options)
  const deleted = isMissed ? [{ from: loss.from, to: from }] : []
  return [...deleted, { from: to, to: loss.to }].filter((each) => each.from < each.to)
}

/**
 * Reports the records that a wholly lost log may have kept after the cluster deleted or compacted
 * them. No offsets are recorded, because no file shows where the log began, and a mirror that began
 * after the deletion has lost nothing.
 */
function reportKeptLog(
  loss: MirrorLoss,
  clusterStart: bigint,
  stateFile: MirrorStateFile,
  { logDir, now }: RepairLossesOptions,
): void {
  const { topic } = loss
  const part = `the whole log of ${nameOfPartition(loss)}`
  if (clusterStart > loss.from) {
    stateFile.change(topic, { lastGapTimestamp: now() })
    const message = `the mirror has lost ${part}, and with it what it had kept of offsets ${loss.from} to ${clusterStart - 1n}, which the cluster has deleted`
    return stateFile.addLoss({ topic, message, hint: OLDER_COPY_HINT })
  }
  const policy = readMetadataImage(logDir)?.topicConfigs.get(topic)?.get('cleanup.policy')
  if (listsPolicy(policy, 'compact')) stateFile.addLoss(compactedAwayLoss(topic, part))
}

/**
 * Returns the leader of the same partition in the cluster, and the offsets from its log start to
 * its high watermark. Returns undefined if the cluster gives none, or if a restore needs the copy
 * to stay unchanged.
 */
async function clusterRangeOf(
  loss: MirrorLoss,
  { cluster, catalog, logDir, onNote }: RepairLossesOptions,
): Promise<(Span & { readonly leader: ClusterPartition }) | undefined> {
  const topic = catalog.topics.get(loss.topic)
  const ownId = readMetadataImage(logDir)?.topics.get(loss.topic)?.topicId
  if (topic === undefined || topic.topicId !== ownId) return undefined
  const leases = new MirrorLeases(logDir, onNote)
  leases.read()
  if (loss.where !== 'end' && leases.pathOf(ownId) !== undefined) return undefined
  const at = (await listOffsets(cluster, [loss], [LOG_START, HIGH_WATERMARK])).get(
    nameOfPartition(loss),
  )
  // `listOffsets` gives a function that looks up the partition's offsets, or an error. A transient
  // error must not make the offsets count as lost for good.
  if (at instanceof KafkatsError && isRetriableFetchError(at)) throw at
  if (typeof at !== 'function') return undefined
  const leader = new ClusterPartition(cluster, loss.topic, loss.partition, topic)
  return { leader, from: at(LOG_START).offset, to: at(HIGH_WATERMARK).offset }
}

import { join } from 'node:path'
import { type NodeLookup, nodeLookup } from '../../internal-topics/placement/node-layout.ts'
import { refuseNewStranger } from '../../sources/locate/foreign-folder.ts'
import type { LogPlace } from '../../sources/locate/former-log.ts'
import { noteLosses } from '../../sources/locate/loss-report.ts'
import { nodeAround } from '../../sources/locate/resolve-path.ts'
import { type TopicSettings, topicSettings } from '../../sources/locate/topic-settings.ts'
import {
  type ConfigProperties,
  diskFileSystem,
  lastBatchEpoch,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LeaderEpochs,
  parseLogConfig,
  PartitionWriter,
  type PartitionWriterOptions,
} from '../../storage/index.ts'
import { hasRemoteOffsets } from '../repair/tiered.ts'

export interface LeaderOptions extends PartitionWriterOptions, Pick<LogPlace, 'isCleaned'> {
  /** These go before the configs in the metadata log of the log directory. */
  readonly config: ConfigProperties
  /** Takes the lost offsets, before opening removes their proof. */
  readonly onNote: (text: string) => void
}

/** A partition directory that is open for appends. The caller closes its writer. */
export interface Leader {
  readonly writer: PartitionWriter
  readonly place: LogPlace
  readonly settings: TopicSettings
  /** The leader epoch for new batches. */
  readonly latestEpoch: number
  /** No follower has to fetch the records before they are committed. */
  readonly isOnlyReplica: boolean
}

/**
 * Opens or creates a partition directory with the configs and the epoch that its leader would have.
 *
 * @param nodes shared by several partitions, so that the metadata log is read once
 */
export function openAsLeader(
  dir: string,
  options: LeaderOptions,
  nodes: NodeLookup = nodeLookup(diskFileSystem),
): Leader {
  const { config } = options
  refuseNewStranger(diskFileSystem, dir, undefined, nodes)
  // The epochs are read first, because opening drops one that has no records yet.
  const epochs = LeaderEpochs.read(diskFileSystem, join(dir, LEADER_EPOCH_CHECKPOINT_NAME))
  const node = nodeAround(diskFileSystem, dir, nodes)
  const settings = topicSettings(diskFileSystem, nodes)(dir, config)
  const place = { fs: diskFileSystem, dir, node, isCleaned: options.isCleaned }
  noteLosses(place, options.onNote)
  const writer = PartitionWriter.open(dir, {
    ...options,
    config: parseLogConfig(settings.applied),
    isTiered: hasRemoteOffsets({ dir, node }, { fs: diskFileSystem, config }),
    alwaysRebuilds: true,
  })
  const { log } = writer
  try {
    const latestEpoch = epochs.latestEpoch ?? lastBatchEpoch(log) ?? 0
    const replicas = node?.topic(log.topic)?.partitions.get(log.partition)?.replicas
    return { writer, place, settings, latestEpoch, isOnlyReplica: replicas?.length === 1 }
  } catch (error) {
    writer.discard()
    throw error
  }
}

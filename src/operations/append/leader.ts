import { join } from 'node:path'
import { type NodeLookup, nodeLookup } from '../../internal-topics/placement/node-layout.ts'
import { refuseNewStranger } from '../../sources/locate/foreign-folder.ts'
import type { LogPlace } from '../../sources/locate/former-log.ts'
import { proofToKeep } from '../../sources/locate/losses/kept-proof.ts'
import { noteLosses } from '../../sources/locate/losses/loss-report.ts'
import { MissingOffsets } from '../../sources/locate/losses/missing-offsets.ts'
import { hasRemoteOffsets } from '../../sources/locate/losses/replica-facts.ts'
import { nodeAround } from '../../sources/locate/resolve-path.ts'
import { type TopicSettings, topicSettings } from '../../sources/locate/topic-settings.ts'
import {
  type ConfigProperties,
  diskFileSystem,
  type FileSystem,
  lastBatchEpoch,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LeaderEpochs,
  parseLogConfig,
  PartitionWriter,
  type PartitionWriterOptions,
  VerifiedLogs,
} from '../../storage/index.ts'
import { ifReadable } from '../../base/machine-failure.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { RecordReader } from '../../sources/read/record-reader.ts'
import { PartitionWalk, readOnlyContext } from '../../sources/scan/partition-walk.ts'
import { lostStartNote } from '../../sources/locate/log-start.ts'

export interface LeaderOptions extends PartitionWriterOptions, Pick<LogPlace, 'isCleaned'> {
  /** These go before the configs in the metadata log of the log directory. */
  readonly config: ConfigProperties
  /** Takes the lost offsets, and damage in the last batch. */
  readonly onNote: (text: string) => void
  /**
   * Who opens the log. A program's log is expected to have its own checkpoint, shares the lock of
   * its log directory with the program's other logs, and keeps the proof of a lost segment. A command
   * keeps that only outside a log directory, because a broker deletes it at its start.
   */
  readonly writer: 'program' | 'command'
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
  readonly hasLostStart: boolean
}

/**
 * Opens or creates a partition directory with the configs and the epoch that its leader would have.
 *
 * @param nodes shared by several partitions, so that the metadata log is read once
 */
export function openAsLeader(
  dir: string,
  options: LeaderOptions,
  nodes: NodeLookup = nodeLookup(options.fs ?? diskFileSystem),
): Leader {
  const { config, onNote, fs = diskFileSystem, acceptLoss = false } = options
  const isProgram = options.writer === 'program'
  refuseNewStranger(fs, dir, undefined, nodes)
  // The epochs are read first, because opening drops one that has no records yet.
  const epochs = LeaderEpochs.read(fs, join(dir, LEADER_EPOCH_CHECKPOINT_NAME))
  const node = nodeAround(fs, dir, nodes)
  const settings = topicSettings(fs, nodes)(dir, config)
  const place = { fs, dir, node, isCleaned: options.isCleaned }
  const missing = ifReadable(() => new MissingOffsets(place))
  if (missing !== undefined) noteLosses(place, onNote, missing)
  const lostStart = lostStartNote(place, isProgram)
  if (lostStart !== undefined) onNote(lostStart)
  const damage = ifReadable(() => damageAtEnd(fs, dir))
  const keepsProof = !acceptLoss && missing !== undefined && (isProgram || node === undefined)
  const writer = PartitionWriter.open(dir, {
    ...options,
    config: parseLogConfig(settings.applied),
    isTiered: hasRemoteOffsets(place, config),
    alwaysRebuilds: true,
    cutsTornFirstBatch: true,
    sharesRoot: isProgram,
    keptProof: keepsProof ? proofToKeep(place, missing) : undefined,
    usesOwnRecoveryPoint: !acceptLoss,
    // The log is opened in memory first, and its batches are to be checked only once.
    verifiedLogs: new VerifiedLogs(),
  })
  const { log } = writer
  try {
    if (writer.cut === undefined && damage !== undefined)
      onNote(
        `new records of ${dir} will follow damage: ${damage}; "kafkats verify ${shellQuoted(dir)}" names the repair`,
      )
    const latestEpoch = epochs.latestEpoch ?? lastBatchEpoch(log) ?? 0
    const replicas = node?.topic(log.topic)?.partitions.get(log.partition)?.replicas
    return {
      writer,
      place,
      settings,
      latestEpoch,
      isOnlyReplica: replicas?.length === 1,
      hasLostStart: lostStart !== undefined,
    }
  } catch (error) {
    writer.discard()
    throw error
  }
}

/** Like Kafka, opening trusts a log that was closed. This checks its last batch. */
function damageAtEnd(fs: FileSystem, dir: string): string | undefined {
  if (!fs.exists(dir)) return undefined
  const reader = new RecordReader(dir, { fs })
  const startOffset = reader.nearest(reader.logEndOffset - 1n)
  for (const event of new PartitionWalk(readOnlyContext(fs, dir), { read: 'whole', startOffset }))
    if (event.kind === 'damage' || event.kind === 'tail') return event.error.message
  return undefined
}

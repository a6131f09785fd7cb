import { basename, dirname, join } from 'node:path'
import { ifIntact } from '../../base/machine-failure.ts'
import { type NodeLookup, nodeLookup } from '../../internal-topics/placement/node-layout.ts'
import type { PartitionDir } from '../../sources/locate/log-place.ts'
import { refuseNewStranger } from '../../sources/locate/foreign-folder.ts'
import { hasRemoteOffsets } from '../../sources/losses/replica-facts.ts'
import { nodeAround } from '../../sources/locate/resolve-path.ts'
import { type TopicSettings, topicSettings } from '../../sources/locate/topic-settings.ts'
import {
  type ConfigProperties,
  diskFileSystem,
  type FileSystem,
  lastBatchEpoch,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LeaderEpochs,
  LOG_SUFFIX,
  logFileName,
  offsetsOfFiles,
  parseLogConfig,
  parsePartitionFolder,
  PartitionWriter,
  type PartitionWriterOptions,
  VerifiedLogs,
} from '../../storage/index.ts'
import { lostStartNote } from '../../sources/locate/log-start.ts'
import { type AppendLosses, appendLosses } from './losses.ts'
import { refuseUnknownPartition } from './unknown-partitions.ts'

export interface LeaderOptions extends PartitionWriterOptions, Pick<PartitionDir, 'isCleaned'> {
  /** These go before the configs in the metadata log of the log directory. */
  readonly config: ConfigProperties
  /** Takes the lost and the possibly lost offsets of a log that opens. */
  readonly onNote: (text: string) => void
  /**
   * Who opens the log. A program's log is expected to have its own checkpoint, shares the lock of
   * its log directory with the program's other logs, and opens after a lost earlier segment.
   */
  readonly writer: 'program' | 'command'
  /** What {@link ensureOpensAsLeader} has returned for the same options. It saves a second trial. */
  readonly checked?: CheckedLeader | undefined
}

type LeaderPlan = Pick<Leader, 'place' | 'settings'> & AppendLosses

/** Returns the plan of a check, unless the directory has changed since. */
export type CheckedLeader = () => LeaderPlan | undefined

/** A partition directory that is open for appends. The caller closes its writer. */
export interface Leader {
  readonly writer: PartitionWriter
  readonly place: PartitionDir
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
 * Throws LossNotAcceptedError if valid records or the proof of a loss would go.
 *
 * @param nodes shared by several partitions, so that the metadata log is read once
 */
export function openAsLeader(
  dir: string,
  options: LeaderOptions,
  nodes: NodeLookup = nodeLookup(options.fs ?? diskFileSystem),
): Leader {
  const { onNote, fs = diskFileSystem } = options
  const { place, settings, opening, notes } = options.checked?.() ?? planOf(dir, options, nodes)
  // The epochs are read first, because opening drops one that has no records yet.
  const epochs = LeaderEpochs.read(fs, join(dir, LEADER_EPOCH_CHECKPOINT_NAME))
  const lostStart = lostStartNote(place, options.writer === 'program')
  const writer = PartitionWriter.open(dir, opening)
  const { log } = writer
  try {
    for (const text of notes) onNote(text)
    if (lostStart !== undefined) onNote(lostStart)
    const latestEpoch = epochs.latestEpoch ?? lastBatchEpoch(log) ?? 0
    const replicas = place.node?.topic(log.topic)?.partitions.get(log.partition)?.replicas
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

/** Throws what {@link openAsLeader} would refuse the directory with, and changes nothing. */
export function ensureOpensAsLeader(
  dir: string,
  options: LeaderOptions,
  nodes: NodeLookup,
): CheckedLeader {
  const { fs = diskFileSystem } = options
  const stamp = stampOf(fs, dir)
  const leader = planOf(dir, options, nodes)
  const state = leader.place.node?.viewOf(dirname(dir)).stateOf(basename(dir))
  const plan = PartitionWriter.ensureOpens(dir, leader.opening, state)
  return () =>
    stamp !== undefined && stamp === stampOf(fs, dir)
      ? { ...leader, opening: { ...leader.opening, plan } }
      : undefined
}

/** Changes when another writer takes the directory or appends to it. Undefined if it has no log. */
function stampOf(fs: FileSystem, dir: string): string | undefined {
  const names = ifIntact(() => (fs.exists(dir) ? fs.list(dir) : [])) ?? []
  const last = offsetsOfFiles(names, LOG_SUFFIX).at(-1)
  if (last === undefined) return undefined
  const log = fs.stat(join(dir, logFileName(last)))
  return [fs.stat(dir)?.mtimeMs, names.length, last, log?.size, log?.mtimeMs].join()
}

function planOf(dir: string, options: LeaderOptions, nodes: NodeLookup): LeaderPlan {
  const { config, fs = diskFileSystem, acceptLoss = false } = options
  const isProgram = options.writer === 'program'
  refuseNewStranger(fs, dir, undefined, nodes)
  const place = { fs, dir, node: nodeAround(fs, dir, nodes), isCleaned: options.isCleaned }
  refuseUnknownPartition(place, isProgram)
  const settings = topicSettings(fs, nodes)(dir, config)
  const { opening, notes } = appendLosses(place, {
    keepsProof: isProgram && !acceptLoss,
    acceptLoss,
  })
  return {
    place,
    settings,
    notes,
    opening: {
      ...options,
      // The log is opened in memory first, and its batches are to be checked only once.
      verifiedLogs: options.verifiedLogs ?? new VerifiedLogs(),
      topicId: options.topicId ?? topicIdOfNew(place),
      config: parseLogConfig(leaderConfigs(settings)),
      isTiered: hasRemoteOffsets(place, config),
      alwaysRebuilds: true,
      cutsTornFirstBatch: true,
      sharesRoot: isProgram,
      usesOwnRecoveryPoint: !acceptLoss,
      ...opening,
    },
  }
}

/** The configs by which a leader refuses a batch, or recompresses it. */
const OF_APPENDS =
  /^(cleanup\.policy|compression\.type|max\.message\.bytes|segment\.bytes|message\.timestamp\..*)$/

/** An append removes nothing, so it also obeys those defaults of the broker and the cluster that a repair withholds. */
function leaderConfigs({ applied, withheld }: TopicSettings): ConfigProperties {
  const limits = withheld.filter(({ name }) => OF_APPENDS.test(name))
  return { ...applied, ...Object.fromEntries(limits.map(({ name, value }) => [name, value])) }
}

/**
 * A broker would rename a new directory without its topic's id as a stray partition. One that the metadata does not list gets no
 * id, so that a single node takes it in.
 */
function topicIdOfNew({ fs, dir, node }: PartitionDir): string | undefined {
  const folder = fs.exists(dir) ? undefined : parsePartitionFolder(basename(dir))
  const topic = folder && node?.topic(folder.topic)
  return folder && topic?.partitions.has(folder.partition) === true ? topic.topicId : undefined
}

/**
 * Opens a partition directory for appending as its leader would, for the commands that append and
 * for the library's `openLog`. It takes the topic's configs and id from the metadata log, finds the
 * leader epoch, and refuses to lose data without consent. For that, the log is first opened in a
 * trial, which keeps all changes in memory (storage/opening/trial.ts).
 */
import { basename, dirname, join } from 'node:path'
import { ifIntact } from '../../base/machine-failure.ts'
import { type NodeLookup, nodeLookup } from '../../kafka/internal-topics/placement/node-layout.ts'
import type { PartitionDir } from '../../sources/locate/log-place.ts'
import { refuseNewForeignDir } from '../../sources/locate/destinations/foreign-dir.ts'
import { hasRemoteOffsets } from '../../sources/losses/replica-facts.ts'
import { nodeLayoutOf } from '../../sources/locate/resolve-path.ts'
import { type TopicSettings, topicSettings } from '../../sources/locate/partition/topic-settings.ts'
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
  parsePartitionDir,
  PartitionWriter,
  type PartitionWriterOptions,
  VerifiedLogs,
} from '../../storage/index.ts'
import { lostStartNote } from '../../sources/locate/partition/log-start.ts'
import { type AppendLosses, appendLosses } from './losses.ts'
import { refuseUnknownPartition } from './unknown-partitions.ts'

export interface LeaderOptions extends PartitionWriterOptions, Pick<PartitionDir, 'isCleaned'> {
  /** Topic configs that override those in the metadata log of the log directory. */
  readonly config: ConfigProperties
  /** Receives a note for each range of lost or possibly lost offsets, once the log has opened. */
  readonly onNote: (text: string) => void
  /**
   * Who opens the log: a program through `openLog`, or one of our commands. A program's log is
   * expected to have its own checkpoint file, shares the lock of its log directory with the
   * program's other logs, and opens even if an earlier segment is lost.
   */
  readonly writer: 'program' | 'command'
  /** The result of {@link ensureOpensAsLeader} for the same options. It saves a second trial. */
  readonly checked?: CheckedLeader | undefined
}

type LeaderPlan = Pick<OpenedLeader, 'place' | 'settings'> & AppendLosses

/**
 * Returns the plan that {@link ensureOpensAsLeader} has made, or undefined if the directory has
 * changed since or had no log.
 */
export type CheckedLeader = () => LeaderPlan | undefined

/** A partition directory that is open for appends. The caller must close its writer. */
export interface OpenedLeader {
  readonly writer: PartitionWriter
  readonly place: PartitionDir
  readonly settings: TopicSettings
  /** The latest leader epoch of the log, or 0 if it has none. New batches get it by default. */
  readonly latestEpoch: number
  /**
   * Whether the metadata log lists exactly one replica, so that the records are committed without a
   * fetch by a follower.
   */
  readonly isOnlyReplica: boolean
  /** Whether the stored log start offset is lost, so that deleted records may be visible again. */
  readonly hasLostStart: boolean
}

/**
 * Opens or creates a partition directory with the configs and the leader epoch that its leader
 * would have.
 *
 * Throws LossNotAcceptedError if opening would remove valid records or the proof that offsets were
 * lost, unless `acceptLoss` is set.
 *
 * @param nodes the cache of log directories that several partitions share, so that the metadata log
 * is read only once
 */
export function openAsLeader(
  dir: string,
  options: LeaderOptions,
  nodes: NodeLookup = nodeLookup(options.fs ?? diskFileSystem),
): OpenedLeader {
  const { onNote, fs = diskFileSystem } = options
  const { place, settings, opening, notes } = options.checked?.() ?? planOf(dir, options, nodes)
  // Read the epochs before the log is opened, because opening drops an epoch that has no records
  // yet.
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

/**
 * Checks that {@link openAsLeader} would accept the directory, and throws its error if not. It
 * changes nothing. Pass the result as `checked` to save that function the same work.
 */
export function ensureOpensAsLeader(
  dir: string,
  options: LeaderOptions,
  nodes: NodeLookup,
): CheckedLeader {
  const { fs = diskFileSystem } = options
  const fingerprint = fingerprintOf(fs, dir)
  const leader = planOf(dir, options, nodes)
  const state = leader.place.node?.viewOf(dirname(dir)).stateOf(basename(dir))
  const plan = PartitionWriter.ensureOpens(dir, leader.opening, state)
  return () =>
    fingerprint !== undefined && fingerprint === fingerprintOf(fs, dir)
      ? { ...leader, opening: { ...leader.opening, plan } }
      : undefined
}

/**
 * Returns a fingerprint of the directory, which changes when another writer locks it or appends to
 * it. Returns undefined if the directory has no segment.
 */
function fingerprintOf(fs: FileSystem, dir: string): string | undefined {
  const names = ifIntact(() => (fs.exists(dir) ? fs.list(dir) : [])) ?? []
  const last = offsetsOfFiles(names, LOG_SUFFIX).at(-1)
  if (last === undefined) return undefined
  const log = fs.stat(join(dir, logFileName(last)))
  return [fs.stat(dir)?.mtimeMs, names.length, last, log?.size, log?.mtimeMs].join()
}

/**
 * Decides with which options the log is opened, and finds its losses. It changes nothing, and
 * throws if the directory may not become a partition here.
 */
function planOf(dir: string, options: LeaderOptions, nodes: NodeLookup): LeaderPlan {
  const { config, fs = diskFileSystem, acceptLoss = false } = options
  const isProgram = options.writer === 'program'
  refuseNewForeignDir(fs, dir, undefined, nodes)
  const place = { fs, dir, node: nodeLayoutOf(fs, dir, nodes), isCleaned: options.isCleaned }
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
      // The trial and the real opening share this, so that the log's batches are verified only
      // once.
      verifiedLogs: options.verifiedLogs ?? new VerifiedLogs(),
      topicId: options.topicId ?? topicIdOfNew(place),
      config: parseLogConfig(leaderConfigs(settings)),
      isTiered: hasRemoteOffsets(place, config),
      alwaysRebuilds: true,
      cutsTornFirstBatch: true,
      sharesLogDir: isProgram,
      usesOwnRecoveryPoint: !acceptLoss,
      ...opening,
    },
  }
}

/** Matches the names of the configs by which a leader refuses a batch or recompresses it. */
const APPEND_CONFIGS =
  /^(cleanup\.policy|compression\.type|max\.message\.bytes|segment\.bytes|message\.timestamp\..*)$/

/**
 * Returns the configs with which the log is opened. A repair withholds the defaults of the broker
 * and the cluster that could make it remove or refuse more. An append removes nothing, so it obeys
 * those of them that validate batches.
 */
function leaderConfigs({ applied, withheld }: TopicSettings): ConfigProperties {
  const limits = withheld.filter(({ name }) => APPEND_CONFIGS.test(name))
  return { ...applied, ...Object.fromEntries(limits.map(({ name, value }) => [name, value])) }
}

/**
 * Returns the topic id for a directory that is about to be created, or undefined if the directory
 * exists. A broker would rename a new directory that lacks its topic's id as a stray. A partition
 * that the metadata log does not list gets no id, so that a single kafkats node takes it in.
 */
function topicIdOfNew({ fs, dir, node }: PartitionDir): string | undefined {
  const parsed = fs.exists(dir) ? undefined : parsePartitionDir(basename(dir))
  const topic = parsed && node?.topic(parsed.topic)
  return parsed && topic?.partitions.has(parsed.partition) === true ? topic.topicId : undefined
}

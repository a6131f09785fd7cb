/**
 * Plans a broker's writable start without changing the log directory. The start is rehearsed in a
 * trial, which keeps all changes in memory (storage/opening/trial.ts), so that every reason to
 * refuse it is found first.
 *
 * A cut is recovery's removal of the end of a log. The plan says what recovery will cut, and
 * carries a permit, which allows the real opening only those cuts (storage/opening/permit.ts).
 * server/start/open-planned.ts carries it out.
 */
import { basename, dirname, join } from 'node:path'
import { highest } from '../../base/collections/highest.ts'
import {
  CorruptCheckpointError,
  InvalidArgumentError,
  LossNotAcceptedError,
} from '../../base/errors.ts'
import {
  ChangeRefused,
  corruptionOf,
  diskFileSystem,
  ensureNoBroker,
  type FileChange,
  type FileSystem,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  LogManager,
  type LogManagerOptions,
  type LossEvidence,
  META_PROPERTIES_NAME,
  NO_EVIDENCE,
  type OfflineLog,
  partitionDirName,
  type Permit,
  permitFor,
  type Permitted,
  readOffsetCheckpoint,
  readLogDirCheckpoint,
  RECOVERY_POINT_CHECKPOINT_NAME,
  refillHint,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
  type TopicPartition,
  Trial,
  type TrialResult,
  type TriedLog,
  BeforeLockFileSystem,
  VerifiedLogs,
} from '../../storage/index.ts'
import type { InitialTopic } from '../broker-options.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { createInitialTopics } from '../initial-topics.ts'
import { adoptPartitionDirs, type DerivedTopics } from '../metadata/derived-topics.ts'
import { ReopeningMetadataStore } from '../metadata/reopening-metadata-store.ts'
import { KraftMetadataStore } from '../metadata/kraft-metadata-store.ts'
import {
  METADATA_DIR_NAME,
  type MetadataLog,
} from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { type MetadataPlan, planMetadata } from '../metadata/metadata-plan.ts'
import { ReplicaManager } from '../replicas/replica-manager.ts'
import type { StrayDir } from '../topics/partition-dirs.ts'
import { TopicManager } from '../topics/topic-manager.ts'
import { adoptNodeCommand } from '../../kafka/internal-topics/placement/adopt-hint.ts'
import type { Advice } from '../../base/hint-parts.ts'
import { advice, kafkats } from '../../base/text/advice.ts'
import { partitionDirsIn } from '../../kafka/internal-topics/placement/node-log-dirs.ts'
import { wasRunByKafka } from '../../kafka/internal-topics/placement/auto-registration.ts'
import type { PriorLosses } from './prior-losses.ts'
import { registerProgramLogs } from './program-logs.ts'
import { ensureNoneExpires } from './retention.ts'

/** The data that a start removes from one log. */
export interface LogLoss extends TriedLog {
  /** The partition's name, `topic-partition`. */
  readonly name: string
  /** The log end offset before the loss, as far as it is known. It is at least `logEndOffset`. */
  readonly endOffsetBefore: bigint
  /** The changes to the log's files that the cuts cause. */
  readonly changes: readonly FileChange[]
}

/**
 * A log that ends before the offset in the checkpoints, although nothing in its directory explains
 * why.
 */
export interface LogBehindCheckpoint {
  /** The partition's name, `topic-partition`. */
  readonly name: string
  /** The log end offset, or undefined if the whole partition directory is gone. */
  readonly logEndOffset: bigint | undefined
  readonly endOffsetBefore: bigint
}

/** The outcome that a writable start would have. */
export interface StartPlan {
  readonly permit: Permit
  readonly losses: readonly LogLoss[]
  /** The logs that had lost their end before the start, and from which it removes nothing more. */
  readonly shortened: readonly LogBehindCheckpoint[]
  /**
   * The partition directories that belong to no topic in the metadata, and will be renamed to
   * `-stray`.
   */
  readonly strays: readonly StrayDir[]
  /** The logs whose checksums the trial has verified, so that they need not be computed again. */
  readonly verifiedLogs: VerifiedLogs
  /** The logs that cannot be opened. */
  readonly offline: ReadonlyMap<string, OfflineLog>
  /** The logs that need no repair, and can be opened later. */
  readonly waiting: LogManager['waiting']
  /**
   * The opened logs, if the log directory was closed cleanly and nothing in their directories would
   * change. The directory is not locked yet.
   */
  readonly opened?: LogManager | undefined
}

export interface StartPlanOptions {
  readonly config: BrokerConfig
  /** The metadata log as it was read; undefined if there is none. */
  readonly metadataLog: MetadataLog | undefined
  /** The options with which the logs will be opened. */
  readonly logs: LogManagerOptions
  /** The `metadata.version` level of a new directory. */
  readonly level: number | undefined
  /** The `node.id` of a new directory. */
  readonly nodeId?: number | undefined
  readonly topics: Readonly<Record<string, InitialTopic>>
  /** Whether to start even if more is lost than kept, or if retention would empty a partition. */
  readonly acceptLoss: boolean
  /**
   * Whether to remove the valid records that follow damage even without `acceptLoss`, as Kafka
   * does.
   */
  readonly recoversAsKafka: boolean
  /** The losses that the logs had before the start; undefined for an empty directory. */
  readonly prior: PriorLosses | undefined
  /**
   * The file system that the plan reads through. It can later tell whether the directory has
   * changed.
   */
  readonly disk: BeforeLockFileSystem
}

/**
 * Runs the start in memory, on top of the log directory as it is. Every reason to refuse the
 * directory is thus found before anything changes, and the data that the start removes is known
 * before it is gone.
 * @throws LossNotAcceptedError if more would be lost than kept or retention would empty a
 * partition, and any error that the real start would throw
 */
export function planStart(logDir: string, options: StartPlanOptions): StartPlan {
  const { disk, level, nodeId, acceptLoss, metadataLog } = options
  if (disk.exists(logDir)) ensureNoBroker(diskFileSystem, logDir)
  // The checks that need no open log come first.
  const metadata = planMetadata(logDir, { fs: disk, known: { log: metadataLog }, level, nodeId })
  if (!acceptLoss) ensureOwnMetadata(logDir, disk, metadata)
  const verifiedLogs = new VerifiedLogs()
  ensureLogStarts(logDir, disk)
  // Records that kafkats wrote may expire, as in Kafka. But a directory that Kafka ran last may be
  // the only copy of an old disk.
  const mayBeBackup = !acceptLoss && wasRunByKafka(metadataLog?.state, metadata.identity.nodeId)
  const cleanOpening = tryOpenCleanlyClosed(logDir, options, mayBeBackup)
  if (cleanOpening !== undefined) {
    const { opened, permit } = cleanOpening
    const { offline, waiting } = opened
    const shortened =
      opened.opened.size === 0 ? [] : shortenedLogs(opened, checkpointedEnds(logDir, disk))
    return { permit, losses: [], shortened, strays: [], verifiedLogs, offline, waiting, opened }
  }
  const ends = checkpointedEnds(logDir, disk)
  const trial = new Trial(disk, { endCheck: 'header' })
  const logs = openIn(trial, logDir, { ...options.logs, verifiedLogs, ahead: disk.unwatched })
  try {
    const logsBehindCheckpoint = shortenedLogs(logs, ends)
    // Note which partitions have a directory before `planTopics` creates the missing ones.
    const existingPartitions = new Set(logs.partitions.map(nameOf))
    const strays = planTopics(logs, trial, options)
    const result = trial.judge(evidenceOf(options, logs, strays))
    const losses = lossesOf(trial, result, new Map([...ends, ...(options.prior?.ends ?? [])]))
    const shortened = withoutLosses(logsBehindCheckpoint, losses)
    // A partition that was created only now, although the checkpoints have an offset for it, has
    // lost its whole directory.
    for (const name of logs.partitions.map(nameOf)) {
      const endOffsetBefore = ends.get(name) ?? 0n
      if (existingPartitions.has(name) || endOffsetBefore === 0n) continue
      shortened.push({ name, logEndOffset: undefined, endOffsetBefore })
    }
    // The stray directories of topics that the user has deleted are no loss.
    const removed = metadataLog?.state.removedTopics
    const unexplainedStrays = strays.filter(({ topicId = '' }) => removed?.has(topicId) !== true)
    if (!acceptLoss) ensureNoneEmptied(logDir, losses)
    const permit = permitOfStart(logDir, result, options)
    if (!acceptLoss) ensureMoreIsKept(logs, losses, unexplainedStrays)
    const { offline } = logs
    const waiting = new Map(logs.waiting)
    if (mayBeBackup) ensureNoneExpires(logs)
    return { permit, losses, shortened, strays, verifiedLogs, offline, waiting }
  } finally {
    logs.abandon()
  }
}

/**
 * Finds what recovery would remove from the logs of a directory, for a broker in a cluster, whose
 * metadata is elsewhere. Changes nothing.
 */
export function planRecovery(
  logDir: string,
  options: LogManagerOptions,
): TrialResult & Pick<StartPlan, 'losses' | 'shortened' | 'offline'> {
  const disk = new BeforeLockFileSystem(diskFileSystem)
  const trial = new Trial(disk, { endCheck: 'header' })
  const logs =
    LogManager.openBeforeLock(logDir, { ...options, fs: disk }) ??
    openIn(trial, logDir, { ...options, ahead: disk.unwatched })
  try {
    const ends = checkpointedEnds(logDir, disk)
    const result = trial.judge(NO_EVIDENCE)
    const losses = lossesOf(trial, result, ends)
    const shortened = withoutLosses(shortenedLogs(logs, ends), losses)
    return { ...result, losses, shortened, offline: new Map(logs.offline) }
  } finally {
    logs.abandon()
  }
}

function openIn({ fs, permit }: Trial, logDir: string, options: LogManagerOptions): LogManager {
  return LogManager.open(logDir, { ...options, fs, permit, brokerIsStopped: true })
}

/**
 * Returns the source from which a trial learns which offsets were lost before the start and need
 * the user's consent.
 */
function evidenceOf(
  { prior }: StartPlanOptions,
  { offline }: LogManager,
  strays: readonly StrayDir[],
): LossEvidence {
  // Nothing is appended to the logs that are offline or strays, and the metadata log has its own checks.
  const unserved = new Set([
    METADATA_DIR_NAME,
    ...offline.keys(),
    ...strays.map(({ name }) => name),
  ])
  return { lostOffsets: () => prior?.needingConsent(unserved) ?? [] }
}

/**
 * Returns the permit for the cuts in a trial's result.
 * @throws LossNotAcceptedError, with advice that fits a broker, if the user has not accepted them
 */
export function permitOfStart(
  logDir: string,
  result: TrialResult,
  { acceptLoss, recoversAsKafka }: Pick<StartPlanOptions, 'acceptLoss' | 'recoversAsKafka'>,
): Permit {
  return permitFor(result, { acceptLoss, acceptsCut: recoversAsKafka }, ({ dir, records }) =>
    records > 0
      ? advice`${kafkats('verify', { dirs: [logDir] })} shows what is wrong; ${salvageAdvice(logDir)}; acceptLoss: true removes them, and keeps a backup`
      : advice`${refillHint([dir])}; --read-only serves what is left, and --accept-loss starts the broker without them`,
  )
}

/**
 * Returns a loss for each log that the trial has cut. `ends` has the previous end offsets, by
 * `topic-partition`.
 */
function lossesOf(trial: Trial, result: TrialResult, ends: ReadonlyMap<string, bigint>): LogLoss[] {
  const changes = Map.groupBy(trial.changesOf(result.logs), ({ path }) => dirname(path))
  return result.logs
    .filter(({ cuts }) => cuts.length > 0)
    .map((log) => {
      const name = basename(log.dir)
      const endOffsetBefore = highest(log.logEndOffset, ends.get(name), log.endOffset)
      return { ...log, name, endOffsetBefore, changes: changes.get(log.dir) ?? [] }
    })
}

function withoutLosses(
  logs: readonly LogBehindCheckpoint[],
  losses: readonly LogLoss[],
): LogBehindCheckpoint[] {
  const truncated = new Set(losses.map(({ name }) => name))
  return logs.filter(({ name }) => !truncated.has(name))
}

/**
 * Refuses a damaged `log-start-offset-checkpoint`, because a log without its start offset would
 * serve records that were deleted. Kafka does not start with such a file either.
 * @throws CorruptCheckpointError
 */
function ensureLogStarts(logDir: string, disk: BeforeLockFileSystem): void {
  const file = join(logDir, LOG_START_OFFSET_CHECKPOINT_NAME)
  const damage = corruptionOf(disk, file, readOffsetCheckpoint)
  if (damage === undefined) return
  throw new CorruptCheckpointError(
    `${LOG_START_OFFSET_CHECKPOINT_NAME} cannot be read, and records that were deleted would come back: ${damage}`,
    {
      file,
      ...advice`${kafkats('reindex', { dirs: [logDir] })} rebuilds it from the lines that are whole`,
    },
  )
}

/**
 * Refuses a directory that has an identity and partitions but no metadata log, as that of a broker
 * in a cluster does. Started alone, it would begin a cluster of its own, and could not rejoin the
 * original one.
 * @throws InvalidArgumentError
 */
function ensureOwnMetadata(
  logDir: string,
  disk: BeforeLockFileSystem,
  { found, writesIdentity, identity }: MetadataPlan,
): void {
  if (found !== undefined || writesIdentity) return
  // A failed first start may have left an empty directory for the metadata log.
  if (partitionDirsIn(disk, logDir).every((name) => name === METADATA_DIR_NAME)) return
  throw new InvalidArgumentError(
    `${logDir} is node ${identity.nodeId} of a cluster, or has lost its metadata log`,
    {
      file: join(logDir, META_PROPERTIES_NAME),
      hint: `give --bootstrap-controller to join the cluster, or --read-only to serve the directory as it is; ${adoptNodeCommand(disk, [logDir])} copies the partitions to a new log directory, and --accept-loss converts this one for good`,
    },
  )
}

/**
 * The fast path for a log directory that was closed cleanly: opens its logs for real, so that they
 * need no second opening after the plan.
 * @returns undefined if a start would change more than the metadata log
 */
function tryOpenCleanlyClosed(
  logDir: string,
  options: StartPlanOptions,
  mayBeBackup: boolean,
): { readonly opened: LogManager; readonly permit: Permit } | undefined {
  const { disk } = options
  const opened = LogManager.openBeforeLock(logDir, { ...options.logs, fs: disk })
  if (opened === undefined) return undefined
  let permit: Permit | undefined
  try {
    const trial = new Trial(disk, { endCheck: 'header' })
    planTopics(opened, trial, options)
    const result = trial.judge(evidenceOf(options, opened, []))
    if (result.logs.some(({ cuts }) => cuts.length > 0)) return undefined
    if (mayBeBackup) ensureNoneExpires(opened)
    // `disk` throws `ChangeRefused` for any write before the lock. If it has, even where the error
    // was caught, the start would change a file, and the full trial is needed.
    if (!disk.hasRefused) permit = permitOfStart(logDir, result, options)
  } catch (error) {
    if (!(error instanceof ChangeRefused)) throw error
  } finally {
    if (permit === undefined) opened.abandon()
  }
  return permit && { opened, permit }
}

/**
 * Returns the offset that each log had reached according to the checkpoints, by `topic-partition`.
 */
export function checkpointedEnds(logDir: string, disk: FileSystem): ReadonlyMap<string, bigint> {
  return new Map([
    ...readLogDirCheckpoint(disk, logDir, REPLICATION_OFFSET_CHECKPOINT_NAME),
    ...readLogDirCheckpoint(disk, logDir, RECOVERY_POINT_CHECKPOINT_NAME),
  ])
}

function nameOf({ topic, partition }: TopicPartition): string {
  return partitionDirName(topic, partition)
}

/**
 * Returns the open logs that end before their checkpointed offsets.
 * @param ends the result of {@link checkpointedEnds}
 */
export function shortenedLogs(
  logs: Pick<LogManager, 'opened'>,
  ends: ReadonlyMap<string, bigint>,
): LogBehindCheckpoint[] {
  return [...logs.opened].flatMap(([name, { log }]) => {
    const { logEndOffset } = log
    const endOffsetBefore = ends.get(name) ?? 0n
    return endOffsetBefore > logEndOffset ? [{ name, logEndOffset, endOffsetBefore }] : []
  })
}

/**
 * Rehearses the steps that follow the opening of the logs: it opens the metadata log, finds the
 * directories that belong to no topic, and creates the initial topics. Returns those stray
 * directories.
 */
function planTopics(
  logs: LogManager,
  { fs, permit }: Permitted,
  { config, level, nodeId, topics, metadataLog }: StartPlanOptions,
): readonly StrayDir[] {
  const deriveTopics = (): DerivedTopics => adoptPartitionDirs(logs, fs)
  const known = { log: metadataLog }
  const metadata = KraftMetadataStore.open(logs.root, {
    fs,
    permit,
    known,
    deriveTopics,
    level,
    nodeId,
    isTrial: true,
  })
  try {
    const replicas = new ReplicaManager(logs, () => metadata.image)
    const store = ReopeningMetadataStore.of(metadata)
    const manager = new TopicManager({ metadata: store, logs, replicas, config })
    registerProgramLogs(store, logs, config)
    const strays = manager.reconcile()
    createInitialTopics({ topics: manager, metadata: store, config, readOnly: false }, topics)
    return strays
  } finally {
    metadata.abandon()
  }
}

/**
 * Refuses a start that would empty a log because its checkpointed start offset lies beyond its end.
 * If the log was flushed, it is the checkpoint that is wrong.
 * @throws LossNotAcceptedError
 */
function ensureNoneEmptied(logDir: string, losses: readonly LogLoss[]): void {
  const emptied = losses.find(
    ({ records, startBeyondEnd }) => records > 0 && startBeyondEnd !== undefined,
  )
  if (emptied === undefined) return
  throw new LossNotAcceptedError(
    `nothing was changed, because ${emptied.name} would be emptied: it ends at offset ${emptied.endOffset}, and ${LOG_START_OFFSET_CHECKPOINT_NAME} has its start at ${emptied.logEndOffset}`,
    {
      file: join(logDir, LOG_START_OFFSET_CHECKPOINT_NAME),
      hint: "remove the partition's line from that file, and lower the count in its second line; --accept-loss starts the broker anyway",
    },
  )
}

function salvageAdvice(logDir: string): Advice {
  return advice`${kafkats('recover', { dirs: [logDir], flags: ['--salvage', 'DIR'] })} copies what can be read, and "kafkats serve DIR --read-only" gives it to clients`
}

/**
 * Refuses a start that would remove, or rename as strays, more offsets than it keeps.
 * @throws LossNotAcceptedError
 */
function ensureMoreIsKept(
  logs: LogManager,
  losses: readonly LogLoss[],
  strays: readonly StrayDir[],
): void {
  const sum = (offsets: readonly bigint[]): bigint => offsets.reduce((all, one) => all + one, 0n)
  const removed = sum(
    losses.map(({ endOffsetBefore, logEndOffset, records }) => {
      const offsets = endOffsetBefore - logEndOffset
      // A log whose start was beyond its end is emptied, and then ends later than before, so its
      // records are counted instead.
      return offsets > records ? offsets : BigInt(records)
    }),
  )
  const strayOffsets = sum(strays.map((stray) => stray.logEndOffset - stray.logStartOffset))
  if (removed + strayOffsets === 0n) return
  const kept = sum([...logs.logs.values()].map(({ log }) => log.logEndOffset - log.logStartOffset))
  if (removed + strayOffsets <= kept) return
  const parts = [
    ...(removed > 0n ? [`${removed} offsets would be removed`] : []),
    ...(strayOffsets > 0n
      ? [`${strays.length} partitions with ${strayOffsets} offsets would be renamed as strays`]
      : []),
    `${kept} offsets would stay`,
  ]
  const first = losses[0]?.cuts[0]
  const cure =
    strayOffsets > removed
      ? `${adoptNodeCommand(diskFileSystem, [logs.root])} copies the partitions to a log directory that knows them`
      : salvageAdvice(logs.root)
  throw new LossNotAcceptedError(
    `nothing was changed, because more would be lost than kept: ${parts.join(', ')}`,
    {
      file: first?.file ?? logs.root,
      position: first?.position,
      ...advice`${kafkats('verify', { dirs: [logs.root] })} shows what is wrong; ${cure}; --accept-loss starts the broker anyway`,
    },
  )
}

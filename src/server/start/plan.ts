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
  partitionFolderName,
  type Permit,
  permitFor,
  type Permitted,
  readOffsetCheckpoint,
  readRootCheckpoint,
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
import { adoptFolders, type FolderTopics } from '../metadata/folder-image.ts'
import { ReopeningMetadataStore } from '../metadata/reopening-metadata-store.ts'
import { KraftMetadataStore } from '../metadata/kraft-metadata-store.ts'
import { METADATA_FOLDER, type MetadataLog } from '../../internal-topics/metadata/log.ts'
import { type MetadataPlan, planMetadata } from '../metadata/plan.ts'
import { ReplicaManager } from '../replicas/replica-manager.ts'
import type { StrayFolder } from '../topics/folders.ts'
import { TopicManager } from '../topics/topic-manager.ts'
import { adoptNodeCommand } from '../../internal-topics/placement/adopt-hint.ts'
import type { Advice } from '../../base/hint-parts.ts'
import { advice, kafkats } from '../../base/text/advice.ts'
import { partitionFoldersIn } from '../../internal-topics/placement/directories.ts'
import { wasRunByKafka } from '../../internal-topics/placement/taken-in.ts'
import type { PriorLosses } from './prior-losses.ts'
import { takeInLogs } from './program-logs.ts'
import { ensureNoneExpires } from './retention.ts'

/** What a start takes away from one log. */
export interface LogLoss extends TriedLog {
  /** `topic-partition` */
  readonly name: string
  /** Where it ended before, as far as that is known; at least `logEndOffset`. */
  readonly endOffsetBefore: bigint
  /** The cuts as changes of files. */
  readonly changes: readonly FileChange[]
}

/** A log that had more records when the checkpoints were written than there are now, and nothing in its directory says why. */
export interface LogBehindCheckpoint {
  /** `topic-partition` */
  readonly name: string
  /** Undefined if the whole directory is gone. */
  readonly logEndOffset: bigint | undefined
  readonly endOffsetBefore: bigint
}

/** What a writable start would do. */
export interface StartPlan {
  readonly permit: Permit
  readonly losses: readonly LogLoss[]
  /** These are as they are: the start takes nothing from them. */
  readonly shortened: readonly LogBehindCheckpoint[]
  readonly strays: readonly StrayFolder[]
  /** Checksums that need not be computed again. */
  readonly verifiedLogs: VerifiedLogs
  /** Logs that cannot be opened. */
  readonly offline: ReadonlyMap<string, OfflineLog>
  /** Logs without anything to repair, which can be opened later. */
  readonly waiting: LogManager['waiting']
  /** The logs themselves, if the root was closed cleanly and nothing in their directories would change. Not locked yet. */
  readonly opened?: LogManager | undefined
}

export interface StartPlanOptions {
  readonly config: BrokerConfig
  /** What was read of the metadata log. */
  readonly metadataLog: MetadataLog | undefined
  /** How the logs will be opened. */
  readonly logs: LogManagerOptions
  /** Of metadata.version of a new directory. */
  readonly level: number | undefined
  /** `node.id` of a new directory. */
  readonly nodeId?: number | undefined
  readonly topics: Readonly<Record<string, InitialTopic>>
  /** Start even if more is lost than kept, or retention would empty a partition. */
  readonly acceptLoss: boolean
  /** Without `acceptLoss`, still remove the valid records that follow damage. */
  readonly recoversAsKafka: boolean
  /** What the logs had lost before; undefined for an empty directory. */
  readonly prior: PriorLosses | undefined
  /** What the plan reads from: it knows later whether the directory is still the same. */
  readonly disk: BeforeLockFileSystem
}

/**
 * Starts in memory, over the log directory as it is. So every reason to refuse the directory is found before anything of it
 * changes, and what the start takes away is known before it is gone.
 * @throws LossNotAcceptedError if that is more than what stays or retention would empty a partition, and what a start throws
 */
export function planStart(root: string, options: StartPlanOptions): StartPlan {
  const { disk, level, nodeId, acceptLoss, metadataLog } = options
  if (disk.exists(root)) ensureNoBroker(diskFileSystem, root)
  // First what can be said without opening a log.
  const metadata = planMetadata(root, { fs: disk, known: { log: metadataLog }, level, nodeId })
  if (!acceptLoss) ensureOwnMetadata(root, disk, metadata)
  const verifiedLogs = new VerifiedLogs()
  ensureLogStarts(root, disk)
  // A broker's own records expire, as in Kafka. What Kafka has left may be the only copy of an old disk.
  const mayBeBackup = !acceptLoss && wasRunByKafka(metadataLog?.state, metadata.identity.nodeId)
  const asClosed = openAsClosed(root, options, mayBeBackup)
  if (asClosed !== undefined) {
    const { opened, permit } = asClosed
    const { offline, waiting } = opened
    const shortened = opened.opened.size === 0 ? [] : shortenedLogs(opened, notedEnds(root, disk))
    return { permit, losses: [], shortened, strays: [], verifiedLogs, offline, waiting, opened }
  }
  const ends = notedEnds(root, disk)
  const trial = new Trial(disk, { endCheck: 'header' })
  const logs = openIn(trial, root, { ...options.logs, verifiedLogs, ahead: disk.unwatched })
  try {
    const behind = shortenedLogs(logs, ends)
    const found = new Set(logs.partitions.map(nameOf))
    const strays = planTopics(logs, trial, options)
    const result = trial.judge(evidenceOf(options, logs, strays))
    const losses = lossesOf(trial, result, new Map([...ends, ...(options.prior?.ends ?? [])]))
    const shortened = withoutLosses(behind, losses)
    for (const name of logs.partitions.map(nameOf)) {
      const endOffsetBefore = ends.get(name) ?? 0n
      if (found.has(name) || endOffsetBefore === 0n) continue
      shortened.push({ name, logEndOffset: undefined, endOffsetBefore })
    }
    // Nobody loses a topic that they have deleted.
    const removed = metadataLog?.state.removedTopics
    const unclaimed = strays.filter(({ topicId = '' }) => removed?.has(topicId) !== true)
    if (!acceptLoss) ensureNoneEmptied(root, losses)
    const permit = permitOfStart(root, result, options)
    if (!acceptLoss) ensureMoreIsKept(logs, losses, unclaimed)
    const { offline } = logs
    const waiting = new Map(logs.waiting)
    if (mayBeBackup) ensureNoneExpires(logs)
    return { permit, losses, shortened, strays, verifiedLogs, offline, waiting }
  } finally {
    logs.abandon()
  }
}

/** What recovery would take from the logs of a directory, for a broker whose metadata is elsewhere. Changes nothing. */
export function planRecovery(
  root: string,
  options: LogManagerOptions,
): TrialResult & Pick<StartPlan, 'losses' | 'shortened' | 'offline'> {
  const disk = new BeforeLockFileSystem(diskFileSystem)
  const trial = new Trial(disk, { endCheck: 'header' })
  const logs =
    LogManager.openBeforeLock(root, { ...options, fs: disk }) ??
    openIn(trial, root, { ...options, ahead: disk.unwatched })
  try {
    const ends = notedEnds(root, disk)
    const result = trial.judge(NO_EVIDENCE)
    const losses = lossesOf(trial, result, ends)
    const shortened = withoutLosses(shortenedLogs(logs, ends), losses)
    return { ...result, losses, shortened, offline: new Map(logs.offline) }
  } finally {
    logs.abandon()
  }
}

function openIn({ fs, permit }: Trial, root: string, options: LogManagerOptions): LogManager {
  return LogManager.open(root, { ...options, fs, permit, brokerIsStopped: true })
}

function evidenceOf(
  { prior }: StartPlanOptions,
  { offline }: LogManager,
  strays: readonly StrayFolder[],
): LossEvidence {
  // Nothing is appended to the logs that are offline or strays, and the metadata log has its own checks.
  const unserved = new Set([METADATA_FOLDER, ...offline.keys(), ...strays.map(({ name }) => name)])
  return { lostOffsets: () => prior?.needingConsent(unserved) ?? [] }
}

/** Throws LossNotAcceptedError, with the ways on of a broker. */
export function permitOfStart(
  root: string,
  result: TrialResult,
  { acceptLoss, recoversAsKafka }: Pick<StartPlanOptions, 'acceptLoss' | 'recoversAsKafka'>,
): Permit {
  return permitFor(result, { acceptLoss, acceptsCut: recoversAsKafka }, ({ dir, records }) =>
    records > 0
      ? advice`${kafkats('verify', { dirs: [root] })} shows what is wrong; ${salvageAdvice(root)}; acceptLoss: true removes them, and keeps a backup`
      : advice`${refillHint([dir])}; --read-only serves what is left, and --accept-loss starts the broker without them`,
  )
}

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
 * Without its log start a log would show records that were deleted. A broker does not start with the file either.
 * @throws CorruptCheckpointError
 */
function ensureLogStarts(root: string, disk: BeforeLockFileSystem): void {
  const file = join(root, LOG_START_OFFSET_CHECKPOINT_NAME)
  const damage = corruptionOf(disk, file, readOffsetCheckpoint)
  if (damage === undefined) return
  throw new CorruptCheckpointError(
    `${LOG_START_OFFSET_CHECKPOINT_NAME} cannot be read, and records that were deleted would come back: ${damage}`,
    {
      file,
      ...advice`${kafkats('reindex', { dirs: [root] })} rebuilds it from the lines that are whole`,
    },
  )
}

/**
 * A broker of a cluster has its identity and its partitions, and its controllers have the metadata. Alone it would begin a cluster of
 * its own, and could not come back.
 * @throws InvalidArgumentError
 */
function ensureOwnMetadata(
  root: string,
  disk: BeforeLockFileSystem,
  { found, writesIdentity, identity }: MetadataPlan,
): void {
  if (found !== undefined || writesIdentity) return
  // A first start that has failed may have left the directory of the metadata log, and nothing in it.
  if (partitionFoldersIn(disk, root).every((name) => name === METADATA_FOLDER)) return
  throw new InvalidArgumentError(
    `${root} is node ${identity.nodeId} of a cluster, or has lost its metadata log`,
    {
      file: join(root, META_PROPERTIES_NAME),
      hint: `give --bootstrap-controller to join the cluster, or --read-only to serve the directory as it is; ${adoptNodeCommand(disk, [root])} copies the partitions to a new log directory, and --accept-loss converts this one for good`,
    },
  )
}

/**
 * Opens the logs of a root that was closed cleanly, for good: they need no second opening.
 * @returns undefined if a start would change more than the metadata log
 */
function openAsClosed(
  root: string,
  options: StartPlanOptions,
  mayBeBackup: boolean,
): { readonly opened: LogManager; readonly permit: Permit } | undefined {
  const { disk } = options
  const opened = LogManager.openBeforeLock(root, { ...options.logs, fs: disk })
  if (opened === undefined) return undefined
  let permit: Permit | undefined
  try {
    const trial = new Trial(disk, { endCheck: 'header' })
    planTopics(opened, trial, options)
    const result = trial.judge(evidenceOf(options, opened, []))
    if (result.logs.some(({ cuts }) => cuts.length > 0)) return undefined
    if (mayBeBackup) ensureNoneExpires(opened)
    if (!disk.hasRefused) permit = permitOfStart(root, result, options)
  } catch (error) {
    if (!(error instanceof ChangeRefused)) throw error
  } finally {
    if (permit === undefined) opened.abandon()
  }
  return permit && { opened, permit }
}

/** How far the logs reached according to the checkpoints, by the name of the partition. */
export function notedEnds(root: string, disk: FileSystem): ReadonlyMap<string, bigint> {
  return new Map([
    ...readRootCheckpoint(disk, root, REPLICATION_OFFSET_CHECKPOINT_NAME),
    ...readRootCheckpoint(disk, root, RECOVERY_POINT_CHECKPOINT_NAME),
  ])
}

function nameOf({ topic, partition }: TopicPartition): string {
  return partitionFolderName(topic, partition)
}

/** @param ends what the checkpoints say, by the name of the partition */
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

/** What the start does once the logs are open: the metadata log, the directories without a topic and the first topics. */
function planTopics(
  logs: LogManager,
  { fs, permit }: Permitted,
  { config, level, nodeId, topics, metadataLog }: StartPlanOptions,
): readonly StrayFolder[] {
  const folders = (): FolderTopics => adoptFolders(logs, fs)
  const known = { log: metadataLog }
  const metadata = KraftMetadataStore.open(logs.root, {
    fs,
    permit,
    known,
    folders,
    level,
    nodeId,
    isTrial: true,
  })
  try {
    const replicas = new ReplicaManager(logs, () => metadata.image)
    const store = ReopeningMetadataStore.of(metadata)
    const manager = new TopicManager({ metadata: store, logs, replicas, config })
    takeInLogs(store, logs, config)
    const strays = manager.reconcile()
    createInitialTopics({ topics: manager, metadata: store, config, readOnly: false }, topics)
    return strays
  } finally {
    metadata.abandon()
  }
}

/**
 * A log whose noted start lies beyond its end loses everything. If it was flushed, the note is wrong.
 * @throws LossNotAcceptedError
 */
function ensureNoneEmptied(root: string, losses: readonly LogLoss[]): void {
  const emptied = losses.find(
    ({ records, startBeyondEnd }) => records > 0 && startBeyondEnd !== undefined,
  )
  if (emptied === undefined) return
  throw new LossNotAcceptedError(
    `nothing was changed, because ${emptied.name} would be emptied: it ends at offset ${emptied.endOffset}, and ${LOG_START_OFFSET_CHECKPOINT_NAME} has its start at ${emptied.logEndOffset}`,
    {
      file: join(root, LOG_START_OFFSET_CHECKPOINT_NAME),
      hint: "remove the partition's line from that file, and lower the count in its second line; --accept-loss starts the broker anyway",
    },
  )
}

function salvageAdvice(root: string): Advice {
  return advice`${kafkats('recover', { dirs: [root], flags: ['--salvage', 'DIR'] })} copies what can be read, and "kafkats serve DIR --read-only" gives it to clients`
}

/** @throws LossNotAcceptedError */
function ensureMoreIsKept(
  logs: LogManager,
  losses: readonly LogLoss[],
  strays: readonly StrayFolder[],
): void {
  const sum = (offsets: readonly bigint[]): bigint => offsets.reduce((all, one) => all + one, 0n)
  const removed = sum(
    losses.map(({ endOffsetBefore, logEndOffset, records }) => {
      const offsets = endOffsetBefore - logEndOffset
      // A log whose start was beyond its end is emptied, and ends later than before.
      return offsets > records ? offsets : BigInt(records)
    }),
  )
  const aside = sum(strays.map((stray) => stray.logEndOffset - stray.logStartOffset))
  if (removed + aside === 0n) return
  const kept = sum([...logs.logs.values()].map(({ log }) => log.logEndOffset - log.logStartOffset))
  if (removed + aside <= kept) return
  const parts = [
    ...(removed > 0n ? [`${removed} offsets would be removed`] : []),
    ...(aside > 0n
      ? [`${strays.length} partitions with ${aside} offsets would be renamed as strays`]
      : []),
    `${kept} offsets would stay`,
  ]
  const first = losses[0]?.cuts[0]
  const cure =
    aside > removed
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

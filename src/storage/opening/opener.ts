/**
 * Opens a partition directory, and returns the parts from which a `Log` is built. For writing, it
 * locks the directory and runs the loader (storage/opening/loader.ts), which needs a permit for any
 * truncation (storage/opening/permit.ts). For reading, it only opens the segments, and changes
 * nothing.
 */
import assert from 'node:assert'
import { basename } from 'node:path'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { highest, lowest } from '../../base/collections/highest.ts'
import {
  CorruptBatchError,
  InvalidArgumentError,
  NotAPartitionError,
  StorageIoError,
} from '../../base/errors.ts'
import { DEFAULT_KAFKA_VERSION, engineRulesOf } from '../config/kafka-version.ts'
import {
  LEADER_EPOCH_CHECKPOINT_NAME,
  LOG_SUFFIX,
  PARTITION_LOCK_NAME,
  PARTITION_METADATA_NAME,
  offsetOfFileName,
  parsePartitionDir,
  TXN_INDEX_SUFFIX,
} from '../files/names.ts'
import { pathIn } from '../files/path-in.ts'
import { diskFileSystem } from '../files/disk.ts'
import type { FileSystem } from '../files/file-system.ts'
import { makeDurableDirectory } from '../files/file-operations.ts'
import { isShared } from '../files/hard-links.ts'
import { OpeningFileSystem } from '../files/opening-file-system.ts'
import { topicIdIn } from '../checkpoints/damaged-files.ts'
import { LeaderEpochs } from '../checkpoints/leader-epochs.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { parseLogConfig, type ConfigProperties, type LogConfig } from '../config/log-config.ts'
import { freeNameRefusal } from './free-names.ts'
import { holdsSegments } from './log-detection.ts'
import type { DamagedEnd } from './damaged-end.ts'
import { LogLoader, type LoadedOffsets, type LoadParams } from './loader.ts'
import { type LoadFinding, Permit } from './permit.ts'
import { DEFAULT_PRODUCER_ID_EXPIRATION_MS, type LoadOptions, type LogOptions } from './options.ts'
import { PartitionLock } from '../locks/partition-lock.ts'
import { readPartitionMetadata, writePartitionMetadata } from '../checkpoints/partition-metadata.ts'
import { ProducerState } from '../producers/producer-state.ts'
import { LogSegment, type SegmentContext } from '../segments/segment.ts'
import { LossProof, lossEvidenceIn } from '../segments/loss-proof.ts'
import { LogSegments } from '../segments/segments.ts'
import { wasClosedCleanly } from './shutdown-state.ts'
import { SwapView } from './swap-view.ts'
import { VerifiedLogs } from '../segments/verified-logs.ts'

/** The parts of a log whose directory was opened. */
export interface OpenedLog {
  readonly context: SegmentContext
  readonly segments: LogSegments
  readonly leaderEpochs: LeaderEpochs
  readonly producerState: ProducerState
  /** Whether the producer state is valid. If not, the log must be replayed first. */
  readonly producerStateIsLoaded: boolean
  /**
   * The lock of the partition. It is undefined if the log is read-only, or the log directory's lock
   * is enough.
   */
  readonly lock: PartitionLock | undefined
  /** The evidence in the side files for segments and offsets that the log has lost. */
  readonly proof: LossProof
  readonly logStartOffset: bigint
  readonly recoveryPoint: bigint
  readonly logEndOffset: bigint
  /**
   * The byte position after the last valid batch. It is set only for a read-only log, which cannot
   * be truncated there.
   */
  readonly logEndPosition?: number | undefined
  readonly findings: readonly LoadFinding[]
  readonly topicId: string | undefined
  /** Whether the last writer has closed the log, and opening it has changed nothing. */
  readonly isUnchangedSinceClose: boolean
}

/** Opens a partition directory for `Log.open`. If that fails, no file stays open. */
export function* openPartitionDir(dir: string, options: LoadOptions): Steps<OpenedLog> {
  const fs = new OpeningFileSystem(options.fs ?? diskFileSystem, dir)
  let opened: OpenedLog | undefined
  try {
    opened = yield* open(fs, dir, options)
    fs.succeed()
    return opened
  } catch (error) {
    fs.closeAll()
    opened?.lock?.abandon()
    throw error
  }
}

function* open(fs: FileSystem, dir: string, options: LoadOptions): Steps<OpenedLog> {
  const readOnly = options.readOnly === true
  assert(
    readOnly || options.permit instanceof Permit,
    `${dir} is loaded for writing without a permit`,
  )
  const context: SegmentContext = {
    fs,
    dir,
    config: isParsed(options.config) ? options.config : parseLogConfig(options.config),
    now: options.now ?? (() => BigInt(Date.now())),
    clockSkew: options.clockSkew,
    random: options.random ?? Math.random,
    readOnly,
    rules: engineRulesOf(options.kafkaVersion ?? DEFAULT_KAFKA_VERSION),
    hasTooManySegments: options.hasTooManySegments,
    beforeTruncation: options.beforeTruncation,
    // A writer caches the checked ranges, because the loader may walk a segment twice, and the lock
    // keeps them valid.
    verifiedLogs: options.verifiedLogs ?? (readOnly ? undefined : new VerifiedLogs()),
  }
  // A copy such as orders-0.orig is a partition by its content.
  if (!readOnly && parsePartitionDir(basename(dir)) === undefined && !holdsSegments(fs, dir)) {
    const refusal = freeNameRefusal(fs, dir)
    if (refusal !== undefined)
      throw new NotAPartitionError(`${dir} ${refusal.reason}`, { file: dir, hint: refusal.hint })
  }
  const stat = fs.stat(dir)
  if (stat === undefined && (readOnly || options.create === false)) {
    throw new NotAPartitionError(`${dir} does not exist`, { file: dir })
  }
  if (stat === undefined) {
    // As in Kafka, a broker does not sync the new directory's name. Its next checkpoint syncs the
    // log directory.
    if (options.isLogDirLocked === true) fs.makeDirectory(dir)
    else makeDurableDirectory(fs, dir)
  }
  return options.readOnly === true
    ? openReadOnly({ ...context, fs: SwapView.over(fs, dir) }, options)
    : yield* openForWriting(context, options)
}

function isParsed(config: ConfigProperties | LogConfig | undefined): config is LogConfig {
  // Several fields are tested, because a program that gives only `{ segmentBytes }` has misspelled
  // Kafka's name, and must get the parser's error.
  return (
    typeof config?.['segmentBytes'] === 'number' &&
    typeof config['segmentMs'] === 'bigint' &&
    'compact' in config
  )
}

function newProducerState(
  context: SegmentContext,
  options: LogOptions,
  before?: ProducerState,
): ProducerState {
  const { fs, dir, now, readOnly } = context
  const expiration = options.producerIdExpirationMs ?? DEFAULT_PRODUCER_ID_EXPIRATION_MS
  return new ProducerState(
    {
      fs,
      dir,
      now,
      readOnly,
      get producerIdExpirationMs() {
        return typeof expiration === 'function' ? expiration() : expiration
      },
    },
    before,
  )
}

function* openForWriting(
  context: SegmentContext,
  options: LogOptions & { readonly permit: Permit },
): Steps<OpenedLog> {
  const { fs, dir } = context
  // An existing lock file is acquired even under the log directory's lock. It belongs to a writer
  // that did not know of the log directory, or to a dead one.
  const needsLock = options.isLogDirLocked !== true || fs.exists(pathIn(dir, PARTITION_LOCK_NAME))
  const lock = needsLock ? PartitionLock.acquire(fs, dir, options.lock) : undefined
  const segments = new LogSegments()
  try {
    options.beforeLoad?.(fs)
    const wasClosed =
      options.cleanShutdown ??
      (lock?.tookOver !== true && (options.looksClosed ?? wasClosedCleanly(fs, dir)))
    const recovery = recoveryOf(wasClosed, options, options.permit.damagedEndOf(dir))
    const { hadCleanShutdown } = recovery
    const leaderEpochs = LeaderEpochs.open(fs, pathIn(dir, LEADER_EPOCH_CHECKPOINT_NAME))
    const producerState = newProducerState(context, options)
    const loaded = yield* new LogLoader({
      context,
      segments,
      leaderEpochs,
      producerState,
      newProducerState: (before) => newProducerState(context, options, before),
      ...recovery,
      logStartOffsetCheckpoint: options.logStartOffset ?? 0n,
      isTiered: options.isTiered,
      keptProof: options.keptProof ?? options.lostSegments,
      permit: options.permit,
    }).load()
    // After an unclean stop, the unsynced end is rewritten if a kafkats writer has died here, or
    // the log promises durable records.
    const isTrusted = hadCleanShutdown || options.isSynced === true
    if (!isTrusted && (lock?.tookOver === true || acknowledgesSyncs(context, options)))
      writeEndAgain(fs, segments, loaded)
    locateFirstUnstable(segments, producerState, loaded)
    const topicId =
      options.knownTopicId ??
      initializeTopicId(fs, pathIn(dir, PARTITION_METADATA_NAME), options.topicId)
    const state = { leaderEpochs, producerState, producerStateIsLoaded: true }
    // An empty log may have just got its files, whose names are not synced yet. A broker syncs them
    // together with `partition.metadata`.
    const mayBeNew = loaded.logEndOffset === 0n && options.isLogDirLocked !== true
    const isUnchangedSinceClose = hadCleanShutdown && loaded.findings.length === 0 && !mayBeNew
    const proof = new LossProof(fs, dir, { lostSegments: options.lostSegments ?? [] })
    return { context, segments, ...state, lock, proof, ...loaded, topicId, isUnchangedSinceClose }
  } catch (error) {
    lock?.abandon()
    throw error
  }
}

/**
 * Decides what the loader recovers: all that Kafka would, and in any case the segment with a
 * damaged end.
 */
function recoveryOf(
  wasClosed: boolean,
  { recoveryPoint = 0n, syncedPart }: LogOptions,
  end: DamagedEnd | undefined,
): Pick<
  LoadParams,
  'hadCleanShutdown' | 'recoveryPointCheckpoint' | 'syncedPart' | 'unreadableEnd'
> {
  if (end === undefined)
    return { hadCleanShutdown: wasClosed, recoveryPointCheckpoint: recoveryPoint, syncedPart }
  const isInSyncedPart =
    end.segment === syncedPart?.segment && end.position < syncedPart.endPosition
  return {
    hadCleanShutdown: false,
    recoveryPointCheckpoint: wasClosed ? end.segment : lowest(recoveryPoint, end.segment),
    syncedPart: isInSyncedPart ? undefined : syncedPart,
    unreadableEnd: end.lost && end,
  }
}

/**
 * Whether the log belongs to a `LogManager` that promises durable records. A broker without
 * `flush.messages` does not, and so starts as fast as Kafka.
 */
function acknowledgesSyncs({ config }: SegmentContext, options: LogOptions): boolean {
  const isBroker = options.backgroundSync !== undefined
  return options.isLogDirLocked === true && (!isBroker || config.flushMessages < MAX_INT64)
}

/**
 * Rewrites the unsynced end of the log, so that the next sync covers it
 * (storage/files/file-syncs.ts). A writer that was killed during a failed sync has left bytes that
 * only the page cache has, and no call tells which. They lie above the recovery point, and in the
 * last segment, because a roll first syncs the previous one.
 */
function writeEndAgain(
  fs: FileSystem,
  { last }: LogSegments,
  { recoveryPoint }: LoadedOffsets,
): void {
  // A file with another hard link has no such bytes, because that writer would have replaced it
  // before its first append.
  if (last === undefined || isShared(fs, last.logPath)) return
  const first = last.translateOffset(highest(recoveryPoint, last.baseOffset))
  if (first !== undefined) last.file.writeAgain?.(first.position)
}

/**
 * Looks up the position of the oldest open transaction only for its side effect, so that the files
 * stay the same as Kafka's. Kafka's lookup opens the offset index there, and an index that was
 * opened is trimmed to whole entries on close.
 *
 * Kafka: storage/internals/log/UnifiedLog.java, maybeIncrementFirstUnstableOffset
 */
function locateFirstUnstable(
  segments: LogSegments,
  producerState: ProducerState,
  { logStartOffset, logEndOffset }: LoadedOffsets,
): void {
  const first = producerState.firstUnstableOffset
  if (first === undefined) return
  const offset = first > logStartOffset ? first : logStartOffset
  if (offset >= logEndOffset) return
  let segment = segments.floor(offset)
  while (segment !== undefined && segment.translateOffsetAsKafka(offset) === undefined) {
    segment = segments.higher(segment.baseOffset)
  }
}

/**
 * Returns the topic id in `partition.metadata`. If that file is missing and an id is wanted, it is
 * written.
 */
function initializeTopicId(
  fs: FileSystem,
  path: string,
  wanted: string | undefined,
): string | undefined {
  if (fs.exists(path)) {
    const { topicId } = readPartitionMetadata(fs, path)
    if (wanted !== undefined && wanted !== topicId) {
      throw new InvalidArgumentError(
        `topic id ${wanted} was given, but the directory has topic id ${topicId}`,
        { file: path },
      )
    }
    return topicId
  }
  if (wanted !== undefined) writePartitionMetadata(fs, path, { version: 0, topicId: wanted })
  return wanted
}

function openReadOnly(given: SegmentContext, options: LogOptions): OpenedLog {
  const { fs, dir } = given
  const segments = new LogSegments()
  const names = fs.list(dir)
  const txnIndexes = new Set(names.filter((name) => name.endsWith(TXN_INDEX_SUFFIX)))
  const context: SegmentContext = {
    ...given,
    usesUntrimmedIndexes: options.usesUntrimmedIndexes,
    checkTxnIndex: ({ baseOffset, path }) => {
      const segment = segments.get(baseOffset)
      if (segment !== undefined && txnIndexes.has(basename(path)))
        ensureOwnTxnIndex(fs, segment, path)
    },
  }
  for (const name of names) {
    const baseOffset = offsetOfFileName(name)
    if (!name.endsWith(LOG_SUFFIX) || baseOffset === undefined) continue
    segments.add(LogSegment.open(context, baseOffset))
  }
  const { first, last } = segments
  if (first === undefined || last === undefined) {
    throw new NotAPartitionError(`${dir} holds no .log file`, {
      file: dir,
      hint: 'name the directory of a partition, such as …/orders-0',
    })
  }
  last.leaveOutZeroTail()
  const logEndOffset = last.readNextOffset()
  const lastBatch =
    logEndOffset > last.baseOffset ? last.translateOffset(logEndOffset - 1n) : undefined
  const checkpoint = options.logStartOffset ?? 0n
  return {
    context,
    segments,
    leaderEpochs: readLeaderEpochs(context, segments),
    producerState: newProducerState(context, options),
    producerStateIsLoaded: false,
    lock: undefined,
    proof: new LossProof(fs, dir, lossEvidenceIn(names, checkpoint)),
    logStartOffset:
      options.isTiered === true || checkpoint > first.baseOffset ? checkpoint : first.baseOffset,
    recoveryPoint: options.recoveryPoint ?? 0n,
    logEndOffset,
    logEndPosition: lastBatch === undefined ? 0 : lastBatch.position + lastBatch.sizeInBytes,
    findings: [],
    isUnchangedSinceClose: false,
    topicId: topicIdIn(fs, dir),
  }
}

/**
 * Throws if a segment or its transaction index was removed or replaced since the log was opened, as
 * a running broker may do. The open segment stays readable, and without its index none of its
 * records would count as aborted.
 */
function ensureOwnTxnIndex(fs: FileSystem, { file, logPath }: LogSegment, path: string): void {
  if (fs.exists(path) && (file.inode === undefined || fs.stat(logPath)?.inode === file.inode))
    return
  throw new StorageIoError(`${path} was removed or replaced since the log was opened`, {
    file: path,
    hint: 'a broker is changing the directory: try again, or read a copy',
  })
}

/** Returns the leader epochs of the checkpoint or, if that is damaged, those of the batches. */
function readLeaderEpochs({ fs, dir }: SegmentContext, segments: LogSegments): LeaderEpochs {
  const stored = ifIntact(() => LeaderEpochs.read(fs, pathIn(dir, LEADER_EPOCH_CHECKPOINT_NAME)))
  if (stored !== undefined) return stored
  const epochs = new LeaderEpochs()
  for (const segment of segments.all) {
    using scanner = segment.scanner({ read: 'headers' })
    try {
      for (let batch = scanner.nextLazy(); batch !== undefined; batch = scanner.nextLazy()) {
        const epoch = batch.partitionLeaderEpoch
        if (epoch > (epochs.latestEpoch ?? -1)) epochs.assign(epoch, batch.baseOffset)
      }
    } catch (error) {
      if (!(error instanceof CorruptBatchError)) throw error
    }
  }
  return epochs
}

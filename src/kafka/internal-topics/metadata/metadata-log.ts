/**
 * Reads the KRaft metadata log, `__cluster_metadata-0`, from disk: it replays the newest snapshot
 * and the segments after it into a `MetadataState`. Nothing here writes. Damage is an error, while
 * a torn end, which a crash leaves, is ignored.
 */
import { join } from 'node:path'
import { CorruptBatchError, CorruptSnapshotError } from '../../../base/errors.ts'
import type { Advice } from '../../../base/hint-parts.ts'
import {
  readFailureOf,
  type FileSystem,
  logFileName,
  osErrorCode,
  segmentBases,
} from '../../../storage/index.ts'
import { runToCompletion, type Steps } from '../../../base/concurrency/steps.ts'
import type { MetadataImage } from './image.ts'
import type { Batch } from '../../../records/batch.ts'
import {
  isCoveredBySnapshot,
  type MetadataFileEnd,
  walkMetadataFileInSteps,
} from './walk-metadata-file.ts'
import { isSnapshotFooter, type SnapshotStart } from './kraft-control.ts'
import type { NewerRecords } from './newer-records.ts'
import { MetadataReplay, unusableRecord } from './replay.ts'
import type { MetadataState } from './metadata-state.ts'
import { QUORUM_STATE_NAME, readQuorumState, type QuorumState } from './quorum-state.ts'
import { type SnapshotFile, snapshotsIn } from './snapshot-files.ts'
import { advice, kafkats } from '../../../base/text/advice.ts'

/** The name of the metadata log's directory inside a log directory. */
export const METADATA_DIR_NAME = '__cluster_metadata-0'
/** Formatting for KRaft writes this file into each log directory. */
export const BOOTSTRAP_NAME = 'bootstrap.checkpoint'
export const METADATA_TOPIC = '__cluster_metadata'

/** Every cluster's `__cluster_metadata` has this id. Kafka: common/Uuid.METADATA_TOPIC_ID */
export const METADATA_TOPIC_ID = 'AAAAAAAAAAAAAAAAAAAAAQ'

/**
 * The largest first segment without a valid batch that still counts as the torn start of a new log.
 * A log's first batch has 91 bytes, and is made durable before the second is written.
 */
const MAX_TORN_START_BYTES = 1024
const DAMAGE_HINT =
  'restore the directory from a backup, or make a new log directory of its partitions with "kafkats adopt"; "kafkats serve --read-only" serves it as it is'

/**
 * Returns the advice for damage that lies before the end of the newest snapshot.
 *
 * @param dir the directory of the metadata log
 * @param offset the snapshot's end offset
 */
export function snapshotHint(dir: string, offset: bigint): Advice {
  return advice`the snapshot at offset ${String(offset)} covers the damaged part: run ${kafkats('recover', { dirs: [dir], flags: ['--salvage', 'DIR'] })}, and put the copy in place of the directory`
}

/** The contents of a metadata log, read without changing anything. */
export interface MetadataLog {
  readonly dir: string
  /** The replayed state, which includes only complete metadata transactions. */
  readonly state: MetadataState
  /** The offset after the last valid record, torn batches left out; 0 if nothing was ever written. */
  readonly endOffset: bigint
  /** The epoch of the last batch, 0 if there is none. */
  readonly lastEpoch: number
  /** Whether the log ends inside a transaction of metadata records. */
  readonly hasOpenTransaction: boolean
  /**
   * The node ids of the voters, from the log or else from `quorum-state`. Empty if neither has
   * them.
   */
  readonly voters: readonly number[]
  readonly quorumState: QuorumState | undefined
  /** The end offset of the snapshot with which the replay began, or undefined if there was none. */
  readonly snapshotOffset: bigint | undefined
  /** The contents of the first batch, if a snapshot of this state were written. */
  readonly snapshotStart: SnapshotStart
  /**
   * The records of the snapshot at offset 0, with which Kafka 4.4 formats a directory. They are not
   * in `state`, because the first controller still has to write them to the log.
   */
  readonly bootstrapValues: readonly Buffer[]
  /** The records that a newer Kafka wrote. The state lacks their unknown parts. */
  readonly newerRecords: NewerRecords
}

interface MetadataReadOptions {
  /** Whether to ignore a `quorum-state` that cannot be read. Only a writer needs its epoch. */
  readonly withoutQuorumState?: boolean
  /** The base offset of the first segment to leave out. All later segments are left out too. */
  readonly before?: bigint
  /** The name of the metadata log's directory, for a copy that was renamed. */
  readonly dirName?: string
}

/**
 * Reads the newest snapshot and the log after it, without a torn end. Returns undefined if the log
 * directory has no metadata log.
 * @throws KafkatsError for any damage, with the file, the position and a hint
 */
export function readMetadataLog(
  fs: FileSystem,
  logDir: string,
  options: MetadataReadOptions = {},
): MetadataLog | undefined {
  return runToCompletion(readMetadataLogInSteps(fs, logDir, options))
}

/** Does the work of {@link readMetadataLog} in short steps. */
export function* readMetadataLogInSteps(
  fs: FileSystem,
  logDir: string,
  options: MetadataReadOptions = {},
): Steps<MetadataLog | undefined> {
  const dir = join(logDir, options.dirName ?? METADATA_DIR_NAME)
  if (fs.stat(dir)?.isDirectory !== true) return undefined
  const { before } = options
  const segments = segmentBases(fs, dir).filter((base) => before === undefined || base < before)
  const snapshot = snapshotsIn(fs, dir).at(-1)
  const quorumPath = join(dir, QUORUM_STATE_NAME)
  const isLeftOut =
    options.withoutQuorumState === true &&
    readFailureOf(fs, quorumPath, readQuorumState) !== undefined
  const quorumState =
    fs.exists(quorumPath) && !isLeftOut ? readQuorumState(fs, quorumPath) : undefined
  const [first] = segments
  if (first === undefined && snapshot === undefined) {
    // An empty directory is a new log, unless `quorum-state` shows that there has been an election.
    if (quorumState === undefined || quorumState.leaderEpoch === 0) return undefined
    throw new CorruptBatchError(
      `the metadata log has no segment and no snapshot, though it had reached epoch ${quorumState.leaderEpoch}`,
      { file: dir, hint: DAMAGE_HINT },
    )
  }
  if (first !== undefined && first > 0n && (snapshot === undefined || snapshot.offset < first)) {
    throw new CorruptSnapshotError(
      `the metadata log begins at offset ${first}, and no snapshot holds what came before`,
      { file: dir, offset: first, hint: DAMAGE_HINT },
    )
  }
  const replay = new MetadataReplay({ hint: DAMAGE_HINT })
  const snapshotOffset = snapshot?.offset
  const bootstrapValues = snapshot === undefined ? [] : yield* readSnapshot(fs, snapshot, replay)
  const endOffset = yield* readSegments(fs, dir, segments, snapshotOffset ?? 0n, replay)
  if (endOffset === 0n) ensureNew(fs, dir, quorumState)
  return logOf(replay, { dir, endOffset, quorumState, snapshotOffset, bootstrapValues })
}

/**
 * Reads a single snapshot file, whatever its name. Unlike {@link readSnapshot}, it also replays the
 * bootstrap records with which a directory is formatted.
 * @throws KafkatsError if the snapshot is damaged
 */
export function readStandaloneSnapshot(
  fs: FileSystem,
  file: string,
): Pick<MetadataLog, 'state' | 'newerRecords' | 'voters' | 'snapshotStart'> {
  const hint = 'copy the file again, or take the snapshot of another node'
  const replay = new MetadataReplay({ hint })
  runToCompletion(walkSnapshot(fs, file, (batch) => replay.addInSteps(batch), hint))
  const { state, newerRecords, voters } = replay
  return { state, newerRecords, voters, snapshotStart: snapshotStartOf(replay) }
}

/**
 * Replays the first segments of a log from offset 0, and ignores any snapshot beside them. A torn
 * end is left out.
 * @param segments their base offsets
 * @throws KafkatsError if they are damaged
 */
export function readFirstSegments(
  fs: FileSystem,
  dir: string,
  segments: readonly bigint[],
): MetadataLog {
  const replay = new MetadataReplay({ hint: DAMAGE_HINT })
  const endOffset = runToCompletion(readSegments(fs, dir, segments, 0n, replay))
  if (endOffset === 0n) ensureNew(fs, dir, undefined)
  const files = { quorumState: undefined, snapshotOffset: undefined, bootstrapValues: [] }
  return logOf(replay, { dir, endOffset, ...files })
}

function snapshotStartOf({
  lastTimestamp,
  votersValue,
  state: { kraftVersion },
}: MetadataReplay): SnapshotStart {
  const hasVoters = kraftVersion > 0 && votersValue !== undefined
  return { lastTimestamp, quorum: hasVoters ? { kraftVersion, votersValue } : undefined }
}

/** Builds a {@link MetadataLog} from a finished replay and the facts about its files. */
export function logOf(
  replay: MetadataReplay,
  files: Pick<
    MetadataLog,
    'dir' | 'endOffset' | 'quorumState' | 'snapshotOffset' | 'bootstrapValues'
  >,
): MetadataLog {
  return {
    ...files,
    state: replay.state,
    lastEpoch: replay.lastEpoch,
    hasOpenTransaction: replay.hasOpenTransaction,
    voters: replay.voters.length > 0 ? replay.voters : (files.quorumState?.voters ?? []),
    snapshotStart: snapshotStartOf(replay),
    newerRecords: replay.newerRecords,
  }
}

/**
 * Replays the records that were appended since the log was read, into the log's own `state`. If the
 * log ended in an open transaction, that must have been aborted since.
 * @throws KafkatsError as {@link readMetadataLog} does
 */
export function* replayAppended(
  fs: FileSystem,
  { dir, state, endOffset }: MetadataLog,
): Steps<void> {
  yield* readSegments(
    fs,
    dir,
    segmentBases(fs, dir),
    endOffset,
    new MetadataReplay({ hint: DAMAGE_HINT, state }),
  )
}

/**
 * Returns the image of a log's state. Throws CorruptBatchError if a topic lacks one of its
 * partitions.
 */
export function imageOfLog(log: MetadataLog, clusterId: string, nodeId: number): MetadataImage {
  try {
    return log.state.image(clusterId, nodeId)
  } catch (error) {
    throw new CorruptBatchError(`the metadata log: ${String(error)}`, {
      file: log.dir,
      hint: DAMAGE_HINT,
      cause: error,
    })
  }
}

/**
 * Checks that a log without a valid batch is new. Throws if its size or its epoch shows that it had
 * records, which are then lost.
 */
function ensureNew(fs: FileSystem, dir: string, quorumState: QuorumState | undefined): void {
  const file = join(dir, logFileName(0n))
  const epoch = quorumState?.leaderEpoch ?? 0
  const size = fs.stat(file)?.size ?? 0
  if (epoch <= 1 && size <= MAX_TORN_START_BYTES) return
  throw new CorruptBatchError(
    `no batch of the metadata log is intact: it has ${size} bytes and had reached epoch ${epoch}`,
    { file, position: 0, offset: 0n, hint: DAMAGE_HINT },
  )
}

/**
 * Replays a snapshot. The metadata records of a snapshot at offset 0 are bootstrap records, which
 * are returned and not replayed.
 * @returns the bootstrap records, or an empty array for any other snapshot
 */
export function* readSnapshot(
  fs: FileSystem,
  { file: path, offset, epoch }: SnapshotFile,
  replay: MetadataReplay,
): Steps<readonly Buffer[]> {
  const values: Buffer[] = []
  yield* walkSnapshot(fs, path, function* (batch) {
    if (batch.isControl || offset > 0n) return yield* replay.addInSteps(batch)
    for (const { value } of batch.records()) if (value !== null) values.push(Buffer.from(value))
  })
  replay.lastEpoch = epoch
  return values
}

/**
 * Visits the batches of a snapshot. A snapshot gets its name only when it is complete, so any
 * invalid batch or a missing footer is damage, and throws.
 */
function* walkSnapshot(
  fs: FileSystem,
  path: string,
  visit: (batch: Batch) => Steps<void>,
  hint = DAMAGE_HINT,
): Steps<void> {
  let hasFooter = false
  const end = yield* walkMetadataFileInSteps(fs, path, 0n, (batch) => {
    hasFooter = isSnapshotFooter(batch)
    return visit(batch)
  })
  const fault = end.fault ?? (hasFooter ? undefined : new Error('it has no footer'))
  if (fault !== undefined) {
    throw new CorruptSnapshotError(`the metadata snapshot is damaged: ${fault.message}`, {
      file: path,
      position: end.position,
      hint,
      cause: fault,
    })
  }
}

/**
 * Replays the records of the segments from the offset `from` on, which is usually the snapshot's
 * end.
 * @returns the offset after the last valid record
 */
function* readSegments(
  fs: FileSystem,
  dir: string,
  segments: readonly bigint[],
  from: bigint,
  replay: MetadataReplay,
): Steps<bigint> {
  let endOffset = from
  let expectedBaseOffset = segments[0]
  for (const [i, base] of segments.entries()) {
    const path = join(dir, logFileName(base))
    // A gap between segments is allowed below `from`, because those records are not needed.
    if (
      base !== expectedBaseOffset &&
      (expectedBaseOffset === undefined || base < expectedBaseOffset || base > from)
    ) {
      throw new CorruptBatchError(
        `a segment of the metadata log begins at offset ${base}, but the previous one ends at ${expectedBaseOffset}`,
        { file: path, position: 0, offset: base, hint: DAMAGE_HINT },
      )
    }
    const visit = function* (batch: Batch): Steps<void> {
      if (batch.lastOffset < from) return yield
      if (batch.baseOffset < from) {
        const fault = new Error(`the snapshot at offset ${from} ends within a batch`)
        throw unusableRecord(batch, from, fault, DAMAGE_HINT)
      }
      yield* replay.addInSteps(batch)
    }
    let end: MetadataFileEnd
    try {
      end = yield* walkMetadataFileInSteps(fs, path, base, visit, { gapsBelow: from })
    } catch (error) {
      // A running broker may have deleted a segment that lies wholly below `from`.
      if (osErrorCode(error) === 'ENOENT' && (segments[i + 1] ?? from + 1n) <= from) continue
      throw error
    }
    // Only the last segment may have a torn end. In an earlier one, every fault is damage.
    if (end.fault !== undefined && (end.isDamaged || i < segments.length - 1)) {
      throw new CorruptBatchError(`the metadata log is damaged: ${end.fault.message}`, {
        file: path,
        position: end.position,
        offset: end.endOffset,
        ...(isCoveredBySnapshot(end, from) ? snapshotHint(dir, from) : { hint: DAMAGE_HINT }),
        cause: end.fault,
      })
    }
    expectedBaseOffset = end.endOffset
    if (end.endOffset > endOffset) endOffset = end.endOffset
  }
  return endOffset
}

/**
 * Predicts what a starting broker would do with a partition, by loading it in a trial: a recovery
 * whose changes stay in memory (storage/opening/trial.ts).
 */
import assert from 'node:assert'
import { basename, resolve } from 'node:path'
import {
  METADATA_DIR_NAME,
  METADATA_TOPIC_ID,
} from '../../kafka/internal-topics/metadata/metadata-log.ts'
import {
  CorruptBatchError,
  CorruptCheckpointError,
  InvalidOffsetError,
  InvalidTxnStateError,
  type KafkatsError,
  OffsetOverflowError,
  StorageIoError,
  UnsupportedVersionError,
} from '../../base/errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import {
  type FileSystem,
  Log,
  LOG_SUFFIX,
  NO_EVIDENCE,
  parsePartitionDir,
  PARTITION_METADATA_NAME,
  Trial,
  type TriedLog,
} from '../../storage/index.ts'
import { type EarlyDeletion, earlyDeletion } from './early-deletion.ts'
import { fingerprint } from './fingerprint.ts'
import { snapshotCoveredOffset } from './metadata-files.ts'
import { isLoadRefusal } from './refusal.ts'

/** The state that a log directory records for a partition that is about to be loaded. */
export interface LoadState {
  /**
   * Whether the broker was shut down cleanly, so that it trusts the logs without recovering them.
   */
  readonly cleanShutdown: boolean
  readonly logStartOffset: bigint | undefined
  readonly recoveryPoint: bigint | undefined
  /** Whether older segments are in remote storage. */
  readonly isTiered?: boolean | undefined
}

/** The result of loading a partition as a broker would. */
export type LoadTrial =
  | {
      /** The error at which a broker would refuse to load the partition. */
      readonly refusal: KafkatsError
    }
  | {
      readonly refusal: undefined
      readonly logStartOffset: bigint
      readonly logEndOffset: bigint
      /** The valid records that loading would remove. */
      readonly lost: TriedLog
      /** The records that a wrong time index would make retention delete too early. */
      readonly early: EarlyDeletion | undefined
      /** Whether loading would truncate, split, rename or remove a `.log` file. */
      readonly changesLogs: boolean
    }

/**
 * Loads a partition in memory, as a broker does when it starts. Nothing on the disk changes.
 * Returns undefined if the result would be meaningless, as when another process is changing the
 * partition.
 *
 * Kafka does not load a partition with any of these:
 *
 * - a name such as `copy.index`, `segment.log` or `abc.swap`:
 *   LogLoader.removeTempFilesAndCollectSwapFiles, .loadSegmentFiles;
 *   ProducerStateManager.listSnapshotFiles
 * - a `leader-epoch-checkpoint` that cannot be read: LeaderEpochCheckpointFile.read
 * - a negative epoch or start offset in that file: LeaderEpochFileCache.assign
 * - a `partition.metadata` that cannot be read, with a NullPointerException if it is empty:
 *   PartitionMetadataReadBuffer.read
 * - a batch size that is zero or otherwise impossible, in a `.swap` file or at the end of a cleanly
 *   closed log: LogSegment.readNextOffset
 * - an entry of a transaction index with a version from 256 on: TransactionIndex.sanityCheck
 * - a segment of 2 GiB or more: FileRecords
 * - a batch outside of the transaction that its producer has open: ProducerAppendInfo.append
 */
export function tryLoading(fs: FileSystem, dir: string, state: LoadState): LoadTrial | undefined {
  const path = resolve(dir)
  const name = basename(path)
  const parsedName = parsePartitionDir(name)
  const before = fingerprint(fs, path)
  const trial = load(fs, path, { ...state, isMetadata: name === METADATA_DIR_NAME })
  if (trial === undefined || fingerprint(fs, path) !== before) return undefined
  // A broker does not look for the end of a log in a `-delete` directory, so a damaged batch does
  // not stop it.
  const isDeleted = parsedName?.suffix === '-delete'
  if (isDeleted && trial.refusal instanceof CorruptBatchError) return undefined
  // A broker does not apply retention to such a log either.
  return isDeleted && trial.refusal === undefined ? { ...trial, early: undefined } : trial
}

function load(
  fs: FileSystem,
  path: string,
  state: LoadState & { readonly isMetadata: boolean },
): LoadTrial | undefined {
  const { isMetadata } = state
  const trial = new Trial(fs, { endCheck: 'none' })
  let log: Log | undefined
  try {
    log = Log.load(path, {
      ...trial,
      create: false,
      cleanShutdown: state.cleanShutdown && !isMetadata,
      recoveryPoint: isMetadata ? 0n : state.recoveryPoint,
      logStartOffset: isMetadata ? 0n : state.logStartOffset,
      isTiered: state.isTiered,
      highWatermark: 'manual',
      ...(isMetadata && { topicId: METADATA_TOPIC_ID }),
      // A broker ignores the partition locks of kafkats, and this lock is taken only in memory.
      lock: { isAlive: () => false },
    })
    // A metadata log that ends before its newest KRaft snapshot starts again at that snapshot.
    const snapshotEnd = snapshotCoveredOffset(fs, path) ?? 0n
    const logStartOffset = log.logEndOffset < snapshotEnd ? snapshotEnd : log.logStartOffset
    const logEndOffset = log.logEndOffset < snapshotEnd ? snapshotEnd : log.logEndOffset
    const [lost] = trial.judge({ ...NO_EVIDENCE, snapshotEndOffset: snapshotEnd }).logs
    assert(lost !== undefined)
    const early = isMetadata ? undefined : earlyDeletion(fs, path, log)
    const changesLogs = trial.fs.changes().some((change) => change.path.endsWith(LOG_SUFFIX))
    return { refusal: undefined, logStartOffset, logEndOffset, lost, early, changesLogs }
  } catch (error) {
    throwIfMachineFailure(error)
    return isLoadRefusal(error) ? { refusal: error } : undefined
  } finally {
    log?.close()
  }
}

/**
 * Returns the name of the exception with which Kafka's loader would fail where kafkats fails with
 * `error`.
 */
export function kafkaException(error: KafkatsError): string {
  if (error instanceof CorruptCheckpointError) {
    return error.file !== undefined && basename(error.file) === PARTITION_METADATA_NAME
      ? 'KafkaStorageException: Error while reading partition metadata file'
      : 'KafkaStorageException: Error while reading checkpoint file'
  }
  if (error instanceof CorruptBatchError) return 'CorruptRecordException'
  if (error instanceof InvalidTxnStateError) return 'InvalidTxnStateException'
  if (error instanceof InvalidOffsetError) return 'InvalidOffsetException'
  if (error instanceof OffsetOverflowError) return 'LogSegmentOffsetOverflowException'
  if (error instanceof StorageIoError) return 'KafkaStorageException'
  if (error instanceof UnsupportedVersionError) return 'KafkaException'
  return 'KafkaException'
}

/**
 * Appends records to one partition directory, for `append`, `import` and `copy`.
 * `appendToPartitionDir` opens the log as its leader would (operations/append/open-as-leader.ts), lets a
 * feed add records to a `BatchAppender` (storage/writer/batch-appender.ts), which encodes and
 * appends the batches, and closes the log. operations/append/log-dir.ts uses one `PartitionAppender`
 * for each partition of a log directory.
 */
import { basename, join } from 'node:path'
import { highest } from '../../base/collections/highest.ts'
import { InvalidArgumentError, InvalidTxnStateError, KafkatsError } from '../../base/errors.ts'
import { shortList } from '../../base/text/short-list.ts'
import type { CompressionType } from '../../records/compression.ts'
import {
  type AppendTotals,
  type BatchAppender,
  DescriptorPool,
  descriptorShares,
  diskFileSystem,
  type FileSystem,
  LEADER_EPOCH_CHECKPOINT_NAME,
  type JournaledAppend,
  type Log,
  nextSequenceOf,
  type PartitionWriter,
  type LogDirSession,
  SyncError,
  type VerifiedLogs,
} from '../../storage/index.ts'
import { findEpochAboveMetadata } from '../../sources/start-checks/metadata-epoch.ts'
import { BatchGrowth, type BatchGrowthOptions } from './batch-growth.ts'
import { logAppendTimeNotes } from './log-append-time.ts'
import { isDryRun } from './dry-run.ts'
import { type LeaderOptions, openAsLeader } from './open-as-leader.ts'
import type { FeedOutcome } from './sink.ts'
import { appenderOf, type StoredRetentionOptions } from './stored-retention.ts'
import { rollBackRecords } from './all-or-nothing.ts'
import { unenforcedNotes } from './unenforced-configs.ts'
import type { NodeLayout, NodeLookup } from '../../kafka/internal-topics/placement/node-layout.ts'

/**
 * With `--fsync end`, a background sync starts whenever this many bytes are unsynced. If the disk
 * keeps up, no more than this is left for the final sync.
 */
const EARLY_SYNC_BYTES = 8 * 1024 * 1024

/** The idempotent or transactional producer in whose name the records are written. */
export interface AppendProducer {
  readonly id: bigint
  readonly epoch: number
  /**
   * The sequence number of the first record. The default follows the producer's last one in this
   * log.
   */
  readonly baseSequence?: number | undefined
  readonly isTransactional: boolean
  /**
   * The marker that ends the transaction after the records. By default the transaction stays open.
   */
  readonly end?: 'COMMIT' | 'ABORT' | undefined
}

export interface PartitionAppendOptions extends BatchGrowthOptions, StoredRetentionOptions {
  /**
   * The name of the command, which is recorded in the backup if opening a damaged log truncates it.
   */
  readonly command: string
  /** The file system to write with, such as that of a dry run. The default is the disk. */
  readonly fs?: FileSystem | undefined
  /**
   * Topic configs by Kafka's names. They override those in the metadata log of the log directory.
   */
  readonly config: Readonly<Record<string, string>>
  readonly now: () => bigint
  readonly topicId?: string | undefined
  readonly maxDecompressedBytes?: number | undefined
  /**
   * Whether the user has asserted that no broker runs on the log directory, although it was not
   * shut down cleanly.
   */
  readonly brokerIsStopped: boolean
  /**
   * Whether to open the log even if that removes valid records or the proof that offsets were lost,
   * and to write records that retention would soon delete.
   */
  readonly acceptLoss?: boolean | undefined
  /**
   * Remembers the batches that an earlier check of the log has verified, so that opening does not
   * verify them again.
   */
  readonly verifiedLogs?: VerifiedLogs | undefined
  /** The result of `ensureOpensAsLeader` for this partition, if it was checked beforehand. */
  readonly checked?: LeaderOptions['checked']
  /**
   * The leader epoch for the new batches. The default is the log's latest, and a lower one needs
   * `allowLowerEpoch`.
   */
  readonly leaderEpoch?: number | undefined
  readonly allowLowerEpoch?: boolean | undefined
  /**
   * Decides the sizes of the batches. All partitions of one command share it, and by default this
   * partition gets its own.
   */
  readonly growth?: BatchGrowth | undefined
  readonly compressionType: CompressionType
  readonly producer?: AppendProducer | undefined
  readonly fsync: 'never' | 'batch' | 'end'
  /**
   * The journal of an append that must leave all its records or none
   * (storage/journal/journal.ts). It must also be passed as `fs`. Without a journal, the records
   * before a failure stay in the log.
   */
  readonly journal?: JournaledAppend | undefined
  /**
   * Whether the user can give the same input again. If so, a failed sync removes all records of
   * this append, and not only those that were not synced yet.
   */
  readonly isRepeatable?: boolean | undefined
  /**
   * Is called when an append to several partitions creates a partition directory, before that gets
   * a record.
   */
  readonly onCreated?: ((dir: string) => void) | undefined
  /**
   * Receives the notes for the user, such as what opening the log has repaired and where the backup
   * of truncated bytes is.
   */
  readonly onNote: (text: string) => void
}

/**
 * Adds all records or batches of an input to the appender of an open log. An error that it throws
 * ends the append.
 */
export type PartitionFeed = (appender: BatchAppender, log: Log) => Promise<void>

/**
 * Appends the records of `feed` to a partition directory, as its leader would. A missing directory
 * is created, with its parents. If the append fails before any record is accepted, the directory is
 * left as it was.
 *
 * A failure after the log is open is not thrown, but returned in the outcome with the totals of the
 * records that stay. This throws the errors of opening the log, and InvalidArgumentError for a
 * leader epoch below the latest.
 */
export async function appendToPartitionDir(
  dir: string,
  options: PartitionAppendOptions,
  feed: PartitionFeed,
): Promise<FeedOutcome<AppendTotals>> {
  const partition = PartitionAppender.open(dir, withDescriptorPool(options))
  let failure: unknown
  try {
    await feed(partition.appender, partition.log)
  } catch (error) {
    failure = error
  }
  await partition.log.syncing
  const outcome = partition.end(failure)
  return outcome.failure instanceof SyncError
    ? { ...outcome, totals: partition.cutUnacknowledged(outcome.totals) }
    : outcome
}

/**
 * Returns the options with a file system that pools file descriptors among all partitions of one
 * command. The pool also starts syncs in the background, so that the disk writes while the command
 * still encodes. A dry run gets no pool.
 */
export function withDescriptorPool(options: PartitionAppendOptions): PartitionAppendOptions {
  if (isDryRun(options)) return options
  const { fs = diskFileSystem, fsync } = options
  const earlySyncBytes = fsync === 'end' ? EARLY_SYNC_BYTES : Infinity
  return { ...options, fs: new DescriptorPool(fs, descriptorShares().logs, { earlySyncBytes }) }
}

/**
 * A partition directory that is open for an append, with its log and the appender for its records.
 * The caller must await `log.syncing`, and then call {@link end}.
 */
export class PartitionAppender {
  readonly log: Log
  readonly appender: BatchAppender
  readonly #writer: PartitionWriter
  readonly #options: PartitionAppendOptions
  readonly #isOnlyReplica: boolean
  /**
   * If a sync fails, the records from this offset on are removed. It begins as the log end offset,
   * and rises to the recovery point at the end unless the input is repeatable.
   */
  #keptEnd: bigint

  private constructor(
    writer: PartitionWriter,
    node: NodeLayout | undefined,
    latestEpoch: number,
    options: PartitionAppendOptions,
    isOnlyReplica: boolean,
  ) {
    this.#isOnlyReplica = isOnlyReplica
    this.log = writer.log
    this.#keptEnd = this.log.logEndOffset
    this.appender = appenderOf(
      this.log,
      node,
      appenderOptions(this.log, latestEpoch, options),
      options,
    )
    this.#writer = writer
    this.#options = options
  }

  /**
   * Opens or creates the partition directory, and notes what opening has found and repaired.
   * @param logDirSession the shared lock on the log directory, if several of its partitions are
   * written at once
   * @param isFirst false if another partition has already printed the notes on the topic's configs
   * @param nodes the cache of log directories that the partitions share, so that the metadata log
   * is read only once
   */
  static open(
    dir: string,
    options: PartitionAppendOptions,
    logDirSession?: LogDirSession,
    isFirst = true,
    nodes?: NodeLookup,
  ): PartitionAppender {
    const opening = { ...leaderOptionsOf(options, logDirSession), checked: options.checked }
    const { writer, place, settings, latestEpoch, isOnlyReplica } = openAsLeader(
      dir,
      opening,
      nodes,
    )
    const { log } = writer
    options.journal?.willContinue(log)
    if (isFirst)
      for (const text of [
        ...logAppendTimeNotes(settings.configs),
        ...unenforcedNotes(settings.configs),
      ])
        options.onNote(text)
    for (const { message, file } of log.loadFindings) {
      options.onNote(`${basename(file)}: ${message}`)
    }
    // A cut is the removal of the log's damaged end by recovery, while the log was opened.
    if (writer.cut !== undefined) {
      const { backup, validRecords } = writer.cut
      if (validRecords > 0) options.onNote(`${validRecords} valid records were truncated`)
      if (!isDryRun(options)) options.onNote(`a backup of what was truncated is in ${backup}`)
    }
    try {
      const partition = new PartitionAppender(
        writer,
        place.node,
        latestEpoch,
        options,
        isOnlyReplica,
      )
      const epochWarning = findEpochAboveMetadata(place, options.leaderEpoch ?? 0)
      if (epochWarning !== undefined)
        options.onNote(`${epochWarning.message}; ${epochWarning.hint}`)
      return partition
    } catch (error) {
      writer.discard()
      throw error
    }
  }

  /**
   * Writes the transaction marker, if one was requested and nothing has failed, and closes the log.
   * After a failure, a journaled append removes its records first. Errors are returned in the
   * outcome, and not thrown.
   * @param failure the error that ended the append early, if any
   */
  end(failure?: unknown): FeedOutcome<AppendTotals> {
    const { fsync } = this.#options
    const writer = this.#writer
    let problem = failure
    try {
      if (problem === undefined) endTransaction(this.appender, this.log, this.#options)
    } catch (error) {
      problem = error
    }
    let { totals } = this.appender
    if (this.#options.isRepeatable !== true)
      this.#keptEnd = highest(this.#keptEnd, this.log.recoveryPoint)
    try {
      if (problem !== undefined && this.#options.journal !== undefined)
        totals = rollBackRecords(this.log, totals)
      // If the append has failed and none of its records stay, the directory is left as it was
      // found.
      if (problem !== undefined && totals.firstOffset === null) writer.discard()
      else writer.close({ flush: fsync !== 'never', isOnlyReplica: this.#isOnlyReplica })
    } catch (error) {
      problem ??= error
    }
    return problem === undefined ? { totals } : { totals, failure: problem }
  }

  /**
   * Removes the records that the user will send again after a failed sync. It opens the log anew,
   * because the failure may have come after it was closed, so the command must hold no lock when it
   * calls this. A journaled append is left to its journal.
   * @returns the totals of the records that stay
   */
  cutUnacknowledged(totals: AppendTotals): AppendTotals {
    const options = { ...this.#options, acceptLoss: false, verifiedLogs: undefined, onNote() {} }
    const { fs = diskFileSystem, journal } = options
    if (journal !== undefined || !fs.exists(this.log.dir)) return totals
    let remainingTotals = totals
    try {
      const { writer } = openAsLeader(this.log.dir, leaderOptionsOf(options, undefined))
      const { log } = writer
      try {
        // If another writer has appended meanwhile, the log is left alone, so that its records are
        // not removed.
        if (log.logEndOffset <= totals.logEndOffset) {
          remainingTotals = rollBackRecords(log, totals, this.#keptEnd)
        }
      } finally {
        writer.close({ flush: true, isOnlyReplica: this.#isOnlyReplica })
      }
    } catch (error) {
      // This second failure is dropped. The command reports the first one, with the totals of the
      // records that the failing disk has kept.
      if (!(error instanceof KafkatsError)) throw error
    }
    return remainingTotals
  }
}

export function leaderOptionsOf(
  options: PartitionAppendOptions,
  logDirSession: LogDirSession | undefined,
): LeaderOptions {
  return {
    writer: 'command',
    config: options.config,
    onNote: options.onNote,
    fs: options.fs,
    now: options.now,
    topicId: options.topicId,
    maxDecompressedBytes: options.maxDecompressedBytes,
    brokerIsStopped: options.brokerIsStopped,
    keepCutsFor: options.command,
    acceptLoss: options.acceptLoss,
    verifiedLogs: options.verifiedLogs,
    logDirSession,
  }
}

function appenderOptions(
  log: Log,
  latestEpoch: number,
  options: PartitionAppendOptions,
): ConstructorParameters<typeof BatchAppender>[1] {
  const { producer, growth = new BatchGrowth(options), maxDecompressedBytes = Infinity } = options
  const { maxMessageBytes, segmentBytes } = log.config
  return {
    leaderEpoch: leaderEpochOf(log, latestEpoch, options),
    limit: growth.limitFor(Math.min(maxMessageBytes, segmentBytes), maxDecompressedBytes),
    compressionType: options.compressionType,
    ...(producer !== undefined && {
      producer: {
        id: producer.id,
        epoch: producer.epoch,
        baseSequence: producer.baseSequence ?? nextSequenceOf(log, producer.id, producer.epoch),
        isTransactional: producer.isTransactional,
      },
    }),
    ...(options.fsync === 'batch' && { afterAppend: () => log.flush() }),
  }
}

function leaderEpochOf(
  log: Log,
  latest: number,
  { leaderEpoch, allowLowerEpoch }: PartitionAppendOptions,
): number {
  const wanted = leaderEpoch ?? latest
  if (wanted >= latest || allowLowerEpoch === true) return wanted
  throw new InvalidArgumentError(
    `leader epoch ${wanted} is below ${latest}, the latest of the log`,
    {
      file: join(log.dir, LEADER_EPOCH_CHECKPOINT_NAME),
      hint: '--allow-lower-epoch accepts it, and erases the later epochs',
    },
  )
}

function endTransaction(appender: BatchAppender, log: Log, options: PartitionAppendOptions): void {
  const { producer, now } = options
  if (producer?.end === undefined) return
  appender.flush()
  refuseWithoutTransaction(log, producer)
  appender.endTransaction(producer.end, now())
}

/**
 * Throws InvalidTxnStateError unless the producer has an open transaction in this log. Kafka's
 * coordinator writes a marker only for an open transaction, and one that ends nothing would only
 * confuse.
 */
function refuseWithoutTransaction(log: Log, { id, end }: AppendProducer): void {
  const open = [...log.producerState.producers()].filter(
    ({ currentTxnFirstOffset: offset }) => offset !== undefined,
  )
  if (open.some(({ producerId }) => producerId === id)) return
  const list = open.map(
    ({ producerId, producerEpoch, currentTxnFirstOffset: offset }) =>
      `--producer-id ${producerId} --producer-epoch ${producerEpoch} (from offset ${offset})`,
  )
  throw new InvalidTxnStateError(
    `producer ${id} has no open transaction to ${end === 'COMMIT' ? 'commit' : 'abort'}`,
    {
      file: log.dir,
      hint:
        list.length === 0
          ? 'no transaction is open in this partition'
          : `transactions are open for ${shortList(list, MAX_LISTED, (count) => `, ${count} more`)}`,
    },
  )
}

const MAX_LISTED = 10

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
  type ListedAppend,
  type Log,
  nextSequenceOf,
  type PartitionWriter,
  type RootSession,
  SyncError,
  type VerifiedLogs,
} from '../../storage/index.ts'
import { findEpochAboveMetadata } from '../../sources/start-checks/metadata-epoch.ts'
import { FolderGrowth, type FolderGrowthOptions } from './batch-growth.ts'
import { defaultNotes } from './default-notes.ts'
import { isDryRun } from './dry-run.ts'
import { type LeaderOptions, openAsLeader } from './leader.ts'
import type { AppendOutcome } from './sink.ts'
import { appenderOf, type StoredRetentionOptions } from './stored-retention.ts'
import { takeBack } from './take-back.ts'
import { unenforcedNotes } from './unenforced-configs.ts'
import type { NodeLayout, NodeLookup } from '../../internal-topics/placement/node-layout.ts'

/** What is left for the sync at the end, at most, if the disk keeps up. */
const EARLY_SYNC_BYTES = 8 * 1024 * 1024

/** A producer to write as. */
export interface AppendProducer {
  readonly id: bigint
  readonly epoch: number
  /** Of the first record; the next one of the producer by default. */
  readonly baseSequence?: number | undefined
  readonly isTransactional: boolean
  /** How the transaction ends after the records; it stays open by default. */
  readonly end?: 'COMMIT' | 'ABORT' | undefined
}

export interface FolderAppendOptions extends FolderGrowthOptions, StoredRetentionOptions {
  /** Name of the command, which the backup of a damaged log records. */
  readonly command: string
  /** What to write with instead of the plain disk, as a dry run does. */
  readonly fs?: FileSystem | undefined
  /** Topic settings by Kafka's names; they go before those in the metadata log of the log directory. */
  readonly config: Readonly<Record<string, string>>
  readonly now: () => bigint
  readonly topicId?: string | undefined
  readonly maxDecompressedBytes?: number | undefined
  readonly brokerIsStopped: boolean
  /** Open the log even if that removes valid records or the proof of a loss, and write what retention would delete. */
  readonly acceptLoss?: boolean | undefined
  /** What an earlier look at the log has checked. */
  readonly verifiedLogs?: VerifiedLogs | undefined
  readonly checked?: LeaderOptions['checked']
  readonly leaderEpoch?: number | undefined
  readonly allowLowerEpoch?: boolean | undefined
  /** The partitions of one command share it. */
  readonly growth?: FolderGrowth | undefined
  readonly compressionType: CompressionType
  readonly producer?: AppendProducer | undefined
  readonly fsync: 'never' | 'batch' | 'end'
  /** The list of an append that is all or nothing, which is also its `fs`. Without it the records before a failure stay. */
  readonly listed?: ListedAppend | undefined
  /** The input can be given again, so a failed sync removes all its records, and not only those that were not synced. */
  readonly isRepeatable?: boolean | undefined
  /** Called with each partition directory that is created in a directory of partitions, before it gets a record. */
  readonly onCreated?: ((dir: string) => void) | undefined
  /** Called with what opening the log repaired, and the path that keeps the bytes that it cut. */
  readonly onNote: (text: string) => void
}

/** Fills the appender of an open log. */
export type FolderFeed = (appender: BatchAppender, log: Log) => Promise<void>

/**
 * Appends to a partition directory as its leader. The directory is created, with parents, if it is missing. If nothing
 * is accepted, it is left as it was.
 *
 * Throws what opening the log throws, and InvalidArgumentError for an epoch below the latest.
 */
export async function appendToFolder(
  dir: string,
  options: FolderAppendOptions,
  feed: FolderFeed,
): Promise<AppendOutcome<AppendTotals>> {
  const folder = FolderAppender.open(dir, pooled(options))
  let failure: unknown
  try {
    await feed(folder.appender, folder.log)
  } catch (error) {
    failure = error
  }
  await folder.log.syncing
  const outcome = folder.end(failure)
  return outcome.failure instanceof SyncError
    ? { ...outcome, totals: folder.cutUnacknowledged(outcome.totals) }
    : outcome
}

/** Gives the partitions of one command a pool of descriptors, which lets the disk write while the command still encodes. */
export function pooled(options: FolderAppendOptions): FolderAppendOptions {
  if (isDryRun(options)) return options
  const { fs = diskFileSystem, fsync } = options
  const earlySyncBytes = fsync === 'end' ? EARLY_SYNC_BYTES : Infinity
  return { ...options, fs: new DescriptorPool(fs, descriptorShares().logs, { earlySyncBytes }) }
}

/** A partition directory that is being appended to. End it when its log is no longer `syncing`. */
export class FolderAppender {
  readonly log: Log
  readonly appender: BatchAppender
  readonly #writer: PartitionWriter
  readonly #options: FolderAppendOptions
  readonly #isOnlyReplica: boolean
  /** A failed sync removes the records from this offset on. */
  #keptEnd: bigint

  private constructor(
    writer: PartitionWriter,
    node: NodeLayout | undefined,
    latestEpoch: number,
    options: FolderAppendOptions,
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
   * @param rootSession of the log directory, if several of its partitions are written at once
   * @param isFirst false if another partition has already noted the defaults of the topic
   * @param nodes shared by the partitions, so that the metadata log is read once
   */
  static open(
    dir: string,
    options: FolderAppendOptions,
    rootSession?: RootSession,
    isFirst = true,
    nodes?: NodeLookup,
  ): FolderAppender {
    const opening = { ...leaderOptionsOf(options, rootSession), checked: options.checked }
    const { writer, place, settings, latestEpoch, isOnlyReplica } = openAsLeader(
      dir,
      opening,
      nodes,
    )
    const { log } = writer
    options.listed?.willContinue(log)
    if (isFirst)
      for (const text of [...defaultNotes(settings.configs), ...unenforcedNotes(settings.configs)])
        options.onNote(text)
    for (const { message, file } of log.loadFindings) {
      options.onNote(`${basename(file)}: ${message}`)
    }
    if (writer.cut !== undefined) {
      const { backup, validRecords } = writer.cut
      if (validRecords > 0) options.onNote(`${validRecords} valid records were truncated`)
      if (!isDryRun(options)) options.onNote(`a backup of what was truncated is in ${backup}`)
    }
    try {
      const folder = new FolderAppender(writer, place.node, latestEpoch, options, isOnlyReplica)
      const above = findEpochAboveMetadata(place, options.leaderEpoch ?? 0)
      if (above !== undefined) options.onNote(`${above.message}; ${above.hint}`)
      return folder
    } catch (error) {
      writer.discard()
      throw error
    }
  }

  /** Ends the transaction, if there is one to end, and closes the log. @param failure what ended the append early */
  end(failure?: unknown): AppendOutcome<AppendTotals> {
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
      if (problem !== undefined && this.#options.listed !== undefined)
        totals = takeBack(this.log, totals)
      if (problem !== undefined && totals.firstOffset === null) writer.discard()
      else writer.close({ flush: fsync !== 'never', isOnlyReplica: this.#isOnlyReplica })
    } catch (error) {
      problem ??= error
    }
    return problem === undefined ? { totals } : { totals, failure: problem }
  }

  /**
   * Opens the log again after a failed sync, which may have come after it was closed, and removes the records that the
   * user will send again. Call it when the command holds no lock.
   * @returns the totals of what stays
   */
  cutUnacknowledged(totals: AppendTotals): AppendTotals {
    const options = { ...this.#options, acceptLoss: false, verifiedLogs: undefined, onNote() {} }
    const { fs = diskFileSystem, listed } = options
    if (listed !== undefined || !fs.exists(this.log.dir)) return totals
    let left = totals
    try {
      const { writer } = openAsLeader(this.log.dir, leaderOptionsOf(options, undefined))
      const { log } = writer
      try {
        // Another writer may have appended meanwhile.
        if (log.logEndOffset <= totals.logEndOffset) {
          left = takeBack(log, totals, this.#keptEnd)
        }
      } finally {
        writer.close({ flush: true, isOnlyReplica: this.#isOnlyReplica })
      }
    } catch (error) {
      // The command reports the first failure, and the records that a failing disk has kept.
      if (!(error instanceof KafkatsError)) throw error
    }
    return left
  }
}

export function leaderOptionsOf(
  options: FolderAppendOptions,
  rootSession: RootSession | undefined,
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
    rootSession,
  }
}

function appenderOptions(
  log: Log,
  latestEpoch: number,
  options: FolderAppendOptions,
): ConstructorParameters<typeof BatchAppender>[1] {
  const { producer, growth = new FolderGrowth(options), maxDecompressedBytes = Infinity } = options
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
  { leaderEpoch, allowLowerEpoch }: FolderAppendOptions,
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

function endTransaction(appender: BatchAppender, log: Log, options: FolderAppendOptions): void {
  const { producer, now } = options
  if (producer?.end === undefined) return
  appender.flush()
  refuseWithoutTransaction(log, producer)
  appender.endTransaction(producer.end, now())
}

/** A marker that ends nothing would only confuse: Kafka's coordinator writes one for an open transaction only. */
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

/**
 * The work of the `transactions` command on a partition directory. It finds the open and the
 * completed transactions, and the holder: what holds back the last stable offset.
 *
 * There are two sources. The producer state at the log's end gives the open transactions, and is
 * all that {@link transactionStateWithoutScan} reads. Only a scan of all batches gives the
 * completed ones, which {@link readTransactions} adds.
 *
 * The imported `inspectLog` runs a function on a read-only `Log`, and `inspectToEnd` also returns
 * any damage in its last batches.
 */
import type { KafkatsError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import { type FileSystem, hasLiveWriter, type Log, traceTransactions } from '../../storage/index.ts'
import type { LostMarker, TransactionInDoubt } from '../../sources/outcomes/lost-marker.ts'
import { findProducersAt, type ProducersAt } from '../../sources/outcomes/side-files.ts'
import { TransactionOutcomes } from '../../sources/outcomes/transaction-outcomes.ts'
import type { CompletedTransaction } from '../../sources/outcomes/open-transactions.ts'
import { PartitionWalk, readOnlyContext } from '../../sources/scan/partition-walk.ts'
import { type Inspected, inspectToEnd } from '../summary/inspect.ts'
import { type CoordinatorView, coordinatorViews } from './coordinator-view.ts'
import type { OffsetSpan } from '../../sources/losses/missing-offsets.ts'
import { inspectLog } from '../../sources/locate/partition/inspect-log.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { remoteOffsetsOf } from '../../kafka/internal-topics/placement/tiering.ts'
import { unlisted } from '../../sources/scan/partition-listing.ts'

export interface OpenTransaction {
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly firstOffset: bigint
  /** The time of the producer's last write, in milliseconds. */
  readonly lastTimestamp: bigint
  /**
   * The producer's state in the log directory's `__transaction_state`. It is null if that lacks the
   * producer, and also if it was not looked up. Only the `open` list of a
   * {@link TransactionOverview} has it looked up, so it is always null in a holder and in the
   * result of {@link transactionStateWithoutScan}.
   */
  readonly coordinator: CoordinatorView | null
  /**
   * The offset of the transaction's marker, if the log has one and only the producer state is
   * wrong. Only a scan of the log finds it.
   */
  readonly markerOffset?: bigint
}

/**
 * The reason why the last stable offset is where it is: the log end, the high watermark, or a
 * transaction.
 */
export type StableOffsetHolder =
  | { readonly kind: 'log-end' | 'high-watermark' }
  | {
      readonly kind: 'open'
      readonly transaction: OpenTransaction
      /** The timestamp of the transaction's first record, if that is still in the log. */
      readonly since: bigint | undefined
    }
  /** A transaction has ended, but its marker is not below the high watermark yet. */
  | { readonly kind: 'unreplicated'; readonly transaction: CompletedTransaction | undefined }

export interface TransactionOverview {
  readonly lastStableOffset: bigint
  /** The open transactions, oldest first. */
  readonly open: readonly OpenTransaction[]
  readonly holder: StableOffsetHolder
  /** The error, if the log ends inside a batch and no process is writing it. */
  readonly tornTail: KafkatsError | undefined
  /** The transactions whose outcome is unknown, because their marker may be among lost offsets. */
  readonly doubts: readonly TransactionInDoubt[]
  /** The offsets that are missing between segments. */
  readonly gaps: readonly OffsetSpan[]
}

/**
 * Reads the transactions of a partition. The open ones come from the producer state. The completed
 * ones come from a walk over the batches, which passes each to `onCompleted` at its marker, so only
 * open ones are kept in memory. Yields the number of bytes read so far.
 *
 * Throws CorruptBatchError if the log is damaged.
 */
export function* readTransactions(
  fs: FileSystem,
  partition: PartitionPath,
  onCompleted: (transaction: CompletedTransaction) => void,
): Generator<number, TransactionOverview, void> {
  const tracker = new TransactionTracker(
    fs,
    partition,
    onCompleted,
    readLogEndState(partition).result,
  )
  const walker = new PartitionWalk(
    readOnlyContext(fs, partition.dir),
    // The walk includes batches below the log start offset, because a transaction may have begun
    // there.
    { read: 'headers', startOffset: 0n, reportsGaps: true },
  )
  let tornTail: KafkatsError | undefined
  let bytes = 0
  const gaps: OffsetSpan[] = []
  for (const event of walker) {
    if (event.kind === 'damage') throw event.error
    if (event.kind === 'gap') gaps.push(event)
    if (event.kind === 'tail' && !hasLiveWriter(fs, partition.dir, partition.logDir))
      tornTail = event.error
    if (event.kind !== 'batch') continue
    bytes += event.batch.sizeInBytes
    tracker.add(event.batch, walker)
    yield bytes
  }
  return { ...tracker.overview(), tornTail, gaps }
}

/**
 * Follows the transactions through all batches of a partition, which must be added in order. It
 * passes each completed transaction to a callback, and gives the overview at the end.
 */
export class TransactionTracker {
  readonly #fs: FileSystem
  readonly #partition: PartitionPath
  readonly #onCompleted: (transaction: CompletedTransaction) => void
  readonly #outcomes: TransactionOutcomes
  #knownState: LogEndState | undefined
  /**
   * The completed transaction that begins at the last stable offset. It is the holder if its marker
   * is not below the high watermark yet.
   */
  #unreplicatedTransaction: CompletedTransaction | undefined

  /** @param state the state at the log's end. By default it is read when it is first needed. */
  constructor(
    fs: FileSystem,
    partition: PartitionPath,
    onCompleted: (transaction: CompletedTransaction) => void,
    state?: LogEndState,
  ) {
    this.#fs = fs
    this.#partition = partition
    this.#onCompleted = onCompleted
    this.#knownState = state
    this.#outcomes = new TransactionOutcomes(partition, {
      start: producersAtLocalStart(fs, partition),
    })
  }

  get #state(): LogEndState {
    return (this.#knownState ??= readLogEndState(this.#partition).result)
  }

  add(header: Batch, reader: Pick<PartitionWalk, 'whole'>): void {
    const batch = header.isControl ? reader.whole(header) : header
    if (batch.isControl) batch.ensureValid()
    this.#completeLost(this.#outcomes.lostBefore(batch))
    const completed = this.#outcomes.observe(batch)
    if (completed !== undefined) this.#complete(completed)
  }

  /** Completes the transactions whose outcome is proven. The others are among the `doubts`. */
  #completeLost(markers: readonly LostMarker[]): void {
    for (const { producerId, firstOffset, lastOffset, outcome, isInDoubt } of markers) {
      if (!isInDoubt)
        this.#complete({ producerId, firstOffset, lastOffset, outcome, isMarkerLost: true })
    }
  }

  #complete(transaction: CompletedTransaction): void {
    // A transaction that ended below the log start offset is no longer part of the log.
    if (transaction.lastOffset < this.#state.logStartOffset) return
    if (transaction.firstOffset === this.#state.lastStableOffset)
      this.#unreplicatedTransaction = transaction
    this.#onCompleted(transaction)
  }

  /**
   * Returns the overview after the last batch, with the coordinator's state of each open
   * transaction.
   */
  overview(): Omit<TransactionOverview, 'tornTail' | 'gaps'> {
    // A transaction whose marker is lost with the log end also stays open, as it does on a broker.
    this.#completeLost(this.#outcomes.lostAtEnd())
    const [partition, state] = [this.#partition, this.#state]
    const { lastStableOffset, holder = unreplicatedHolder(this.#unreplicatedTransaction) } = state
    // `#fs` may be a listing that shows this partition as it was when the command began. `unlisted`
    // returns the file system below it, from which `__transaction_state` is read.
    const views = coordinatorViews(unlisted(this.#fs), partition, state.open)
    const markers =
      state.open.length === 0 ? undefined : inspectLog(partition, (log) => markersOf(log, state))
    const open = state.open.map((each) => {
      const view = views?.get(each.producerId) ?? null
      const markerOffset = markers?.get(each.producerId)
      if (markerOffset === undefined) return { ...each, coordinator: view }
      // The log has the transaction's marker, so it does not hang, and only the producer state is
      // wrong.
      return { ...each, coordinator: view && { ...view, isHanging: false }, markerOffset }
    })
    return { lastStableOffset, open, holder, doubts: this.#outcomes.doubts }
  }
}

/**
 * Returns the offset of each open transaction's marker, by producer id. Markers that a running
 * broker has appended since the state was read do not count.
 */
function markersOf(log: Log, { open, logEndOffset }: LogEndState): Map<bigint, bigint | undefined> {
  const traces = traceTransactions(log.segments, open, logEndOffset)
  return new Map(traces.map(({ producerId, markerOffset }) => [producerId, markerOffset]))
}

/**
 * The overview of a partition's transactions, with the last completed ones and the number of all
 * completed ones.
 */
export interface LastTransactions extends TransactionOverview {
  /** The last completed transactions, in the order of their ends. */
  readonly completed: readonly CompletedTransaction[]
  readonly completedCount: number
}

/** Runs {@link readTransactions}, and keeps the last `keep` of the completed transactions. */
export function* lastTransactions(
  partition: PartitionPath,
  keep: number,
): Generator<number, LastTransactions, void> {
  let completed: CompletedTransaction[] = []
  let completedCount = 0
  const overview = yield* readTransactions(partition.fs, partition, (transaction) => {
    completed.push(transaction)
    completedCount++
    if (completed.length >= 2 * keep) completed = completed.slice(-keep)
  })
  return { ...overview, completed: completed.slice(-keep), completedCount }
}

/**
 * A partition's open transactions and last stable offset, as the producer state gives them without
 * a walk over the log.
 */
export interface PartitionTransactionState extends Pick<
  TransactionOverview,
  'lastStableOffset' | 'open' | 'holder'
> {
  /** Whether any producer in the producer state has completed a transaction. */
  readonly hasCompleted: boolean
}

/**
 * Returns a partition's open transactions from its producer state alone. It does not scan the log
 * or look up the coordinators.
 */
export function transactionStateWithoutScan(
  partition: PartitionPath,
): Inspected<PartitionTransactionState> {
  const { result, damage } = readLogEndState(partition)
  const { lastStableOffset, open, holder = unreplicatedHolder(undefined), hasCompleted } = result
  return { result: { lastStableOffset, open, holder, hasCompleted }, damage }
}

function unreplicatedHolder(transaction: CompletedTransaction | undefined): StableOffsetHolder {
  return { kind: 'unreplicated', transaction }
}

/** The offsets of a log, and the transactions that its producer state shows at the log's end. */
interface LogEndState extends Pick<
  PartitionTransactionState,
  'hasCompleted' | 'lastStableOffset' | 'open'
> {
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
  /** The holder of the last stable offset, or undefined if only a walk over the log can find it. */
  readonly holder: StableOffsetHolder | undefined
}

/**
 * Opens a partition's log and returns its {@link LogEndState}, with any damage in its last batches.
 */
function readLogEndState(partition: PartitionPath): Inspected<LogEndState> {
  return inspectToEnd(partition, (log) => {
    // A running broker checkpoints the high watermark only every few seconds, so it is taken to be
    // at the log end.
    const isRunning = hasLiveWriter(partition.fs, partition.dir, partition.logDir)
    if (isRunning) log.updateHighWatermark(log.logEndOffset)
    return logEndStateOf(log)
  })
}

/** Takes the {@link LogEndState} from a log that is already open. */
function logEndStateOf(log: Log): LogEndState {
  const { producerState, logStartOffset, logEndOffset, lastStableOffset } = log
  const open = producerState.ongoingTransactions().map(({ producerId, firstOffset }) => {
    const entry = producerState.producer(producerId)
    return {
      producerId,
      producerEpoch: entry?.producerEpoch ?? -1,
      firstOffset,
      lastTimestamp: entry?.lastTimestamp ?? -1n,
      // The coordinator is not looked up here. `TransactionTracker.overview` does that.
      coordinator: null,
    }
  })
  // Only a marker gives a producer a coordinator epoch.
  const producers = [...producerState.producers()]
  const hasCompleted = producers.some(({ coordinatorEpoch }) => coordinatorEpoch >= 0)
  const holder = holderIn(log, open[0])
  return { logStartOffset, logEndOffset, lastStableOffset, open, hasCompleted, holder }
}

function holderIn(log: Log, oldest: OpenTransaction | undefined): StableOffsetHolder | undefined {
  const { lastStableOffset, highWatermark, logEndOffset } = log
  if (lastStableOffset === highWatermark) {
    return { kind: highWatermark === logEndOffset ? 'log-end' : 'high-watermark' }
  }
  // No open transaction explains the last stable offset, so a completed one holds it, whose marker
  // is not below the high watermark yet.
  if (oldest === undefined || oldest.firstOffset > lastStableOffset) return undefined
  return { kind: 'open', transaction: oldest, since: firstTimestamp(log, oldest) }
}

/**
 * Returns the timestamp of a transaction's first record, or undefined if that is no longer in the
 * log.
 */
function firstTimestamp(
  log: Log,
  { firstOffset, producerId }: OpenTransaction,
): bigint | undefined {
  for (const batch of log.uncheckedBatches({ startOffset: firstOffset })) {
    if (batch.baseOffset !== firstOffset || batch.producerId !== producerId) return undefined
    for (const { timestamp } of batch.records()) return timestamp
    return batch.maxTimestamp
  }
  return undefined
}

/**
 * Returns the producer snapshot at the first local segment of a tiered log, which has the
 * transactions that began in remote storage.
 */
function producersAtLocalStart(
  fs: FileSystem,
  { node, dir }: PartitionPath,
): ProducersAt | undefined {
  const start = remoteOffsetsOf(node, dir)?.localLogStartOffset
  return start === undefined ? undefined : findProducersAt({ fs, dir }, start)
}

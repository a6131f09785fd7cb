import { highest } from '../../base/collections/highest.ts'
import { CorruptBatchError } from '../../base/errors.ts'
import { MAGIC_VALUE_V2 } from '../../records/layout.ts'
import { JavaLongHashMap } from '../producers/java-long-hash-map.ts'
import type { CompletedTxn, ProducerAppendInfo } from '../producers/producer-append-info.ts'
import { MANY_PRODUCERS, type ProducerState } from '../producers/producer-state.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { LogSegment } from '../segments/segment.ts'
import type { LogSegments } from '../segments/segments.ts'

const BATCHES_PER_STEP = 500

export interface RebuildParams {
  readonly producerState: ProducerState
  readonly segments: LogSegments
  /**
   * The high watermark, if it is known. Transactions that have ended below it are forgotten at
   * once.
   */
  readonly highWatermark?: bigint | undefined
  readonly logStartOffset: bigint
  /**
   * The offset below which the rebuilt state covers the log. As in Kafka, it is exclusive despite
   * its name.
   */
  readonly lastOffset: bigint
  /**
   * Whether the state was empty before a truncation in steps began. By default, it is whether the
   * state is empty now.
   */
  readonly hadNoProducers?: boolean | undefined
  /** A callback that takes over the sync of the snapshot at `lastOffset`, and receives its path. */
  readonly syncLater?: ((snapshot: string) => void) | undefined
  /** Whether the log was closed cleanly. A log without any snapshot then had no producers. */
  readonly reloadFromCleanShutdown: boolean
}

/**
 * Brings the producer state to `lastOffset`. It loads the newest usable snapshot, replays the log
 * after it, and takes snapshots at the base offsets of the last two segments and at the end.
 *
 * Kafka: storage/internals/log/UnifiedLog.java, rebuildProducerState
 */
export function* rebuildProducerState(params: RebuildParams): Steps<void> {
  const { producerState, segments, logStartOffset, lastOffset } = params
  const snapshotAt = new Set<bigint>()
  const { last } = segments
  if (last !== undefined) {
    const before = segments.lower(last.baseOffset)
    if (before !== undefined) snapshotAt.add(before.baseOffset)
    snapshotAt.add(last.baseOffset)
  }
  // A log that was closed without any snapshot had no producers, so empty snapshots are written,
  // and nothing is replayed.
  if (producerState.latestSnapshotOffset === undefined && params.reloadFromCleanShutdown) {
    for (const offset of [...snapshotAt, lastOffset]) {
      producerState.updateMapEndOffset(offset)
      producerState.takeSnapshot()
    }
    return
  }
  const { hadNoProducers = producerState.isEmpty } = params
  // If the state was empty and already covered `lastOffset`, as before a truncation, no replay is
  // needed.
  const wasEmpty = hadNoProducers && producerState.mapEndOffset >= lastOffset
  yield* producerState.truncateAndReload(logStartOffset, lastOffset)
  let damage: CorruptBatchError | undefined
  if (lastOffset > producerState.mapEndOffset && !wasEmpty) {
    const lastSegment = segments.floor(lastOffset)
    for (const segment of segments.range(producerState.mapEndOffset, lastOffset)) {
      const startOffset = highest(segment.baseOffset, producerState.mapEndOffset, logStartOffset)
      producerState.updateMapEndOffset(startOffset)
      if (snapshotAt.has(segment.baseOffset)) yield* producerState.takeSnapshotInSteps()
      const end =
        segment === lastSegment
          ? (segment.translateOffsetAsKafka(lastOffset)?.position ?? segment.size)
          : segment.size
      const found = yield* replaySegment(params, segment, startOffset, end)
      damage ??= found
      yield
    }
  }
  producerState.updateMapEndOffset(lastOffset)
  const snapshot = yield* producerState.takeSnapshotInSteps({
    sync: params.syncLater === undefined,
  })
  if (snapshot !== undefined) params.syncLater?.(snapshot)
  if (damage !== undefined) throw damage
}

/**
 * Applies the batches of one segment, from the batch that holds `startOffset` up to the byte
 * position `end`.
 * @returns the damage that has ended the walk of a read-only segment, if any. The transactions
 * before it, and those in later segments, still count.
 */
function* replaySegment(
  { producerState, highWatermark = -1n }: RebuildParams,
  segment: LogSegment,
  startOffset: bigint,
  end: number,
): Steps<CorruptBatchError | undefined> {
  if (segment.isReadOnly) yield* segment.approach(startOffset)
  const { untrimmedEnd } = segment
  const start = segment.translateOffsetAsKafka(startOffset)
  // `untrimmedEnd` is a log end that was found through a still preallocated index. If it is set, a
  // header before it that cannot be read is damage.
  if (start === undefined) return untrimmedEnd && damagedHeaderError(segment)
  let damage: CorruptBatchError | undefined
  let infos = new JavaLongHashMap<ProducerAppendInfo>()
  let completed: CompletedTxn[] = []
  using scanner = segment.scanner({ start: start.position, end, read: 'headers' })
  let count = 0
  const isStepOver = (): boolean => ++count % BATCHES_PER_STEP === 0
  function* applyCollected(): Steps<void> {
    for (const [, info] of infos.entries()) {
      yield* producerState.updateInSteps(info)
      if (isStepOver()) yield
    }
    for (const txn of completed) {
      producerState.completeTxn(txn, highWatermark)
      if (isStepOver()) yield
    }
  }
  try {
    for (let batch = scanner.nextLazy(); batch !== undefined; batch = scanner.nextLazy()) {
      if (isStepOver()) yield
      if (untrimmedEnd !== undefined && (batch.magic < 0 || batch.magic > MAGIC_VALUE_V2))
        throw damagedHeaderError(segment)
      if (!batch.hasProducerId) continue
      if (infos.size >= MANY_PRODUCERS) {
        yield* applyCollected()
        yield* producerState.removeExpiredIfMany()
        infos = new JavaLongHashMap()
        completed = []
      }
      const { producerId } = batch
      let info = infos.get(producerId)
      if (info === undefined) {
        info = producerState.prepareUpdate(producerId, 'replication')
        infos.put(producerId, info)
      }
      const txn = info.append(batch.isControl ? yield* scanner.wholeInSteps(batch) : batch)
      if (txn === undefined) continue
      // A transaction that has ended below the high watermark is forgotten at once, because a
      // segment may have millions.
      if (txn.lastOffset >= highWatermark || !info.forget(txn)) completed.push(txn)
    }
    if (scanner.position < (untrimmedEnd?.position ?? 0)) damage = damagedHeaderError(segment)
  } catch (error) {
    if (!segment.isReadOnly || !(error instanceof CorruptBatchError)) throw error
    damage = error
  }
  yield* applyCollected()
  return damage
}

/**
 * Makes the error for a damaged header before the log end. A scanner accepts an unknown magic, and
 * takes a false size for a torn tail. A log end that was found through an untrimmed index may lie
 * beyond either.
 */
function damagedHeaderError({ logPath: file }: LogSegment): CorruptBatchError {
  return new CorruptBatchError('the batches end before the last entry of the index', { file })
}

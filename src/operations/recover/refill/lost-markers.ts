/**
 * Replaces the transaction markers that `recover --from` cannot get from any source. Without its
 * marker, a transaction would stay open or take the outcome of its producer's next transaction.
 */
import { countWhile, lastUpTo } from '../../../base/collections/binary-search.ts'
import { ifIntact } from '../../../base/machine-failure.ts'
import type { Batch } from '../../../records/batch.ts'
import { readEndTransactionMarker } from '../../../records/control-record.ts'
import { OverlayFileSystem } from '../../../storage/index.ts'
import type { OffsetSpan } from '../../../sources/losses/missing-offsets.ts'
import { doubtText, type LostMarker, markerBytes } from '../../../sources/outcomes/lost-marker.ts'
import { TransactionOutcomes } from '../../../sources/outcomes/transaction-outcomes.ts'
import type { RepairFinding } from '../../repair/result.ts'
import type { RefillPlan } from './plan.ts'
import { RefilledSegment } from './refilled-segment.ts'
import { LogCopy } from './log-copy.ts'
import { logPlace } from '../../../sources/locate/log-place.ts'

/** A new marker, and the byte position in a segment at which it is inserted. */
interface Insertion {
  readonly marker: LostMarker
  readonly segment: bigint
  readonly position: number
  readonly bytes: Buffer
}

/**
 * Returns the segments that a plan rewrites, with a replacement for each transaction marker among
 * the offsets that no source has.
 */
export function segmentsWithMarkers(
  log: LogCopy,
  { fills, lacking, hasTransactions }: RefillPlan,
): { readonly segments: RefilledSegment[]; readonly findings: RepairFinding[] } {
  const refilled = RefilledSegment.allOf(log, fills)
  if (lacking.length === 0 || !hasTransactions) return { segments: refilled, findings: [] }
  // The refilled segments are laid over the log in memory, so that the transactions are judged in
  // the log as it will be.
  const fs = new OverlayFileSystem(log.fs)
  for (const segment of refilled) fs.place(log.logPath(segment.baseOffset), segment)
  const isLacking = ({ from, to }: OffsetSpan): boolean => {
    const next = lacking[countWhile(lacking.length, (n) => (lacking[n]?.lastOffset ?? 0n) < from)]
    return next !== undefined && next.firstOffset < to
  }
  const outcomes = new TransactionOutcomes(logPlace(log, 'whole'), { repaired: { fs, isLacking } })
  const { insertions, ends } = insertionsInto(new LogCopy(fs, log), outcomes)

  const segments = new Map(refilled.map((segment) => [segment.baseOffset, segment]))
  // The markers are inserted from last to first, so that the positions of the others stay valid.
  for (const { segment: base, position, bytes } of insertions.toReversed()) {
    const segment = segments.get(base) ?? RefilledSegment.upTo(log, base, ends.get(base) ?? 0)
    segments.set(base, segment)
    segment.insert(position, bytes)
  }
  const messages = [
    ...insertions.map(
      ({ marker: { lastOffset, outcome, producerId, firstOffset } }) =>
        `offset ${lastOffset} gets a marker to ${outcome} the transaction of producer ${producerId} from offset ${firstOffset}`,
    ),
    ...outcomes.doubts.map((doubt) => doubtText(doubt)),
  ]
  return {
    segments: [...segments.values()].sort((a, b) => Number(a.baseOffset - b.baseOffset)),
    findings: messages.map((message) => ({ file: log.displayPath, message })),
  }
}

/**
 * Walks the refilled log, and finds the place of each lost marker.
 * @returns the insertions, and the byte position after the last batch of each segment, which a torn
 * tail may follow
 */
function insertionsInto(
  log: LogCopy,
  outcomes: TransactionOutcomes,
): { readonly insertions: readonly Insertion[]; readonly ends: ReadonlyMap<bigint, number> } {
  const ends = new Map<bigint, number>()
  const insertions: Insertion[] = []
  const coordinatorEpochs = new Map<bigint, number | undefined>()
  let lastEpoch: number | undefined
  const insert = (marker: LostMarker): void => {
    const segment = lastUpTo(log.bases, marker.lastOffset) ?? 0n
    const position = ends.get(segment) ?? 0
    const leader = log.listedEpoch(marker.lastOffset) ?? lastEpoch
    const coordinator = coordinatorEpochs.get(marker.producerId)
    insertions.push({
      marker,
      segment,
      position,
      bytes: markerBytes(marker, { leader, coordinator }),
    })
  }
  for (const found of log.walk(0n)) {
    if (found.kind !== 'batch') continue
    const { view } = found
    outcomes.lostBefore(found).forEach(insert)
    // A marker that cannot be read is skipped here, because the recovery that follows reports it.
    ifIntact(() => {
      outcomes.observe(view)
      if (view.isControl) coordinatorEpochs.set(view.producerId, coordinatorEpochOf(view))
    })
    ends.set(found.segment, found.position + found.size)
    lastEpoch = found.epoch
  }
  outcomes.lostAtEnd().forEach(insert)
  return { insertions, ends }
}

function coordinatorEpochOf(batch: Batch): number | undefined {
  const [record] = batch.records()
  return record && readEndTransactionMarker(record, batch.place)?.coordinatorEpoch
}

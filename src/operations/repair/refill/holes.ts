/** Tells what a log has lost from what retention, compaction or `erase` has removed, and from what it never had. */
import { basename } from 'node:path'
import { highest } from '../../../collections/highest.ts'
import { MAX_INT64 } from '../../../bytes/limits.ts'
import { parsePartitionFolder } from '../../../storage/index.ts'
import { targetCompaction } from '../compacted.ts'
import type { RepairOptions } from '../run.ts'
import { hasRemoteOffsets } from '../tiered.ts'
import type { FormerLog } from './former-log.ts'
import type { Replica } from './replica.ts'
import type { Gap, Survey } from './survey.ts'

/** A gap, and what is known of it. At the log end, `to` is the offset that the log is proven to have reached. */
export interface Hole extends Readonly<Gap> {
  /** What may have removed offsets here on purpose. */
  readonly removal: 'erase' | 'compaction' | 'possible-compaction' | undefined
  /** Batches are missing beyond the damaged bytes, unless those hold all its offsets. */
  readonly isLoss: boolean
}

/** A log, and all that was found out about it. */
export interface Examined {
  readonly log: Replica
  readonly former: FormerLog
  readonly survey: Survey
  readonly options: Pick<RepairOptions, 'fs' | 'config'>
}

/** Whether a hole is to be filled. The others may be the work of compaction or `erase`. */
export function isDamage({ isLoss, position, end }: Hole): boolean {
  return isLoss || end > position
}

export function holesOf(examined: Examined): Hole[] {
  const { former, survey } = examined
  const gaps = [...gapAtStart(examined), ...survey.gaps]
    .map((gap) => (gap.where === 'log-end' ? { ...gap, to: provenEnd(examined, gap) } : gap))
    .filter(
      ({ position, end, from, to }) => end > position || to > highest(from, former.logStartOffset),
    )
  if (gaps.length === 0) return []
  const compactionAt = compactions(examined)
  return gaps.map((gap) => {
    const compaction = compactionAt(gap)
    const isErased = former.erasedBases.some((base) => base >= gap.segment && base < gap.to)
    // Unlike the cleaner, `erase` leaves no gap between segments.
    const isLoss = gap.where !== 'inside' && (compaction === undefined || isProven(examined, gap))
    return { ...gap, removal: isErased ? 'erase' : compaction, isLoss }
  })
}

/** Retention removes the indexes of a segment, and its leader epochs. If they are still there, the log began earlier. */
function gapAtStart({ log, former, survey, options }: Examined): Gap[] {
  const [to = MAX_INT64] = log.bases
  const { logStartOffset, lostBases } = former
  const indexed = lostBases.findLast((base) => base <= logStartOffset) ?? lostBases[0] ?? to
  const listed = highest(logStartOffset, log.epochs[0]?.startOffset ?? to)
  const isListed = listed < indexed && listed < to && !hasRemoteOffsets(log, options)
  const from = isListed ? listed : indexed
  if (from >= to) return []
  const where = log.bases.length === 0 ? 'log-end' : 'segment-end'
  const bytes = { segment: from, position: 0, end: 0, isTail: false }
  return [{ ...bytes, from, to, where, before: undefined, after: survey.first }]
}

/** A follower that is behind has nothing that names a later offset. */
function provenEnd({ log, former }: Examined, { segment, position, end, from }: Gap): bigint {
  const { recoveryPoint, highWatermark, cleanShutdown = false } = former.root ?? {}
  const lostBase = former.lostBases.findLast((base) => base >= from)
  const snapshot = former.snapshots.at(-1)
  const isDamaged = end > position || lostBase !== undefined
  const [flushed = 0n, committed = flushed] = [recoveryPoint ?? highWatermark, highWatermark]
  // One checkpoint alone may be a wrong line, so it counts only if the log shows damage too.
  const byBoth = flushed < committed ? flushed : committed
  const byOne = cleanShutdown ? flushed : highest(flushed, committed)
  const closedAt = highest(from, snapshot, isDamaged ? byOne : byBoth)
  const wasClosedHere = closedAt === from && snapshot === from && (from > segment || cleanShutdown)
  if (wasClosedHere && !isDamaged) return from
  const indexed = former.segment(lostBase ?? segment).endOffset
  return highest(closedAt, indexed, isDamaged ? log.epochs.at(-1)?.startOffset : from)
}

/** Whether files show that a segment was cut or lost here. The cleaner and `erase` remove or rebuild all of these. */
function isProven({ log, former }: Examined, { segment, from, to, where }: Gap): boolean {
  if (where === 'log-end' || !log.bases.includes(segment)) return true
  const isLost = former.lostBases.some((base) => base >= from && base < to)
  return isLost || former.segment(segment).endOffset > from
}

function compactions(examined: Examined): (gap: Gap) => Hole['removal'] {
  const { log, former, survey, options } = examined
  const { topic = '' } = parsePartitionFolder(basename(log.dir)) ?? {}
  const isCompacted = targetCompaction(log, options) !== undefined
  const isPolicyKnown =
    'cleanup.policy' in options.config || log.node?.configsOf(topic) !== undefined
  const { lastRewritten = -1n } = survey
  const hasEmptied = survey.gaps.some(
    (gap) => gap.end === 0 && gap.where === 'segment-end' && !isProven(examined, gap),
  )
  const mayBeCompacted = isCompacted || (!isPolicyKnown && (lastRewritten >= 0n || hasEmptied))
  return ({ from, to, where }) => {
    // The cleaner has left its gaps even if the topic is not compacted any more.
    if (from < (former.cleanedTo ?? 0n)) return 'compaction'
    if (!mayBeCompacted || where === 'log-end') return undefined
    if (lastRewritten >= to) return 'compaction'
    return former.cleanedTo === undefined ? 'possible-compaction' : undefined
  }
}

/**
 * Turns the plan of `recover --from` into the findings of its result, and into the errors with
 * which it refuses an incomplete or unrelated repair.
 */
import { join } from 'node:path'
import { InvalidInputError, LossNotAcceptedError } from '../../../base/errors.ts'
import { shortList } from '../../../base/text/short-list.ts'
import { logFileName } from '../../../storage/index.ts'
import { OffsetSet } from '../../repair/offset-set.ts'
import type { RefilledRange, RepairFinding, RepairTarget } from '../../repair/result.ts'
import type { RefillPlan } from './plan.ts'
import type { OffsetRange } from '../../offset-range.ts'

/** The maximum number of offset ranges that one message lists. */
const MAX_NAMED = 10

/**
 * Returns the ranges of batches that the plan copies. Adjacent ranges with the same source and
 * segment are merged.
 */
export function refilledRanges(
  { displayPath }: RepairTarget,
  { fills }: RefillPlan,
): RefilledRange[] {
  const ranges: RefilledRange[] = []
  for (const { segment, first, endOffset, bytes } of fills.flatMap(({ runs }) => runs)) {
    const [file, source] = [join(displayPath, logFileName(segment)), first.replica.displayPath]
    const last = ranges.at(-1)
    const continues =
      last?.file === file && last.source === source && last.lastOffset + 1n === first.baseOffset
    const before = continues ? ranges.pop() : undefined
    const firstOffset = before?.firstOffset ?? first.baseOffset
    ranges.push({
      file,
      firstOffset,
      lastOffset: endOffset - 1n,
      bytes: bytes + (before?.bytes ?? 0),
      source,
    })
  }
  return ranges
}

export function refillFindings(target: RepairTarget, plan: RefillPlan): RepairFinding[] {
  const { fills, spared, problems } = plan
  const copied = refilledRanges(target, plan).map(({ file, bytes, source, ...range }) => ({
    file,
    bytes,
    message: `${offsetsText([range])} from ${source}`,
  }))
  const removed = fills
    .filter(({ runs, position, end }) => runs.length === 0 && end > position)
    .map(({ segment, position, end }) => ({
      file: join(target.displayPath, logFileName(segment)),
      position,
      bytes: end - position,
      message: `the damaged bytes at byte ${position} are left out`,
    }))
  const messages = [...problems, ...shortfalls(plan), ...sourceNotes(plan)]
  if (spared.length > 0) {
    const isGuess = spared.some(({ removal }) => removal === 'possible-compaction')
    const cure = isGuess
      ? '; if the topic is not compacted, give --config cleanup.policy=delete'
      : ''
    const gaps = spared.map(({ from, to }) => ({ firstOffset: from, lastOffset: to - 1n }))
    messages.push(
      `nothing is copied for ${offsetsText(gaps)}, which compaction or "erase" may have removed${cure}`,
    )
  }
  return [
    ...copied,
    ...removed,
    ...messages.map((message) => ({ file: target.displayPath, message })),
  ]
}

function sourceNotes({ fills }: RefillPlan): string[] {
  const omitted = OffsetSet.of(fills.flatMap((fill) => fill.omitted ?? [])).ranges()
  const stale = new Set(fills.flatMap(({ staleSource }) => staleSource?.displayPath ?? []))
  return [
    ...(omitted.length > 0
      ? [
          `as in the source, compaction or "erase" has removed records among ${offsetsText(omitted)}`,
        ]
      : []),
    ...Array.from(
      stale,
      (displayPath) =>
        `${displayPath} is not in sync, so records that were deleted or erased without it may be back`,
    ),
  ]
}

/** Throws InvalidInputError if no source is a copy of the log. */
export function refuseUnrelated({ displayPath }: RepairTarget, plan: RefillPlan): void {
  if (!plan.isUnrelated) return
  const reasons = [...plan.problems, ...shortfalls(plan)].join('; ')
  throw new InvalidInputError(
    `${displayPath} cannot be repaired from another history: ${reasons}; nothing was changed`,
    {
      file: displayPath,
      hint: 'name a replica, a mirror or a backup of this partition; "kafkats diff" compares two logs',
    },
  )
}

/** Throws LossNotAcceptedError unless the plan repairs everything. */
export function refuseIncomplete({ displayPath }: RepairTarget, plan: RefillPlan): void {
  if (shortfalls(plan).length === 0) return
  const reasons = [...shortfalls(plan), ...plan.problems].join('; ')
  throw new LossNotAcceptedError(
    `${displayPath} cannot be repaired completely: ${reasons}; nothing was changed`,
    {
      file: displayPath,
      hint: 'add another --from, or give --accept-loss to repair the rest and keep every intact batch',
    },
  )
}

/** Returns a clause for each kind of damage that the plan cannot repair. */
function shortfalls({ lacking, falseEpochs }: RefillPlan): string[] {
  const doubted = falseEpochs.map(({ baseOffset, endOffset }) => ({
    firstOffset: baseOffset,
    lastOffset: endOffset - 1n,
  }))
  return [
    ...(lacking.length > 0 ? [`no source can supply ${offsetsText(lacking)}`] : []),
    ...(doubted.length > 0
      ? [`no source can correct the leader epoch of ${offsetsText(doubted)}`]
      : []),
  ]
}

function offsetsText(ranges: readonly OffsetRange[]): string {
  const texts = ranges.map(({ firstOffset: first, lastOffset: last }) =>
    first === last ? `${first}` : `${first} to ${last}`,
  )
  const named = shortList(texts, MAX_NAMED, (count) => ` and ${count} more ranges`)
  return `${named.includes(' ') ? 'offsets' : 'offset'} ${named}`
}

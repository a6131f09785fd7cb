import { basename, dirname, join } from 'node:path'
import { firstAbove } from '../../../base/collections/count-while.ts'
import { MAX_INT64 } from '../../../base/bytes/limits.ts'
import { OFFSETS_TOPIC } from '../../../internal-topics/internal-topics.ts'
import {
  checkpointedName,
  CLEANER_OFFSET_CHECKPOINT_NAME,
  type FileSystem,
  MIRROR_NAME,
  parsePartitionFolder,
  updateCheckpoint,
} from '../../../storage/index.ts'
import { type OffsetRange, OffsetSet } from '../offset-set.ts'
import type { RepairOptions } from '../run.ts'
import { runOf } from './filling.ts'
import { identityProblem } from './history.ts'
import { type Fill, HoleFiller } from './hole-filler.ts'
import { type Hole, holesOf, isDamage } from './holes.ts'
import { haveSameRecords, type PlacedBatch, type Replica } from './replica.ts'
import { type LoneBatch, Survey } from './survey.ts'

/** What other logs can do for one. */
export interface RefillPlan {
  /** In the order of the log. */
  readonly fills: readonly Fill[]
  readonly lacking: readonly OffsetRange[]
  /** Batches with a false leader epoch that no other log has. */
  readonly falseEpochs: readonly PlacedBatch[]
  /** Gaps between segments that stay although another log has batches there, because they may be on purpose. */
  readonly spared: readonly Hole[]
  /** Why logs were not used, a sentence for each. */
  readonly problems: readonly string[]
  /** Every other log is of another partition, or has another history where it is needed. */
  readonly isUnrelated: boolean
  readonly hasTransactions: boolean
  /** Writes the other files that must be there before the new segments. */
  readonly prepare: (fs: FileSystem) => void
}

/** Reads the whole log, and the others around its holes. Nothing is changed. */
export function planRefill(
  log: Replica,
  named: readonly Replica[],
  options: RepairOptions,
): RefillPlan {
  const given = named.filter((other) => !isMirrorsOwn(log, other))
  const others = given.filter((other) => identityProblem(log, other) === undefined)
  let survey = new Survey(log)
  const misplaced = survey.loneBatches.filter((lone) => isMisplaced(lone, others))
  if (misplaced.length > 0)
    survey = new Survey(
      log,
      misplaced.map(({ batch }) => batch),
    )
  const examined = { log, former: log.former, survey, options }
  const holes = holesOf(examined).filter(
    (hole) => !isCutInBatch(hole, others) && !isOnlyDoubted(hole, others),
  )
  const filler = new HoleFiller(examined, others, holes.filter(isDamage))
  const all = holes.filter(isDamage).map((hole) => {
    const fill = filler.fill(hole)
    const replacesMarkers = hole.hasPlaceholders === true && fill.runs.length > 0
    return replacesMarkers ? { ...fill, end: log.sizeOf(hole.segment) } : fill
  })
  const lacking = OffsetSet.of(all.flatMap((fill) => fill.lacking)).ranges()
  const falseEpochs: PlacedBatch[] = []
  for (const batch of survey.doubtedEpochs) {
    const fill = withOthersEpoch(batch, others)
    if (fill === undefined && batch.hasFalseEpoch) falseEpochs.push(batch)
    if (fill?.runs.some(({ first }) => first.epoch !== batch.epoch) === true) all.push(fill)
  }
  // Recovery cuts a tail in place, unless its segment is rewritten anyway.
  const rewritten = new Set(
    all.filter(({ runs, isTail }) => runs.length > 0 || !isTail).map(({ segment }) => segment),
  )
  const fills = all.filter(
    ({ segment, position, end, runs, omitted }) =>
      runs.length > 0 || omitted !== undefined || (end > position && rewritten.has(segment)),
  )
  const isUseless = lacking.length > 0 && fills.every(({ runs }) => runs.length === 0)
  const isIntact = all.length === 0 && falseEpochs.length === 0
  return {
    fills: fills.sort((a, b) => Number(a.segment - b.segment) || a.position - b.position),
    lacking,
    falseEpochs,
    spared: holes.filter((hole) => !isDamage(hole) && others.some((other) => firstOf(other, hole))),
    problems: given.flatMap((other) => {
      const problem = identityProblem(log, other) ?? filler.problems.get(other)
      return problem === undefined ? [] : `${other.shown} ${problem}`
    }),
    // A mirror may have an earlier topic of the name, which matters only if the log needs it.
    isUnrelated:
      given.some((other) => !isIntact || !isInMirror(other)) &&
      others.every((other) => isUseless && filler.diverged.has(other)),
    hasTransactions: survey.hasTransactions,
    prepare: (fs) => rewindCleaner(fs, log, fills),
  }
}

function isInMirror({ fs, dir }: Replica): boolean {
  return fs.exists(join(dirname(dir), MIRROR_NAME))
}

/** Without `--internal`, a mirror writes its own log of the groups' offsets, which is no copy of the cluster's. */
function isMirrorsOwn(log: Replica, other: Replica): boolean {
  const { topic } = parsePartitionFolder(basename(other.dir)) ?? {}
  return topic === OFFSETS_TOPIC && other.topicId !== log.topicId && isInMirror(other)
}

function rewindCleaner(fs: FileSystem, { dir }: Replica, fills: readonly Fill[]): void {
  const [offset] = fills.flatMap(({ cleanedTo }) => cleanedTo ?? [])
  if (offset === undefined) return
  updateCheckpoint(
    fs,
    join(dirname(dir), CLEANER_OFFSET_CHECKPOINT_NAME),
    checkpointedName(basename(dir)),
    () => offset,
  )
}

function firstOf(log: Replica, { from, to }: Pick<Hole, 'from' | 'to'>): PlacedBatch | undefined {
  const [first] = log.batches(from, to)
  return first
}

/** Offsets of unknown fate are filled where a source has some, but no source has to have them. */
function isOnlyDoubted(hole: Hole, others: readonly Replica[]): boolean {
  if (hole.absence?.fate !== 'unknown' || hole.end > hole.position) return false
  return others.every((other) => firstOf(other, hole) === undefined)
}

/** A broker that truncates inside a batch removes all of it, and still closes the log at the offset that it was given. */
function isCutInBatch(hole: Hole, others: readonly Replica[]): boolean {
  if (hole.where !== 'log-end' || hole.end > hole.position) return false
  const ends = others.flatMap((other) => firstOf(other, hole)?.endOffset ?? [])
  return ends.length > 0 && ends.every((end) => end > hole.to)
}

/** Whether another log has the batch at other offsets, and none at those that it claims. */
function isMisplaced({ batch, from }: LoneBatch, others: readonly Replica[]): boolean {
  const claimed = others.map((other) =>
    firstOf(other, { from: batch.baseOffset, to: batch.endOffset }),
  )
  const isTwin = (other: PlacedBatch | undefined): boolean =>
    other?.baseOffset === batch.baseOffset && (other.isRewritten || haveSameRecords(batch, other))
  if (claimed.some(isTwin)) return false
  const segmentEnd = firstAbove(batch.replica.bases, batch.segment) ?? MAX_INT64
  return others.some((other) => {
    for (const each of other.batches(from, segmentEnd))
      if (haveSameRecords(batch, each)) return true
    return false
  })
}

/** Replaces a batch by the same one of a log in which nothing speaks against its epoch. */
function withOthersEpoch(batch: PlacedBatch, others: readonly Replica[]): Fill | undefined {
  const { segment, position, size, baseOffset, endOffset } = batch
  for (const other of others) {
    for (const twin of other.batches(baseOffset, endOffset)) {
      if (
        twin.baseOffset !== baseOffset ||
        !haveSameRecords(batch, twin) ||
        !other.believesEpoch(twin)
      )
        continue
      return {
        segment,
        position,
        end: position + size,
        isTail: false,
        runs: [runOf(twin, segment)],
        lacking: [],
      }
    }
  }
  return undefined
}

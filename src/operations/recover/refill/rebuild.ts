/**
 * Plans how `recover --from` rebuilds a partition directory that is gone or emptied. Nothing is
 * left with which the sources could be compared, so the best source becomes the model, and the
 * whole log is treated as one hole to fill from it.
 *
 * The `isr` of a source is `in`, `out`, or `unknown` as for a mirror or a backup. The `election` of
 * the lost replica is `ineligible` if it could not have become the leader. A log's `expectedLog` is
 * what its side files say that it held, and `cleanedTo` is the cleaner's checkpoint.
 */
import { basename, dirname, join } from 'node:path'
import { MAX_INT32 } from '../../../base/bytes/limits.ts'
import { highest, lowest } from '../../../base/collections/highest.ts'
import { LossNotAcceptedError } from '../../../base/errors.ts'
import {
  CLEANED_SUFFIX,
  CLEANER_OFFSET_CHECKPOINT_NAME,
  encodeCheckpoint,
  type FileSystem,
  knownEpochs,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LeaderEpochs,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  OverlayFileSystem,
  PARTITION_METADATA_NAME,
  replaceFile,
  snapshotFileName,
  topicIdIn,
  updateCheckpoint,
  writePartitionMetadata,
} from '../../../storage/index.ts'
import { checkpointedEnd, type LostPartition } from '../../../sources/losses/lost-partitions.ts'
import { ranked } from '../../../sources/locate/cluster/replicas.ts'
import type { PartitionPath } from '../../../sources/locate/resolve-path.ts'
import type { RepairOptions } from '../../repair/run-repair.ts'
import { targetTiering } from '../../repair/tiered.ts'
import { Coverage } from './coverage.ts'
import { identityProblem } from './history.ts'
import { type Fill, HoleFiller } from './hole-filler.ts'
import type { Hole } from './holes.ts'
import type { RefillPlan } from './plan.ts'
import { LogCopy } from './log-copy.ts'
import { LogSurvey } from './survey.ts'

/** A lost partition directory. Without a metadata log, only its path is known. */
export type LostDirectory = Pick<LostPartition, 'path'> & Partial<LostPartition>

/**
 * Whether a directory must be rebuilt as a whole. That is so if it has no segments, and either
 * lacks the topic id or the leader epochs that filling its holes depends on, or an earlier rebuild
 * was interrupted.
 */
export function needsRebuilding({ fs, dir, hasLog }: PartitionPath): boolean {
  if (hasLog) return false
  if (topicIdIn(fs, dir) === undefined || knownEpochs(fs, dir).length === 0) return true
  return fs.list(dir).some((name) => name.endsWith(CLEANED_SUFFIX))
}

/**
 * Takes the best source as the model, whose segments and leader epochs the directory gets. The
 * other sources fill in where the model is damaged. Throws LossNotAcceptedError if no source is a
 * copy of the partition.
 */
export function planRebuild(
  lost: LostDirectory,
  given: readonly LogCopy[],
  options: RepairOptions,
): { readonly log: LogCopy; readonly plan: RefillPlan } {
  const overlay = new OverlayFileSystem(options.fs)
  overlay.makeDirectory(lost.path.dir)
  const leftoverLog = new LogCopy(overlay, lost.path)
  const topicId = lost.topicId ?? leftoverLog.topicId
  const identityProblems = new Map(
    given.map((other) => [other, foreignLogProblem(lost.path, topicId, other)]),
  )
  const related = given.filter((other) => identityProblems.get(other) === undefined)
  const coverage = new Coverage(options)
  const outline = outlineOf(lost, leftoverLog, related, coverage, options)
  if (outline === undefined) throw noCopyError(lost.path, problemTexts(identityProblems))
  const { model, from, to, provenEnd } = outline
  const prepare = (fs: FileSystem): void =>
    writeSideFiles(fs, leftoverLog, outline, topicId ?? model.topicId)
  prepare(overlay)

  const log = new LogCopy(overlay, lost.path)
  // Only logs that are compacted as far as the model may be mixed with it. Otherwise the result
  // could lack a tombstone and have the value before it.
  const equallyCompacted = related.filter(
    (other) =>
      other !== model &&
      other.expectedLog.cleanedTo === model.expectedLog.cleanedTo &&
      identityProblem(log, other) === undefined,
  )
  const place = { segment: from, position: 0, end: 0, isTail: false }
  const hole: Hole = {
    ...place,
    from,
    to,
    where: 'log-end',
    before: undefined,
    after: undefined,
    removal: undefined,
    isLoss: true,
    absence: undefined,
    model,
  }
  const examined = { log, expectedLog: log.expectedLog, survey: new LogSurvey(log), options }
  const filler = new HoleFiller(examined, [model, ...equallyCompacted], [hole], coverage)
  const fill = filler.fill(hole)
  const lacking = [
    ...fill.lacking,
    ...(to < provenEnd ? [{ firstOffset: to, lastOffset: provenEnd - 1n }] : []),
  ]
  // If no batch reaches the log end, an empty last segment is needed to record it.
  const isEndEmpty = model.bases.includes(to) || fill.runs.at(-1)?.endOffset !== to
  const last: Fill[] =
    isEndEmpty && fill.lacking.length === 0
      ? [{ ...place, segment: to, runs: [], lacking: [], omitted: [] }]
      : []
  // A mirror or a backup that begins above the lost log's known start may lack its first records,
  // which is reported.
  const isStartOpen =
    model.isr === 'unknown' && !outline.isTiered && from > leftoverLog.expectedLog.logStartOffset
  const problems = [
    ...problemTexts(identityProblems),
    ...problemTexts(filler.problems),
    ...(isStartOpen
      ? [`${model.displayPath} begins at offset ${from}, and the lost log may have begun earlier`]
      : []),
  ]
  const plan = {
    fills: [fill, ...last],
    lacking,
    problems,
    prepare,
    hasTransactions: coverage.of(model).hasTransactions,
  }
  return { log, plan: { ...plan, falseEpochs: [], spared: [], isUnrelated: false } }
}

/** The model and the range of offsets that a rebuilt directory gets. `to` is excluded. */
interface Outline {
  readonly model: LogCopy
  /** The base offset of the first segment. */
  readonly from: bigint
  readonly to: bigint
  /** The offset that the lost log is proven to have reached. */
  readonly provenEnd: bigint
  /** The highest log start offset in the checkpoints of the lost log and its replicas. */
  readonly logStartOffset: bigint
  readonly isTiered: boolean
}

/** Chooses the model and the range of offsets to copy. Returns undefined if there is no source. */
function outlineOf(
  { path, election }: LostDirectory,
  { expectedLog }: LogCopy,
  others: readonly LogCopy[],
  coverage: Coverage,
  options: RepairOptions,
): Outline | undefined {
  const ownEnd = checkpointedEnd(path)
  const wasClosed = expectedLog.logDirState?.cleanShutdown === true
  // A replica that left the ISR is trusted only up to its high watermark, because above that it may
  // have records that no other replica had.
  const endOf = (other: LogCopy): bigint => {
    const { to, damage } = coverage.of(other)
    const isTrusted = other.isr !== 'out' || (wasClosed && to === ownEnd)
    return isTrusted
      ? highest(to, damage.at(-1)?.to)
      : lowest(to, other.expectedLog.logDirState?.highWatermark ?? 0n)
  }
  const inSync = others.find(({ isr }) => isr === 'in')
  // A lost replica that was not in sync may have had records that were never committed, so no more
  // is required than an in-sync replica has.
  const provenEnd =
    election === 'ineligible' && inSync !== undefined ? lowest(ownEnd, endOf(inSync)) : ownEnd
  // The criteria are, in order: how much of the proven range a source has, not being out of sync,
  // having no damage, being in sync, the earliest start, and the latest end.
  const [model] = ranked(others, [
    (each) => lowest(endOf(each), provenEnd),
    (each) => each.isr !== 'out',
    (each) => coverage.of(each).damage.length === 0,
    (each) => each.isr === 'in',
    (each) => -coverage.of(each).from,
    endOf,
  ])
  if (model === undefined) return undefined

  const isTiered = targetTiering(path, options) !== undefined
  const replicas = others.filter((other) => other === model || other.isr !== 'unknown')
  const logStartOffset = highest(
    expectedLog.logStartOffset,
    ...replicas.map((other) => other.expectedLog.logStartOffset),
  )
  // Retention explains why a replica begins later than the lost log did, but a mirror or a backup
  // may simply lack the records.
  const isStartProven = expectedLog.logStartOffset > 0n && model.isr === 'unknown' && !isTiered
  const start = isStartProven ? logStartOffset : highest(logStartOffset, coverage.of(model).from)
  // All of the model is copied after a crash, because the checkpoints then lag behind what was
  // acknowledged. The same holds if the model starts or is compacted beyond the proven end, because
  // a compacted key survives only in the later records that replaced it.
  const takesAll =
    (!wasClosed && election !== 'ineligible') ||
    highest(start, model.expectedLog.cleanedTo) > provenEnd
  const [last] = model.batches(provenEnd - 1n, provenEnd)
  const end = takesAll ? endOf(model) : lowest(endOf(model), last?.endOffset ?? provenEnd)
  const from = end < start ? start : (model.bases.findLast((base) => base <= start) ?? start)
  return { model, from, to: highest(from, end), provenEnd, logStartOffset, isTiered }
}

/** Writes the side files that recovery cannot derive from the batches. */
function writeSideFiles(
  fs: FileSystem,
  { dir, epochs }: LogCopy,
  { model, from, logStartOffset, isTiered }: Outline,
  topicId: string | undefined,
): void {
  const update = (name: string, next: Parameters<typeof updateCheckpoint>[3]): void =>
    updateCheckpoint(fs, join(dirname(dir), name), basename(dir), next)
  update(CLEANER_OFFSET_CHECKPOINT_NAME, () => model.expectedLog.cleanedTo)
  update(LOG_START_OFFSET_CHECKPOINT_NAME, (before) =>
    logStartOffset > from ? logStartOffset : before,
  )
  const epochsPath = join(dir, LEADER_EPOCH_CHECKPOINT_NAME)
  if (epochs.length === 0)
    replaceFile(
      fs,
      epochsPath,
      encodeCheckpoint(model.epochs.map(({ epoch, startOffset }) => [epoch, startOffset])),
    )
  // The epochs below the log start are dropped. A tiered log keeps them for its remote segments.
  if (!isTiered) LeaderEpochs.open(fs, epochsPath).truncateFromStart(highest(from, logStartOffset))
  else if (model.expectedLog.snapshots.includes(from)) {
    // Only this snapshot has the producers and open transactions of the remote segments.
    const name = snapshotFileName(from)
    replaceFile(fs, join(dir, name), model.fs.readFile(join(model.dir, name), MAX_INT32))
  }
  if (topicId !== undefined)
    writePartitionMetadata(fs, join(dir, PARTITION_METADATA_NAME), { version: 0, topicId })
}

/**
 * Returns the reason why another log is not a copy of the lost partition, or undefined if it is
 * one. There are no batches to compare, so the directory name decides if a topic id is missing.
 */
function foreignLogProblem(
  { dir, name }: PartitionPath,
  topicId: string | undefined,
  other: LogCopy,
): string | undefined {
  const isIdentified = topicId !== undefined && other.topicId !== undefined
  if (isIdentified || basename(other.dir) === name) return identityProblem({ dir, topicId }, other)
  return `is not named ${name}, and no topic id proves that it is a copy`
}

function problemTexts(problems: ReadonlyMap<LogCopy, string | undefined>): string[] {
  return [...problems].flatMap(([{ displayPath }, text]) =>
    text === undefined ? [] : `${displayPath} ${text}`,
  )
}

function noCopyError(path: PartitionPath, problems: readonly string[]): LossNotAcceptedError {
  const lost = `${path.displayPath} has lost all records below offset ${checkpointedEnd(path)}, and no source has a copy of it`
  return new LossNotAcceptedError([lost, ...problems, 'nothing was changed'].join('; '), {
    file: path.displayPath,
    hint: 'add a --from that names a replica, a mirror or a backup of this partition',
  })
}

/**
 * The part of `verify` that asks what a starting broker would do with a damaged partition. It loads
 * the partition in memory (sources/start-checks/load-trial.ts), and reports the outcome as findings
 * (sources/finding.ts).
 */
import { basename, dirname, join } from 'node:path'
import {
  type FileSystem,
  foreignNameError,
  FROM_REPLICA_HINT,
  logFileName,
} from '../../storage/index.ts'
import {
  METADATA_DIR_NAME,
  snapshotHint,
} from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { remedyFor, rebuildOf } from './remedy.ts'
import { readableIdsOf } from './log-dir-checks.ts'
import { snapshotCoveredOffset } from './metadata-files.ts'
import { isDamageCoveredBySnapshot, loadMetadata, metadataCure } from './metadata-log.ts'
import { isUnknownBatch } from './newer-kafka.ts'
import { kafkaException, type LoadState, type LoadTrial, tryLoading } from './load-trial.ts'
import {
  FINDING_KINDS,
  type FindingCode,
  type FindingReporter,
  type CureOverrides,
  isAtLeast,
  RECOVER,
  remedyOf,
} from '../finding.ts'
import { findMisnamedSegments } from '../scan/misnamed-segments.ts'
import { advice, adviceOf, kafkats } from '../../base/text/advice.ts'

const UNKNOWN_LOAD_STATE: LoadState = {
  cleanShutdown: false,
  logStartOffset: undefined,
  recoveryPoint: undefined,
}

/**
 * Reports whether a broker can load a damaged partition, and which valid records its recovery would
 * remove. Both are found out by loading the partition in memory. A partition without relevant
 * findings is known to load and is skipped, so that only damage costs a second read.
 *
 * @param reporter the reporter that has received the partition's findings so far
 * @returns the cures that must replace those which propose a remedy that would not work on this
 * partition
 */
export function verifyLoad(
  fileSystem: FileSystem,
  dir: string,
  loadState: LoadState | undefined,
  reporter: FindingReporter,
  isOfNewerKafka = false,
): CureOverrides {
  const state = loadState ?? UNKNOWN_LOAD_STATE
  const codes = [...reporter.takeCodes()]
  if (!codes.some((code) => mayMatter(code, state))) return {}
  reportFalseNames(fileSystem, dir, codes, reporter)
  const foreignEntry = foreignNameError(fileSystem, dir)
  const foreign = foreignEntry && adviceOf(foreignEntry)
  if (foreign !== undefined) return { recover: foreign, reindex: foreign }
  // There is no way to know what a newer broker does with a batch that kafkats does not know, so
  // that trial is discarded.
  const load = (from: LoadState): LoadTrial | undefined => {
    const found = tryLoading(fileSystem, dir, from)
    return isOfNewerKafka && isUnknownBatch(found?.refusal) ? undefined : found
  }
  const trial = load(state)
  // A broker does not recover a cleanly closed log at its next start, but `kafkats recover` does,
  // so both cases are tried.
  const recovered = state.cleanShutdown ? load({ ...state, cleanShutdown: false }) : trial
  const overrides =
    recovered === undefined ? {} : cureOverridesOf(fileSystem, dir, { codes, recovered })
  if (trial?.refusal !== undefined) {
    const { refusal } = trial
    const { file, position, offset } = refusal
    const isRecovered = recovered !== undefined && recovered.refusal === undefined
    const repair = overrides.recover ?? {
      ...advice`${kafkats('recover', { dirs: [dir] })} repairs it`,
      by: 'recover' as const,
    }
    reporter.report(
      'P1-not-loaded',
      { file: file === undefined ? dir : join(dir, basename(file)), position, offset },
      `a broker does not load the partition (${kafkaException(refusal)}): ${refusal.message}`,
      isRecovered ? repair : remedyFor(fileSystem, refusal, dir),
    )
  }
  if (trial?.refusal === undefined && trial?.early !== undefined) {
    const { file, firstOffset, lastOffset, reason } = trial.early
    reporter.report(
      'P5-early-deletion',
      { file: join(dir, basename(file)), offset: firstOffset },
      `a broker's next retention check would delete offsets ${firstOffset} to ${lastOffset} too early: ${reason}`,
    )
  }
  if (recovered === undefined) return {}
  reportLoss(dir, recovered, reporter)
  if (trial?.refusal !== undefined || recovered.refusal !== undefined) return overrides
  const end = trial?.logEndOffset ?? recovered.logEndOffset
  if (end < recovered.logEndOffset) {
    reporter.report(
      'P3-hidden-records',
      { file: dir, offset: end },
      `the index is wrong, and a broker would trust it: the broker would end the log at offset ${end}, hide offsets ${end} to ${recovered.logEndOffset - 1n}, and overwrite them with new records`,
    )
  }
  return overrides
}

/**
 * Reports segments that have been renamed to a wrong base offset. The other checks report such a
 * segment batch by batch, which does not tell the user what happened.
 */
function reportFalseNames(
  fs: FileSystem,
  dir: string,
  codes: readonly FindingCode[],
  reporter: FindingReporter,
): void {
  if (!codes.includes('L5-offset-below-base') && !codes.includes('N1-segments-overlap')) return
  for (const [name, right] of findMisnamedSegments(fs, dir)) {
    reporter.report(
      'N7-segment-name',
      { file: join(dir, logFileName(name)), offset: right },
      `the segment was renamed: its offsets belong in a file named ${logFileName(right)}`,
      advice`${kafkats('recover', { dirs: [dir], flags: ['--salvage', 'DIR'] })} copies all segments under their right names`,
    )
  }
}

/**
 * Returns the cures that replace `recover` and `reindex` where the result of a recovery in memory
 * shows that they would fail, lose records or not suffice.
 */
function cureOverridesOf(
  fs: FileSystem,
  dir: string,
  { codes, recovered }: { readonly codes: readonly FindingCode[]; readonly recovered: LoadTrial },
): CureOverrides {
  if (basename(dir) === METADATA_DIR_NAME) return metadataCureOverrides(fs, dir, recovered)
  if (recovered.refusal !== undefined) {
    const rebuild = rebuildOf(fs, recovered.refusal, dir)
    if (rebuild === undefined) {
      const cure = remedyFor(fs, recovered.refusal, dir)
      return { recover: cure, reindex: cure }
    }
    const first = advice`first ${rebuild.hint}`
    // If the log itself is intact, the same run of `reindex` also rebuilds the indexes, so the
    // hints that propose it can stay.
    const isAlike = !rebuild.needsId && !codes.some(isOfLog)
    return { recover: first, ...(!isAlike && { reindex: first }) }
  }
  if (recovered.lost.records > 0) return { recover: FROM_REPLICA_HINT, reindex: FROM_REPLICA_HINT }
  if (recovered.changesLogs) return { reindex: RECOVER }
  // Recovery does not see damage below the recovery point.
  const isDamaged = codes.some((code) => remedyOf(code) === 'replica')
  return isDamaged ? { reindex: FROM_REPLICA_HINT } : {}
}

/**
 * Returns the replacement cures for the metadata log. The other controllers have replicas of it,
 * and its snapshots contain the records that precede them.
 */
function metadataCureOverrides(fs: FileSystem, dir: string, recovered: LoadTrial): CureOverrides {
  const snapshotEnd = snapshotCoveredOffset(fs, dir)
  if (snapshotEnd !== undefined && isDamageCoveredBySnapshot(fs, dir, snapshotEnd))
    return { replica: snapshotHint(dir, snapshotEnd) }
  const logDir = dirname(dir)
  const { voters = [] } = loadMetadata(fs, logDir) ?? {}
  const cure = { hint: metadataCure(fs, logDir, voters, readableIdsOf(fs, logDir).nodeId) }
  const isLossy = recovered.refusal !== undefined || recovered.lost.records > 0
  return { replica: cure, ...(isLossy && { recover: cure, reindex: cure }) }
}

function isOfLog(code: FindingCode): boolean {
  return code.startsWith('L') && isAtLeast(FINDING_KINDS[code].severity, 'warning')
}

/**
 * Whether a finding may affect how a broker loads the partition. Recovery rebuilds indexes and
 * producer snapshots whatever they contain, but a broker trusts them below the recovery point and
 * in a cleanly closed log.
 */
function mayMatter(code: FindingCode, { cleanShutdown, recoveryPoint = 0n }: LoadState): boolean {
  const isTrusted = cleanShutdown || recoveryPoint > 0n
  return isAtLeast(FINDING_KINDS[code].severity, 'warning') && (isTrusted || !/^[IS]\d/.test(code))
}

function reportLoss(dir: string, trial: LoadTrial, reporter: FindingReporter): void {
  if (trial.refusal !== undefined) return
  const { logEndOffset, lost } = trial
  if (lost.records === 0 || lost.endOffset === undefined) return
  const valid = lost.records === 1 ? 'a valid record' : `${lost.records} valid records`
  const offsets = lost.endOffset - logEndOffset
  reporter.report(
    'P2-recovery-removes',
    { file: dir, offset: logEndOffset },
    offsets > 0n
      ? `"kafkats recover", and a broker after a crash, would end the log at offset ${logEndOffset} and remove ${offsets} offsets, among them ${valid}`
      : `"kafkats recover", and a broker after a crash, would remove ${valid}`,
  )
}

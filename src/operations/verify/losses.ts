/**
 * Reports the offsets that a verified partition lacks at its start, between its segments or at its
 * end. `MissingOffsets` (sources/losses/missing-offsets.ts) decides whether they are lost, were
 * removed on purpose or are in doubt, and this file turns that into findings of `verify`.
 */
import { METADATA_DIR_NAME } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import type { Cure, FindingCode, FindingReporter, CureOverrides } from '../../sources/finding.ts'
import {
  type Absence,
  absenceText,
  findOwnHint,
  reportedPart,
} from '../../sources/losses/absence.ts'
import { MissingOffsets } from '../../sources/losses/missing-offsets.ts'
import { bestEffort, ifIntact } from '../../base/machine-failure.ts'
import { needsConsent } from '../../sources/losses/writer-losses.ts'
import { consentHintOfRecover, parsePartitionDir } from '../../storage/index.ts'
import type { PartitionReport } from './partition.ts'
import type { PartitionDir } from '../../sources/locate/log-place.ts'

const LOSS_CODES: Readonly<Record<Absence['where'], FindingCode>> = {
  start: 'P7-lost-start',
  between: 'N8-segment-missing',
  end: 'P4-lost-end',
}

/**
 * The finding codes for missing offsets that are not proven lost, by their evidence. Other evidence
 * gives `N13-unexplained-gap`.
 */
const DOUBT_CODES: Readonly<Partial<Record<Absence['evidence'], FindingCode>>> = {
  'epochs-alone': 'N12-earlier-start',
  'cut-in-batch': 'P6-cut-in-batch',
  'high-watermark': 'P8-committed-beyond-end',
}

/**
 * Returns the remedies that replace the plain hints to run `recover` or `reindex` for this
 * partition. If it has lost offsets, those commands would refuse to run without the user's consent,
 * so the hint must say so.
 */
export function remediesAfterLoss(log: PartitionDir, report: PartitionReport): CureOverrides {
  const { instead, gaps, logEndOffset, isEndKnown, isEndDamaged, isTooDeep } = report
  const isLost = (): boolean => {
    const missing = new MissingOffsets(log)
    return [
      missing.atStart(),
      ...gaps.map((gap) => missing.between(gap)),
      isEndKnown ? missing.atEnd(logEndOffset, isEndDamaged) : undefined,
    ].some((each) => each !== undefined && needsConsent(each, missing.expected))
  }
  if (isTooDeep || bestEffort(isLost) !== true) return instead
  const cure = consentHintOfRecover({ dir: log.dir, records: 0 })
  const keep = (own: Cure | undefined): Cure =>
    own === undefined || own.by === 'recover' ? cure : own
  return { ...instead, recover: keep(instead.recover), reindex: keep(instead.reindex) }
}

/** Reports the offsets that no segment of a verified partition has. */
export function reportLosses(
  log: PartitionDir,
  report: PartitionReport,
  reporter: FindingReporter,
): void {
  const { partition, gaps, logEndOffset, isEndKnown, isEndDamaged, isTooDeep } = report
  const { suffix } = parsePartitionDir(partition) ?? {}
  if (isTooDeep || suffix === '-delete' || suffix === '-stray') return
  // Without the checkpoints of a log directory, there is nothing to add to the finding about a
  // damaged last batch.
  const isEndReported = log.node === undefined && isEndDamaged && report.tailBytes === 0
  // The reads may fail, because a broker may have deleted the partition since it was verified.
  const absences = ifIntact(() => {
    const missing = new MissingOffsets(log)
    const start = missing.atStart()
    return [
      // A lost start of the metadata log is judged by the check of its snapshots, which may make up
      // for it.
      partition === METADATA_DIR_NAME && start?.fate === 'lost' ? undefined : start,
      ...gaps.map((gap) => missing.between(gap)),
      isEndKnown && !isEndReported ? missing.atEnd(logEndOffset, isEndDamaged) : undefined,
    ]
  })
  for (const absence of absences?.flatMap((each) => reportedPart(each)) ?? []) {
    const code =
      absence.fate === 'lost'
        ? LOSS_CODES[absence.where]
        : (DOUBT_CODES[absence.evidence] ?? 'N13-unexplained-gap')
    const hint = findOwnHint(log.dir, absence)
    const cure = hint === undefined ? undefined : ({ hint, isOfCause: true } as const)
    reporter.report(code, { file: log.dir, offset: absence.from }, absenceText(absence), cure)
  }
}

import { METADATA_FOLDER } from '../../internal-topics/metadata/log.ts'
import type { Cure, FindingCode, FindingReporter, Instead } from '../../sources/finding.ts'
import {
  type Absence,
  absenceText,
  findOwnHint,
  reportedPart,
} from '../../sources/losses/absence.ts'
import { MissingOffsets } from '../../sources/losses/missing-offsets.ts'
import { bestEffort, ifIntact } from '../../base/machine-failure.ts'
import { needsConsent } from '../../sources/losses/writer-losses.ts'
import { consentHintOfRecover, parsePartitionFolder } from '../../storage/index.ts'
import type { PartitionReport } from './partition.ts'
import type { PartitionDir } from '../../sources/locate/log-place.ts'

const LOSSES: Readonly<Record<Absence['where'], FindingCode>> = {
  start: 'P7-lost-start',
  between: 'N8-segment-missing',
  end: 'P4-lost-end',
}

/** The doubts that have a code of their own. */
const DOUBTS: Readonly<Partial<Record<Absence['evidence'], FindingCode>>> = {
  'epochs-alone': 'N12-earlier-start',
  'cut-in-batch': 'P6-cut-in-batch',
  'high-watermark': 'P8-committed-beyond-end',
}

/** Hints that name `recover` or `reindex` alone would be refused if the partition has lost offsets. */
export function insteadAfterLoss(log: PartitionDir, report: PartitionReport): Instead {
  const { instead, gaps, logEndOffset, isEndKnown, isEndDamaged, isTooDeep } = report
  const isLost = (): boolean => {
    const missing = new MissingOffsets(log)
    return [
      missing.atStart(),
      ...gaps.map((gap) => missing.between(gap)),
      isEndKnown ? missing.atEnd(logEndOffset, isEndDamaged) : undefined,
    ].some((each) => each !== undefined && needsConsent(each, missing.former))
  }
  if (isTooDeep || bestEffort(isLost) !== true) return instead
  const cure = consentHintOfRecover({ dir: log.dir, records: 0 })
  const keep = (own: Cure | undefined): Cure =>
    own === undefined || own.by === 'recover' ? cure : own
  return { ...instead, recover: keep(instead.recover), reindex: keep(instead.reindex) }
}

/** Reports the offsets that no segment of a checked partition has. */
export function reportLosses(
  log: PartitionDir,
  report: PartitionReport,
  reporter: FindingReporter,
): void {
  const { partition, gaps, logEndOffset, isEndKnown, isEndDamaged, isTooDeep } = report
  const { suffix } = parsePartitionFolder(partition) ?? {}
  if (isTooDeep || suffix === '-delete' || suffix === '-stray') return
  // Without checkpoints there is nothing to add to the finding on a damaged last batch.
  const isEndReported = log.node === undefined && isEndDamaged && report.tailBytes === 0
  // A broker may have deleted the partition since it was walked.
  const absences = ifIntact(() => {
    const missing = new MissingOffsets(log)
    const start = missing.atStart()
    return [
      // Whether the metadata log needs a lost start is checked against its snapshots.
      partition === METADATA_FOLDER && start?.fate === 'lost' ? undefined : start,
      ...gaps.map((gap) => missing.between(gap)),
      isEndKnown && !isEndReported ? missing.atEnd(logEndOffset, isEndDamaged) : undefined,
    ]
  })
  for (const absence of absences?.flatMap((each) => reportedPart(each)) ?? []) {
    const code =
      absence.fate === 'lost'
        ? LOSSES[absence.where]
        : (DOUBTS[absence.evidence] ?? 'N13-unexplained-gap')
    const hint = findOwnHint(log.dir, absence)
    const cure = hint === undefined ? undefined : ({ hint, isOfCause: true } as const)
    reporter.report(code, { file: log.dir, offset: absence.from }, absenceText(absence), cure)
  }
}

/** A field never equals a value of another kind, so `active != true` selects every record if `active` is a number. */
import type { RecordFilter } from '../filter.ts'
import { operandsOf } from '../where/comparison.ts'
import { isOrder, kindOfOperand, type Mismatch } from '../where/condition-kinds.ts'
import { findCounterpart, mismatchCause, mismatchRemedy } from '../where/condition-mismatch.ts'
import type { Comparison } from '../where/condition-syntax.ts'
import { selectsAbsence, type Term } from '../where/condition-terms.ts'
import type { LookAhead } from './look-ahead.ts'
import type { Edit, Suspect } from './suspect.ts'

/** The comparisons without a question mark that the records which a filter has seen cannot answer as they are meant. */
export function mismatchesOf({ findings }: RecordFilter): Mismatch[] {
  return (findings?.mismatches() ?? []).filter(
    (it) => !it.isPartial && !it.comparison.path.isOptional && !isMerelyUnequal(it),
  )
}

/** Codes such as 10115 and "SW1A" share a field, so it is no mistake to look for the kind that has not come yet. */
function isMerelyUnequal(mismatch: Mismatch): boolean {
  const { comparison, kind, held } = mismatch
  return (
    !isOrder(comparison) &&
    [kind, ...held].every((it) => it === 'number' || it === 'text') &&
    mismatch.operands.every((it) => findCounterpart(it, mismatch) === undefined)
  )
}

/**
 * Reads beyond the early records only while a kind is in doubt.
 * @param probe has the comparisons of the terms, and selects nothing
 */
export async function findMismatches(
  terms: readonly Term[],
  probe: RecordFilter,
  records: LookAhead,
): Promise<Suspect[]> {
  const selecting = terms.filter(selectsAbsence).map(({ comparison }) => comparison)
  const isDone = (): boolean =>
    !selecting.some((it) => probe.findings?.lacksKind(it)) && mismatchesOf(probe).length === 0
  await records.early(probe, { isDone: () => probe.findings?.hasAllKinds() === true && isDone() })
  if (!isDone()) await records.all(probe, { isDone })

  const misfits = new Set(probe.findings?.mismatches().flatMap(({ operands }) => operands))
  const fittingPaths = terms
    .map(({ comparison }) => comparison)
    .filter((it) => !isOrder(it))
    .filter((it) => operandsOf(it).some((each) => !misfits.has(each) && kindOfOperand(each)))
    .map(pathOf)
  return mismatchesOf(probe).flatMap((mismatch): Suspect | [] => {
    const { comparison } = mismatch
    const cause = mismatchCause(mismatch)
    const edits = editsOf(mismatch)
    if (edits.length > 0) return { comparison, cause, remedy: edits, isRespelled: true }
    // `active IN (true, yes)` names each spelling that the field may have.
    if (isPlain(mismatch) && fittingPaths.includes(pathOf(comparison))) return []
    return { comparison, cause, remedy: mismatchRemedy(mismatch) ?? 'correct the value' }
  })
}

function editsOf(mismatch: Mismatch): Edit[] {
  return mismatch.operands.flatMap((operand) => {
    const meant = findCounterpart(operand, mismatch)
    return meant === undefined || operand.written === undefined ? [] : { ...operand.written, meant }
  })
}

function pathOf({ path }: Comparison): string {
  return JSON.stringify(path.names)
}

function isPlain({ comparison, kind }: Mismatch): boolean {
  return !isOrder(comparison) && (kind === 'boolean' || kind === 'number' || kind === 'text')
}

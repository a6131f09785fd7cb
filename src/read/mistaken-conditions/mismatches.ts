/**
 * Finds the comparisons of `--where` whose value is of another kind than the field, such as a
 * boolean and a number. A field never equals a value of another kind, so `active != true` selects
 * every record if `active` is a number. read/mistaken-conditions/check.ts decides whether
 * to refuse the condition.
 */
import type { RecordFilter } from '../filter/record-filter.ts'
import { operandsOf } from '../where/comparison.ts'
import { isOrder, kindOfOperand, type KindMismatch } from '../where/condition-kinds.ts'
import { findCounterpart, mismatchCause, mismatchRemedy } from '../where/condition-mismatch.ts'
import type { FieldComparison } from '../where/condition-syntax.ts'
import { selectsAbsence, type Term } from '../where/condition-terms.ts'
import type { ProofSearches } from './proof-searches.ts'
import type { Edit, Suspect } from './suspect.ts'

/**
 * Returns the mismatches that count as mistakes, among the records that a filter has seen. A path
 * that begins with `?` is exempt, and so is a field that had the right kind in some records.
 */
export function mismatchesOf({ findings }: RecordFilter): KindMismatch[] {
  return (findings?.mismatches() ?? []).filter(
    (it) => !it.isPartial && !it.comparison.path.isOptional && !isMerelyUnequal(it),
  )
}

/**
 * Whether a mismatch is only a test for equality between numbers and texts. Codes such as 10115 and
 * "SW1A" share a field, so it is no mistake to look for the kind that has not occurred yet.
 */
function isMerelyUnequal(mismatch: KindMismatch): boolean {
  const { comparison, kind, fieldKinds } = mismatch
  return (
    !isOrder(comparison) &&
    [kind, ...fieldKinds].every((it) => it === 'number' || it === 'text') &&
    mismatch.operands.every((it) => findCounterpart(it, mismatch) === undefined)
  )
}

/**
 * Searches the records, and returns a suspect for each mismatch. It reads beyond the early records
 * only while the kind of a field is in doubt.
 * @param probe a filter that has the comparisons of the terms and selects nothing, so that it sees
 * every record
 */
export async function findMismatches(
  terms: readonly Term[],
  probe: RecordFilter,
  records: ProofSearches,
): Promise<Suspect[]> {
  // These comparisons, such as `!=`, select a record whose field is absent, so the search goes on
  // until it knows the kinds of their fields.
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
    // A mismatch is excused if another value for the same field fits, because `active IN (true,
    // yes)` deliberately names each spelling.
    if (isPlain(mismatch) && fittingPaths.includes(pathOf(comparison))) return []
    return { comparison, cause, remedy: mismatchRemedy(mismatch) ?? 'correct the value' }
  })
}

function editsOf(mismatch: KindMismatch): Edit[] {
  return mismatch.operands.flatMap((operand) => {
    const meant = findCounterpart(operand, mismatch)
    return meant === undefined || operand.written === undefined ? [] : { ...operand.written, meant }
  })
}

function pathOf({ path }: FieldComparison): string {
  return JSON.stringify(path.names)
}

/**
 * Whether a mismatch is of a boolean, a number or a text, in a comparison that does not test an
 * order.
 */
function isPlain({ comparison, kind }: KindMismatch): boolean {
  return !isOrder(comparison) && (kind === 'boolean' || kind === 'number' || kind === 'text')
}

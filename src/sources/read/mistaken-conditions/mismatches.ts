/** A field never equals a value of another kind, so `active != true` selects every record if `active` is a number. */
import type { RecordFilter } from '../filter.ts'
import { operandsOf } from '../where/comparison.ts'
import { isOrder, kindOfOperand, type Mismatch } from '../where/condition-kinds.ts'
import { counterpartsOf } from '../where/condition-mismatch.ts'
import type { Comparison, Condition, Expression } from '../where/condition-syntax.ts'
import {
  type Corrections,
  NEVER,
  pathsBeside,
  presence,
  selectsAbsence,
  type Term,
  termsOf,
} from '../where/condition-terms.ts'
import { filterOf, type LookAhead } from './look-ahead.ts'

export interface Mismatches {
  /** Those that are mistakes whatever they select. */
  readonly certain: readonly Mismatch[]
  /** Beside these, the conditions name a value of the right kind. They are mistakes if {@link meant} selects other records. */
  readonly doubtful: readonly Mismatch[]
  readonly meant: Corrections
  /** A filter that has seen records. */
  readonly probe: RecordFilter
}

/** The comparisons that have no question mark, and whose field has the kind of their value in no record that a filter has seen. */
export function mismatchesOf({ findings }: RecordFilter): Mismatch[] {
  return (findings?.mismatches() ?? []).filter(
    ({ isPartial, comparison }) => !isPartial && !comparison.path.isOptional,
  )
}

/** Reads beyond the early records only while a kind is in doubt. */
export async function findMismatches(
  conditions: readonly Condition[],
  records: LookAhead,
): Promise<Mismatches> {
  const expressions = conditions.map(({ expression }) => expression)
  const terms = expressions.flatMap((it) => termsOf(it))
  // A search that selects nothing sees all records.
  const probe = filterOf(
    [...expressions, NEVER],
    conditions.some(({ ignoreCase }) => ignoreCase),
  )
  const selecting = terms
    .filter((it) => selectsAbsence(it) && !it.comparison.path.isOptional)
    .map(({ comparison }) => comparison)
  const isDone = (): boolean =>
    mismatchesOf(probe).length === 0 && !selecting.some((it) => probe.findings?.lacksKind(it))
  await records.early(probe, { isDone: () => probe.findings?.hasAllKinds() === true && isDone() })
  if (!isDone()) await records.all(probe, { isDone })

  const all = mismatchesOf(probe)
  const misfits = new Set(all.flatMap(({ operands }) => operands))
  const fittingPaths = terms
    .map(({ comparison }) => comparison)
    .filter((it) => !isOrder(it))
    .filter((it) => operandsOf(it).some((each) => !misfits.has(each) && kindOfOperand(each)))
    .map(pathOf)
  const doubtful = all.filter((it) => isPlain(it) && fittingPaths.includes(pathOf(it.comparison)))
  const certain = []
  for (const mismatch of all.filter((it) => !doubtful.includes(it)))
    if (!(await isQuotedName(mismatch, terms, records))) certain.push(mismatch)
  const meant = new Map<Comparison, Expression>()
  for (const { comparison, operands, held } of doubtful) {
    // On numbers, `NOT IN (1, true)` does no harm, whereas `NOT IN (1, '2')` selects the 2.
    const part: Expression = {
      kind: 'in',
      path: comparison.path,
      operands: operands.flatMap((it) => counterpartsOf(it, held)),
    }
    const before = meant.get(comparison) ?? comparison
    meant.set(
      comparison,
      comparison.kind === '!='
        ? { kind: 'and', parts: [before, { kind: 'not', part }] }
        : { kind: 'or', parts: [before, part] },
    )
  }
  return { certain, doubtful, meant, probe }
}

function pathOf({ path }: Comparison): string {
  return JSON.stringify(path.names)
}

function isPlain({ comparison, kind }: Mismatch): boolean {
  return !isOrder(comparison) && (kind === 'boolean' || kind === 'number' || kind === 'text')
}

/** The quotes of `shipped < 'ordered'` say that the text is meant, and not the field. */
async function isQuotedName(
  { comparison, operands: [operand] }: Mismatch,
  terms: readonly Term[],
  { early }: LookAhead,
): Promise<boolean> {
  if (!isOrder(comparison) || operand?.isQuoted !== true) return false
  if (terms.some((it) => it.comparison === comparison && it.isNegated)) return false
  return (
    (await early(filterOf([presence(pathsBeside(comparison.path, [operand.text]))]))) !== undefined
  )
}

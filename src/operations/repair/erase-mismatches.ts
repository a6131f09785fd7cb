import { operandsOf } from '../../sources/read/where/comparison.ts'
import {
  isOrder,
  isTotal,
  kindOfOperand,
  type Mismatch,
} from '../../sources/read/where/condition-kinds.ts'
import { counterpartsOf } from '../../sources/read/where/condition-mismatch.ts'
import { isEquality, sparing, termsOf } from '../../sources/read/where/condition-slips.ts'
import type {
  Comparison,
  Condition,
  Expression,
} from '../../sources/read/where/condition-syntax.ts'
import { NO_FILTER, RecordFilter } from '../../sources/read/filter.ts'
import type { RecordSource } from '../../sources/read/record-source.ts'
import { hasMatch } from './erase-search.ts'

const NEVER: Condition = { expression: { kind: 'or', parts: [] }, ignoreCase: false }

/** Comparisons, each with an expression that selects the same except what it selects by mistake. */
export type Corrections = ReadonlyMap<Comparison, Expression>

/**
 * The comparisons that can select a record because their field has the kind of their value in no record of the sources.
 * @param filter has finished its search
 */
export async function mismatchCorrections(
  sources: readonly RecordSource[],
  filter: RecordFilter,
): Promise<Corrections> {
  if (correctionsOf(filter).size === 0) return new Map()
  // A search that selects nothing sees all records, including those that the other filters leave out.
  const whole = new RecordFilter({
    ...NO_FILTER,
    conditions: [...filter.options.conditions, NEVER],
  })
  await hasMatch(sources, { offsets: [], filter: whole })
  return correctionsOf(whole)
}

function correctionsOf(filter: RecordFilter): Corrections {
  const mismatches = filter.mismatches().filter(isTotal)
  const terms = filter.options.conditions
    .flatMap(({ expression }) => termsOf(expression))
    .filter((term) => !isEquality(term))
  const misfits = new Set(mismatches.flatMap(({ operands }) => operands))
  const fitting = terms
    .map(({ comparison }) => comparison)
    .filter(
      (it) =>
        !isOrder(it) && operandsOf(it).some((each) => !misfits.has(each) && kindOfOperand(each)),
    )
  const fittingPaths = new Set(fitting.map(pathOf))
  const corrections = new Map<Comparison, Expression>()
  for (const term of terms) {
    const { comparison } = term
    const own = mismatches.filter((it) => it.comparison === comparison)
    if (own.length === 0 || comparison.path.isOptional) continue
    const namesBothKinds = fittingPaths.has(pathOf(comparison)) && own.every(isPlainValue)
    corrections.set(
      comparison,
      sparing(term, namesBothKinds ? hasCounterpart(comparison, own) : hasValue(comparison)),
    )
  }
  return corrections
}

function pathOf({ path }: Comparison): string {
  return JSON.stringify(path.names)
}

function isPlainValue({ comparison, kind }: Mismatch): boolean {
  return !isOrder(comparison) && (kind === 'boolean' || kind === 'number' || kind === 'text')
}

/** On numbers, `NOT IN (1, true)` does no harm, whereas `NOT IN (1, '2')` selects the 2. */
function hasCounterpart({ path }: Comparison, mismatches: readonly Mismatch[]): Expression {
  const operands = mismatches.flatMap((it) =>
    it.operands.flatMap((each) => counterpartsOf(each, it.held)),
  )
  return { kind: 'in', path, operands }
}

function hasValue({ path }: Comparison): Expression {
  return { kind: 'not', part: { kind: 'null', path } }
}

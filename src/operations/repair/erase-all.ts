/** A selection that takes every record is often a mistake, but a script may mean it. */
import { InvalidArgumentError } from '../../base/errors.ts'
import {
  isAboutNull,
  nestedRemedy,
  selectsAbsence,
  sparing,
  termsOf,
  withComparisons,
} from '../../sources/read/where/condition-terms.ts'
import type {
  Comparison,
  Condition,
  Expression,
} from '../../sources/read/where/condition-syntax.ts'
import type { RecordFilter } from '../../sources/read/filter.ts'
import type { RecordSource } from '../../sources/read/record-source.ts'
import { filterOf } from '../../sources/read/mistaken-conditions/look-ahead.ts'
import { type EraseSelection, hasMatch, needsSearch } from './erase-search.ts'
import type { OffsetSet } from './offset-set.ts'

/** It holds for every value that is JSON. */
const ANY_JSON: Expression = { kind: 'and', parts: [] }

/**
 * A note if the filters select every record that they can be tried on; undefined otherwise.
 *
 * Throws InvalidArgumentError if they do so only because a condition compares a list or an object with a single value.
 * @param selected the offsets that each source loses
 */
export async function checkSelectingAll(
  selected: ReadonlyMap<RecordSource, OffsetSet>,
  selection: EraseSelection,
): Promise<string | undefined> {
  if (!needsSearch(selection)) return undefined
  const conditions = selection.filter?.options.conditions ?? []
  const sources = [...selected.keys()]
  const isSelected = (source: RecordSource, offset: bigint): boolean =>
    selected.get(source)?.covers(offset, offset) === true
  const leaves = (filter: RecordFilter | undefined): Promise<boolean> =>
    hasMatch(sources, { offsets: [], filter }, isSelected)
  const leavesAny = await leaves(undefined)
  if (leavesAny && (conditions.length === 0 || (await leaves(filterOf([ANY_JSON])))))
    return undefined
  await refuseNestedFields(sources, conditions)
  const subject = conditions.length === 0 ? 'the filters select' : '--where selects'
  return leavesAny
    ? `${subject} every record whose value is JSON, so only the others are left`
    : `${subject} every record, so none is left`
}

async function refuseNestedFields(
  sources: readonly RecordSource[],
  conditions: readonly Condition[],
): Promise<void> {
  const holds = (filter: RecordFilter): Promise<boolean> =>
    hasMatch(sources, { offsets: [], filter })
  // No single value equals a list, so these terms are true of one, as they are of an absent field.
  const terms = conditions
    .flatMap(({ expression }) => termsOf(expression))
    .filter((term) => selectsAbsence(term) && !isAboutNull(term.comparison))
  const withoutNested = new Map(
    terms.map((term) => [term.comparison, sparing(term, isNested(term.comparison))]),
  )
  for (const { expression, ignoreCase } of conditions) {
    const spared = not(withComparisons(expression, (each) => withoutNested.get(each) ?? each))
    for (const { comparison } of terms) {
      if (!(await holds(filterOf([spared, isNested(comparison)], ignoreCase)))) continue
      const path = comparison.path.text
      throw new InvalidArgumentError(
        `--where selects every record, so nothing was changed: ${path} is a list or an object, and --where does not look inside it`,
        {
          hint: `${nestedRemedy(path)}; if every record with that field is meant, write ${path} IS NOT NULL`,
        },
      )
    }
  }
}

/** The empty pattern matches each value that is neither null, nor a list or an object. */
function isNested({ path }: Comparison): Expression {
  return not({
    kind: 'or',
    parts: [
      { kind: 'null', path },
      { kind: '~', path, pattern: /(?:)/ },
    ],
  })
}

function not(part: Expression): Expression {
  return { kind: 'not', part }
}

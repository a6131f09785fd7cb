/**
 * Checks whether the filters of the `erase` command select every record. That is often a mistake,
 * but a script may mean it, so it is refused only if the cause is a known mistake.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import {
  ALWAYS,
  isAboutNull,
  nestedRemedy,
  selectsAbsence,
  sparing,
  termsOf,
  withComparisons,
} from '../../read/where/condition-terms.ts'
import type {
  FieldComparison,
  WhereCondition,
  Expression,
} from '../../read/where/condition-syntax.ts'
import type { PartitionSource } from '../../read/partition-source.ts'
import { conditionFilterOf, type Search } from '../../read/mistaken-conditions/proof-searches.ts'
import { type EraseSelection, needsSearch, searchOf } from './search.ts'
import type { OffsetSet } from '../repair/offset-set.ts'

/**
 * Returns a note for the user if the filters select every record to which they can be applied, and
 * otherwise undefined.
 *
 * Throws InvalidArgumentError if they do so only because a condition compares a list or an object
 * with a single value.
 * @param selected the offsets that would be erased from each partition
 */
export async function checkSelectingAll(
  selected: ReadonlyMap<PartitionSource, OffsetSet>,
  selection: EraseSelection,
): Promise<string | undefined> {
  if (!needsSearch(selection)) return undefined
  const conditions = selection.filter?.options.conditions ?? []
  const search = searchOf([...selected.keys()], { offsets: [] })
  const findUnselected = (parts: readonly Expression[]): ReturnType<Search> =>
    search(conditionFilterOf(parts), {
      accepts: ({ source, record: { offset } }) =>
        selected.get(source)?.covers(offset, offset) !== true,
    })
  const leavesAny = (await findUnselected([])) !== undefined
  // Some records stay. That still counts as selecting all if `--where` cannot be applied to any of
  // them: `ALWAYS` is a condition that matches every value that is JSON.
  if (leavesAny && (conditions.length === 0 || (await findUnselected([ALWAYS])))) return undefined
  await refuseNestedFields(search, conditions)
  const subject = conditions.length === 0 ? 'the filters select' : '--where selects'
  return leavesAny
    ? `${subject} every record whose value is JSON, so only the others are left`
    : `${subject} every record, so none is left`
}

/**
 * Throws InvalidArgumentError if a record is selected only because a field that a condition
 * compares with a single value is a list or an object.
 */
async function refuseNestedFields(
  search: Search,
  conditions: readonly WhereCondition[],
): Promise<void> {
  // A list or an object equals no single value. Terms such as `a != 1`, which are true of an absent
  // field, are therefore true of such a field too.
  const terms = conditions
    .flatMap(({ expression }) => termsOf(expression))
    .filter((term) => selectsAbsence(term) && !isAboutNull(term.comparison))
  // Each such term is rewritten so that it spares lists and objects. `spared` then matches the
  // records that the rewritten condition would leave.
  const withoutNested = new Map(
    terms.map((term) => [term.comparison, sparing(term, isNested(term.comparison))]),
  )
  for (const { expression, ignoreCase } of conditions) {
    const spared = not(
      withComparisons(expression, (it) => withoutNested.get(it.comparison) ?? it.comparison),
    )
    for (const { comparison } of terms) {
      if (!(await search(conditionFilterOf([spared, isNested(comparison)], ignoreCase)))) continue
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

/**
 * Returns an expression that is true if the compared field is a list or an object. It relies on the
 * empty pattern, which matches every value except null, lists and objects.
 */
function isNested({ path }: FieldComparison): Expression {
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

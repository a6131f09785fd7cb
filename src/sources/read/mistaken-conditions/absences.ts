/** Comparisons whose field or value occurs in no record. A search for either is no mistake by itself. */
import { isOrder } from '../where/condition-kinds.ts'
import {
  equalityOf,
  isAboutNull,
  presence,
  selectsAbsence,
  type Term,
} from '../where/condition-terms.ts'
import { filterOf, type LookAhead } from './look-ahead.ts'
import type { Suspect } from './suspect.ts'

const VALUE_COLUMN = /^(\$?\.)?value(?:\.|$|(?=\[))/
const RECORD_COLUMN = /^(?:(?:key|headers)(?=$|[.[])|(?:topic|partition|offset|timestamp)$)/

/** An export calls the field `status` of the value `value.status`, and has columns such as `key` that are no part of the value. */
export async function findColumnName(
  { comparison }: Term,
  { all, selected }: LookAhead,
): Promise<Suspect | undefined> {
  const { path } = comparison
  if (!VALUE_COLUMN.test(path.text) && !RECORD_COLUMN.test(path.text)) return undefined
  const [first = '', ...inside] = path.names
  if (await all(filterOf([presence([[first]])]))) return undefined
  if (first !== 'value') {
    return {
      comparison,
      cause: `--where sees only the value of a record, and no value has a field ${first}`,
      remedy:
        'flags such as --key, --header, --offset and --timestamp select by the rest of a record',
    }
  }
  if (!(await selected(filterOf([presence([inside])])))) return undefined
  const meant = inside.length === 0 ? '$' : path.text.replace(VALUE_COLUMN, '$1')
  return {
    comparison,
    cause: `no record has a field value, and a path of --where begins inside the value, so ${path.text} is written ${meant}`,
    remedy: [{ ...path, meant }],
    // Every record has a whole value, so that is no sign that `value` stands for it.
    ...(inside.length === 0 && { isRespelled: true }),
  }
}

/** With a mistyped name, `stauts != paid` selects every record. */
export async function findAbsentField(
  term: Term,
  { all }: LookAhead,
  { isErasing, exampleNames }: { readonly isErasing: boolean; readonly exampleNames: string },
): Promise<Suspect | undefined> {
  const { comparison } = term
  const { path } = comparison
  // `error IS NULL` asks for the absence, and is right to read everything if there were no errors.
  if (!selectsAbsence(term) || (comparison.kind === 'null' && !isErasing)) return undefined
  if (await all(filterOf([presence([path.names])]))) return undefined
  return {
    comparison,
    cause: `--where selects records that lack the field ${path.text}, but all of them lack it`,
    remedy: `correct the path, which begins inside the value${exampleNames}`,
  }
}

/** With a mistyped value, `status != piad` takes the records that it should spare. Ask only if all would be erased. */
export async function findAbsentValue(
  term: Term,
  ignoreCase: boolean,
  { all }: LookAhead,
): Promise<Suspect | undefined> {
  const { comparison } = term
  if (!selectsAbsence(term) || isOrder(comparison) || isAboutNull(comparison)) return undefined
  if (await all(filterOf([equalityOf(comparison)], ignoreCase))) return undefined
  return {
    comparison,
    cause: `--where excludes a value that ${comparison.path.text} has in no record, and selects every record`,
    remedy: 'correct the value',
  }
}

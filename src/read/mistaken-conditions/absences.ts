/**
 * Finds the comparisons of `--where` whose field or value occurs in no record, and that are
 * probably mistyped. Searching for something absent is no mistake by itself, so each function looks
 * for a further sign. It returns a `Suspect`, or undefined if there is no such sign.
 * read/mistaken-conditions/check.ts decides whether to refuse the condition.
 */
import { isDeepStrictEqual } from 'node:util'
import { JsonField } from '../../base/text/json-fields.ts'
import { quoteNonFinite } from '../../base/text/non-finite.ts'
import { NO_FILTER } from '../filter/record-filter.ts'
import { isOrder } from '../where/condition-kinds.ts'
import {
  ALWAYS,
  equalityOf,
  isAboutNull,
  presence,
  selectsAbsence,
  type Term,
} from '../where/condition-terms.ts'
import { conditionFilterOf, type ProofSearches, type Search } from './proof-searches.ts'
import type { Suspect } from './suspect.ts'

const PLAIN_NAME = /^[\p{L}\p{N}_]+$/u
/** Matches a path that begins with `value`, as the columns of an export do. */
const VALUE_COLUMN = /^(\$?\.)?value(?:\.|$|(?=\[))/
/**
 * The largest value that is parsed to look at its field names. A larger one would take too much of
 * the heap.
 */
const MAX_PARSED_BYTES = 1024 * 1024
/** Matches the columns of an export that are no part of the value. */
const RECORD_COLUMN = /^(?:(?:key|headers)(?=$|[.[])|(?:topic|partition|offset|timestamp)$)/

/**
 * Finds a field that the records have only in another letter case. If the header of a spreadsheet
 * has `Amount`, then `amount > 10` selects nothing.
 * @param terms the terms of all conditions, because `amount > 10 OR Amount > 10` deliberately names
 * each spelling
 */
export async function findOtherCase(
  { comparison }: Term,
  terms: readonly Term[],
  { all, early }: ProofSearches,
): Promise<Suspect | undefined> {
  const { path } = comparison
  if (await early(conditionFilterOf([presence([path.names])]))) return undefined
  const found = await early(conditionFilterOf([ALWAYS]), {
    accepts: ({ record }) => findSpelling(record.value, path.names) !== undefined,
  })
  const names = found && findSpelling(found.record.value, path.names)
  if (names === undefined || terms.some((it) => isDeepStrictEqual(it.comparison.path.names, names)))
    return undefined
  if (await all(conditionFilterOf([presence([path.names])]))) return undefined
  const meant = pathText(names)
  return {
    comparison,
    cause: `no record has the field ${path.text}, but some have ${meant}, and the letter case of a name counts`,
    remedy: [{ ...path, meant }],
  }
}

/**
 * Whether a record has the field of one of these terms in any letter case. Only the values that
 * contain such a name are parsed.
 */
export async function hasAnySpelling(terms: readonly Term[], search: Search): Promise<boolean> {
  const paths = terms.map(({ comparison }) => comparison.path.names)
  // The pattern matches only the word characters of a name, because JSON may have an escape in
  // place of any other.
  const patterns = paths
    .map((names) => names.findLast((name) => /\D/.test(name)) ?? '')
    .map((name) => `"${name.replaceAll(/\W+/g, '[^"]+')}"`)
  const valuePattern = new RegExp(patterns.join('|'), 'i')
  const found = await search(conditionFilterOf([], false, { ...NO_FILTER, valuePattern }), {
    accepts: ({ record }) => paths.some((names) => findSpelling(record.value, names)),
  })
  return found !== undefined
}

/**
 * Follows a path through a JSON value in any letter case, and returns its names as the value spells
 * them; undefined if the value lacks the field.
 */
function findSpelling(json: Buffer | null, names: readonly string[]): string[] | undefined {
  // The value may not be JSON: a condition sees the records of an internal topic decoded, whereas
  // these are their stored bytes.
  if (
    json === null ||
    json.length > MAX_PARSED_BYTES ||
    !new JsonField().read(json, 0, json.length)
  )
    return undefined
  let value: unknown = JSON.parse(quoteNonFinite(json).toString())
  const spelled: string[] = []
  for (const name of names) {
    if (typeof value !== 'object' || value === null) return undefined
    const lower = name.toLowerCase()
    const own = Object.hasOwn(value, name)
      ? name
      : Object.keys(value).find((it) => it.toLowerCase() === lower)
    if (own === undefined) return undefined
    spelled.push(own)
    value = (value as Record<string, unknown>)[own]
  }
  return spelled
}

function pathText(names: readonly string[]): string {
  const parts = names.map((name) =>
    /^\d+$/.test(name)
      ? `[${name}]`
      : PLAIN_NAME.test(name)
        ? `.${name}`
        : `[${JSON.stringify(name)}]`,
  )
  return parts.join('').replace(/^\./, '')
}

/**
 * Finds a path that is written like a column of an export. An export calls the value's field
 * `status` `value.status`, and has columns such as `key` that are no part of the value.
 */
export async function findColumnName(
  { comparison }: Term,
  { all, selected }: ProofSearches,
): Promise<Suspect | undefined> {
  const { path } = comparison
  if (!VALUE_COLUMN.test(path.text) && !RECORD_COLUMN.test(path.text)) return undefined
  const [first = '', ...inside] = path.names
  if (await all(conditionFilterOf([presence([[first]])]))) return undefined
  if (first !== 'value') {
    return {
      comparison,
      cause: `--where sees only the value of a record, and no value has a field ${first}`,
      remedy:
        'flags such as --key, --header, --offset and --timestamp select by the rest of a record',
    }
  }
  if (!(await selected(conditionFilterOf([presence([inside])])))) return undefined
  const meant = inside.length === 0 ? '$' : path.text.replace(VALUE_COLUMN, '$1')
  return {
    comparison,
    cause: `no record has a field value, and a path of --where begins inside the value, so ${path.text} is written ${meant}`,
    remedy: [{ ...path, meant }],
    // Every record has a whole value, so that is no sign that `value` was meant to stand for it.
    ...(inside.length === 0 && { isRespelled: true }),
  }
}

/**
 * Finds a term that selects the records without a field, although no record has that field. With a
 * mistyped name, `stauts != paid` selects every record.
 */
export async function findAbsentField(
  term: Term,
  { all }: ProofSearches,
  { isErasing, exampleNames }: { readonly isErasing: boolean; readonly exampleNames: string },
): Promise<Suspect | undefined> {
  const { comparison } = term
  const { path } = comparison
  // `error IS NULL` asks for the absence on purpose, and rightly reads everything if there were no
  // errors. Only `erase` is stopped by it.
  if (!selectsAbsence(term) || (comparison.kind === 'null' && !isErasing)) return undefined
  if (await all(conditionFilterOf([presence([path.names])]))) return undefined
  return {
    comparison,
    cause: `--where selects records that lack the field ${path.text}, but all of them lack it`,
    remedy: `correct the path, which begins inside the value${exampleNames}`,
  }
}

/**
 * Finds a term that excludes a value which no record has. With a mistyped value, `status != piad`
 * selects the records that it should spare. Call it only if `erase` would remove every record.
 */
export async function findAbsentValue(
  term: Term,
  ignoreCase: boolean,
  { all }: ProofSearches,
): Promise<Suspect | undefined> {
  const { comparison } = term
  if (!selectsAbsence(term) || isOrder(comparison) || isAboutNull(comparison)) return undefined
  if (await all(conditionFilterOf([equalityOf(comparison)], ignoreCase))) return undefined
  return {
    comparison,
    cause: `--where excludes a value that ${comparison.path.text} has in no record, and selects every record`,
    remedy: 'correct the value',
  }
}

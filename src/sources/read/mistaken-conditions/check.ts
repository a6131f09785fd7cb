import { InvalidArgumentError } from '../../../base/errors.ts'
import { shellQuoted } from '../../../base/text/shell-quoted.ts'
import { RecordFilter } from '../filter.ts'
import type { ConditionFindings } from '../where/condition-findings.ts'
import { mismatchCause, mismatchRemedy } from '../where/condition-mismatch.ts'
import type { Comparison, Condition, Expression, Written } from '../where/condition-syntax.ts'
import {
  type Corrections,
  presence,
  selectsAbsence,
  termsOf,
  withComparisons,
} from '../where/condition-terms.ts'
import { exclusionCorrections } from './exclusions.ts'
import { filterOf, type LookAhead, type Search } from './look-ahead.ts'
import { findMismatches } from './mismatches.ts'
import { type MistakenWord, mistakenWords } from './words.ts'

/** What `erase` has found with the filter. It takes a condition that selects everything for a mistake sooner than a read does. */
export interface Erasing {
  readonly selects: 'none' | 'some' | 'all'
  /** Searches the offsets and times that are to be erased. */
  readonly search: Search
}

/**
 * Throws InvalidArgumentError for conditions such as `stauts != paid`, `status != piad`, `shipped < ordered` and `id = '5'` on
 * numbers, which select what nobody meant. Its hint has the spelling that means them.
 *
 * @returns what the records that it has read show
 */
export async function refuseMistakes(
  filter: RecordFilter,
  records: LookAhead,
  erasing?: Erasing,
): Promise<ConditionFindings | undefined> {
  const { conditions } = filter.options
  await refuseBrokenGrammar(conditions, records)
  const differs = async (corrections: Corrections): Promise<boolean> =>
    corrections.size > 0 &&
    (await (erasing?.search ?? records.all)(differenceOf(filter, corrections))) !== undefined
  const absent = await absenceCorrections(conditions, records, erasing !== undefined)
  const words = await wordsOf(conditions, records, erasing?.selects === 'none')
  const { certain, doubtful, meant, probe } = await findMismatches(conditions, records)
  const excluding = await exclusionCorrections(conditions, records, erasing?.selects === 'all')

  const marked = new Set([...absent.keys(), ...excluding.keys()])
  for (const { comparison } of [...certain, ...doubtful]) marked.add(comparison)
  const onPurpose = conditions
    .map((it) => `--where ${shellQuoted(spelledOnPurpose(it, marked, words.get(it) ?? []))}`)
    .join(' ')
  const mistake = (cause: string, remedy: string): InvalidArgumentError =>
    new InvalidArgumentError(erasing ? `${cause}, so nothing was changed` : cause, {
      hint: `${remedy}, give ${onPurpose}`,
    })

  if (await differs(absent)) {
    throw mistake(
      `--where selects records that lack the field ${pathsText(absent)}, but all of them lack it`,
      `correct the path, which begins inside the value${probe.findings?.exampleNames() ?? ''}; if no record needs to have it`,
    )
  }
  const [word] = [...words.values()].flat()
  if (word !== undefined) throw mistake(word.cause, `${word.remedy}if the text is meant`)
  const mismatch = certain[0] ?? ((await differs(meant)) ? doubtful[0] : undefined)
  if (mismatch !== undefined) {
    const remedy = mismatchRemedy(mismatch) ?? 'correct the value'
    throw mistake(mismatchCause(mismatch), `${remedy}; if no record needs to have its kind`)
  }
  if (excluding.size > 0 && (await differs(new Map([...absent, ...excluding])))) {
    const what = erasing?.selects === 'all' ? 'every record' : 'records with a similar value'
    throw mistake(
      `--where excludes a value that ${pathsText(excluding)} has in no record, and selects ${what}`,
      'correct the value; if no record needs to have it',
    )
  }
  return probe.findings
}

/** Records that are yet to come may prove a condition right, so a reader that follows gets only notes. */
export async function noteMistakes(
  { options: { conditions } }: RecordFilter,
  records: LookAhead,
  onNote: (text: string) => void,
): Promise<void> {
  await refuseBrokenGrammar(conditions, records)
  for (const { cause } of [...(await wordsOf(conditions, records, false)).values()].flat())
    onNote(`${cause}; put it in quotes if the text is meant`)
}

async function refuseBrokenGrammar(
  conditions: readonly Condition[],
  records: LookAhead,
): Promise<void> {
  for (const { doubt, ignoreCase } of conditions)
    if (doubt && !(await records.all(filterOf([doubt.proof], ignoreCase)))) throw doubt.error
}

/** The comparisons that select records without their field, which no record has. Each is true of every record, so its opposite is false. */
async function absenceCorrections(
  conditions: readonly Condition[],
  records: LookAhead,
  isErasing: boolean,
): Promise<Corrections> {
  const corrections = new Map<Comparison, Expression>()
  for (const term of conditions.flatMap(({ expression }) => termsOf(expression))) {
    const { comparison } = term
    const { names, isOptional } = comparison.path
    // `error IS NULL` asks for the absence, and is right to read everything if there were no errors.
    if (isOptional || !selectsAbsence(term) || (comparison.kind === 'null' && !isErasing)) continue
    if (!(await records.all(filterOf([presence([names])]))))
      corrections.set(comparison, { kind: 'not', part: comparison })
  }
  return corrections
}

async function wordsOf(
  conditions: readonly Condition[],
  records: LookAhead,
  mayRepeat: boolean,
): Promise<ReadonlyMap<Condition, MistakenWord[]>> {
  const all = new Map<Condition, MistakenWord[]>()
  for (const condition of conditions) {
    const words = []
    for (const term of termsOf(condition.expression))
      words.push(...(await mistakenWords(term, condition.ignoreCase, records, mayRepeat)))
    all.set(condition, words)
  }
  return all
}

/** Selects the records that the filter selects either with the corrections or without them. */
function differenceOf({ options }: RecordFilter, corrections: Corrections): RecordFilter {
  const parts = options.conditions.map(({ expression }) => expression)
  const written: Expression = { kind: 'and', parts }
  const corrected = withComparisons(written, (it) => corrections.get(it) ?? it)
  const only = (one: Expression, other: Expression): Expression => ({
    kind: 'and',
    parts: [one, { kind: 'not', part: other }],
  })
  const condition: Condition = {
    expression: { kind: 'or', parts: [only(written, corrected), only(corrected, written)] },
    ignoreCase: options.conditions.some(({ ignoreCase }) => ignoreCase),
  }
  return new RecordFilter({ ...options, conditions: [condition] })
}

function pathsText(corrections: Corrections): string {
  return [...new Set([...corrections.keys()].map(({ path }) => path.text))].join(' or ')
}

/** The text of the condition with a question mark before each marked comparison, and with each word in quotes. */
function spelledOnPurpose(
  { text = '', expression }: Condition,
  marked: ReadonlySet<Comparison>,
  words: readonly Written[],
): string {
  const paths = termsOf(expression).flatMap(({ comparison: it }) => (marked.has(it) ? it.path : []))
  const edits = [
    ...paths.map((path) => ({ ...path, meant: `?${path.text}` })),
    ...words.map((word) => ({ ...word, meant: JSON.stringify(word.text) })),
  ]
  return edits
    .sort((a, b) => b.end - a.end)
    .reduce((all, it) => all.slice(0, it.end - it.text.length) + it.meant + all.slice(it.end), text)
}

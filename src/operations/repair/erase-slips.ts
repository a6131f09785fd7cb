import { InvalidArgumentError } from '../../base/errors.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import {
  type BareWord,
  bareWordsOf,
  bareWordText,
  equalityOf,
  isEquality,
  selectsAbsence,
  type Term,
  termsOf,
  withComparisons,
} from '../../sources/read/where/condition-slips.ts'
import type { Condition, Expression } from '../../sources/read/where/condition-syntax.ts'
import { NO_FILTER, RecordFilter } from '../../sources/read/filter.ts'
import type { RecordSource } from '../../sources/read/record-source.ts'
import { exclusionCorrections } from './erase-exclusions.ts'
import { type Corrections, mismatchCorrections } from './erase-mismatches.ts'
import { type EraseSelection, hasMatch, occursIn } from './erase-search.ts'

/** What the records show to be a probable mistake in one condition. */
interface Slips {
  readonly condition: Condition
  /** The terms that select records without their field, which no record has. */
  readonly absent: readonly Term[]
  /** The words that name a field, and are never the value of the field that they are compared with. */
  readonly words: readonly BareWord[]
}

/**
 * Throws InvalidArgumentError for conditions such as `stauts != paid`, `status != piad`, `shipped < ordered` and `id != '5'`, which
 * would erase what nobody meant. All records of all sources can prove a name, a word or a kind right, even those that the other filters leave out.
 */
export async function refuseSlips(
  sources: readonly RecordSource[],
  selection: EraseSelection,
  selects: 'none' | 'some' | 'all',
): Promise<void> {
  const { filter } = selection
  const { conditions = [] } = filter?.options ?? {}
  const hasMatches = selects !== 'none'
  const all: Slips[] = []
  for (const condition of conditions) all.push(await slipsOf(condition, sources, hasMatches))
  const mismatched: Corrections =
    hasMatches && filter ? await mismatchCorrections(sources, filter) : new Map()
  // Each of these terms is true of every record, so its opposite is false.
  const absent: Corrections = new Map(
    all
      .flatMap((it) => it.absent)
      .map(({ comparison }) => [comparison, { kind: 'not', part: comparison }]),
  )
  const both = new Map([...absent, ...mismatched])
  const excluding = await exclusionCorrections(
    sources,
    hasMatches ? conditions : [],
    selects === 'all',
  )
  const every = new Map([...both, ...excluding])
  const onPurpose = all
    .map((slips) => `--where ${shellQuoted(spelledOnPurpose(slips, every))}`)
    .join(' ')
  if (absent.size > 0 && (await hasMatch(sources, selectedByMistake(selection, absent)))) {
    throw new InvalidArgumentError(
      `--where selects records that lack the field ${pathsText(absent)}, but all of them lack it, so nothing was changed`,
      { hint: `correct the name, or if no record needs to have it, give ${onPurpose}` },
    )
  }
  const [word] = all.flatMap(({ words }) => words)
  if (word !== undefined) {
    throw new InvalidArgumentError(`${bareWordText(word)}, so nothing was changed`, {
      hint: `if the text is meant, give ${onPurpose}`,
    })
  }
  if (mismatched.size > 0 && (await hasMatch(sources, selectedByMistake(selection, both)))) {
    throw new InvalidArgumentError(
      `--where selects records only because ${pathsText(mismatched)} never has the kind of value that it is compared with, so nothing was changed`,
      { hint: `correct the value, or if no record needs to have its kind, give ${onPurpose}` },
    )
  }
  if (excluding.size > 0 && (await hasMatch(sources, selectedByMistake(selection, every)))) {
    const what = selects === 'all' ? 'every record' : 'records with a similar value'
    throw new InvalidArgumentError(
      `--where excludes a value that ${pathsText(excluding)} has in no record, and selects ${what}, so nothing was changed`,
      { hint: `correct the value, or if no record needs to have it, give ${onPurpose}` },
    )
  }
}

async function slipsOf(
  condition: Condition,
  sources: readonly RecordSource[],
  hasMatches: boolean,
): Promise<Slips> {
  const occurs = (it: Expression): Promise<boolean> => occursIn(sources, it, condition.ignoreCase)
  const absent: Term[] = []
  const words: BareWord[] = []
  for (const term of termsOf(condition.expression)) {
    const { comparison } = term
    const { names, isOptional } = comparison.path
    if (hasMatches && !isOptional && selectsAbsence(term) && !(await occurs(presence([names]))))
      absent.push(term)
    // The second run of a right erasure finds nothing, and the first may have removed each record that had the word.
    if (isEquality(term) || (!hasMatches && !sparesItsValue(term))) continue
    const bare = bareWordsOf(comparison)
    if (bare.length === 0 || (await occurs(equalityOf(comparison)))) continue
    for (const word of bare) if (await occurs(presence(word.paths))) words.push(word)
  }
  return { condition, absent, words }
}

/** Whether the condition selects no record whose field equals the value of this term. */
function sparesItsValue({ comparison: { kind }, isNegated, isRequired }: Term): boolean {
  return isRequired && isNegated !== (kind === '!=' || kind === '<' || kind === '>')
}

/** The expression that is true if a value has one of these fields, even as null. */
function presence(paths: BareWord['paths']): Expression {
  const parts = paths.flatMap((names): Expression[] => {
    const path = { names, text: '', end: 0, isOptional: true }
    return [
      { kind: 'not', part: { kind: 'null', path } },
      { kind: '=', path, operand: { text: 'null', isQuoted: false } },
    ]
  })
  return { kind: 'or', parts }
}

/** The selected records that would not be selected with these corrections. */
function selectedByMistake(selection: EraseSelection, corrections: Corrections): EraseSelection {
  const options = selection.filter?.options ?? NO_FILTER
  const parts = options.conditions.map(({ expression }) =>
    withComparisons(expression, (it) => corrections.get(it) ?? it),
  )
  const otherwiseSpared: Condition = {
    expression: { kind: 'not', part: { kind: 'and', parts } },
    ignoreCase: options.conditions.some(({ ignoreCase }) => ignoreCase),
  }
  const conditions = [...options.conditions, otherwiseSpared]
  return { ...selection, filter: new RecordFilter({ ...options, conditions }) }
}

function pathsText(corrections: Corrections): string {
  return [...new Set([...corrections.keys()].map(({ path }) => path.text))].join(' or ')
}

/** The text of the condition with a question mark before each corrected comparison, and with each word in quotes. */
function spelledOnPurpose(
  { condition: { text = '', expression }, words }: Slips,
  corrections: Corrections,
): string {
  const marked = termsOf(expression).filter(({ comparison }) => corrections.has(comparison))
  const edits = [
    ...marked.map(({ comparison: { path } }) => ({ ...path, meant: `?${path.text}` })),
    ...words.map((word) => ({ ...word, meant: JSON.stringify(word.text) })),
  ]
  return edits
    .sort((a, b) => b.end - a.end)
    .reduce((all, it) => all.slice(0, it.end - it.text.length) + it.meant + all.slice(it.end), text)
}

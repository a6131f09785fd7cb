/**
 * Checks the conditions of `--where` against the records for likely mistakes, such as a mistyped
 * field name, before they silently select the wrong records. The other files of this directory each
 * find one kind of `Suspect`: a comparison that no record supports.
 *
 * A condition is refused only if no record of the logs supports it, and if the selection depends on
 * that. A condition that is right for a log is therefore right for each part of it. A path that
 * begins with `?` is never checked.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { RecordFilter } from '../filter/record-filter.ts'
import type { ConditionFindings } from '../where/condition-findings.ts'
import { type WhereCondition, type Expression, parseCondition } from '../where/condition-syntax.ts'
import { ALWAYS, NEVER, type Term, termsOf, withComparisons } from '../where/condition-terms.ts'
import { findAbsentField, findAbsentValue, findColumnName, findOtherCase } from './absences.ts'
import { conditionFilterOf, type ProofSearches } from './proof-searches.ts'
import { findMismatches } from './mismatches.ts'
import type { Suspect } from './suspect.ts'
import { findOtherMeaning, findSecondField } from './words.ts'

/**
 * The facts that `erase` has found with the filter. Its checks are stricter, because it removes the
 * records.
 */
export interface EraseFacts {
  readonly selectsAll: boolean
  /**
   * Whether the records are those of one topic among several. The meaning of the conditions' words
   * has then been checked on all topics together, and is not checked again.
   */
  readonly isPart?: boolean
}

/**
 * Throws InvalidArgumentError for conditions such as `stauts != paid`, `shipped < ordered`, and `id
 * = '5'` on numbers. It reads outside the selected range only where it would otherwise throw.
 *
 * @returns the findings from the records that it has read in the selected range
 */
export async function refuseMistakes(
  filter: RecordFilter,
  records: ProofSearches,
  erasing?: EraseFacts,
): Promise<ConditionFindings | undefined> {
  const { all, selected } = records
  const { conditions } = filter.options
  // The probe has the conditions but selects nothing, so that a search with it sees all records and
  // collects their findings.
  const parts = [...conditions.map(({ expression }) => expression), NEVER]
  const newProbe = (): RecordFilter => conditionFilterOf(parts, ignoresCase(conditions))
  const probe = newProbe()
  // The first check takes the selected range for the whole logs. Only a mistake that it finds is
  // checked again on the whole logs, whose other records may support the condition.
  const mistakeInRange = await findMistake(filter, probe, { ...records, all: selected }, erasing)
  const error =
    mistakeInRange &&
    (all === selected ? mistakeInRange : await findMistake(filter, newProbe(), records, erasing))
  if (error) throw error
  // The check has cleared the fields, so the search need not note them as missing. It may not see
  // them itself: a resumed export searches less than the range.
  if (mistakeInRange || probe.findings?.hasAllFields()) filter.findings?.excuseMissing()
  return probe.findings
}

/**
 * Checks the conditions for a read that follows the log. Records that are yet to come may prove a
 * condition right, so doubtful words cause only notes. Broken grammar still throws.
 */
export async function noteMistakes(
  { options: { conditions } }: RecordFilter,
  records: ProofSearches,
  onNote: (text: string) => void,
): Promise<void> {
  const error = await findBrokenGrammar(conditions, records)
  if (error) throw error
  for (const { cause } of await findWords(conditions, records))
    onNote(`${cause}; put it in quotes if the text is meant`)
}

/**
 * Returns the error for the first suspect on which the selection depends; undefined if there is
 * none.
 */
async function findMistake(
  { options }: RecordFilter,
  probe: RecordFilter,
  records: ProofSearches,
  erasing: EraseFacts | undefined,
): Promise<InvalidArgumentError | undefined> {
  const { conditions } = options
  const broken = erasing?.isPart === true ? undefined : await findBrokenGrammar(conditions, records)
  if (broken) return broken
  const suspects = await findSuspects(conditions, probe, records, erasing)
  const ignoreCase = ignoresCase(conditions)
  // Returns whether some record in the selected range meets exactly one of two expressions.
  const differ = async (one: Expression, other: Expression): Promise<boolean> => {
    const parts = [
      conjunctionOf(one, { kind: 'not', part: other }),
      conjunctionOf(other, { kind: 'not', part: one }),
    ]
    return (
      (await records.selected(conditionFilterOf([{ kind: 'or', parts }], ignoreCase, options))) !==
      undefined
    )
  }
  const written = conjunctionOf(...conditions.map(({ expression }) => expression))

  // A suspect with only one other possible meaning is refused if that meaning selects other
  // records.
  const respelled = suspects.filter(({ isRespelled }) => isRespelled)
  if (respelled[0] !== undefined) {
    const texts = edited(conditions, respelled)
    const meant = texts.map((it) => parseCondition(it, { ignoreCase }).expression)
    if (await differ(written, conjunctionOf(...meant))) return errorOf(respelled[0], texts, erasing)
  }
  const others = suspects.filter(({ isRespelled }) => !isRespelled)
  if (others[0] === undefined) return undefined
  // The other suspects are refused if the selection changes between taking all their terms for true
  // and taking them for false.
  const assuming = (holds: boolean): Expression =>
    withComparisons(written, ({ comparison, isNegated }) => {
      if (!others.some((it) => it.comparison === comparison)) return comparison
      return holds === isNegated ? NEVER : ALWAYS
    })
  if (!(await differ(assuming(true), assuming(false)))) return undefined
  return errorOf(others[0], edited(conditions, others), erasing)
}

/**
 * Returns the syntax error of a condition that was read as one comparison with a long text, unless
 * a record has that text.
 */
async function findBrokenGrammar(
  conditions: readonly WhereCondition[],
  records: ProofSearches,
): Promise<InvalidArgumentError | undefined> {
  for (const { doubt, ignoreCase } of conditions)
    if (doubt && !(await records.all(conditionFilterOf([doubt.proof], ignoreCase))))
      return doubt.error
  return undefined
}

/** Returns all suspect comparisons, with those first whose causes explain the most. */
async function findSuspects(
  conditions: readonly WhereCondition[],
  probe: RecordFilter,
  records: ProofSearches,
  erasing: EraseFacts | undefined,
): Promise<Suspect[]> {
  const terms = checkedTerms(conditions)
  const mismatches = await findMismatches(terms, probe, records)
  const facts = {
    isErasing: erasing !== undefined,
    exampleNames: probe.findings?.exampleNames() ?? '',
  }
  const all: (Suspect | undefined)[] = []
  const isWhole = erasing?.isPart !== true
  const lacksFields = probe.findings?.hasAllFields() === false
  for (const term of terms) {
    const inOtherCase = lacksFields ? await findOtherCase(term, terms, records) : undefined
    all.push(inOtherCase ?? (isWhole ? await findColumnName(term, records) : undefined))
  }
  for (const term of terms) all.push(await findAbsentField(term, records, facts))
  if (isWhole) all.push(...(await findWords(conditions, records)))
  all.push(...mismatches)
  if (erasing?.selectsAll === true)
    for (const term of terms)
      all.push(await findAbsentValue(term, ignoresCase(conditions), records))
  return all.filter((it) => it !== undefined)
}

/** Returns the suspects among the unquoted values (read/mistaken-conditions/words.ts). */
async function findWords(
  conditions: readonly WhereCondition[],
  records: ProofSearches,
): Promise<Suspect[]> {
  const ignoreCase = ignoresCase(conditions)
  const words: Suspect[] = []
  for (const { comparison } of checkedTerms(conditions)) {
    const word =
      (await findOtherMeaning(comparison, ignoreCase, records)) ??
      (await findSecondField(comparison, ignoreCase, records))
    if (word !== undefined) words.push(word)
  }
  return words
}

function errorOf(
  { comparison, cause, remedy }: Suspect,
  texts: readonly string[],
  erasing: EraseFacts | undefined,
): InvalidArgumentError {
  const flags = texts.map((text) => `--where ${shellQuoted(text)}`).join(' ')
  return new InvalidArgumentError(erasing ? `${cause}, so nothing was changed` : cause, {
    hint: `${typeof remedy === 'string' ? remedy : `give ${flags}`}; to keep the condition as it is, write ?${comparison.path.text}`,
  })
}

/** Returns the texts of the conditions with the corrections of these suspects applied. */
function edited(conditions: readonly WhereCondition[], suspects: readonly Suspect[]): string[] {
  return conditions.map(({ text = '', expression }) => {
    const own = new Set(termsOf(expression).map(({ comparison }) => comparison))
    return suspects
      .flatMap(({ comparison, remedy }) =>
        own.has(comparison) && typeof remedy !== 'string' ? remedy : [],
      )
      .sort((a, b) => b.start - a.start)
      .reduce((all, { start, end, meant }) => all.slice(0, start) + meant + all.slice(end), text)
  })
}

/** Returns the terms of the conditions, without those whose path begins with `?`. */
export function checkedTerms(conditions: readonly WhereCondition[]): Term[] {
  return conditions
    .flatMap(({ expression }) => termsOf(expression))
    .filter(({ comparison }) => !comparison.path.isOptional)
}

function ignoresCase(conditions: readonly WhereCondition[]): boolean {
  return conditions.some(({ ignoreCase }) => ignoreCase)
}

function conjunctionOf(...parts: Expression[]): Expression {
  return { kind: 'and', parts }
}

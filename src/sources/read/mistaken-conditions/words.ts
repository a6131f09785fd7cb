/** A value without quotes is a text, although it may have been meant as a second field, a list or a pattern in slashes. */
import { JsonField } from '../../../base/text/json-fields.ts'
import { slashesText } from '../pattern.ts'
import { isOnlyText, operandsOf } from '../where/comparison.ts'
import type { Comparison, Expression, Written } from '../where/condition-syntax.ts'
import {
  equalityOf,
  isEquality,
  MAX_WORDS,
  pathsBeside,
  presence,
  type Term,
} from '../where/condition-terms.ts'
import { filterOf, type LookAhead } from './look-ahead.ts'

/** A text that was probably meant as something else. */
export interface MistakenWord extends Written {
  readonly cause: string
  /** The beginning of the hint. */
  readonly remedy: string
}

/**
 * The words of a term that look like something else, and that its field has in no record.
 * @param mayRepeat an erasure has found nothing, as it does after a first run that removed each record with the word
 */
export async function mistakenWords(
  term: Term,
  ignoreCase: boolean,
  records: LookAhead,
  mayRepeat: boolean,
): Promise<MistakenWord[]> {
  const { comparison } = term
  const isAbsent = async (it: Expression): Promise<boolean> =>
    !(await records.all(filterOf([it], ignoreCase)))
  if (comparison.kind === '~') {
    const { inSlashes, path } = comparison
    if (inSlashes === undefined) return []
    const meant = filterOf([{ kind: '~', path, pattern: inSlashes.pattern }])
    const isMistaken = (await isAbsent(comparison)) && (await records.all(meant))
    return isMistaken ? [{ ...inSlashes, cause: slashesText(inSlashes.text), remedy: '' }] : []
  }
  const words: MistakenWord[] = []
  const mayBeGone = mayRepeat && !isEquality(term) && !sparesItsValue(term)
  for (const operand of operandsOf(comparison).slice(0, MAX_WORDS)) {
    const { text, doubtful, asPath } = operand
    if (doubtful && (await isAbsent({ kind: '=', path: comparison.path, operand }))) {
      const cause = `--where takes "${text}" for one text, which ${comparison.path.text} has in no record`
      words.push({
        ...doubtful,
        cause,
        remedy: 'IN (a, b) takes a list, and ~ a regular expression; ',
      })
    } else if (
      asPath &&
      !mayBeGone &&
      isOnlyText(operand) &&
      (await namesField(term, asPath, records))
    ) {
      const cause = `--where takes ${text} for a text and not for a field, because it cannot compare two fields`
      if (await isAbsent(equalityOf(comparison))) words.push({ ...asPath, cause, remedy: '' })
    }
  }
  return words
}

/** Whether the condition selects no record whose field equals the value of this term. */
function sparesItsValue({ comparison: { kind }, isNegated, isRequired }: Term): boolean {
  return isRequired && isNegated !== (kind === '!=' || kind === '<' || kind === '>')
}

async function namesField(
  term: Term,
  word: Comparison['path'],
  { early }: LookAhead,
): Promise<boolean> {
  // `$.cost` is a path even if it is mistyped.
  if (/^\$[.[]/.test(word.text)) return true
  const { path } = term.comparison
  const paths = pathsBeside(path, word.names)
  if (!isEquality(term)) return (await early(filterOf([presence(paths)]))) !== undefined
  // `status = paid` rightly selects nothing beside a field `paid`, unless a record has the same value in both.
  const root = new JsonField()
  const field = root.fieldAt(path.names)
  const others = paths.map((names) => root.fieldAt(names)).filter((it) => it !== field)
  const found = await early(filterOf([presence(paths)]), {
    accepts: ({ record: { value } }) =>
      value !== null &&
      root.read(value, 0, value.length) &&
      (field.kind === 'string' || field.kind === 'number') &&
      others.some((it) => it.kind === field.kind && it.text() === field.text()),
  })
  return found !== undefined
}

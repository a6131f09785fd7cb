/** A condition such as `status != piad` excludes no record, and so selects those that it was meant to spare. */
import { operandsOf } from '../where/comparison.ts'
import { isOrder } from '../where/condition-kinds.ts'
import type { Comparison, Condition, Expression } from '../where/condition-syntax.ts'
import {
  type Corrections,
  equalityOf,
  isAboutNull,
  MAX_WORDS,
  selectsAbsence,
  sparing,
  termsOf,
} from '../where/condition-terms.ts'
import { filterOf, type LookAhead } from './look-ahead.ts'

/** Short codes and ids differ by one character on purpose. */
const WORD = /^[\p{L}_ -]{4,40}$/u

/**
 * The comparisons that exclude a value which no record has. That alone is common, as in `id = 7 AND status != held`. So it
 * counts only if every record would be erased, or if a record has a word that differs from the value by a typing error.
 */
export async function exclusionCorrections(
  conditions: readonly Condition[],
  records: LookAhead,
  erasesAll: boolean,
): Promise<Corrections> {
  const corrections = new Map<Comparison, Expression>()
  for (const { expression, ignoreCase } of conditions) {
    const occurs = async (it: Expression): Promise<boolean> =>
      (await records.all(filterOf([it], ignoreCase))) !== undefined
    for (const term of termsOf(expression).filter(selectsAbsence)) {
      const { comparison } = term
      const { path } = comparison
      if (path.isOptional || isOrder(comparison) || isAboutNull(comparison)) continue
      if (erasesAll && !(await occurs(equalityOf(comparison)))) {
        corrections.set(comparison, { kind: 'not', part: comparison })
        continue
      }
      const meant: Expression[] = []
      const words = operandsOf(comparison).filter(({ text }) => WORD.test(text))
      for (const operand of words.slice(0, MAX_WORDS)) {
        const similar: Expression = { kind: '~', path, pattern: similarTo(operand.text) }
        if (!(await records.early(filterOf([similar])))) continue
        if (!(await occurs({ kind: '=', path, operand }))) meant.push(similar)
      }
      if (meant.length > 0) corrections.set(comparison, sparing(term, { kind: 'or', parts: meant }))
    }
  }
  return corrections
}

/** Matches the word in any letter case, with one letter added, dropped or replaced, or with two neighbours swapped. */
function similarTo(word: string): RegExp {
  const letters = [...word]
  const variants = letters.flatMap((letter, at) => {
    const [before, [next = '', ...rest]] = [letters.slice(0, at).join(''), letters.slice(at + 1)]
    const changes = [`\\p{L}?${next}`, `\\p{L}${letter}${next}`, next + letter]
    return changes.map((change) => before + change + rest.join(''))
  })
  return new RegExp(`^(?:${variants.join('|')}|${word}\\p{L})$`, 'iu')
}

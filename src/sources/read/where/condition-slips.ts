import { isOnlyText } from './comparison.ts'
import type { Comparison, Expression } from './condition-syntax.ts'

/** Each word that is looked for slows a search, and a list may have thousands. */
export const MAX_WORDS = 8

/** A comparison with its part in the whole condition. */
export interface Term {
  readonly comparison: Comparison
  /** It stands under an odd number of NOTs. */
  readonly isNegated: boolean
  /** The whole condition is false if this term is. */
  readonly isRequired: boolean
}

/** A value without quotes that may have been meant as a second field, as in `shipped < ordered`. */
export interface BareWord {
  readonly text: string
  /** Where it ends in the text of the condition. */
  readonly end: number
  /** A value that has one of these paths shows that the word is a path too. */
  readonly paths: readonly (readonly string[])[]
}

export function termsOf(expression: Expression, isNegated = false, isRequired = true): Term[] {
  if ('path' in expression) return [{ comparison: expression, isNegated, isRequired }]
  if (expression.kind === 'not') return termsOf(expression.part, !isNegated, isRequired)
  const needsAll = (expression.kind === 'and') !== isNegated
  return expression.parts.flatMap((part) => termsOf(part, isNegated, isRequired && needsAll))
}

/** The expression with something else in the place of each comparison. */
export function withComparisons(
  expression: Expression,
  replace: (comparison: Comparison) => Expression,
): Expression {
  if ('path' in expression) return replace(expression)
  return 'part' in expression
    ? { ...expression, part: withComparisons(expression.part, replace) }
    : { ...expression, parts: expression.parts.map((part) => withComparisons(part, replace)) }
}

/** What takes the place of the comparison, so that the term is false for each value that meets `spared`. */
export function sparing({ comparison, isNegated }: Term, spared: Expression): Expression {
  return isNegated
    ? { kind: 'or', parts: [comparison, spared] }
    : { kind: 'and', parts: [comparison, { kind: 'not', part: spared }] }
}

/** Whether a record that lacks the field meets the term. With a mistyped name, all records do. */
export function selectsAbsence({ comparison: { kind }, isNegated }: Term): boolean {
  return isNegated !== (kind === 'null' || kind === '!=')
}

export function isAboutNull(comparison: Comparison): boolean {
  if (!('operand' in comparison)) return comparison.kind === 'null'
  return !comparison.operand.isQuoted && comparison.operand.text.toLowerCase() === 'null'
}

/** Whether the term selects only what equals its values, so that a wrong value selects nothing. */
export function isEquality({ comparison: { kind }, isNegated }: Term): boolean {
  return isNegated ? kind === '!=' : kind === '=' || kind === 'in'
}

/** The comparison that is true if the field has one of the values with which this one compares it. */
export function equalityOf(comparison: Comparison): Comparison {
  return 'operand' in comparison ? { ...comparison, kind: '=' } : comparison
}

export function bareWordsOf(comparison: Comparison): BareWord[] {
  if (comparison.kind === 'null' || comparison.kind === '~') return []
  const operands = comparison.kind === 'in' ? comparison.operands : [comparison.operand]
  const parent = comparison.path.names.slice(0, -1)
  return operands.slice(0, MAX_WORDS).flatMap((operand) => {
    if (operand.asPath === undefined || !isOnlyText(operand)) return []
    const { text, end, names } = operand.asPath
    // `$.cost` is a path even if it is mistyped, and every value has the empty path.
    if (/^\$[.[]/.test(text)) return { text, end, paths: [[]] }
    return { text, end, paths: parent.length === 0 ? [names] : [names, [...parent, ...names]] }
  })
}

export function bareWordText({ text }: BareWord): string {
  return `--where takes ${text} for a text and not for a field, because it cannot compare two fields`
}

export function nestedRemedy(path: string): string {
  return `name one part, as in ${path}[0] or ${path}.id, or search the whole value with --value-regex`
}

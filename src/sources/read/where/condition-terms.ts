import type { Comparison, Expression } from './condition-syntax.ts'

/** Each word that is looked for slows a search, and a list may have thousands. */
export const MAX_WORDS = 8

/** It holds for every value that is JSON. */
export const ALWAYS: Expression = { kind: 'and', parts: [] }
export const NEVER: Expression = { kind: 'or', parts: [] }

/** A comparison with its part in the whole condition. */
export interface Term {
  readonly comparison: Comparison
  /** It stands under an odd number of NOTs. */
  readonly isNegated: boolean
  /** The whole condition is false if this term is. */
  readonly isRequired: boolean
}

/** Comparisons, each with the expression that was probably meant. */
export type Corrections = ReadonlyMap<Comparison, Expression>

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

/** The paths that a second field may have: from the top of the value, or from the object that has the first. */
export function pathsBeside(
  first: Comparison['path'],
  names: readonly string[],
): (readonly string[])[] {
  const parent = first.names.slice(0, -1)
  return parent.length === 0 ? [names] : [names, [...parent, ...names]]
}

/** The expression that is true if a value has one of these fields, even as null. */
export function presence(paths: readonly (readonly string[])[]): Expression {
  const parts = paths.flatMap((names): Expression[] => {
    const path = { names, text: '', end: 0, isOptional: true }
    return [
      { kind: 'not', part: { kind: 'null', path } },
      { kind: '=', path, operand: { text: 'null', isQuoted: false } },
    ]
  })
  return { kind: 'or', parts }
}

export function nestedRemedy(path: string): string {
  return `name one part, as in ${path}[0] or ${path}.id, or search the whole value with --value-regex`
}

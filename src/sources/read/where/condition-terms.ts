import type { Comparison, Expression } from './condition-syntax.ts'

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

export function termsOf(expression: Expression, isNegated = false, isRequired = true): Term[] {
  if ('path' in expression) return [{ comparison: expression, isNegated, isRequired }]
  if (expression.kind === 'not') return termsOf(expression.part, !isNegated, isRequired)
  const needsAll = (expression.kind === 'and') !== isNegated
  return expression.parts.flatMap((part) => termsOf(part, isNegated, isRequired && needsAll))
}

/** The expression with something else in the place of each comparison. */
export function withComparisons(
  expression: Expression,
  replace: (term: Pick<Term, 'comparison' | 'isNegated'>) => Expression,
  isNegated = false,
): Expression {
  if ('path' in expression) return replace({ comparison: expression, isNegated })
  return 'part' in expression
    ? { ...expression, part: withComparisons(expression.part, replace, !isNegated) }
    : {
        ...expression,
        parts: expression.parts.map((part) => withComparisons(part, replace, isNegated)),
      }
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

/** The expression that is true if a value has one of these fields, even as null. */
export function presence(paths: readonly (readonly string[])[]): Expression {
  const parts = paths.flatMap((names): Expression[] => {
    const path = { names, text: '', start: 0, end: 0, isOptional: true }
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

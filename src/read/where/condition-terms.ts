/**
 * Helpers that take the parsed conditions of `--where` apart and build new ones, for the checks
 * that look for mistakes in them, and for `erase`. A term is one comparison in its place in the
 * whole condition.
 */
import type { FieldComparison, Expression } from './condition-syntax.ts'

/** The expression that is true for every value that is JSON. */
export const ALWAYS: Expression = { kind: 'and', parts: [] }
export const NEVER: Expression = { kind: 'or', parts: [] }

/** A comparison with its role in the whole condition. */
export interface Term {
  readonly comparison: FieldComparison
  /** Whether the comparison stands under an odd number of NOTs. */
  readonly isNegated: boolean
  /** Whether the whole condition is false if this term is. */
  readonly isRequired: boolean
}

export function termsOf(expression: Expression, isNegated = false, isRequired = true): Term[] {
  if ('path' in expression) return [{ comparison: expression, isNegated, isRequired }]
  if (expression.kind === 'not') return termsOf(expression.part, !isNegated, isRequired)
  const needsAll = (expression.kind === 'and') !== isNegated
  return expression.parts.flatMap((part) => termsOf(part, isNegated, isRequired && needsAll))
}

/** Returns the expression with each comparison replaced by the result of `replace`. */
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

/**
 * Returns a replacement for a term's comparison, with which the term is also false for each value
 * that meets `spared`.
 */
export function sparing({ comparison, isNegated }: Term, spared: Expression): Expression {
  return isNegated
    ? { kind: 'or', parts: [comparison, spared] }
    : { kind: 'and', parts: [comparison, { kind: 'not', part: spared }] }
}

/**
 * Whether a record that lacks the field meets the term. With a mistyped name, all records then do.
 */
export function selectsAbsence({ comparison: { kind }, isNegated }: Term): boolean {
  return isNegated !== (kind === 'null' || kind === '!=')
}

export function isAboutNull(comparison: FieldComparison): boolean {
  if (!('operand' in comparison)) return comparison.kind === 'null'
  return !comparison.operand.isQuoted && comparison.operand.text.toLowerCase() === 'null'
}

/**
 * Whether the term selects only the records whose field equals one of its operands, so that a wrong
 * operand selects nothing.
 */
export function isEquality({ comparison: { kind }, isNegated }: Term): boolean {
  return isNegated ? kind === '!=' : kind === '=' || kind === 'in'
}

/** Returns the comparison that is true if the field equals one of this comparison's operands. */
export function equalityOf(comparison: FieldComparison): FieldComparison {
  return 'operand' in comparison ? { ...comparison, kind: '=' } : comparison
}

/** Returns the expression that is true if a value has one of these fields, even as null. */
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

/** Returns the advice for a comparison whose field is a list or an object. */
export function nestedRemedy(path: string): string {
  return `name one part, as in ${path}[0] or ${path}.id, or search the whole value with --value-regex`
}

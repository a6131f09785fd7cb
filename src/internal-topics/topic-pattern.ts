import { RE2JS, RE2JSSyntaxException } from 're2js'
import { InvalidArgumentError } from '../base/errors.ts'
import { isTooLarge } from '../base/text/pattern-size.ts'

/** Chooses among the names of topics. */
export type TopicPattern = (names: ReadonlySet<string>) => string[]

/**
 * A topic of exactly this name goes before those whose whole names match it as an expression.
 * @throws InvalidArgumentError for an invalid expression
 */
export function topicPattern(wanted: string): TopicPattern {
  const invalid = (fault: string): InvalidArgumentError =>
    new InvalidArgumentError(`"${wanted}" is not a regular expression: ${fault}`)
  if (isTooLarge(wanted)) throw invalid('it is too large')
  try {
    const pattern = RE2JS.compile(wanted)
    return (names) =>
      names.has(wanted) ? [wanted] : [...names].filter((name) => pattern.matches(name))
  } catch (error) {
    throw error instanceof RE2JSSyntaxException ? invalid(error.getDescription()) : error
  }
}

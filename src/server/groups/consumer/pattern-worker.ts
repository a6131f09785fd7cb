/**
 * The worker thread in which server/groups/consumer/topic-patterns.ts matches consumers' regular
 * expressions against topic names. `re2js` has RE2's syntax, and needs time proportional to the
 * sizes of the text and the expression. That can still be minutes if an expression has a few
 * hundred repetitions such as `{1000}`.
 */
import { parentPort } from 'node:worker_threads'
import { RE2JS, RE2JSSyntaxException } from 're2js'
import { messageOf } from '../../../base/platform/system-errors.ts'

/**
 * A request to validate expressions, and to find the topics whose whole name each of them matches.
 */
export interface MatchRequest {
  /** The expressions. Null stands for one that is too large to compile. */
  readonly patterns: readonly (string | null)[]
  readonly topics: readonly string[]
  readonly matchLimits: MatchLimits
}

/**
 * The limits for the number and the total name length of the topics that all expressions match
 * together.
 */
export interface MatchLimits {
  readonly topics: number
  readonly chars: number
  /**
   * The limits for each expression by itself. The first expression that matches any topic is
   * subject only to these.
   */
  readonly perPattern?: { readonly topics: number; readonly chars: number }
}

/**
 * A message to the worker. The topics of a request arrive in several messages, of which the last
 * also carries the patterns and limits.
 */
interface Message {
  readonly someTopics: readonly string[]
  readonly patterns?: MatchRequest['patterns']
  readonly matchLimits: MatchLimits
}

/**
 * The result for one expression: the reason why it is invalid, the indexes of the topics that it
 * matches, or null if those exceed the limits.
 */
export type WorkerResult = string | readonly number[] | null

/**
 * A prefix that adds an alternative which never matches, so that the expression does not begin with
 * `^`. For one that does, `re2js` copies a character class for each repetition, outside the heap: 5
 * MB for `\pL{1000}`.
 */
const NEVER_MATCHING_PREFIX = String.raw`\b\B|`

function answer({ patterns, topics, matchLimits }: MatchRequest): WorkerResult[] {
  const { perPattern = { topics: Infinity, chars: Infinity } } = matchLimits
  const indexes = [...topics.keys()]
  let [count, chars] = [0, 0]
  let isFull = false
  return patterns.map((pattern) => {
    if (isFull) return null
    if (pattern === null) return 'it is too large'
    try {
      const compiled = RE2JS.compile(
        pattern.includes('{') ? NEVER_MATCHING_PREFIX + pattern : pattern,
      )
      const matched = indexes.filter((i) => compiled.matches(topics[i] ?? ''))
      const ownChars = matched.reduce((sum, i) => sum + (topics[i] ?? '').length, 0)
      if (matched.length > perPattern.topics || ownChars > perPattern.chars) return null
      const isFirst = count === 0
      count += matched.length
      chars += ownChars
      isFull =
        !isFirst && matched.length > 0 && (count > matchLimits.topics || chars > matchLimits.chars)
      return isFull ? null : matched
    } catch (error) {
      return error instanceof RE2JSSyntaxException ? error.getDescription() : messageOf(error)
    }
  })
}

const received: string[] = []
parentPort?.postMessage('ready')
parentPort?.on('message', ({ someTopics, patterns, matchLimits }: Message) => {
  received.push(...someTopics)
  if (patterns !== undefined)
    parentPort?.postMessage(answer({ patterns, topics: received.splice(0), matchLimits }))
})

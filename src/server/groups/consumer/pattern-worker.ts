/**
 * The thread of `topic-patterns.ts`. `re2js` has RE2's syntax and needs time proportional to text and expression, which can still
 * be minutes if the expression counts to a thousand a few hundred times.
 */
import { parentPort } from 'node:worker_threads'
import { RE2JS, RE2JSSyntaxException } from 're2js'
import { messageOf } from '../../../base/platform/system-errors.ts'

/** Whether expressions are valid, and which of the topics each matches as a whole. */
export interface Question {
  /** Null for one that is too large. */
  readonly patterns: readonly (string | null)[]
  readonly topics: readonly string[]
  readonly most: MostMatched
}

/** Of all expressions together. */
export interface MostMatched {
  readonly topics: number
  readonly chars: number
  /** Of each by itself: the only limit of the first that matches anything. */
  readonly alone?: { readonly topics: number; readonly chars: number }
}

/** The topics of a question come in several messages. The last one has the rest of it. */
interface Message {
  readonly someTopics: readonly string[]
  readonly patterns?: Question['patterns']
  readonly most: MostMatched
}

/** A fault, the indexes of the topics, or null if they are too many. */
export type ThreadAnswer = string | readonly number[] | null

/**
 * An alternative that never matches. For an expression that begins with `^`, `re2js` copies a class of characters for each
 * repetition, outside the heap: 5 MB for `\pL{1000}`.
 */
const NOTHING_OR = String.raw`\b\B|`

function answer({ patterns, topics, most }: Question): ThreadAnswer[] {
  const { alone = { topics: Infinity, chars: Infinity } } = most
  const indexes = [...topics.keys()]
  let [count, chars] = [0, 0]
  let isFull = false
  return patterns.map((pattern) => {
    if (isFull) return null
    if (pattern === null) return 'it is too large'
    try {
      const compiled = RE2JS.compile(pattern.includes('{') ? NOTHING_OR + pattern : pattern)
      const matched = indexes.filter((i) => compiled.matches(topics[i] ?? ''))
      const ownChars = matched.reduce((sum, i) => sum + (topics[i] ?? '').length, 0)
      if (matched.length > alone.topics || ownChars > alone.chars) return null
      const isFirst = count === 0
      count += matched.length
      chars += ownChars
      isFull = !isFirst && matched.length > 0 && (count > most.topics || chars > most.chars)
      return isFull ? null : matched
    } catch (error) {
      return error instanceof RE2JSSyntaxException ? error.getDescription() : messageOf(error)
    }
  })
}

const received: string[] = []
parentPort?.postMessage('ready')
parentPort?.on('message', ({ someTopics, patterns, most }: Message) => {
  received.push(...someTopics)
  if (patterns !== undefined)
    parentPort?.postMessage(answer({ patterns, topics: received.splice(0), most }))
})

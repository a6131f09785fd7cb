import { Worker } from 'node:worker_threads'
import { clearTimeout, setTimeout } from '../../../base/platform/timers.ts'
import { workerEntry } from '../../../base/platform/worker-entry.ts'
import { runSteps } from '../../../base/concurrency/run-steps.ts'
import { PatternQueue } from './pattern-queue.ts'
import { isTooLarge } from '../../../base/text/pattern-size.ts'
import type { MostMatched, Question, ThreadAnswer } from './pattern-worker.ts'
import { GroupRefusal } from './refusal.ts'
import { LANES } from '../../scheduling/lanes.ts'

/** The fault of an expression that would exceed {@link MostMatched}. */
export const TOO_MANY_MATCHES = 'it matches too many topics'

/** For each expression why it is not valid, or what it matches. */
export type PatternAnswer = { readonly fault: string } | { readonly topics: readonly string[] }

/** Of one message to the thread, which copies them. */
const TOPICS_AT_ONCE = 2000
/** No expression in earnest needs a hundredth of it, even on a busy machine. */
const LIMIT_MS = 5000
/** Most need less than a hundredth of it. What takes longer goes on in another thread, where nobody in earnest waits. */
const QUICK_MS = 100
/** Added for each topic. A usual expression needs a third of it. */
const QUICK_MS_PER_TOPIC = 0.005
/** Of a group's new expression. They are keys of maps; see `long-names.ts`. */
const MAX_LENGTH = 16_000
/** More are refused: each may take its whole time. */
const MAX_WAITING = 20
const MAX_SLOW = 5
/** Without counted repetitions and without Unicode, an expression so short is compiled in no time. */
const PLAIN = /^(?![^]*(?:\{|\\[pP]))[ -~]{0,256}$/

/**
 * Regular expressions with the meaning that Kafka gives them (RE2), in threads of their own: however long one takes, the
 * broker answers others meanwhile. A thread starts with the first expression, and is ended if one exceeds its time.
 */
export class TopicPatterns {
  readonly #limitMs: number
  /** Costly expressions do not keep those that people write from being checked. */
  readonly #plain = new PatternThread(MAX_WAITING)
  readonly #quick = new PatternThread(MAX_WAITING)
  readonly #slow = new PatternThread(MAX_SLOW)

  /** @param limitMs time for one question */
  constructor(limitMs = LIMIT_MS) {
    this.#limitMs = limitMs
  }

  /** Why the expression is not valid; undefined if it is. */
  async check(pattern: string): Promise<string | undefined> {
    if (pattern.length > MAX_LENGTH) return 'it is too long'
    const [answer] = await this.match([pattern], [])
    return answer !== undefined && 'fault' in answer ? answer.fault : undefined
  }

  /**
   * Which topics each expression matches. Questions are answered one after the other.
   * @throws GroupRefusal if too many wait or no thread starts, which says nothing about the expressions: clients ask again
   */
  async match(
    patterns: readonly string[],
    topics: readonly string[],
    most: MostMatched = { topics: Infinity, chars: Infinity },
  ): Promise<PatternAnswer[]> {
    const sized = runSteps(LANES.background, withoutTooLarge(patterns))
    const question = { patterns: sized instanceof Promise ? await sized : sized, topics, most }
    const isPlain = patterns.every((pattern) => PLAIN.test(pattern))
    const thread = isPlain ? this.#plain : this.#quick
    // Plain checks take no place: a connection waits for one at a time.
    const needsPlace = !isPlain || topics.length > 0
    const limits = { limitMs: this.#limitMs, workMs: QUICK_MS + topics.length * QUICK_MS_PER_TOPIC }
    const answer = await thread.ask(question, limits, needsPlace)
    if (typeof answer !== 'string') return answer
    const late = await this.#slow.ask(question, { limitMs: this.#limitMs })
    return typeof late === 'string' ? patterns.map(() => ({ fault: late })) : late
  }

  /** Ends the threads; a later question starts others. */
  close(): void {
    this.#plain.close()
    this.#quick.close()
    this.#slow.close()
  }
}

/** A step for each: a group may have megabytes of them. */
function* withoutTooLarge(
  patterns: readonly string[],
): Generator<void, Question['patterns'], void> {
  const sized: (string | null)[] = []
  for (const pattern of patterns) {
    if (sized.length > 0) yield
    sized.push(isTooLarge(pattern) ? null : pattern)
  }
  return sized
}

function withNames(answer: ThreadAnswer, topics: readonly string[]): PatternAnswer {
  if (answer === null) return { fault: TOO_MANY_MATCHES }
  return typeof answer === 'string'
    ? { fault: answer }
    : { topics: answer.map((i) => topics[i] ?? '') }
}

function noThread(): GroupRefusal {
  return new GroupRefusal('COORDINATOR_LOAD_IN_PROGRESS', 'No thread could be started.')
}

interface Limits {
  readonly limitMs: number
  /** Without the time that the thread takes to start. */
  readonly workMs?: number
}

/** Answers questions one after the other. */
class PatternThread {
  #worker: Worker | undefined
  #isReady = false
  readonly #queue: PatternQueue

  constructor(places: number) {
    this.#queue = new PatternQueue(places)
  }

  /** @returns why there is no answer, if it is text */
  ask(question: Question, limits: Limits, needsPlace = true): Promise<PatternAnswer[] | string> {
    const chars = question.patterns.reduce((sum, pattern) => sum + (pattern?.length ?? Infinity), 0)
    return this.#queue.run({ chars, needsPlace }, () => this.#answer(question, limits))
  }

  #answer(question: Question, { limitMs, workMs }: Limits): Promise<PatternAnswer[] | string> {
    const { patterns, topics, most } = question
    const worker = (this.#worker ??= this.#start())
    return new Promise((resolve, reject) => {
      const timers: NodeJS.Timeout[] = []
      const end = (answer: PatternAnswer[] | string): void => {
        for (const timer of timers) clearTimeout(timer)
        worker.removeAllListeners('message')
        worker.off('exit', onExit)
        if (typeof answer === 'string') this.close()
        resolve(answer)
      }
      const onExit = (): void => {
        // A thread that cannot start says nothing about the expressions.
        if (this.#worker === worker && !this.#isReady) reject(noThread())
        end('it could not be checked')
      }
      const endAfter = (ms: number): void => {
        timers.push(setTimeout(() => end('it takes too long'), ms).unref())
      }
      let isAsked = false
      const begin = (): void => {
        if (isAsked && this.#isReady && workMs !== undefined) endAfter(workMs)
      }
      const ask = (from: number): void => {
        if (this.#worker !== worker) return
        const someTopics = topics.slice(from, from + TOPICS_AT_ONCE)
        isAsked = from + TOPICS_AT_ONCE >= topics.length
        worker.postMessage(isAsked ? { someTopics, patterns, most } : { someTopics })
        if (isAsked) endAfter(limitMs)
        else LANES.background.defer(() => ask(from + TOPICS_AT_ONCE))
        begin()
      }
      worker.on('message', (message: ThreadAnswer[] | 'ready') => {
        this.#isReady = true
        if (message === 'ready') begin()
        else end(message.map((answer) => withNames(answer, topics)))
      })
      worker.on('exit', onExit)
      ask(0)
    })
  }

  #start(): Worker {
    this.#isReady = false
    const entry = workerEntry('pattern')
    try {
      const worker = new Worker(entry, { name: 'topic patterns' })
      // An end is noticed by its exit.
      worker.on('error', () => undefined).unref()
      return worker
    } catch {
      throw noThread()
    }
  }

  close(): void {
    const worker = this.#worker
    this.#worker = undefined
    void worker?.terminate()
  }
}

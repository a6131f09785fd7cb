import { Worker } from 'node:worker_threads'
import { clearTimeout, setTimeout } from '../../../base/platform/timers.ts'
import { workerEntry } from '../../../base/platform/worker-entry.ts'
import { runSteps } from '../../../base/concurrency/run-steps.ts'
import { PatternQueue } from './pattern-queue.ts'
import { isPatternTooLarge } from '../../../base/text/pattern-size.ts'
import type { MatchLimits, MatchRequest, WorkerResult } from './pattern-worker.ts'
import { GroupRefusal } from './refusal.ts'
import { LANES } from '../../scheduling/lanes.ts'

/** The fault of an expression whose matches would exceed the {@link MatchLimits}. */
export const TOO_MANY_MATCHES = 'it matches too many topics'

/**
 * The result for one expression: the reason why it cannot be used, or the topics that it matches.
 */
export type PatternAnswer = { readonly fault: string } | { readonly topics: readonly string[] }

/**
 * The number of topic names in one message to a worker thread. Posting a message copies them, which
 * blocks the event loop.
 */
const TOPICS_AT_ONCE = 2000
/**
 * The time limit for one request to a thread. No realistic expression needs a hundredth of it, even
 * on a busy machine.
 */
const LIMIT_MS = 5000
/**
 * The time limit for the first attempt. Most expressions need less than a hundredth of it. A
 * request that takes longer is repeated in the slow thread, where it delays no ordinary request.
 */
const QUICK_MS = 100
/**
 * The time that is added to `QUICK_MS` for each topic. A typical expression needs a third of it.
 */
const QUICK_MS_PER_TOPIC = 0.005
/**
 * The maximum length of a new expression. Expressions are keys of maps, and longer keys are slow:
 * see server/long-names.ts.
 */
const MAX_PATTERN_LENGTH = 16_000
/**
 * The capacity of the queues of the two fast threads. Further requests are refused, because each
 * may use its whole time limit.
 */
const MAX_WAITING = 20
/** The capacity of the slow thread's queue. */
const MAX_SLOW = 5
/**
 * Matches a plain expression: short, printable ASCII, and without counted repetitions or Unicode
 * classes. Such an expression compiles almost instantly.
 */
const PLAIN = /^(?![^]*(?:\{|\\[pP]))[ -~]{0,256}$/

/**
 * Validates consumers' regular expressions and matches them against topic names, with the RE2
 * semantics that Kafka uses. The work runs in worker threads, so the broker keeps serving however
 * long an expression takes. A thread starts when it is first needed, and is terminated if a request
 * exceeds its time limit.
 */
export class TopicPatterns {
  readonly #limitMs: number
  /**
   * Plain expressions have a thread of their own, so that costly ones cannot delay them. All others
   * go to `#quick`. A request that fails in either thread is repeated in `#slow`.
   */
  readonly #plain = new PatternThread(MAX_WAITING)
  readonly #quick = new PatternThread(MAX_WAITING)
  readonly #slow = new PatternThread(MAX_SLOW)

  /** @param limitMs the time limit for one request to a thread */
  constructor(limitMs = LIMIT_MS) {
    this.#limitMs = limitMs
  }

  /** Resolves to the reason why the expression is invalid, or to undefined if it is valid. */
  async check(pattern: string): Promise<string | undefined> {
    if (pattern.length > MAX_PATTERN_LENGTH) return 'it is too long'
    const [answer] = await this.match([pattern], [])
    return answer !== undefined && 'fault' in answer ? answer.fault : undefined
  }

  /**
   * Finds the topics that each expression matches. Each thread handles one request at a time.
   * @throws GroupRefusal if too many requests are waiting or no thread can be started. That says
   * nothing about the expressions, so the client retries.
   */
  async match(
    patterns: readonly string[],
    topics: readonly string[],
    matchLimits: MatchLimits = { topics: Infinity, chars: Infinity },
  ): Promise<PatternAnswer[]> {
    const sized = runSteps(LANES.background, withoutTooLarge(patterns))
    const request = {
      patterns: sized instanceof Promise ? await sized : sized,
      topics,
      matchLimits,
    }
    const isPlain = patterns.every((pattern) => PLAIN.test(pattern))
    const thread = isPlain ? this.#plain : this.#quick
    // The validation of a plain expression does not count against the queue's capacity, because a
    // connection waits for only one at a time.
    const isCounted = !isPlain || topics.length > 0
    const limits = { limitMs: this.#limitMs, workMs: QUICK_MS + topics.length * QUICK_MS_PER_TOPIC }
    const answer = await thread.ask(request, limits, isCounted)
    // A string means that the thread timed out or exited, and the slow thread then tries again.
    if (typeof answer !== 'string') return answer
    const slowAnswer = await this.#slow.ask(request, { limitMs: this.#limitMs })
    return typeof slowAnswer === 'string' ? patterns.map(() => ({ fault: slowAnswer })) : slowAnswer
  }

  /** Terminates the threads. A later request starts new ones. */
  close(): void {
    this.#plain.close()
    this.#quick.close()
    this.#slow.close()
  }
}

/**
 * Replaces the expressions that are too large to compile by null. Each gets a step of its own,
 * because a group may have megabytes of them.
 */
function* withoutTooLarge(
  patterns: readonly string[],
): Generator<void, MatchRequest['patterns'], void> {
  const sized: (string | null)[] = []
  for (const pattern of patterns) {
    if (sized.length > 0) yield
    sized.push(isPatternTooLarge(pattern) ? null : pattern)
  }
  return sized
}

function withNames(answer: WorkerResult, topics: readonly string[]): PatternAnswer {
  if (answer === null) return { fault: TOO_MANY_MATCHES }
  return typeof answer === 'string'
    ? { fault: answer }
    : { topics: answer.map((i) => topics[i] ?? '') }
}

function noThread(): GroupRefusal {
  return new GroupRefusal('COORDINATOR_LOAD_IN_PROGRESS', 'No thread could be started.')
}

interface TimeLimits {
  /** The time limit for the request, including the time that the thread takes to start. */
  readonly limitMs: number
  /** A tighter time limit, which excludes the time that the thread takes to start. */
  readonly workMs?: number
}

/** A worker thread with a queue, which handles one request at a time. */
class PatternThread {
  #worker: Worker | undefined
  #isReady = false
  readonly #queue: PatternQueue

  constructor(capacity: number) {
    this.#queue = new PatternQueue(capacity)
  }

  /**
   * Resolves to a result for each expression, or to a string with the reason if the thread timed
   * out or exited.
   */
  ask(
    request: MatchRequest,
    limits: TimeLimits,
    isCounted = true,
  ): Promise<PatternAnswer[] | string> {
    const chars = request.patterns.reduce((sum, pattern) => sum + (pattern?.length ?? Infinity), 0)
    return this.#queue.run({ chars, isCounted }, () => this.#answer(request, limits))
  }

  #answer(
    request: MatchRequest,
    { limitMs, workMs }: TimeLimits,
  ): Promise<PatternAnswer[] | string> {
    const { patterns, topics, matchLimits } = request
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
        // A thread that fails to start says nothing about the expressions, so the request is
        // refused instead.
        if (this.#worker === worker && !this.#isReady) reject(noThread())
        end('it could not be checked')
      }
      const endAfter = (ms: number): void => {
        timers.push(setTimeout(() => end('it takes too long'), ms).unref())
      }
      // The topics are posted in chunks. The limit `workMs` starts once the last chunk has been
      // posted and the thread has reported that it is ready, in either order.
      let isFullyPosted = false
      const startWorkTimer = (): void => {
        if (isFullyPosted && this.#isReady && workMs !== undefined) endAfter(workMs)
      }
      const ask = (from: number): void => {
        if (this.#worker !== worker) return
        const someTopics = topics.slice(from, from + TOPICS_AT_ONCE)
        isFullyPosted = from + TOPICS_AT_ONCE >= topics.length
        worker.postMessage(isFullyPosted ? { someTopics, patterns, matchLimits } : { someTopics })
        if (isFullyPosted) endAfter(limitMs)
        else LANES.background.defer(() => ask(from + TOPICS_AT_ONCE))
        startWorkTimer()
      }
      worker.on('message', (message: WorkerResult[] | 'ready') => {
        this.#isReady = true
        if (message === 'ready') startWorkTimer()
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
      // An error needs no handling here, because the `exit` event follows it.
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

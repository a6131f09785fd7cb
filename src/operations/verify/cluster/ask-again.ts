/**
 * Tells a lasting problem from one that passes. The answers of a running cluster are from different
 * moments, and an election, a new topic or a consumer's next commit mends much within a second.
 */
import type { KafkatsError } from '../../../base/errors.ts'
import { sleep } from '../../../base/platform/timers.ts'
import type { Cluster } from '../../../kafka/client/cluster.ts'

const REPEATS = 4
const PAUSE_MS = 500

/**
 * Repeats `ask` while its answer shows a problem, for two seconds or for `--retry-timeout` if that
 * is shorter.
 * @param ask gets the previous answer, so that it need not repeat a question that was refused
 * @param problemsOf returns a key for each problem of an answer
 * @returns the last answer, and those of its problems that the answer before it had too
 */
export async function askAgain<T>(
  cluster: Cluster,
  ask: (previous?: T) => Promise<T>,
  problemsOf: (answer: T) => readonly string[],
): Promise<{ readonly answer: T; readonly lasting: ReadonlySet<string> }> {
  const pauseMs = Math.min(PAUSE_MS, cluster.settings.retryTimeoutMs / REPEATS)
  let answer = await ask()
  let problems = new Set(problemsOf(answer))
  let before = problems
  for (let repeat = 0; repeat < REPEATS && problems.size > 0; repeat++) {
    await sleep(pauseMs)
    answer = await ask(answer)
    before = problems
    problems = new Set(problemsOf(answer))
  }
  return { answer, lasting: problems.intersection(before) }
}

/**
 * Returns a key for each error that says that a partition has no leader. The client does not retry
 * those, although an election may be under way.
 */
export function missingLeaders(errors: readonly KafkatsError[]): string[] {
  return errors.filter(isMissingLeader).map(({ message }) => message)
}

export function isMissingLeader({ kafkaError }: KafkatsError): boolean {
  return kafkaError === 'LEADER_NOT_AVAILABLE'
}

import { strict as assert } from 'node:assert'
import { mergeSort } from '../collections/merge-sort.ts'

/** Work in short steps, between which others may have a turn. What it yields is to be waited for before the next step, and never rejects. */
export type Steps<Result> = Generator<void | Promise<void>, Result, void>

/** Whether a function that may return either a result or the steps towards it has returned steps. */
export function isSteps<Result>(value: Result | Steps<Result>): value is Steps<Result> {
  return typeof value === 'object' && value !== null && Symbol.iterator in value && 'next' in value
}

/** What is decompressed, copied or written in one step: some milliseconds. */
export const BYTES_PER_STEP = 4 * 1024 * 1024

/** Does what is done in steps without a pause between them. None of them may have to be waited for. */
export function runToCompletion<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
    assert(step.value === undefined, 'a step has to be waited for')
  }
}

/**
 * Takes the steps now, for a public method that has to act when it is called and also has to return steps. If one must be
 * waited for, the rest follows by itself. The steps that it returns only deliver the result, or a failure that came later.
 */
export function runAtOnce<Result>(steps: Steps<Result>): Steps<Result> {
  let step = steps.next()
  while (step.done !== true && step.value === undefined) step = steps.next()
  if (step.done === true) return noSteps(step.value)
  const rest = (async (): Promise<Result> => {
    for (; step.done !== true; step = steps.next()) await step.value
    return step.value
  })()
  rest.catch(() => undefined)
  return awaitInSteps(rest)
}

function* noSteps<Result>(result: Result): Steps<Result> {
  yield* []
  return result
}

/** Waits for a promise between two steps. Throws what it rejects with. */
export function* awaitInSteps<Result>(promise: Promise<Result>): Steps<Result> {
  let outcome: { readonly result: Result } | { readonly error: unknown } | undefined
  yield promise.then(
    (result) => {
      outcome = { result }
    },
    (error: unknown) => {
      outcome = { error }
    },
  )
  if (outcome === undefined) throw new Error('the next step came before the promise was settled')
  if ('error' in outcome) throw outcome.error
  return outcome.result
}

/** Of items that take microseconds each. */
const ITEMS_PER_STEP = 200
/** Of work that is disturbed again and again. */
const MAX_ATTEMPTS = 3

/** Does something small for each item. Few items take no pause. */
export function* eachInSteps<Item>(items: Iterable<Item>, work: (item: Item) => void): Steps<void> {
  let count = 0
  for (const item of items) {
    work(item)
    if (++count % ITEMS_PER_STEP === 0) yield
  }
}

/** {@link eachInSteps} with a result for each item. */
export function* mapInSteps<Item, Result>(
  items: Iterable<Item>,
  work: (item: Item) => Result,
): Steps<Result[]> {
  const results: Result[] = []
  yield* eachInSteps(items, (item) => results.push(work(item)))
  return results
}

/** Maps items that may take long each, such as logs that have to be opened. It may pause between any two, but not after the last. */
export function* mapStepByStep<Item, Result>(
  items: readonly Item[],
  work: (item: Item, index: number) => Result,
): Steps<Result[]> {
  const results: Result[] = []
  for (const item of items) {
    if (results.length > 0) yield
    results.push(work(item, results.length))
  }
  return results
}

export function* filterInSteps<Item>(
  items: Iterable<Item>,
  isWanted: (item: Item) => boolean,
): Steps<Item[]> {
  const wanted: Item[] = []
  yield* eachInSteps(items, (item) => {
    if (isWanted(item)) wanted.push(item)
  })
  return wanted
}

/** Judges each item once, so each is on one side even if the judgement changes in a pause. */
export function* splitInSteps<Item>(
  items: Iterable<Item>,
  isWanted: (item: Item) => boolean,
): Steps<[wanted: Item[], others: Item[]]> {
  const sides: [Item[], Item[]] = [[], []]
  yield* eachInSteps(items, (item) => sides[isWanted(item) ? 0 : 1].push(item))
  return sides
}

/** In the order of `Array.sort`. Names that differ only at their ends take long to compare. */
export function sortInSteps(names: readonly string[]): Steps<string[]> {
  return mergeSort(names, (a, b) => (a < b ? -1 : Number(a > b)))
}

/**
 * Does work as if it had no pauses: it begins again if what it depends on has changed in one of them.
 * @param stateOf what it depends on, as values that are compared by identity
 * @param work changes nothing before its last step
 * @param atLast ends it after three attempts; by default the work is done without a pause
 */
export function* retryIfChanged<Result>(
  stateOf: () => readonly unknown[],
  work: () => Steps<Result>,
  atLast: () => Result = () => runToCompletion(work()),
): Steps<Result> {
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    const before = stateOf()
    const steps = work()
    do {
      const step = steps.next()
      if (step.done === true) return step.value
      yield step.value
    } while (stateOf().every((value, i) => value === before[i]))
  }
  return atLast()
}

/** Does it for all. One that fails does not stop the others; the first failure is thrown when all had their turn. */
export function forAll<T>(items: Iterable<T>, work: (item: T) => unknown): void {
  runToCompletion(forAllInSteps(items, (item) => void work(item)))
}

/** The same for work that comes in steps. */
export function* forAllInSteps<T>(
  items: Iterable<T>,
  work: (item: T) => Iterable<void | Promise<void>> | undefined,
): Steps<void> {
  const failures: unknown[] = []
  for (const item of items) {
    try {
      yield* work(item) ?? []
    } catch (error) {
      failures.push(error)
    }
  }
  if (failures.length > 0) throw failures[0]
}

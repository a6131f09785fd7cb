import { compareText } from '../assignors/client.ts'
import { mergeSort } from '../collections/merge-sort.ts'
import { inOneGo, type Steps } from '../storage/index.ts'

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
  return mergeSort(names, compareText)
}

/**
 * Does work as if it had no pauses: it begins again if what it depends on has changed in one of them.
 * @param stateOf what it depends on, as values that are compared by identity
 * @param work changes nothing before its last step
 * @param atLast ends it after three attempts; by default the work is done without a pause
 */
export function* undisturbed<Result>(
  stateOf: () => readonly unknown[],
  work: () => Steps<Result>,
  atLast: () => Result = () => inOneGo(work()),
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

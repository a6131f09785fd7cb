import type { Steps } from './steps.ts'
import { type Lane, TIME_SLICE_MS } from './scheduler.ts'

/** Whose work it is: mostly a connection. */
export interface InLane {
  readonly lane: Pick<Lane, 'defer'>
}

/** What concerns more elements than this is done in turns of its own. */
export const MANY_ELEMENTS = 1000

/** Does `work` at once, or in a later turn of the event loop if there are many elements. */
export function inOwnTurn<Result>(
  owner: InLane,
  elements: number,
  work: () => Result | Promise<Result>,
): Result | Promise<Result> {
  return elements > MANY_ELEMENTS ? inLaterTurn(owner, work) : work()
}

/** Does `work` when others have had their turn. */
export function inLaterTurn<Result>(
  { lane }: InLane,
  work: () => Result | Promise<Result>,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    lane.defer(() => {
      try {
        resolve(work())
      } catch (error) {
        reject(error instanceof Error ? error : new Error(String(error)))
      }
    })
  })
}

/**
 * Maps items in order, and lets the event loop serve other connections between them once they take long. Requests that
 * take long at the same time share its turns.
 *
 * @param finish builds the result from what `work` returned for all items
 * @param now a clock in ms
 * @returns the result, as a promise only if there are {@link MANY_ELEMENTS}, or it took more than one slice
 */
export function mapInSlices<Item, Result, Whole>(
  owner: InLane,
  items: readonly Item[],
  work: (item: Item, index: number) => Result,
  finish: (results: Result[]) => Whole,
  now: () => number = () => performance.now(),
): Whole | Promise<Awaited<Whole>> {
  // Most requests name one partition.
  if (items.length === 1) return finish([work(items[0] as Item, 0)])
  const results: Result[] = []
  /** Works until the slice is over. @returns whether all items are done */
  const slice = (): boolean => {
    const end = now() + TIME_SLICE_MS
    for (let i = results.length; i < items.length; i++) {
      results.push(work(items[i] as Item, i))
      if (now() >= end) return i === items.length - 1
    }
    return true
  }
  if (items.length <= MANY_ELEMENTS && slice()) return finish(results)
  const { lane } = owner
  return new Promise((resolve, reject) => {
    const resume = (): void => {
      try {
        if (!slice()) lane.defer(resume)
        else resolve(inLaterTurn(owner, () => finish(results)) as Promise<Awaited<Whole>>)
      } catch (error) {
        reject(error instanceof Error ? error : new Error(String(error)))
      }
    }
    lane.defer(resume)
  })
}

/**
 * Does work that comes in steps, and lets the event loop serve other connections between them once they take long.
 * It goes on if its connection is closed: others may wait for its end.
 * @returns the result, as a promise only if it took more than one slice
 */
export function runSteps<Result>(
  { lane }: InLane,
  steps: Steps<Result | Promise<Result>>,
  now: () => number = () => performance.now(),
): Result | Promise<Result> {
  /** Ends early with a step that has to be waited for. */
  const slice = (): IteratorResult<void | Promise<void>, Result | Promise<Result>> => {
    const end = now() + TIME_SLICE_MS
    let step = steps.next()
    while (step.done !== true && step.value === undefined && now() < end) step = steps.next()
    return step
  }
  const first = slice()
  if (first.done === true) return first.value
  return new Promise((resolve, reject) => {
    const goOn = (before: void | Promise<void>): void => {
      if (before === undefined) lane.defer(resume)
      else void before.then(() => lane.defer(resume))
    }
    const resume = (): void => {
      try {
        const step = slice()
        if (step.done === true) resolve(step.value)
        else goOn(step.value)
      } catch (error) {
        reject(error instanceof Error ? error : new Error(String(error)))
      }
    }
    goOn(first.value)
  })
}

/** {@link mapInSlices} over the partitions of topics. `finish` receives the results of each topic. */
export function mapPartitionsInSlices<
  Partition,
  Topic extends { readonly partitions: readonly Partition[] },
  Result,
  Whole,
>(
  owner: InLane,
  topics: readonly Topic[],
  work: (partition: Topic['partitions'][number], topic: Topic) => Result,
  finish: (results: readonly (readonly Result[])[]) => Whole,
): Whole | Promise<Awaited<Whole>> {
  const all = topics.flatMap((topic) => topic.partitions.map((partition) => ({ topic, partition })))
  return mapInSlices(
    owner,
    all,
    ({ topic, partition }) => work(partition, topic),
    (results) => {
      let end = 0
      return finish(topics.map(({ partitions }) => results.slice(end, (end += partitions.length))))
    },
  )
}

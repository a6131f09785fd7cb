import { inOneGo, type Steps } from './in-one-go.ts'

/** Does it for all. One that fails does not stop the others; the first failure is thrown when all had their turn. */
export function forAll<T>(items: Iterable<T>, work: (item: T) => unknown): void {
  inOneGo(forAllInSteps(items, (item) => void work(item)))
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

import type { ReadEvent } from './partition/listing-pass.ts'
import { type PartitionSource, derivedSource } from './partition-source.ts'

/**
 * Wraps a source so that `onEvent` observes each event of its passes (its ordered walks over the
 * records) before the consumer gets it. The pass waits if `onEvent` returns a promise. A window,
 * which has many batches at once, is reported as a `passed` event with its size, and without
 * waiting.
 */
export function watchedSource(
  source: PartitionSource,
  onEvent: (event: ReadEvent) => Promise<void> | void,
): PartitionSource {
  const observed = (
    event: ReadEvent | undefined,
  ): ReadEvent | undefined | Promise<ReadEvent | undefined> => {
    const waiting = event && onEvent(event)
    return waiting instanceof Promise ? waiting.then(() => event) : event
  }
  return derivedSource(source, {
    selectsLast: source.selectsLast,
    open: async (selection) => {
      const pass = await source.open(selection)
      return {
        get isDone() {
          return pass.isDone
        },
        next: () => {
          const event = pass.next()
          return event instanceof Promise ? event.then(observed) : observed(event)
        },
        nextWindow: () => {
          const window = pass.nextWindow()
          if (window !== undefined) void onEvent({ kind: 'passed', bytes: window.sizeInBytes })
          return window
        },
        refresh: () => pass.refresh(),
        close: () => pass.close(),
      }
    },
  })
}

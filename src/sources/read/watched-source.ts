import type { ReadEvent } from './record-pass.ts'
import { type RecordSource, derivedSource } from './record-source.ts'

/**
 * The same source, whose passes show each event to `onEvent` first. A pass waits if that returns a promise. A window is shown as
 * bytes that were passed, without waiting.
 */
export function watchedSource(
  source: RecordSource,
  onEvent: (event: ReadEvent) => Promise<void> | void,
): RecordSource {
  const shown = (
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
          return event instanceof Promise ? event.then(shown) : shown(event)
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

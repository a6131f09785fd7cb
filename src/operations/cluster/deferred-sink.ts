import type { InputRows } from '../../records/input-table.ts'
import { GatedSink } from '../append/gated-sink.ts'
import type { RecordSink } from '../append/sink.ts'

/**
 * Returns a record sink that buffers its first rows, and calls `open` for the real sink only when
 * they are to be appended. The first records of a pipe can thus decide how the topic is created.
 * @param onEarly receives the rows that arrive before the sink is open
 */
export function deferredSink(
  onEarly: (rows: InputRows) => void,
  open: () => Promise<RecordSink>,
): RecordSink {
  let opened: RecordSink | undefined
  const buffering = new GatedSink(
    passingTo(() => opened),
    {
      firstWaiting: ({ start, end }) => (opened === undefined ? start : end),
      wait: async () => void (opened = await open()),
    },
  )
  return passingTo(
    () => buffering,
    (rows) => (opened === undefined ? onEarly(rows) : undefined),
  )
}

function passingTo(
  sink: () => RecordSink | undefined,
  onRows?: (rows: InputRows) => void,
): RecordSink {
  return {
    get hasPending() {
      return sink()?.hasPending ?? false
    },
    add: (rows) => {
      onRows?.(rows)
      sink()?.add(rows)
    },
    appendReady: () => sink()?.appendReady(),
    flush: () => sink()?.flush(),
  }
}

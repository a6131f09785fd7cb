import { GatedSink } from './gated-sink.ts'
import type { RecordFeed, RecordSink } from './sink.ts'
import type { ThroughputLimit } from './throughput.ts'

/**
 * Applies the rate limit of `--throughput` to a feed (operations/append/sink.ts), for `import` and
 * `copy`. The limit sits between the feed and its sink, because an import or a merge may add many
 * records at once. Records that are still waiting when a signal arrives are dropped. Without a
 * limit, the feed is returned unchanged.
 *
 * @param now returns the timestamp for records that have none
 */
export function pacedFeed(
  feed: RecordFeed,
  limit: ThroughputLimit | undefined,
  now: () => bigint,
): RecordFeed {
  return limit === undefined ? feed : (sink) => feed(pacedSink(sink, limit, now))
}

function pacedSink(sink: RecordSink, limit: ThroughputLimit, now: () => bigint): RecordSink {
  // The number of records that the limit has released, and that have not passed yet.
  let dueCount = 0
  // Flush in place of every append, so that a record that is due does not wait for its batch to
  // fill.
  const flush = (): void | Promise<void> => (sink.hasPending ? sink.flush() : undefined)
  const flushingSink: RecordSink = {
    get hasPending() {
      return sink.hasPending
    },
    add: (rows) => sink.add(rows),
    appendReady: flush,
    flush,
  }
  return new GatedSink(flushingSink, {
    firstWaiting: ({ table, start }) => {
      if (dueCount > 0) table.defaultTimestamp = now()
      // Exactly the rows that the last `wait` has released may pass, so new rows always wait first.
      const end = start + dueCount
      dueCount = 0
      return end
    },
    wait: async ({ start, end }) => {
      await flush()
      dueCount = await limit.take(1, end - start)
    },
  })
}

import { HoldingSink } from './holding-sink.ts'
import type { RecordFeed, RecordSink } from './sink.ts'
import type { ThroughputLimit } from './throughput.ts'

/**
 * The same feed, whose records reach the sink when they are due. The limit stands behind the feed,
 * because an import or a merge may add many records at once. Those that wait at a signal are dropped.
 *
 * @param now the time of records that have none
 */
export function pacedFeed(
  feed: RecordFeed,
  limit: ThroughputLimit | undefined,
  now: () => bigint,
): RecordFeed {
  return limit === undefined ? feed : (sink) => feed(pacedSink(sink, limit, now))
}

function pacedSink(sink: RecordSink, limit: ThroughputLimit, now: () => bigint): RecordSink {
  let dueCount = 0
  // A record that is due does not wait for its batch to become full.
  const flush = (): void | Promise<void> => (sink.hasPending ? sink.flush() : undefined)
  const eager: RecordSink = {
    get hasPending() {
      return sink.hasPending
    },
    add: (rows) => sink.add(rows),
    appendReady: flush,
    flush,
  }
  return new HoldingSink(eager, {
    firstWaiting: ({ table, start }) => {
      if (dueCount > 0) table.defaultTimestamp = now()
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

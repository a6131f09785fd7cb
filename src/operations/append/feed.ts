import { padded } from '../../base/bytes/copy-range.ts'
import { type Headers, type InputRows, KEY, VALUE } from '../../records/input-table.ts'
import type { EncodeRows, RecordEncoding } from '../../formats/encode/record-encoding.ts'
import { isSlower } from '../../formats/input/is-slower.ts'
import { type RecordGroups, withFirst } from '../../formats/input/record.ts'
import { likelyUnit, timestampText } from '../../sources/scan/segment-age.ts'
import type { RecordFeed, RecordSink } from './sink.ts'
import { type ThroughputLimit, whenDue } from './throughput.ts'
import { performance } from '../../base/platform/timers.ts'
import { untilAborted } from '../../base/concurrency/unless-aborted.ts'

/** Without a time to linger, input that stays away this long counts as paused. */
const PAUSE_MS = 5
/** Under a limit on the throughput, records that are due wait no longer than this for others. */
const DUE_LINGER_MS = 1
/** Appending waits for the codec pool, whose threads are then idle. So while input keeps coming, so many groups share one append. */
const POOLED_GROUPS = 16
/** Only a timestamp below this can be one of seconds. */
const MAX_SECONDS = 10n ** 10n

export interface FeedOptions {
  /** The time of records that have none. */
  readonly now: () => bigint
  /** The records lose their own timestamps. */
  readonly newTimestamps?: boolean | undefined
  /** For every record, after its own. */
  readonly headers?: Headers | undefined
  /** The key of records that have none. */
  readonly key?: Uint8Array | undefined
  /** Empty keys and values become null. */
  readonly emptyAsNull?: boolean | undefined
  /** Encodes keys and values by their schemas, before a partitioner sees them. */
  readonly encoding?: RecordEncoding | undefined
  /** How long a record waits for its batch to become full. 0: until the input pauses. By default until the input ends. */
  readonly lingerMs?: number | undefined
  /**
   * Holds each record back until it is due. It then waits for its batch only if `lingerMs` is above
   * 0.
   */
  readonly limit?: ThroughputLimit | undefined
  /** Ends the input, even while it waits. The records that were read are appended, and then the feed rejects with the reason. */
  readonly signal?: AbortSignal | undefined
  /** Called after each group. */
  readonly onProgress: () => void
  readonly onNote: (text: string) => void
}

/**
 * Adds the records of an input as they arrive. The records before an invalid one are appended.
 * A new schema is registered once the first record complies with it, and before a log is opened.
 */
export async function recordFeed(input: RecordGroups, options: FeedOptions): Promise<RecordFeed> {
  const { encoding, signal } = options
  let groups = untilAborted(input, signal)
  if (encoding?.registers === true) {
    try {
      const { first, groups: all } = await withFirst(groups)
      groups = all
      if (first !== undefined) {
        completing(options)(first)
        encoding.check(first)
      }
    } catch (error) {
      // The append reports this record like any later one.
      const failure = error as Error
      return () => Promise.reject(failure)
    }
  }
  return feedOf(groups, await encoding?.begin(), options)
}

function feedOf(
  groups: RecordGroups,
  encode: EncodeRows | undefined,
  options: FeedOptions,
): RecordFeed {
  const { lingerMs, limit } = options
  const complete = completing(options)
  let isUnitNoted = false
  const add = (sink: RecordSink, rows: InputRows): void => {
    const found = isUnitNoted || rows.table.isUniform ? undefined : findSeconds(rows)
    if (found === undefined) return sink.add(rows)
    const { row, timestamp } = found
    if (row > rows.start) sink.add({ ...rows, end: row })
    isUnitNoted = true
    options.onNote(
      `the timestamp ${timestamp} is ${timestampText(timestamp)}; retention by time deletes records that old`,
    )
    sink.add({ ...rows, start: row })
  }
  return async (sink) => {
    const { appendReady, groups: arriving } =
      limit === undefined
        ? appending(groups, sink, lingerMs)
        : appending(whenDue(groups, limit), sink, Math.max(lingerMs ?? 0, DUE_LINGER_MS))
    try {
      for await (const group of arriving) {
        // One time for a whole group: asking the clock for each line took longer than checking its batch.
        const arrivedAt = options.now()
        for (const rows of group) {
          rows.table.defaultTimestamp = arrivedAt
          complete(rows)
          if (encode === undefined) add(sink, rows)
          else for (const encoded of encode(rows)) add(sink, encoded)
        }
        const appended = appendReady()
        if (appended !== undefined) await appended
        options.onProgress()
      }
    } finally {
      if (sink.hasPending) await sink.flush()
    }
  }
}

/** The first timestamp that looks like seconds. A log refuses timestamps in larger units itself. */
function findSeconds({
  table,
  start,
  end,
}: InputRows): { readonly row: number; readonly timestamp: bigint } | undefined {
  for (let row = start; row < end; row++) {
    const timestamp = table.timestampOf(row)
    if (timestamp !== undefined && timestamp < MAX_SECONDS && likelyUnit(timestamp) === 'seconds')
      return { row, timestamp }
  }
  return undefined
}

/** Returns the function that gives rows what the options add to each record. */
function completing({
  headers = [],
  key,
  emptyAsNull = false,
  newTimestamps = false,
}: FeedOptions): (rows: InputRows) => void {
  const given = key && { source: padded(key), length: key.length }
  return ({ table, start, end }) => {
    table.setCommonHeaders(headers)
    if (newTimestamps) table.dropTimestamps(start, end)
    if (given === undefined && !emptyAsNull) return
    for (let row = start; row < end; row++) {
      if (emptyAsNull && table.lengthOf(row, KEY) === 0) table.setBytes(row, KEY, null)
      if (emptyAsNull && table.lengthOf(row, VALUE) === 0) table.setBytes(row, VALUE, null)
      if (given !== undefined && !table.hasKey(row))
        table.setRange(row, KEY, given.source, 0, given.length)
    }
  }
}

/** The groups, and what to call after each, so that no record waits for input longer than it has to. */
function appending(
  input: RecordGroups,
  sink: RecordSink,
  lingerMs: number | undefined,
): Pick<RecordSink, 'appendReady'> & { readonly groups: RecordGroups } {
  const appendReady = (): void | Promise<void> => sink.appendReady()
  let count = 0
  const sometimes = (): void | Promise<void> =>
    ++count % POOLED_GROUPS === 0 ? appendReady() : undefined
  const groups = sink.usesPool === true ? withPauses(input, 0, sink, appendReady) : input
  return {
    appendReady: sink.usesPool === true ? sometimes : appendReady,
    groups:
      lingerMs === undefined ? groups : withPauses(groups, lingerMs, sink, () => sink.flush()),
  }
}

/** The same groups. Waiting records are appended while the next group does not come. */
async function* withPauses(
  groups: RecordGroups,
  lingerMs: number,
  sink: RecordSink,
  append: () => void | Promise<void>,
): RecordGroups {
  let waitingSince: number | undefined
  for (;;) {
    const next = groups.next()
    // If an append below fails, nothing awaits it any more.
    next.catch(() => undefined)
    if (sink.hasPending) {
      waitingSince ??= performance.now()
      const left = lingerMs === 0 ? PAUSE_MS : lingerMs - (performance.now() - waitingSince)
      if (await isSlower(next, Math.max(0, left))) await append()
    }
    if (!sink.hasPending) waitingSince = undefined
    const result = await next
    if (result.done === true) return
    yield result.value
  }
}

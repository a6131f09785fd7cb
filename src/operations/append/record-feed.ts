/**
 * Turns the parsed input of `append` and `import` into a feed, which is a function that pushes
 * records into a sink (operations/append/sink.ts). The input arrives in groups, each of which has
 * the rows of one chunk that was read. The feed adds the default key, headers and timestamp to each
 * row, encodes it by its schema, and decides when the sink appends its waiting batches.
 */
import { padded } from '../../base/bytes/copy-range.ts'
import { type Headers, type InputRows, KEY, VALUE } from '../../records/input-table.ts'
import type { EncodeRows, RecordEncoding } from '../../formats/encode/record-encoding.ts'
import { isSlower } from '../../formats/input/is-slower.ts'
import { type RecordGroups, peekFirst } from '../../formats/input/record-groups.ts'
import { likelyUnit, timestampText } from '../../sources/scan/segment-age.ts'
import type { RecordFeed, RecordSink } from './sink.ts'
import { type ThroughputLimit, whenDue } from './throughput.ts'
import { performance } from '../../base/platform/timers.ts'
import { untilAborted } from '../../base/concurrency/unless-aborted.ts'

/** If `lingerMs` is 0, the input counts as paused when no group arrives for this long. */
const PAUSE_MS = 5
/**
 * Under a throughput limit, a record that is due waits at most this long for others to share its
 * batch.
 */
const DUE_LINGER_MS = 1
/**
 * If the codec pool compresses the batches, this many groups share one append while input keeps
 * coming. An append waits for the pool to finish, and its threads are idle until the next batches
 * are ready.
 */
const POOLED_GROUPS = 16
/** Only a timestamp below this value can be one that counts seconds instead of milliseconds. */
const MAX_SECONDS = 10n ** 10n

export interface FeedOptions {
  /** Returns the timestamp for records that have none, in milliseconds since 1970. */
  readonly now: () => bigint
  /** Whether to drop the records' own timestamps, so that they get that of `now`. */
  readonly newTimestamps?: boolean | undefined
  /** The headers to add to every record, after its own. */
  readonly headers?: Headers | undefined
  /** The key for records that have none. */
  readonly key?: Uint8Array | undefined
  /** Whether empty keys and values become null. */
  readonly emptyAsNull?: boolean | undefined
  /** Encodes keys and values by their schemas. That happens before a partitioner sees them. */
  readonly encoding?: RecordEncoding | undefined
  /**
   * How long a record may wait for its batch to become full. With 0 it waits until the input
   * pauses, and with undefined until the input ends.
   */
  readonly lingerMs?: number | undefined
  /**
   * The rate limit of `--throughput`, which delays each record until it is due. The record then
   * waits for its batch to fill only if `lingerMs` is above 0.
   */
  readonly limit?: ThroughputLimit | undefined
  /**
   * Ends the input, even while a read is waiting. The records that were already read are appended,
   * and then the feed rejects with the signal's reason.
   */
  readonly signal?: AbortSignal | undefined
  /** Is called after each group of the input. */
  readonly onProgress: () => void
  readonly onNote: (text: string) => void
}

/**
 * Returns a feed that adds the records of `input` to a sink as they arrive. If a record is invalid,
 * the records before it are appended, and then the feed rejects.
 *
 * If a new schema is to be registered, that happens in this call: after the first record has been
 * checked against it, and before any log is opened.
 */
export async function recordFeed(input: RecordGroups, options: FeedOptions): Promise<RecordFeed> {
  const { encoding, signal } = options
  let groups = untilAborted(input, signal)
  if (encoding?.registers === true) {
    try {
      const { first, groups: all } = await peekFirst(groups)
      groups = all
      if (first !== undefined) {
        defaultsApplier(options)(first)
        encoding.check(first)
      }
    } catch (error) {
      // Return a feed that fails, so that the append reports an invalid first record like any later
      // one.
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
  const applyDefaults = defaultsApplier(options)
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
        ? scheduleAppends(groups, sink, lingerMs)
        : scheduleAppends(whenDue(groups, limit), sink, Math.max(lingerMs ?? 0, DUE_LINGER_MS))
    try {
      for await (const group of arriving) {
        // The whole group gets one timestamp, because reading the clock for each line took longer
        // than validating its batch.
        const arrivedAt = options.now()
        for (const rows of group) {
          rows.table.defaultTimestamp = arrivedAt
          applyDefaults(rows)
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

/**
 * Returns the first row whose timestamp looks like seconds, so that the user can be warned.
 * Timestamps in microseconds or nanoseconds need no warning, because the log refuses them itself.
 */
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

/**
 * Returns a function that applies the options to rows in place: it adds the headers and the default
 * key, drops timestamps, and turns empty fields into null.
 */
function defaultsApplier({
  headers = [],
  key,
  emptyAsNull = false,
  newTimestamps = false,
}: FeedOptions): (rows: InputRows) => void {
  const defaultKey = key && { source: padded(key), length: key.length }
  return ({ table, start, end }) => {
    table.setCommonHeaders(headers)
    if (newTimestamps) table.dropTimestamps(start, end)
    if (defaultKey === undefined && !emptyAsNull) return
    for (let row = start; row < end; row++) {
      if (emptyAsNull && table.lengthOf(row, KEY) === 0) table.setBytes(row, KEY, null)
      if (emptyAsNull && table.lengthOf(row, VALUE) === 0) table.setBytes(row, VALUE, null)
      if (defaultKey !== undefined && !table.hasKey(row))
        table.setRange(row, KEY, defaultKey.source, 0, defaultKey.length)
    }
  }
}

/**
 * Decides when the sink appends, so that no record waits for more input longer than it has to.
 * Returns the groups, wrapped so that a pause of the input triggers an append, and the function to
 * call after each group.
 */
function scheduleAppends(
  input: RecordGroups,
  sink: RecordSink,
  lingerMs: number | undefined,
): Pick<RecordSink, 'appendReady'> & { readonly groups: RecordGroups } {
  const appendReady = (): void | Promise<void> => sink.appendReady()
  let count = 0
  const appendEveryFewGroups = (): void | Promise<void> =>
    ++count % POOLED_GROUPS === 0 ? appendReady() : undefined
  // With the codec pool, full batches are appended only every `POOLED_GROUPS` groups, or when the
  // input pauses. Independently, `lingerMs` flushes the batches that are not full.
  const groups = sink.usesPool === true ? withPauses(input, 0, sink, appendReady) : input
  return {
    appendReady: sink.usesPool === true ? appendEveryFewGroups : appendReady,
    groups:
      lingerMs === undefined ? groups : withPauses(groups, lingerMs, sink, () => sink.flush()),
  }
}

/**
 * Yields the same groups. If the sink has pending records and the next group does not arrive within
 * the time that `lingerMs` allows, `append` is called meanwhile.
 */
async function* withPauses(
  groups: RecordGroups,
  lingerMs: number,
  sink: RecordSink,
  append: () => void | Promise<void>,
): RecordGroups {
  let waitingSince: number | undefined
  for (;;) {
    const next = groups.next()
    // If the append below throws, nothing awaits `next`, and its rejection would be unhandled.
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

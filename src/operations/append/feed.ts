import type { RecordInput } from '../../records/record.ts'
import { isSlower } from '../input/is-slower.ts'
import type { Headers, ParsedRecord, RecordGroups } from '../input/record.ts'
import { likelyUnit, timestampText } from '../scan/segment-age.ts'
import type { RecordFeed, RecordSink } from './sink.ts'
import { untilAborted } from '../../concurrency/unless-aborted.ts'

/** Without a time to linger, input that stays away this long counts as paused. */
const PAUSE_MS = 5
/** Only a timestamp below this can be one of seconds. */
const MAX_SECONDS = 10n ** 10n

export interface FeedOptions {
  /** The time of records that have none. */
  readonly now: () => bigint
  /** For every record, after its own. */
  readonly headers?: Headers | undefined
  /** The key of records that have none. */
  readonly key?: Uint8Array | undefined
  /** Empty keys and values become null. */
  readonly emptyAsNull?: boolean | undefined
  /** How long a record waits for its batch to become full. 0: until the input pauses. By default until the input ends. */
  readonly lingerMs?: number | undefined
  /** Ends the input, even while it waits. The records that were read are appended, and then the feed rejects with the reason. */
  readonly signal?: AbortSignal | undefined
  /** Called after each group. */
  readonly onProgress: () => void
  readonly onNote: (text: string) => void
}

/** Adds the records of an input as they arrive. The records before an invalid one are appended. */
export function recordFeed(input: RecordGroups, options: FeedOptions): RecordFeed {
  const groups = untilAborted(input, options.signal)
  const { headers = [], key, emptyAsNull, lingerMs } = options
  const isAsRead = headers.length === 0 && key === undefined && emptyAsNull !== true
  let isUnitNoted = false
  // A log refuses timestamps in larger units itself.
  const noteSeconds = (timestamp: bigint): void => {
    if (likelyUnit(timestamp) !== 'seconds') return
    isUnitNoted = true
    options.onNote(
      `the timestamp ${timestamp} is ${timestampText(timestamp)}; retention by time deletes records that old`,
    )
  }
  return async (sink) => {
    try {
      for await (const group of lingerMs === undefined
        ? groups
        : withPauses(groups, lingerMs, sink)) {
        // One time for a whole group: asking the clock for each line took longer than checking its batch.
        const arrivedAt = options.now()
        for (const record of group) {
          const { timestamp } = record
          if (timestamp !== undefined && !isUnitNoted && timestamp < MAX_SECONDS)
            noteSeconds(timestamp)
          const whole = isAsRead ? record : completed(record, options)
          sink.add(timestamp ?? arrivedAt, whole, record.partition)
        }
        const appended = sink.appendReady()
        if (appended !== undefined) await appended
        options.onProgress()
      }
    } finally {
      if (sink.hasPending) await sink.flush()
    }
  }
}

/** A record with what the options add to each. */
function completed({ key, value, headers }: ParsedRecord, options: FeedOptions): RecordInput {
  const { emptyAsNull = false } = options
  return {
    key: (emptyAsNull && key?.length === 0 ? null : key) ?? options.key ?? null,
    value: emptyAsNull && value?.length === 0 ? null : value,
    headers: [...headers, ...(options.headers ?? [])],
  }
}

/** The same groups. Waiting records are appended while the next group does not come. */
async function* withPauses(groups: RecordGroups, lingerMs: number, sink: RecordSink): RecordGroups {
  let waitingSince: number | undefined
  for (;;) {
    const next = groups.next()
    // If a flush below fails, nothing awaits it any more.
    next.catch(() => undefined)
    if (sink.hasPending) {
      waitingSince ??= performance.now()
      const left = lingerMs === 0 ? PAUSE_MS : lingerMs - (performance.now() - waitingSince)
      if (await isSlower(next, Math.max(0, left))) await sink.flush()
    }
    if (!sink.hasPending) waitingSince = undefined
    const result = await next
    if (result.done === true) return
    yield result.value
  }
}

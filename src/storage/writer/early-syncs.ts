import { tryOpen } from '../files/file-operations.ts'
import type { Log } from '../log/log.ts'
import type { LogSegment } from '../segments/segment.ts'

/** A segment is synced again when it has grown by so much. */
const EARLY_SYNC_BYTES = 8 * 1024 * 1024

/** Node has four threads for files, and the input needs one. One sync is too few, because its end shows only between turns. */
const MAX_RUNNING = 3

/** Of all logs of the process. */
let running = 0

/**
 * Lets the disk write a log while its owner still encodes, so that the sync at the end has little left to do. Nothing counts as
 * durable because of these syncs. The owner awaits {@link ended}, and gives the log up if there is a {@link failure}.
 */
export class EarlySyncs {
  /** Resolves when no sync of this log runs, and never rejects. */
  ended: Promise<unknown> = Promise.resolve()
  failure: Error | undefined
  readonly #log: Log
  /** The active segment, and its size at the last sync. A roll syncs the one before. */
  #last: { readonly segment: LogSegment | undefined; readonly size: number }

  constructor(log: Log) {
    this.#log = log
    const segment = log.segments.at(-1)
    this.#last = { segment, size: segment?.size ?? 0 }
  }

  /** Call it after appends. Throws the failure of an earlier sync. */
  beginIfDue(): void {
    if (this.failure !== undefined) throw this.failure
    const { fs, segments } = this.#log
    const segment = segments.at(-1)
    if (segment === undefined || running >= MAX_RUNNING) return
    const syncedBytes = segment === this.#last.segment ? this.#last.size : 0
    if (segment.size < syncedBytes + EARLY_SYNC_BYTES) return
    this.#last = { segment, size: segment.size }
    // Linux reports a failed write once to each descriptor, so this sync must not use that of the log.
    const file = process.platform === 'linux' ? tryOpen(fs, segment.file.path) : undefined
    if (file?.syncAhead === undefined) return file?.close()
    running++
    const synced = file
      .syncAhead()
      .finally(() => {
        running--
        file.close()
      })
      .catch((error: unknown) => void (this.failure ??= error as Error))
    this.ended = this.ended.then(() => synced)
  }
}

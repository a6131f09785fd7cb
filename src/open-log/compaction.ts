import { MAX_INT32 } from '../base/bytes/limits.ts'
import { lowest } from '../base/collections/highest.ts'
import { SerialQueue } from '../base/concurrency/serial-queue.ts'
import { InvalidTxnStateError, LogClosedError, PolicyViolationError } from '../base/errors.ts'
import { clearTimeout, setTimeout, sleep } from '../base/platform/timers.ts'
import { BACKUP_DIR_PREFIX, type Log } from '../storage/index.ts'
import type { LogSettings } from './arguments.ts'
import { asksForCompaction, type Cleanup } from './cleanup.ts'
import { withLibraryHint } from './hints.ts'

/** The interval at which a compaction that is blocked by a read checks that read's progress. */
const POLL_MS = 20

/** The parts of `LogWriter` that the calls of `compact()` need. */
interface CompactionHost {
  readonly log: Log
  readonly cleanup: Cleanup | undefined
  /**
   * Runs `work` in the writer's queue, between two appends. It rejects without running it if the
   * log has failed.
   */
  readonly inTurn: <Result>(work: (now: bigint) => Promise<Result>) => Promise<Result>
  /** Releases the log and its lock if this error has left it unusable. */
  readonly onFailure: (error: unknown) => Promise<void>
}

/**
 * Implements `compact()` of a log that was opened with `openLog`, with as many passes (runs of the
 * log cleaner) as a call needs. A pass begins between two appends and then runs concurrently with
 * them. If a truncation or a deletion stops a pass, another one begins.
 */
export class RequestedCompactions {
  readonly #writer: CompactionHost
  readonly #settings: LogSettings
  readonly #queue = new SerialQueue()
  /** The compaction that has not begun yet. All calls until then share it. */
  #next: Promise<void> | undefined
  #isClosing = false

  constructor(writer: CompactionHost, settings: LogSettings) {
    this.#writer = writer
    this.#settings = settings
  }

  /**
   * A promise that resolves when all calls so far have ended, and never rejects; undefined if there
   * are none.
   */
  get drained(): Promise<void> | undefined {
    return this.#queue.drained
  }

  /** See `RecordLog.compact`. */
  request(): Promise<void> {
    const { log, cleanup, onFailure } = this.#writer
    if (cleanup === undefined || !asksForCompaction(this.#settings.config)) {
      throw new PolicyViolationError(
        `${log.dir} was not compacted, because it was opened without compact in its cleanup.policy`,
        {
          file: log.dir,
          hint: "if only the latest record of each key is needed, give 'cleanup.policy': 'compact' in the option config",
        },
      )
    }
    return (this.#next ??= this.#queue.enqueue(async () => {
      this.#next = undefined
      // The timer keeps the process alive, which the threads that decompress large batches do not.
      const keepAlive = setTimeout(() => undefined, MAX_INT32)
      try {
        await this.#compact(cleanup)
      } catch (error) {
        await onFailure(error)
        throw withLibraryHint(error)
      } finally {
        clearTimeout(keepAlive)
      }
    }))
  }

  /**
   * Waits for the pending calls. A call that would have to wait for a read rejects, because the
   * application may be closing the log in order to end that read.
   */
  async close(): Promise<void> {
    this.#isClosing = true
    await this.drained
  }

  async #compact(cleanup: Cleanup): Promise<void> {
    const { log, inTurn } = this.#writer
    const { dir } = log
    let goal: bigint | undefined
    // One pass marks the tombstones, and only a later one can remove them.
    let roundsLeft = log.config.deleteRetentionMs === 0n ? 2 : 1
    for (;;) {
      const pass = await inTurn((now) =>
        cleanup.beginRequested((goal = lowest(log.logEndOffset, goal)), now),
      )
      // The pin of a read forbids the pass, so it is tried again after a pause.
      if (pass === undefined) {
        if (this.#isClosing) {
          throw new LogClosedError(`${dir} was closed while its compaction waited for a read`, {
            file: dir,
          })
        }
        await sleep(POLL_MS)
        continue
      }
      const reached = await pass.cleanerOffset
      // The pass was stopped, or its offset map filled up before the goal, so another pass
      // continues this round.
      if (reached === undefined || reached < lowest(pass.endOffset, goal)) continue
      if (--roundsLeft === 0) return this.#reportUncompacted(reached, goal ?? reached)
    }
  }

  /**
   * Reports where replaced records may still be on the disk after a compaction. An open transaction
   * is an error, whereas `min.compaction.lag.ms` and backups cause a note.
   */
  #reportUncompacted(reached: bigint, goal: bigint): void {
    const { dir, fs, lastStableOffset } = this.#writer.log
    const { onNote } = this.#settings
    const partly = `${dir} was compacted only below offset ${reached}`
    if (reached < goal && lastStableOffset < goal) {
      throw new InvalidTxnStateError(
        `${partly}, because the transaction at offset ${lastStableOffset} is open`,
        {
          file: dir,
          offset: lastStableOffset,
          hint: 'only a broker can end it; "kafkats transactions" on the directory shows its producer',
        },
      )
    }
    if (reached < goal) onNote(`${partly}, because min.compaction.lag.ms keeps the later records`)
    const backups = fs.list(dir).filter((name) => name.startsWith(BACKUP_DIR_PREFIX))
    if (backups.length > 0) {
      onNote(
        `compaction does not change the backups in ${dir}, which keep their records until you delete them: ${backups.join(', ')}`,
      )
    }
  }
}

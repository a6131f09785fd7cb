import { clearInterval, setInterval, setTimeout } from '../../base/platform/timers.ts'
import type { BatchCodecs, BrokerLogs } from '../../storage/index.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { BrokerSetting } from '../config/broker-settings.ts'
import type { MetadataSnapshots } from '../metadata/snapshots.ts'
import { runInBackground } from './background.ts'

const MAX_TIMER_MS = 0x7fffffff
/** The intervals of the tasks that have no setting. */
const DELETED_DIRS_MS = 1000
const FAILED_LOGS_MS = 2000
const SNAPSHOTS_MS = 500

/**
 * Runs the periodic tasks of a broker: retention, compaction, flushes, checkpoints, producer
 * expiry, the reopening of failed logs, the removal of deleted directories, and metadata snapshots.
 * A read-only broker runs none.
 *
 * Kafka: core/log/LogManager.scala, startup
 */
export class BackgroundWork {
  readonly #timers: NodeJS.Timeout[] = []
  readonly #onFailure: (task: string, error: unknown) => void
  #snapshots: MetadataSnapshots | undefined
  #isStopped = false

  private constructor(onFailure: (task: string, error: unknown) => void) {
    this.#onFailure = onFailure
  }

  static start(options: {
    readonly logs: BrokerLogs
    readonly config: BrokerConfig
    readonly readOnly: boolean
    /** The codecs with which compaction handles large batches. */
    readonly codecs?: BatchCodecs
    /**
     * Returns the work of reopening the logs that failed on disk, or undefined if there is none for
     * this class to run.
     */
    readonly reopenFailed: () => Steps<void> | undefined
    /** The snapshot writer, if the broker writes its own metadata log. */
    readonly snapshots?: MetadataSnapshots | undefined
    /** Called when a task fails. The task runs again at its next scheduled time. */
    readonly onFailure?: ((task: string, error: unknown) => void) | undefined
  }): BackgroundWork {
    const { logs, config } = options
    const work = new BackgroundWork(options.onFailure ?? (() => undefined))
    if (options.readOnly) return work
    const every = (
      setting: BrokerSetting,
      task: string,
      run: () => unknown,
      firstMs?: number,
    ): void =>
      // These tasks cover all logs, so they are skipped while some logs have yet to be opened.
      work.#every(
        config.number(setting),
        task,
        () => (logs.waitingCount === 0 ? run() : undefined),
        firstMs,
      )
    const inSteps = (steps: Steps<unknown>): Promise<void> =>
      runInBackground(steps, () => work.#isStopped)
    const delayMs = config.number('log.initial.task.delay.ms')
    every(
      'log.retention.check.interval.ms',
      'retention',
      () => inSteps(logs.deleteOldSegmentsInSteps()),
      delayMs < 0 ? undefined : delayMs,
    )
    every('log.flush.offset.checkpoint.interval.ms', 'checkpoints', () => logs.checkpointAsync())
    every('replica.high.watermark.checkpoint.interval.ms', 'high watermarks', () =>
      logs.checkpointHighWatermarksAsync(),
    )
    every('log.flush.scheduler.interval.ms', 'flush', () => inSteps(logs.flushDirtyInSteps()))
    every('producer.id.expiration.check.interval.ms', 'producer expiry', () =>
      inSteps(logs.removeExpiredProducersInSteps()),
    )
    if (config.boolean('log.cleaner.enable')) {
      every('log.cleaner.backoff.ms', 'compaction', () =>
        inSteps(logs.cleanDirtyInSteps(options.codecs)),
      )
    }
    work.#every(FAILED_LOGS_MS, 'failed logs', () => {
      const steps = options.reopenFailed()
      return steps && inSteps(steps)
    })
    work.#every(DELETED_DIRS_MS, 'deleted directories', () => inSteps(logs.removeDeletedInSteps()))
    const { snapshots } = options
    work.#snapshots = snapshots
    if (snapshots !== undefined)
      work.#every(SNAPSHOTS_MS, 'metadata snapshot', () => snapshots.takeIfDue())
    return work
  }

  /** Stops all tasks, and resolves when the thread that writes snapshots has ended. */
  async stop(): Promise<void> {
    this.#isStopped = true
    for (const timer of this.#timers) clearInterval(timer)
    await this.#snapshots?.close()
  }

  /**
   * Runs a task periodically, and skips a run while the previous one is unfinished.
   * @param firstMs the time until the first run
   */
  #every(intervalMs: number, task: string, run: () => unknown, firstMs = intervalMs): void {
    // Kafka writes "never" as a number of milliseconds that is too large for Node's timers.
    if (intervalMs > MAX_TIMER_MS || firstMs > MAX_TIMER_MS) return
    let isRunning = false
    const once = async (): Promise<void> => {
      if (isRunning) return
      isRunning = true
      try {
        await run()
      } catch (error) {
        this.#onFailure(task, error)
      }
      isRunning = false
    }
    const begin = (): void => {
      this.#timers.push(setInterval(() => void once(), intervalMs).unref())
      void once()
    }
    this.#timers.push(setTimeout(begin, firstMs).unref())
  }
}

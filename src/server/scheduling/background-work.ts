import { clearInterval, setInterval, setTimeout } from '../../base/platform/timers.ts'
import type { BatchCodecs, BrokerLogs } from '../../storage/index.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { BrokerSetting } from '../config/broker-settings.ts'
import type { MetadataSnapshots } from '../metadata/snapshots.ts'
import { runInBackground } from './background.ts'

const MAX_TIMER_MS = 0x7fffffff
const DELETED_FOLDERS_MS = 1000
const FAILED_LOGS_MS = 2000
const SNAPSHOTS_MS = 500

/**
 * Periodic tasks of a broker: retention, compaction, flushes, checkpoints, and the removal of what was
 * deleted.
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
    /** For the compaction of large batches. */
    readonly codecs?: BatchCodecs
    /** Opens again what failed on disk, or leaves it to others. */
    readonly reopenFailed: () => Steps<void> | undefined
    /** Of a broker that writes its own metadata log. */
    readonly snapshots?: MetadataSnapshots | undefined
    /** Told what failed; the task is tried again at its next time. */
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
      // They are for all logs.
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
    work.#every(DELETED_FOLDERS_MS, 'deleted directories', () =>
      inSteps(logs.removeDeletedInSteps()),
    )
    const { snapshots } = options
    work.#snapshots = snapshots
    if (snapshots !== undefined)
      work.#every(SNAPSHOTS_MS, 'metadata snapshot', () => snapshots.takeIfDue())
    return work
  }

  /** Resolves when no other thread works for it any more. */
  async stop(): Promise<void> {
    this.#isStopped = true
    for (const timer of this.#timers) clearInterval(timer)
    await this.#snapshots?.close()
  }

  /** @param firstMs the time until the first run */
  #every(intervalMs: number, task: string, run: () => unknown, firstMs = intervalMs): void {
    // Kafka's "never" is a number of milliseconds that no timer takes.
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

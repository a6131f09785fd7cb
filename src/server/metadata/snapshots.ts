import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { snapshotsIn } from '../../kafka/internal-topics/metadata/snapshot-files.ts'
import { performance } from '../../base/platform/timers.ts'
import { diskFileSystem, type Log } from '../../storage/index.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import { workerEntry } from '../../base/platform/worker-entry.ts'
import { runInBackground } from '../scheduling/background.ts'
import type { ReopeningMetadataStore } from './reopening-metadata-store.ts'
import type { SnapshotWorkerData } from './snapshot-worker.ts'
import { KEPT_SNAPSHOTS, removePartialSnapshots } from './write-snapshot.ts'

/**
 * The wait after a failed snapshot. It is long because an attempt reads the whole log, and a full
 * disk stays full for a while.
 */
const PAUSE_AFTER_FAILURE_MS = 60_000

export interface MetadataSnapshotsOptions {
  readonly logDir: string
  readonly store: Pick<ReopeningMetadataStore, 'log' | 'withLog'>
  /** `metadata.log.max.record.bytes.between.snapshots` */
  readonly bytesBetween: number
  /**
   * Completes when the directories of all topics deleted so far are durably gone. A snapshot does
   * not record deletions, so a later start would take leftover directories for lost data.
   */
  readonly finishDeletions: () => Steps<void>
}

/**
 * Keeps the metadata log of a single node short. A worker thread writes a snapshot of the log, and
 * the segments before the previous snapshot are then deleted.
 *
 * Kafka: image/publisher/SnapshotGenerator.java; core/raft/KafkaMetadataLog.scala,
 * deleteBeforeSnapshot
 */
export class MetadataSnapshots {
  readonly #options: MetadataSnapshotsOptions
  #taking: Promise<void> | undefined
  #worker: Worker | undefined
  #nextAttemptMs = 0
  #isClosed = false

  constructor(options: MetadataSnapshotsOptions) {
    this.#options = options
  }

  /**
   * Takes a snapshot if the log has grown, since the last snapshot, by at least `bytesBetween` and
   * at least that snapshot's size. Rejects if the attempt fails.
   */
  takeIfDue(): Promise<void> {
    this.#taking ??= this.#attempt().finally(() => (this.#taking = undefined))
    return this.#taking
  }

  /**
   * Aborts a snapshot that is being written, and resolves when this object has stopped changing the
   * directory.
   */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.#worker?.terminate()
    await this.#taking?.catch(() => undefined)
  }

  async #attempt(): Promise<void> {
    if (performance.now() < this.#nextAttemptMs) return
    try {
      await this.#take()
    } catch (error) {
      this.#nextAttemptMs = performance.now() + PAUSE_AFTER_FAILURE_MS
      throw error
    }
  }

  async #take(): Promise<void> {
    const { store, bytesBetween, finishDeletions } = this.#options
    if (store.log === undefined || !isDue(store.log, bytesBetween)) return
    // Roll the log first, because a snapshot must end at a segment's base offset.
    let offset: bigint | undefined
    await this.#withLog(function* (log) {
      log.ensureInPlace()
      yield* log.rollInSteps()
      offset = log.logEndOffset
    })
    if (offset === undefined || this.#isClosed) return
    await runInBackground(finishDeletions())
    this.#options.store.log?.ensureInPlace()
    await this.#write(offset)
    await this.#withLog(function* (log) {
      log.ensureInPlace()
      // The log is kept from the oldest remaining snapshot on, in case the newest is damaged.
      const oldest = snapshotsIn(diskFileSystem, log.dir).at(-KEPT_SNAPSHOTS)
      if (oldest !== undefined) log.incrementLogStartOffset(oldest.offset)
      while ((yield* log.deleteOldSegmentsInSteps(1)) > 0) yield
    })
  }

  async #withLog(work: (log: Log) => Steps<void>): Promise<void> {
    if (!this.#isClosed) await runInBackground(this.#options.store.withLog(work))
  }

  async #write(offset: bigint): Promise<void> {
    if (this.#isClosed) return
    const { logDir } = this.#options
    const workerData: SnapshotWorkerData = { logDir, offset }
    const entry = workerEntry('snapshot')
    this.#worker = new Worker(entry, { name: 'snapshot', workerData })
    try {
      await once(this.#worker, 'exit')
    } finally {
      this.#worker = undefined
      removePartialSnapshots(diskFileSystem, logDir)
    }
  }
}

function isDue(log: Log, bytesBetween: number): boolean {
  if (log.sizeInBytes < bytesBetween) return false
  const newest = snapshotsIn(diskFileSystem, log.dir).at(-1)
  const first = log.segments.findLastIndex(({ baseOffset }) => baseOffset <= (newest?.offset ?? 0n))
  const bytes = log.segments.slice(Math.max(first, 0)).reduce((sum, { size }) => sum + size, 0)
  const newestBytes = (newest && diskFileSystem.stat(newest.file)?.size) ?? 0
  return bytes >= Math.max(bytesBetween, newestBytes) && log.logEndOffset !== newest?.offset
}

import { join } from 'node:path'
import { highest } from '../../base/collections/highest.ts'
import { nextTurn } from '../../base/platform/timers.ts'
import {
  END_CHECKPOINT_NAMES,
  findCheckpointed,
  lowerEndCheckpoints,
} from '../checkpoints/end-checkpoints.ts'
import {
  CLEANER_OFFSET_CHECKPOINT_NAME,
  encodeOffsetCheckpoint,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  RECOVERY_POINT_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
  writeOffsetCheckpoint,
} from '../checkpoints/offset-checkpoint.ts'
import { type OffsetUpdate, updateCheckpoint } from '../checkpoints/stored-offsets.ts'
import type { RecoveryPointCheckpoint } from '../flush/log-flusher.ts'
import type { DescriptorPool } from '../files/descriptor-pool.ts'
import { awaitInSteps, runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import type { LogCleanerManager } from './log-cleaner-manager.ts'
import type { Log } from '../log/log.ts'
import { readLogDirCheckpoint } from './checkpoint-files.ts'
import type { StartupState } from './startup-state.ts'
import type { WaitingLogs } from './waiting-logs.ts'

const LOGS_PER_STEP = 500
/**
 * The number of producers in the snapshots since the last checkpoint at which the recovery points
 * are written early. After a crash, a start takes about two seconds to rebuild that many.
 */
const MAX_PRODUCERS = 250_000

/** The name of a checkpoint file, and its offsets by `topic-partition`. */
type Checkpoint = readonly [name: string, offsets: Map<string, bigint>]

/**
 * Writes the checkpoints of a log directory for its `LogManager`: the recovery points, log starts,
 * high watermarks and cleaner offsets of all logs.
 *
 * The periodic writes run in the background, one after the other, and other threads wait for their
 * syncs. A synchronous write supersedes a background write of the same file that is under way.
 *
 * The class also tracks which partitions the files may name, because a new partition must not
 * inherit the entries of a deleted one with the same name.
 */
export class Checkpoints {
  readonly #fs: DescriptorPool
  readonly #logDir: string
  readonly #logs: ReadonlyMap<string, { readonly log: Log }>
  /** The logs that are not opened yet. They keep the entries that the files have for them. */
  readonly #waiting: WaitingLogs
  /**
   * The offline logs. They keep their log starts, so that deleted records do not reappear when they
   * come back.
   */
  readonly #offline: ReadonlyMap<string, unknown>
  readonly #startup: StartupState
  readonly #cleaner: LogCleanerManager
  /** The partitions that the files may name. */
  #names: Set<string>
  /**
   * Further partitions that the files may name, until the running rewrite of all files is on the
   * disk.
   */
  #earlierNames = new Set<string>()
  #lastBackgroundWrite = Promise.resolve()
  /**
   * The number of synchronous writes of each file, by its name. A background write is dropped if
   * this changes.
   */
  readonly #writtenAtOnce = new Map<string, number>()
  /** The highest recovery point that the file may have for each partition. */
  #storedRecoveryPoints: Map<string, bigint>
  /**
   * The number of producers in the snapshots since the recovery points were last collected. See
   * {@link MAX_PRODUCERS}.
   */
  #producerCount = 0
  #isClosed = false

  constructor(options: {
    readonly fs: DescriptorPool
    readonly logDir: string
    readonly logs: ReadonlyMap<string, { readonly log: Log }>
    readonly waiting: WaitingLogs
    readonly offline: ReadonlyMap<string, unknown>
    readonly startup: StartupState
    readonly cleaner: LogCleanerManager
  }) {
    this.#fs = options.fs
    this.#logDir = options.logDir
    this.#logs = options.logs
    this.#waiting = options.waiting
    this.#offline = options.offline
    this.#startup = options.startup
    this.#cleaner = options.cleaner
    const { recoveryPoints, logStarts } = options.startup
    this.#storedRecoveryPoints = new Map(recoveryPoints)
    const cleaned = options.cleaner.offsets.keys()
    this.#names = new Set([...recoveryPoints.keys(), ...logStarts.keys(), ...cleaned])
  }

  /** Whether a checkpoint may have an entry for the partition. */
  mayName(partition: string): boolean {
    return this.#names.has(partition) || this.#earlierNames.has(partition)
  }

  /**
   * Records that a checkpoint has an entry for the partition although it is not among the logs, as
   * the cleaner's may.
   */
  addName(partition: string): void {
    this.#names.add(partition)
  }

  /**
   * Writes all checkpoints synchronously. By default the cleaner's is written only if it has
   * entries.
   */
  write({ withCleaner } = { withCleaner: this.#cleaner.offsets.size > 0 }): void {
    this.#writeAtOnce([
      ...runToCompletion(this.#recoveryCheckpoints()),
      ...runToCompletion(this.#highWatermarks()),
    ])
    this.#names = this.#allNames()
    this.#earlierNames.clear()
    if (withCleaner) runToCompletion(this.writeSome('cleaner', false))
  }

  /**
   * Writes all checkpoints in the background, including the cleaner's. Afterwards no file names a
   * partition that is gone.
   */
  writeAllInBackground(): Promise<void> {
    return this.#writeInBackground(this.#all()).then((isDone) => {
      if (isDone) this.#earlierNames.clear()
    })
  }

  /**
   * Writes either the recovery points and log starts, or the cleaner's checkpoint, which then names
   * no deleted logs.
   */
  *writeSome(kind: 'recovery' | 'cleaner', isInBackground: boolean): Steps<void> {
    const checkpoints = (): Steps<readonly Checkpoint[]> =>
      kind === 'recovery' ? this.#recoveryCheckpoints() : this.#cleanerCheckpoint()
    if (!isInBackground) return this.#writeAtOnce(runToCompletion(checkpoints()))
    // A superseded write is repeated, because the write that took its place may have failed.
    while (!this.#isClosed && !(yield* awaitInSteps(this.#writeInBackground(checkpoints()))));
  }

  /**
   * Changes the stored start of one log synchronously. No background write of the file may be under
   * way.
   */
  updateLogStart(name: string, next: OffsetUpdate): void {
    this.addName(name)
    updateCheckpoint(this.#fs, join(this.#logDir, LOG_START_OFFSET_CHECKPOINT_NAME), name, next)
  }

  async writeHighWatermarksInBackground(): Promise<void> {
    await this.#writeInBackground(this.#highWatermarks())
  }

  /**
   * Returns the operations on the checkpoints that the flusher of one partition needs
   * (storage/flush/log-flusher.ts).
   */
  forPartition(name: string): RecoveryPointCheckpoint {
    return {
      onSnapshot: (producerCount) => this.#onSnapshot(producerCount),
      isTooHigh: () => this.#isTooHigh(name),
      lower: () => this.#writeAtOnce(runToCompletion(this.#lowered(name))),
      lowerInBackground: async () => {
        await this.#writeInBackground(this.#lowered(name)).catch(() => undefined)
      },
    }
  }

  /**
   * Lowers the checkpointed high watermark and recovery point of a log before a truncation removes
   * committed records. Otherwise they would look like proof of a loss. The usual truncation of a
   * follower writes nothing, because a recovery point alone proves no loss.
   */
  lowerCommitted(dirName: string, endOffset: bigint): void {
    const [fs, logDir] = [this.#fs, this.#logDir]
    const stored = (name: string): bigint | undefined =>
      findCheckpointed(fs, join(logDir, name), dirName)
    const committed =
      stored(REPLICATION_OFFSET_CHECKPOINT_NAME) ?? stored(RECOVERY_POINT_CHECKPOINT_NAME)
    if (highest(0n, committed, this.#logs.get(dirName)?.log.highWatermark) <= endOffset) return
    for (const name of END_CHECKPOINT_NAMES) this.#supersede(name)
    lowerEndCheckpoints(fs, { logDir, dirName }, endOffset)
  }

  /** Cancels a background write of the file that is under way. */
  #supersede(name: string): void {
    this.#writtenAtOnce.set(name, (this.#writtenAtOnce.get(name) ?? 0) + 1)
  }

  /**
   * Whether the file may have a higher recovery point than the log, as after a truncation. Recovery
   * would then skip new records.
   */
  #isTooHigh(name: string): boolean {
    const log = this.#logs.get(name)?.log
    return log !== undefined && (this.#storedRecoveryPoints.get(name) ?? 0n) > log.recoveryPoint
  }

  /**
   * Returns the checkpoints that lower a log's recovery point, or none if they were written for
   * another log meanwhile.
   */
  *#lowered(name: string): Steps<readonly Checkpoint[]> {
    return this.#isTooHigh(name) ? yield* this.#recoveryCheckpoints() : []
  }

  /**
   * Writes the recovery points early if a start after a crash would have to rebuild large
   * snapshots.
   */
  #onSnapshot(producerCount: number): void {
    if (this.#producerCount >= MAX_PRODUCERS) return
    this.#producerCount += producerCount
    // A failure is ignored, because the next periodic checkpoint reports what is wrong with the
    // disk.
    if (this.#producerCount >= MAX_PRODUCERS)
      this.#writeInBackground(this.#recoveryCheckpoints()).catch(() => undefined)
  }

  /** Stops all background writes. */
  close(): void {
    this.#isClosed = true
  }

  #writeAtOnce(checkpoints: readonly Checkpoint[]): void {
    for (const [name, offsets] of checkpoints) {
      this.#supersede(name)
      writeOffsetCheckpoint(this.#fs, join(this.#logDir, name), offsets)
      if (name === RECOVERY_POINT_CHECKPOINT_NAME) this.#storedRecoveryPoints = offsets
    }
  }

  /**
   * Writes checkpoints in the background, after all earlier background writes.
   * @returns false if the write was superseded, or this object was closed
   */
  #writeInBackground(checkpoints: Steps<readonly Checkpoint[]>): Promise<boolean> {
    const writing = this.#lastBackgroundWrite.then(async () => {
      const before = new Map(this.#writtenAtOnce)
      if (this.#isClosed) return false
      for (const [name, offsets] of await inTurns(checkpoints)) {
        const isWanted = (): boolean =>
          !this.#isClosed && this.#writtenAtOnce.get(name) === before.get(name)
        const pieces = await inTurns(encodeOffsetCheckpoint(offsets))
        if (!isWanted()) return false
        if (!(await this.#fs.replaceInBackground(join(this.#logDir, name), pieces, isWanted)))
          return false
        if (name === RECOVERY_POINT_CHECKPOINT_NAME && isWanted())
          this.#storedRecoveryPoints = offsets
      }
      return true
    })
    this.#lastBackgroundWrite = writing.then(
      () => undefined,
      () => undefined,
    )
    return writing
  }

  #allNames(): Set<string> {
    const all = [this.#logs, this.#waiting, this.#offline, this.#cleaner.offsets]
    return new Set(all.flatMap((named) => [...named.keys()]))
  }

  /**
   * Calls `work` for each partition, in steps, and records that the files name it. Both happen in
   * the same step, because the partition may be deleted and created again in the next pause.
   */
  *#each<Value>(
    named: ReadonlyMap<string, Value>,
    work?: (name: string, value: Value) => void,
  ): Steps<void> {
    let count = 0
    for (const [name, value] of named) {
      this.#names.add(name)
      work?.(name, value)
      if (++count % LOGS_PER_STEP === 0) yield
    }
  }

  *#all(): Steps<readonly Checkpoint[]> {
    // The names are collected anew. The old ones still count until the rewrite of all files is on
    // the disk.
    const earlier = this.#earlierNames
    this.#earlierNames = earlier.size === 0 ? this.#names : new Set([...earlier, ...this.#names])
    this.#names = new Set()
    yield* this.#each(this.#waiting)
    return [
      ...(yield* this.#recoveryCheckpoints()),
      ...(yield* this.#highWatermarks()),
      ...(yield* this.#cleanerCheckpoint()),
    ]
  }

  *#cleanerCheckpoint(): Steps<readonly Checkpoint[]> {
    const offsets = new Map<string, bigint>()
    yield* this.#each(this.#cleaner.offsets, (name, offset) => offsets.set(name, offset))
    return [[CLEANER_OFFSET_CHECKPOINT_NAME, offsets]]
  }

  *#recoveryCheckpoints(): Steps<readonly Checkpoint[]> {
    this.#producerCount = 0
    const points = this.#waiting.offsetsIn(() => this.#startup.recoveryPoints)
    const starts = new Map<string, bigint>()
    yield* this.#each(this.#logs, (name, { log }) => {
      points.set(name, log.recoveryPoint)
      if (!this.#isTooHigh(name)) this.#storedRecoveryPoints.set(name, log.recoveryPoint)
      // As in Kafka, a log start is stored only if it lies inside the first segment. Otherwise the
      // segment's name gives it.
      const first = log.segments[0]?.baseOffset
      if (first !== undefined && log.logStartOffset > first) starts.set(name, log.logStartOffset)
    })
    // This loop does not yield, so that it misses no log that goes offline or comes back.
    for (const name of this.#offline.keys()) {
      this.#names.add(name)
      const start = this.#startup.logStarts.get(name) ?? 0n
      if (start > (starts.get(name) ?? 0n)) starts.set(name, start)
    }
    return [
      [RECOVERY_POINT_CHECKPOINT_NAME, points],
      [LOG_START_OFFSET_CHECKPOINT_NAME, starts],
    ]
  }

  *#highWatermarks(): Steps<readonly Checkpoint[]> {
    const name = REPLICATION_OFFSET_CHECKPOINT_NAME
    const offsets = this.#waiting.offsetsIn(() =>
      readLogDirCheckpoint(this.#fs, this.#logDir, name),
    )
    yield* this.#each(this.#logs, (key, { log }) => offsets.set(key, log.highWatermark))
    return [[name, offsets]]
  }
}

/** Runs steps with a turn of the event loop between them. */
async function inTurns<Result>(steps: Steps<Result>): Promise<Result> {
  let step = steps.next()
  for (; step.done !== true; step = steps.next()) await nextTurn()
  return step.value
}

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
import type { RootCheckpoint } from '../flush/log-flusher.ts'
import type { DescriptorPool } from '../files/descriptor-pool.ts'
import { awaitInSteps, runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import type { LogCleanerManager } from './log-cleaner-manager.ts'
import type { Log } from '../log/log.ts'
import { readRootCheckpoint } from './checkpoint-files.ts'
import type { StartupState } from './startup-state.ts'
import type { WaitingLogs } from './waiting-logs.ts'

const LOGS_PER_STEP = 500
/** In the snapshots since the last recovery points. A start takes about two seconds to make them again. */
const MAX_PRODUCERS = 250_000

/** The offsets of a checkpoint by `topic-partition`, and the name of its file. */
type Checkpoint = readonly [name: string, offsets: Map<string, bigint>]

/**
 * Recovery points, log starts and high watermarks of all logs of a log directory. Those that are written from time to time leave waiting for
 * the disk to other threads; what has to be written at once takes their place.
 */
export class Checkpoints {
  readonly #fs: DescriptorPool
  readonly #root: string
  readonly #logs: ReadonlyMap<string, { readonly log: Log }>
  /** Logs that keep what the files have of them. */
  readonly #waiting: WaitingLogs
  /** Logs that keep their starts: records that were deleted must not come back with them. */
  readonly #offline: ReadonlyMap<string, unknown>
  readonly #startup: StartupState
  readonly #cleaner: LogCleanerManager
  /** Partitions that the files name, */
  #names: Set<string>
  /** and those that they name until the next ones are on the disk. */
  #earlierNames = new Set<string>()
  #lastAside = Promise.resolve()
  /** How often, by the name of the file. */
  readonly #writtenAtOnce = new Map<string, number>()
  /** The highest recovery point that the file may have of each partition. */
  #notedPoints: Map<string, bigint>
  /** See {@link MAX_PRODUCERS}. */
  #producerCount = 0
  #isClosed = false

  constructor(options: {
    readonly fs: DescriptorPool
    readonly root: string
    readonly logs: ReadonlyMap<string, { readonly log: Log }>
    readonly waiting: WaitingLogs
    readonly offline: ReadonlyMap<string, unknown>
    readonly startup: StartupState
    readonly cleaner: LogCleanerManager
  }) {
    this.#fs = options.fs
    this.#root = options.root
    this.#logs = options.logs
    this.#waiting = options.waiting
    this.#offline = options.offline
    this.#startup = options.startup
    this.#cleaner = options.cleaner
    const { recoveryPoints, logStarts } = options.startup
    this.#notedPoints = new Map(recoveryPoints)
    const cleaned = options.cleaner.offsets.keys()
    this.#names = new Set([...recoveryPoints.keys(), ...logStarts.keys(), ...cleaned])
  }

  /** Whether a file may have an entry for the partition. */
  mayName(partition: string): boolean {
    return this.#names.has(partition) || this.#earlierNames.has(partition)
  }

  /** Another file beside them has an entry for the partition. */
  addName(partition: string): void {
    this.#names.add(partition)
  }

  /** Writes all of them; by default that of the cleaner only if it has entries. */
  write({ withCleaner } = { withCleaner: this.#cleaner.offsets.size > 0 }): void {
    this.#writeAtOnce([
      ...runToCompletion(this.#recovery()),
      ...runToCompletion(this.#highWatermarks()),
    ])
    this.#names = this.#allNames()
    this.#earlierNames.clear()
    if (withCleaner) runToCompletion(this.writeSome('cleaner', false))
  }

  /** Writes all of them aside, and that of the cleaner. Afterwards no file names a partition that is gone. */
  writeAllAside(): Promise<void> {
    return this.#writeAside(this.#all()).then((isDone) => {
      if (isDone) this.#earlierNames.clear()
    })
  }

  /** Writes the recovery points and log starts, or the cleaner's file, which then names no deleted logs. */
  *writeSome(kind: 'recovery' | 'cleaner', isAside: boolean): Steps<void> {
    const checkpoints = (): Steps<readonly Checkpoint[]> =>
      kind === 'recovery' ? this.#recovery() : this.#cleaned()
    if (!isAside) return this.#writeAtOnce(runToCompletion(checkpoints()))
    // A write that took the place of this one may have failed.
    while (!this.#isClosed && !(yield* awaitInSteps(this.#writeAside(checkpoints()))));
  }

  /** Changes the start of one log at once. No other thread may be writing the file. */
  updateLogStart(name: string, next: OffsetUpdate): void {
    this.addName(name)
    updateCheckpoint(this.#fs, join(this.#root, LOG_START_OFFSET_CHECKPOINT_NAME), name, next)
  }

  async writeHighWatermarksAside(): Promise<void> {
    await this.#writeAside(this.#highWatermarks())
  }

  /** What the log of a partition needs of them. */
  of(name: string): RootCheckpoint {
    return {
      onSnapshot: (producerCount) => this.#onSnapshot(producerCount),
      isTooHigh: () => this.#isTooHigh(name),
      lower: () => this.#writeAtOnce(runToCompletion(this.#lowered(name))),
      lowerAside: async () => {
        await this.#writeAside(this.#lowered(name)).catch(() => undefined)
      },
    }
  }

  /**
   * Lowers the offsets of a log before it loses records that count as committed. The usual
   * truncation of a follower writes nothing, because a recovery point alone proves no loss.
   */
  lowerCommitted(folder: string, endOffset: bigint): void {
    const [fs, root] = [this.#fs, this.#root]
    const noted = (name: string): bigint | undefined =>
      findCheckpointed(fs, join(root, name), folder)
    const committed =
      noted(REPLICATION_OFFSET_CHECKPOINT_NAME) ?? noted(RECOVERY_POINT_CHECKPOINT_NAME)
    if (highest(0n, committed, this.#logs.get(folder)?.log.highWatermark) <= endOffset) return
    for (const name of END_CHECKPOINT_NAMES) this.#supersede(name)
    lowerEndCheckpoints(fs, { root, folder }, endOffset)
  }

  /** Drops a write of the file that is under way in another thread. */
  #supersede(name: string): void {
    this.#writtenAtOnce.set(name, (this.#writtenAtOnce.get(name) ?? 0) + 1)
  }

  #isTooHigh(name: string): boolean {
    const log = this.#logs.get(name)?.log
    return log !== undefined && (this.#notedPoints.get(name) ?? 0n) > log.recoveryPoint
  }

  /** Nothing if they were written for another log meanwhile. */
  *#lowered(name: string): Steps<readonly Checkpoint[]> {
    return this.#isTooHigh(name) ? yield* this.#recovery() : []
  }

  /** Writes the recovery points early if a start would have to make large snapshots again. */
  #onSnapshot(producerCount: number): void {
    if (this.#producerCount >= MAX_PRODUCERS) return
    this.#producerCount += producerCount
    // The next regular checkpoint reports what is wrong with the disk.
    if (this.#producerCount >= MAX_PRODUCERS)
      this.#writeAside(this.#recovery()).catch(() => undefined)
  }

  /** Nothing is written aside any more. */
  close(): void {
    this.#isClosed = true
  }

  #writeAtOnce(checkpoints: readonly Checkpoint[]): void {
    for (const [name, offsets] of checkpoints) {
      this.#supersede(name)
      writeOffsetCheckpoint(this.#fs, join(this.#root, name), offsets)
      if (name === RECOVERY_POINT_CHECKPOINT_NAME) this.#notedPoints = offsets
    }
  }

  /** One after the other. @returns false if they have become needless */
  #writeAside(checkpoints: Steps<readonly Checkpoint[]>): Promise<boolean> {
    const writing = this.#lastAside.then(async () => {
      const before = new Map(this.#writtenAtOnce)
      if (this.#isClosed) return false
      for (const [name, offsets] of await inTurns(checkpoints)) {
        const isWanted = (): boolean =>
          !this.#isClosed && this.#writtenAtOnce.get(name) === before.get(name)
        const pieces = await inTurns(encodeOffsetCheckpoint(offsets))
        if (!isWanted()) return false
        if (!(await this.#fs.replaceAside(join(this.#root, name), pieces, isWanted))) return false
        if (name === RECOVERY_POINT_CHECKPOINT_NAME && isWanted()) this.#notedPoints = offsets
      }
      return true
    })
    this.#lastAside = writing.then(
      () => undefined,
      () => undefined,
    )
    return writing
  }

  #allNames(): Set<string> {
    const all = [this.#logs, this.#waiting, this.#offline, this.#cleaner.offsets]
    return new Set(all.flatMap((named) => [...named.keys()]))
  }

  /** Notes the name of each in the step in which `work` sees it: the partition may be deleted, and made again, in the next pause. */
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
    const earlier = this.#earlierNames
    this.#earlierNames = earlier.size === 0 ? this.#names : new Set([...earlier, ...this.#names])
    this.#names = new Set()
    yield* this.#each(this.#waiting)
    return [
      ...(yield* this.#recovery()),
      ...(yield* this.#highWatermarks()),
      ...(yield* this.#cleaned()),
    ]
  }

  *#cleaned(): Steps<readonly Checkpoint[]> {
    const offsets = new Map<string, bigint>()
    yield* this.#each(this.#cleaner.offsets, (name, offset) => offsets.set(name, offset))
    return [[CLEANER_OFFSET_CHECKPOINT_NAME, offsets]]
  }

  *#recovery(): Steps<readonly Checkpoint[]> {
    this.#producerCount = 0
    const points = this.#waiting.offsetsIn(() => this.#startup.recoveryPoints)
    const starts = new Map<string, bigint>()
    yield* this.#each(this.#logs, (name, { log }) => {
      points.set(name, log.recoveryPoint)
      if (!this.#isTooHigh(name)) this.#notedPoints.set(name, log.recoveryPoint)
      // As Kafka: only a start inside the first segment, because otherwise the segment's name holds it.
      const first = log.segments[0]?.baseOffset
      if (first !== undefined && log.logStartOffset > first) starts.set(name, log.logStartOffset)
    })
    // Without a pause, so that no log is missed that goes offline or comes back.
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
    const offsets = this.#waiting.offsetsIn(() => readRootCheckpoint(this.#fs, this.#root, name))
    yield* this.#each(this.#logs, (key, { log }) => offsets.set(key, log.highWatermark))
    return [[name, offsets]]
  }
}

async function inTurns<Result>(steps: Steps<Result>): Promise<Result> {
  let step = steps.next()
  for (; step.done !== true; step = steps.next()) await nextTurn()
  return step.value
}

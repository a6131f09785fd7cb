import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import {
  CLEANER_OFFSET_CHECKPOINT_NAME,
  encodeOffsetCheckpoint,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  RECOVERY_POINT_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
  writeOffsetCheckpoint,
} from '../checkpoints/offset-checkpoint.ts'
import type { DescriptorPool } from '../files/descriptor-pool.ts'
import type { Steps } from '../segments/in-one-go.ts'
import { resultOf } from '../segments/unpacking.ts'
import type { Compaction } from './compaction.ts'
import type { Log } from './log.ts'
import { readRootCheckpoint } from './root-checkpoints.ts'
import type { StateBefore } from './state-before.ts'
import type { WaitingLogs } from './waiting-logs.ts'

/** The offsets of a checkpoint by `topic-partition`, and the name of its file. */
type Checkpoint = readonly [name: string, offsets: ReadonlyMap<string, bigint>]

/**
 * Recovery points, log starts and high watermarks of all logs of a data root. Those that are written from time to time leave waiting for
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
  readonly #before: StateBefore
  readonly #compaction: Compaction
  /** Partitions that the files name, */
  #names: Set<string>
  /** and those that they name until the next ones are on the disk. */
  #earlierNames = new Set<string>()
  #lastAside = Promise.resolve()
  /** How often, by the name of the file. */
  readonly #writtenAtOnce = new Map<string, number>()
  #isClosed = false

  constructor(options: {
    readonly fs: DescriptorPool
    readonly root: string
    readonly logs: ReadonlyMap<string, { readonly log: Log }>
    readonly waiting: WaitingLogs
    readonly offline: ReadonlyMap<string, unknown>
    readonly before: StateBefore
    readonly compaction: Compaction
  }) {
    this.#fs = options.fs
    this.#root = options.root
    this.#logs = options.logs
    this.#waiting = options.waiting
    this.#offline = options.offline
    this.#before = options.before
    this.#compaction = options.compaction
    const { recoveryPoints, logStarts } = options.before
    const cleaned = options.compaction.offsets.keys()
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

  /** Writes all of them but that of the cleaner. */
  write(): void {
    this.#writeAtOnce([...this.#recovery(), this.#highWatermarks()])
    this.#names = this.#allNames()
    this.#earlierNames.clear()
  }

  /** Writes all of them aside, and that of the cleaner. Afterwards no file names a partition that is gone. */
  writeAllAside(): Promise<void> {
    return this.#writeAside(() => {
      this.#earlierNames = new Set([...this.#earlierNames, ...this.#names])
      this.#names = this.#allNames()
      return [...this.#recovery(), this.#highWatermarks(), this.#cleaned()]
    }).then((isDone) => {
      if (isDone) this.#earlierNames.clear()
    })
  }

  /** What is known of deleted logs goes from the cleaner's file. */
  *writeCleaner(isAside: boolean): Steps<void> {
    if (isAside) yield* resultOf(this.#writeAside(() => [this.#cleaned()]))
    else this.#writeAtOnce([this.#cleaned()])
  }

  async writeHighWatermarksAside(): Promise<void> {
    await this.#writeAside(() => {
      for (const name of this.#logs.keys()) this.#names.add(name)
      return [this.#highWatermarks()]
    })
  }

  /** Nothing is written aside any more. */
  close(): void {
    this.#isClosed = true
  }

  #writeAtOnce(checkpoints: readonly Checkpoint[]): void {
    for (const [name, offsets] of checkpoints) {
      this.#writtenAtOnce.set(name, (this.#writtenAtOnce.get(name) ?? 0) + 1)
      writeOffsetCheckpoint(this.#fs, join(this.#root, name), offsets)
    }
  }

  /** One after the other. @returns false if they have become needless */
  #writeAside(checkpoints: () => readonly Checkpoint[]): Promise<boolean> {
    const writing = this.#lastAside.then(async () => {
      const before = new Map(this.#writtenAtOnce)
      if (this.#isClosed) return false
      for (const [name, offsets] of checkpoints()) {
        const isWanted = (): boolean =>
          !this.#isClosed && this.#writtenAtOnce.get(name) === before.get(name)
        const steps = encodeOffsetCheckpoint(offsets)
        let step = steps.next()
        for (; step.done !== true; step = steps.next()) await nextTurn()
        if (!isWanted()) return false
        const bytes = step.value
        if (!(await this.#fs.replaceAside(join(this.#root, name), bytes, isWanted))) return false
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
    const all = [this.#logs, this.#waiting, this.#offline, this.#compaction.offsets]
    return new Set(all.flatMap((named) => [...named.keys()]))
  }

  #cleaned(): Checkpoint {
    return [CLEANER_OFFSET_CHECKPOINT_NAME, new Map(this.#compaction.offsets)]
  }

  #recovery(): readonly Checkpoint[] {
    const points = this.#waiting.offsetsIn(() => this.#before.recoveryPoints)
    const starts = new Map<string, bigint>()
    for (const name of this.#offline.keys()) {
      const start = this.#before.logStarts.get(name) ?? 0n
      if (start > 0n) starts.set(name, start)
    }
    this.#logs.forEach(({ log }, name) => {
      points.set(name, log.recoveryPoint)
      // As Kafka: only a start inside the first segment, because otherwise the segment's name holds it.
      const first = log.segments[0]?.baseOffset
      if (first !== undefined && log.logStartOffset > first) starts.set(name, log.logStartOffset)
    })
    return [
      [RECOVERY_POINT_CHECKPOINT_NAME, points],
      [LOG_START_OFFSET_CHECKPOINT_NAME, starts],
    ]
  }

  #highWatermarks(): Checkpoint {
    const name = REPLICATION_OFFSET_CHECKPOINT_NAME
    const offsets = this.#waiting.offsetsIn(() => readRootCheckpoint(this.#fs, this.#root, name))
    this.#logs.forEach(({ log }, key) => offsets.set(key, log.highWatermark))
    return [name, offsets]
  }
}

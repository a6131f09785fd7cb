import assert from 'node:assert/strict'
import { type Task, type TaskList, WorkAhead } from '../../base/platform/work-ahead.ts'
import { resultOf } from '../../sources/operation.ts'
import { unlisted } from '../../sources/scan/partition-listing.ts'
import { diskFileSystem, type FileSystem } from '../../storage/index.ts'
import { segmentSums, type StatsState, StatsSums } from './stats.ts'

/** About the memory that the sums of a log take for each key, and apart from their keys. */
const [KEY_BYTES, SUMS_BYTES] = [40, 8000]
/** The sums that wait for the command may hold about a million keys. */
const MAX_WAITING_BYTES = 1_000_000 * KEY_BYTES

/** What a worker needs to sum up logs. */
export interface StatsJob {
  /** In the order in which the command needs them. */
  readonly logs: readonly string[]
  readonly countsKeys: boolean
}

/** Workers that sum up single logs ahead of the command. The owner awaits {@link close}. */
export class SumsAhead extends WorkAhead {
  readonly tasks: TaskList<StatsState>
  readonly #indexes: ReadonlyMap<string, number>

  constructor(job: StatsJob, threads: number) {
    super('stats')
    const count = job.logs.length
    const workerCount = Math.min(threads, count)
    // With small logs the command's thread is the slowest, and results would only pile up for it.
    const limits = { waitingBytes: MAX_WAITING_BYTES, unreceivedCount: workerCount }
    this.start(workerCount)
    this.tasks = this.submit(job, count, limits)
    this.end()
    this.#indexes = new Map(job.logs.map((log, index) => [log, index]))
  }

  /** Yields while a worker has the log. Returns undefined if the command has to read it itself. */
  *sumsOf(fs: FileSystem, log: string): Generator<number, StatsState | undefined, void> {
    const state = yield* this.tasks.waitFor(this.#indexes.get(log))
    // A worker opens the log by its name, which may be that of another file by now.
    return fs.stat(log)?.inode === unlisted(fs).stat(log)?.inode ? state : undefined
  }
}

/** The task of a worker. It leaves a damaged log to the command, which reports the damage. */
export function logSummer({ logs, countsKeys }: StatsJob): Task<StatsState> {
  return (index, onProgress) => {
    const log = logs[index]
    assert(log !== undefined)
    const sums = new StatsSums(countsKeys)
    const damage = resultOf(segmentSums(diskFileSystem, log, sums), onProgress)
    if (damage !== undefined) return { result: undefined, bytes: 0 }
    const result = sums.state()
    const { keys, frequentKeys } = result
    const keyCount = frequentKeys.counted.size + (keys.kind === 'exact' ? keys.hashes.size : 0)
    return { result, bytes: SUMS_BYTES + keyCount * KEY_BYTES }
  }
}

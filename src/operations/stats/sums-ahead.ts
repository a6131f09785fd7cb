/**
 * Lets worker threads sum up segments ahead of the `stats` command, which merges their sums in the
 * order of the segments. A "log" is one `.log` file here.
 */
import assert from 'node:assert/strict'
import { type Task, type TaskList, WorkAhead } from '../../base/platform/work-ahead.ts'
import { walkToEndSync } from '../../sources/operation.ts'
import { unlisted } from '../../sources/scan/partition-listing.ts'
import { diskFileSystem, type FileSystem } from '../../storage/index.ts'
import { segmentSums, type StatsState, StatsSums } from './sums.ts'

/** The approximate memory of a log's sums: for each key, and for everything else. */
const [KEY_BYTES, SUMS_BYTES] = [40, 8000]
/** The memory limit for sums that the command has not taken yet, which is about a million keys. */
const MAX_WAITING_BYTES = 1_000_000 * KEY_BYTES

/** The input that a worker needs to sum up logs. */
export interface StatsJob {
  /** The paths of the `.log` files, in the order in which the command needs them. */
  readonly logs: readonly string[]
  readonly countsKeys: boolean
}

/** The workers that sum up single logs ahead of the command. The owner must await {@link close}. */
export class SumsAhead extends WorkAhead {
  readonly tasks: TaskList<StatsState>
  readonly #indexes: ReadonlyMap<string, number>

  constructor(job: StatsJob, threads: number) {
    super('stats')
    const count = job.logs.length
    const workerCount = Math.min(threads, count)
    // With small logs the command's thread is the slowest, so the number of results that pile up
    // for it is limited too.
    const limits = { waitingBytes: MAX_WAITING_BYTES, unreceivedCount: workerCount }
    this.start(workerCount)
    this.tasks = this.submit(job, count, limits)
    this.end()
    this.#indexes = new Map(job.logs.map((log, index) => [log, index]))
  }

  /**
   * Returns a worker's sums of a log, and yields while the worker is still busy with it. Returns
   * undefined if the command must read the log itself.
   */
  *sumsOf(fs: FileSystem, log: string): Generator<number, StatsState | undefined, void> {
    const state = yield* this.tasks.waitFor(this.#indexes.get(log))
    // A worker opens the log by its name, so its sums count only if that name still leads to the
    // file that the command has listed. `fs` shows the file as it was listed, and `unlisted(fs)` as
    // it is now.
    return fs.stat(log)?.inode === unlisted(fs).stat(log)?.inode ? state : undefined
  }
}

/**
 * Returns the task that a worker runs for each log. It leaves a damaged log to the command, which
 * reports the damage.
 */
export function logSummer({ logs, countsKeys }: StatsJob): Task<StatsState> {
  return (index, onProgress) => {
    const log = logs[index]
    assert(log !== undefined)
    const sums = new StatsSums(countsKeys)
    const damage = walkToEndSync(segmentSums(diskFileSystem, log, sums), onProgress)
    if (damage !== undefined) return { result: undefined, bytes: 0 }
    const result = sums.state()
    const { keys, frequentKeys } = result
    const keyCount = frequentKeys.counted.size + (keys.kind === 'exact' ? keys.hashes.size : 0)
    return { result, bytes: SUMS_BYTES + keyCount * KEY_BYTES }
  }
}

/**
 * Polls a partition directory for changes by another process, so that a read-only `openLog` can
 * follow the log.
 */
import { dirname, join } from 'node:path'
import { KafkatsError } from '../base/errors.ts'
import { clearInterval, setInterval } from '../base/platform/timers.ts'
import { logNamesIn } from '../sources/scan/partition-listing.ts'
import { type FileSystem, REPLICATION_OFFSET_CHECKPOINT_NAME } from '../storage/index.ts'

const POLL_MS = 50
/**
 * The numbers of unchanged polls after which the last change is reported again, because two changes
 * within one tick of the file system's clock look like one.
 */
const REPEATS_AFTER = [1, 42]

const POLLS = new WeakMap<FileSystem, Map<string, Poll>>()

/**
 * Calls `onChange` whenever another process may have changed a partition directory. All watchers of
 * one directory share a timer, which does not keep the process alive.
 * @returns a function that stops the calls
 */
export function watchPartition(fs: FileSystem, dir: string, onChange: () => void): () => void {
  const polls = POLLS.get(fs) ?? new Map<string, Poll>()
  const poll = polls.get(dir) ?? new Poll(fs, dir)
  POLLS.set(fs, polls.set(dir, poll))
  poll.listeners.add(onChange)
  return () => {
    if (!poll.listeners.delete(onChange) || poll.listeners.size > 0) return
    clearInterval(poll.timer)
    polls.delete(dir)
  }
}

class Poll {
  readonly listeners = new Set<() => void>()
  readonly timer = setInterval(() => this.#poll(), POLL_MS).unref()
  readonly #fs: FileSystem
  readonly #dir: string
  #lastLogName = ''
  /**
   * The inode, size and modification time of the watched paths at the last poll; undefined if that
   * poll failed.
   */
  #seen: string | undefined
  /** The number of polls since the last change. */
  #quietCount = 0

  constructor(fs: FileSystem, dir: string) {
    this.#fs = fs
    this.#dir = dir
  }

  #poll(): void {
    const [fs, dir] = [this.#fs, this.#dir]
    // The trailing slash makes `stat` follow a symbolic link. The checkpoint is watched because its
    // high watermark bounds `read_committed`.
    const paths = [
      `${dir}/`,
      join(dir, this.#lastLogName),
      join(dirname(dir), REPLICATION_OFFSET_CHECKPOINT_NAME),
    ]
    try {
      const seen = paths
        .map((path) => fs.stat(path))
        .map((stat) => `${stat?.inode} ${stat?.size} ${stat?.mtimeMs}`)
        .join()
      if (seen !== this.#seen) this.#quietCount = 0
      else if (!REPEATS_AFTER.includes(++this.#quietCount)) return
      this.#seen = seen
      this.#lastLogName = logNamesIn(fs.list(dir)).at(-1) ?? ''
    } catch (error) {
      // The listeners are called anyway. Their reads run into the same failure, and decide what it
      // means.
      if (!(error instanceof KafkatsError)) throw error
      this.#seen = undefined
    }
    for (const listener of this.listeners) listener()
  }
}

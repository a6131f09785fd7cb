/**
 * Implements the `--keep` option of `mirror`, which delays the deletions that the mirror repeats
 * after the cluster. A file in the mirror's directory stores when each deletion was first seen.
 */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { diskFileSystem, MIRROR_DELETIONS_NAME, replaceFile } from '../storage/index.ts'

/**
 * The number of periods into which `keepMs` is divided. The deletions of one period share an entry,
 * which bounds the size of the file.
 */
const PERIODS = 32

/**
 * A deletion in the cluster: at the time `seenMs`, the mirror first saw that everything below
 * `offset` was gone.
 */
interface Deletion {
  readonly seenMs: number
  readonly offset: bigint
}

/**
 * Decides when a mirror follows the cluster's deletions. The time counts from when a deletion was first seen, and not from
 * the timestamps of the records, so old records are kept as long as new ones.
 */
export class DelayedDeletions {
  readonly #path: string
  readonly #keepMs: number
  readonly #now: () => number
  /**
   * The deletions by the key that `observe` was given. Each list is in ascending order of offsets.
   */
  readonly #seen: Map<string, readonly Deletion[]>
  #hasChanged = false

  /** @param keepMs 0 follows deletions at once, and Infinity never */
  constructor(logDir: string, keepMs: number, now: () => number) {
    this.#path = join(logDir, MIRROR_DELETIONS_NAME)
    this.#keepMs = keepMs
    this.#now = now
    this.#seen = readDeletions(this.#path)
  }

  /** Whether the mirror keeps, at least for some time, what the cluster deletes. */
  get areKept(): boolean {
    return this.#keepMs > 0
  }

  /**
   * Records that the cluster has deleted everything below an offset.
   * @param key names a partition, or a group's offset in one
   * @returns the offset below which the mirror may delete too; undefined if it must keep everything
   */
  observe(key: string, offset: bigint): bigint | undefined {
    if (!this.areKept) return offset
    if (this.#keepMs === Infinity) return undefined
    const now = this.#now()
    const isDue = ({ seenMs }: Deletion): boolean => now - seenMs >= this.#keepMs
    const periodOf = (ms: number): number => Math.floor((ms * PERIODS) / this.#keepMs)
    let seen = this.#seen.get(key) ?? []
    if (seen.at(-1)?.offset !== offset) {
      // Of the deletions that are due, only the latest still matters. The new deletion replaces the
      // entry of its own period, and those at or above its offset.
      const earlier = seen
        .slice(Math.max(0, seen.findLastIndex(isDue)))
        .filter((each) => each.offset < offset && periodOf(each.seenMs) !== periodOf(now))
      seen = [...earlier, { seenMs: now, offset }]
      this.#seen.set(key, seen)
      this.#hasChanged = true
    }
    return seen.findLast(isDue)?.offset
  }

  forget(key: string): void {
    if (this.#seen.delete(key)) this.#hasChanged = true
  }

  save(): void {
    if (!this.#hasChanged) return
    const rows = [...this.#seen].flatMap(([key, seen]) =>
      seen.map(({ seenMs, offset }) => [key, seenMs, String(offset)]),
    )
    replaceFile(diskFileSystem, this.#path, Buffer.from(`${JSON.stringify(rows)}\n`))
    this.#hasChanged = false
  }
}

/**
 * Reads the file of deletions. A damaged file counts as empty, which only makes the mirror keep
 * records longer.
 */
function readDeletions(path: string): Map<string, readonly Deletion[]> {
  const seen = new Map<string, readonly Deletion[]>()
  if (!existsSync(path)) return seen
  const text = readFileSync(path, 'utf8')
  try {
    for (const [key, seenMs, offset] of JSON.parse(text) as [string, unknown, string][]) {
      if (typeof seenMs !== 'number') return new Map()
      seen.set(key, [...(seen.get(key) ?? []), { seenMs, offset: BigInt(offset) }])
    }
    return seen
  } catch {
    return new Map()
  }
}

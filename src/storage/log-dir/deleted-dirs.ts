import { join } from 'node:path'
import { randomUuid } from '../../base/bytes/uuid.ts'
import type { DescriptorPool } from '../files/descriptor-pool.ts'
import type { FileSystem } from '../files/file-system.ts'
import { retiredDirName, DELETE_DIR_SUFFIX, type DirSuffix } from '../files/names.ts'
import { removeTreeInSteps } from '../files/remove-tree.ts'
import { forAllInSteps, type Steps } from '../../base/concurrency/steps.ts'

/** The delay after which a failed removal of a directory is tried again. */
const REMOVE_AGAIN_MS = 60_000n
/**
 * The most directories that wait for their removal, because clients choose the delay. Beyond this
 * number the oldest are removed early.
 */
const MAX_WAITING = 10_000

/**
 * The directories of deleted partitions in a log directory. As in Kafka, each is first retired,
 * which renames it to `…-delete`, and is removed after `file.delete.delay.ms`.
 */
export class DeletedDirs {
  readonly #fs: DescriptorPool
  readonly #logDir: string
  readonly #mostWaiting: number
  readonly #dueAt = new Map<string, bigint>()
  /** The directories that still have their partition's name, because the rename has failed. */
  readonly #notRenamed = new Set<string>()

  constructor(fs: DescriptorPool, logDir: string, mostWaiting = MAX_WAITING) {
    this.#mostWaiting = mostWaiting
    this.#fs = fs
    this.#logDir = logDir
  }

  /** Schedules the removal of a retired directory, at a time in milliseconds since 1970. */
  add(name: string, dueAt: bigint): void {
    this.#dueAt.set(name, dueAt)
  }

  /**
   * Renames the directory of a partition to `…-delete`, and schedules its removal. If the rename
   * fails, it is tried again when the removal is due.
   */
  retire(name: string, dueAt: bigint): void {
    this.#notRenamed.add(name)
    this.add(name, dueAt)
    this.freeName(name)
  }

  /**
   * Renames the directory of a deleted partition if {@link retire} could not, so that its name can
   * be used again.
   */
  freeName(name: string): void {
    if (!this.#notRenamed.has(name)) return
    if (this.#fs.exists(join(this.#logDir, name))) {
      const retiredName = retirePartitionDir(this.#fs, this.#logDir, name, DELETE_DIR_SUFFIX)
      this.add(retiredName, this.#dueAt.get(name) ?? 0n)
    }
    this.#dueAt.delete(name)
    this.#notRenamed.delete(name)
  }

  /** Removes the directories whose time has come, with a step for each file. */
  *removeDue(now: bigint): Steps<void> {
    for (const [name, dueAt] of this.#dueAt) {
      if (dueAt <= now || this.#dueAt.size > this.#mostWaiting) yield* this.#remove(name, now)
      yield
    }
  }

  /**
   * Removes all directories, with a step for each file, and ends when their space is free. It tries
   * all of them before it throws the first failure.
   */
  removeAll(now: bigint): Steps<void> {
    return forAllInSteps(this.#dueAt.keys(), (name) => this.#freeingAtOnce(this.#remove(name, now)))
  }

  *#freeingAtOnce(steps: Steps<void>): Steps<void> {
    while (this.#fs.freeAtOnce(() => steps.next()).done !== true) yield
  }

  *#remove(name: string, now: bigint): Steps<void> {
    try {
      // The rename adds the new name to `#dueAt`, and the caller's loop reaches it in the same
      // round.
      if (this.#notRenamed.has(name)) return this.freeName(name)
      yield* removeTreeInSteps(this.#fs, join(this.#logDir, name))
      this.#dueAt.delete(name)
    } catch (error) {
      this.#dueAt.set(name, now + REMOVE_AGAIN_MS)
      throw error
    }
  }
}

/**
 * Renames the directory of a partition that is no longer served. Returns its new name, which is not
 * durable until the log directory is synced.
 */
export function retirePartitionDir(
  fs: FileSystem,
  logDir: string,
  name: string,
  dirSuffix: DirSuffix,
): string {
  const retiredName = retiredDirName(name, randomUuid(), dirSuffix)
  fs.rename(join(logDir, name), join(logDir, retiredName))
  return retiredName
}

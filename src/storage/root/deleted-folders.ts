import { join } from 'node:path'
import { randomUuid } from '../../base/bytes/uuid.ts'
import type { DescriptorPool } from '../files/descriptor-pool.ts'
import type { FileSystem } from '../files/file-system.ts'
import { asideName, DELETE_FOLDER_SUFFIX, type FolderSuffix } from '../files/names.ts'
import { removeTreeInSteps } from '../files/remove-tree.ts'
import { forAllInSteps, type Steps } from '../../base/concurrency/steps.ts'

/** When a directory is tried again that could not be removed. */
const REMOVE_AGAIN_MS = 60_000n
/** Clients choose the delay. Above this number the oldest go before their time. */
const MAX_WAITING = 10_000

/** The directories of deleted partitions in a log directory, which are removed some time later. */
export class DeletedFolders {
  readonly #fs: DescriptorPool
  readonly #root: string
  readonly #mostWaiting: number
  readonly #dueAt = new Map<string, bigint>()
  /** Those that still have their partition's name, because the disk has refused another. */
  readonly #unmoved = new Set<string>()

  constructor(fs: DescriptorPool, root: string, mostWaiting = MAX_WAITING) {
    this.#mostWaiting = mostWaiting
    this.#fs = fs
    this.#root = root
  }

  add(name: string, dueAt: bigint): void {
    this.#dueAt.set(name, dueAt)
  }

  /** Renames the directory of a partition, and {@link add}s it. If that fails, it is tried again when it is due. */
  putAside(name: string, dueAt: bigint): void {
    this.#unmoved.add(name)
    this.add(name, dueAt)
    this.freeName(name)
  }

  /** Renames the directory of a deleted partition, if {@link putAside} could not. */
  freeName(name: string): void {
    if (!this.#unmoved.has(name)) return
    if (this.#fs.exists(join(this.#root, name))) {
      const aside = putAside(this.#fs, this.#root, name, DELETE_FOLDER_SUFFIX)
      this.add(aside, this.#dueAt.get(name) ?? 0n)
    }
    this.#dueAt.delete(name)
    this.#unmoved.delete(name)
  }

  /** Removes the directories whose time has come, with a step for each file. */
  *removeDue(now: bigint): Steps<void> {
    for (const [name, dueAt] of this.#dueAt) {
      if (dueAt <= now || this.#dueAt.size > this.#mostWaiting) yield* this.#remove(name, now)
      yield
    }
  }

  /** Removes all, with a step for each file, and ends when their space is free. Throws the first failure when all had their turn. */
  removeAll(now: bigint): Steps<void> {
    return forAllInSteps(this.#dueAt.keys(), (name) => this.#freeingAtOnce(this.#remove(name, now)))
  }

  *#freeingAtOnce(steps: Steps<void>): Steps<void> {
    while (this.#fs.freeAtOnce(() => steps.next()).done !== true) yield
  }

  *#remove(name: string, now: bigint): Steps<void> {
    try {
      // Its new name follows in the same round.
      if (this.#unmoved.has(name)) return this.freeName(name)
      yield* removeTreeInSteps(this.#fs, join(this.#root, name))
      this.#dueAt.delete(name)
    } catch (error) {
      this.#dueAt.set(name, now + REMOVE_AGAIN_MS)
      throw error
    }
  }
}

/** Renames the directory of a partition that is served no more. @returns its new name, which is not yet durable */
export function putAside(
  fs: FileSystem,
  root: string,
  name: string,
  folderSuffix: FolderSuffix,
): string {
  const aside = asideName(name, randomUuid(), folderSuffix)
  fs.rename(join(root, name), join(root, aside))
  return aside
}

import type { StorageIoError } from '../../base/errors.ts'
import { type FileSystem, LockedRoot, MANY_PARTITIONS } from '../../storage/index.ts'

/**
 * The log directories of a command that repairs several partitions. It has one at a time, because
 * two paths may name the same directory. The owner calls {@link close}.
 */
export class LockedRoots {
  /** The partition directories whose repair may not be on the disk, with the reason. */
  readonly failures = new Map<string, StorageIoError>()
  readonly #fs: FileSystem
  readonly #defersSyncs: boolean
  #current: LockedRoot | undefined

  constructor(fs: FileSystem, partitionCount: number) {
    this.#fs = fs
    this.#defersSyncs = partitionCount >= MANY_PARTITIONS
  }

  get isLocked(): boolean {
    return this.#current?.isLocked === true
  }

  /** The file system for the next partition. @param root undefined if it is in no log directory */
  enter(root: string | undefined): FileSystem {
    if (root !== this.#current?.dir) this.close()
    if (root === undefined) return this.#fs
    return (this.#current ??= new LockedRoot(this.#fs, root, { defersSyncs: this.#defersSyncs }))
  }

  close(): void {
    const root = this.#current
    this.#current = undefined
    for (const [dir, failure] of root?.close() ?? []) this.failures.set(dir, failure)
  }
}

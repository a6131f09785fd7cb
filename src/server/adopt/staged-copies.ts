import { createHash } from 'node:crypto'
import { statSync } from 'node:fs'
import { join } from 'node:path'
import type { Steps } from '../../base/concurrency/steps.ts'
import {
  asideName,
  diskFileSystem,
  type FileSystem,
  isDataRoot,
  limitForCopy,
  lockDataRoot,
  makeDurableDirectory,
  removeTree,
  STRAY_FOLDER_SUFFIX,
  tryRemoveTree,
} from '../../storage/index.ts'
import { copyFiles } from './copy-partition.ts'

interface Copy {
  readonly fs: FileSystem
  readonly dir: string
  /** `topic-partition` */
  readonly name: string
  readonly topicId: string
}

/** The copies of an adoption. Until all are whole they have the names of stray partitions, which every broker leaves alone. */
export class StagedCopies {
  readonly #root: string
  readonly #copies: readonly Copy[]
  /** The directories that this adoption has made, under either name. */
  readonly #made: string[] = []

  constructor(root: string, copies: readonly Copy[]) {
    this.#root = root
    this.#copies = copies
  }

  *write(link: boolean): Steps<void> {
    const isNew = !diskFileSystem.exists(this.#root)
    makeDurableDirectory(diskFileSystem, this.#root)
    // Its metadata log will have the configs and the ACLs of the sources.
    if (isNew) limitForCopy(this.#copies, this.#root)(this.#root)
    // A group that may write to a log directory is that of its broker.
    const isOfGroup =
      isDataRoot(diskFileSystem, this.#root) && (statSync(this.#root).mode & 0o020) !== 0
    const lock = lockDataRoot(diskFileSystem, this.#root, {})
    try {
      for (const { fs, dir, name, topicId } of this.#copies) {
        const staged = this.pathOf(name)
        removeTree(diskFileSystem, staged)
        this.#made.push(staged)
        const limit = limitForCopy([{ fs, dir }], this.#root, isOfGroup)
        diskFileSystem.makeDirectory(staged)
        limit(staged)
        yield* copyFiles(fs, dir, staged, { topicId, link })
        limit(staged)
      }
    } finally {
      lock.release()
    }
  }

  /** Gives them their names. The caller holds the lock of the log directory. */
  place(): void {
    for (const { name } of this.#copies) {
      const to = join(this.#root, name)
      removeTree(diskFileSystem, to)
      diskFileSystem.rename(this.pathOf(name), to)
      this.#made.push(to)
    }
  }

  remove(): void {
    for (const dir of this.#made) tryRemoveTree(diskFileSystem, dir)
  }

  /** Where a copy is until it gets its name. It is the same in each run, so that a run replaces what a killed one has left. */
  pathOf(name: string): string {
    const id = createHash('sha256').update(name).digest().toString('base64url', 0, 16)
    return join(this.#root, asideName(name, id, STRAY_FOLDER_SUFFIX))
  }
}

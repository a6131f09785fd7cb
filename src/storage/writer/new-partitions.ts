import { strict as assert } from 'node:assert'
import { basename, dirname, join, resolve } from 'node:path'
import { InvalidArgumentError, PartitionLockedError, StorageIoError } from '../../base/errors.ts'
import { DeferredSyncs, FileSystemWithoutSyncs, MANY_PARTITIONS } from '../files/deferred-syncs.ts'
import { isFolder, makeDurableDirectory } from '../files/file-operations.ts'
import type { FileSystem } from '../files/file-system.ts'
import { refuseOtherCase } from '../files/letter-case.ts'
import { isInEmptyFolder, TMP_SUFFIX, UNFINISHED_NAME } from '../files/names.ts'
import { limitForCopy } from '../files/permissions.ts'
import { removeTree, tryRemoveTree } from '../files/remove-tree.ts'
import { hasLiveWriter } from '../locks/data-root-guard.ts'
import {
  isAsListed,
  isListedIn,
  listUnfinished,
  type UnfinishedCopy,
  unfinishedCopiesIn,
} from '../opening/unfinished.ts'

/** Throws InvalidArgumentError unless the directory is absent or empty. What a killed command has left does not count. */
export function requireEmpty(fs: FileSystem, dir: string): void {
  if (!fs.exists(dir)) return
  const isDirectory = isFolder(fs, dir)
  const copies = unfinishedCopiesIn(fs, dir)
  const isLeft = (name: string): boolean =>
    isBesideData(name) || copies.some((copy) => isListedIn(copy, name))
  if (isDirectory && fs.list(dir).every(isLeft)) return
  throw new InvalidArgumentError(`${dir} is ${isDirectory ? 'not empty' : 'no directory'}`, {
    file: dir,
    hint: 'name a directory that does not exist yet, so that nothing is overwritten',
  })
}

function isBesideData(name: string): boolean {
  return name === UNFINISHED_NAME || isInEmptyFolder(name)
}

/** What the caller of {@link NewPartitions} refuses. Each function throws. */
export interface PlaceChecks {
  /** Is called with each directory that will be created. */
  readonly checkPlace?: (dir: string) => void
  /** Is called with each path that will be removed, and with the hint for a refusal. */
  readonly checkRemoval?: (path: string, hint: string) => void
}

/**
 * The partition directories that one command creates. They get their names together, once all are complete. They replace what the
 * same command has left if it was killed, even those that had their names already.
 */
export class NewPartitions {
  readonly #fs: FileSystem
  /** Where each is written, by its absolute path. */
  readonly #staged = new Map<string, string>()
  /** Directories that go again if they are empty, the deepest first. */
  readonly #created = new Set<string>()
  /** Closes a staged directory to those who cannot read its sources. */
  readonly #limits = new Map<string, (dir: string) => void>()
  readonly #syncs: DeferredSyncs
  /** The lists of an unfinished copy, which is a killed command's or this one's. */
  readonly #lists = new Set<string>()
  /** The directories of that copy that have got their names. */
  readonly #named = new Set<string>()
  #isFinishing = false

  /** Changes nothing yet. Throws InvalidArgumentError for a directory that is not empty, or is named twice. */
  constructor(fs: FileSystem, dirs: readonly string[], checks: PlaceChecks = {}) {
    this.#fs = fs
    this.#syncs = new DeferredSyncs(fs)
    this.#findUnfinished(dirs, checks)
    for (const dir of dirs) {
      const path = resolve(dir)
      if (!this.#named.has(path)) requireEmpty(fs, dir)
      checks.checkPlace?.(dir)
      if (this.#staged.has(path)) {
        throw new InvalidArgumentError(`two partitions would be copied to ${dir}`, {
          file: dir,
          hint: 'copy each to a directory of its own',
        })
      }
      // A directory that exists may be a mount point, or the only one that the user may write to.
      const stays = fs.exists(this.#named.has(path) ? join(path, UNFINISHED_NAME) : path)
      const holder = join(stays ? path : dirname(path), UNFINISHED_NAME)
      const staged = join(holder, basename(path))
      checks.checkRemoval?.(
        staged,
        `move it out of ${UNFINISHED_NAME}, or name another destination`,
      )
      if (hasLiveWriter(fs, staged, undefined)) {
        throw new PartitionLockedError(`another command is writing ${dir}`, { file: staged })
      }
      this.#staged.set(path, staged)
      this.#created.add(holder)
      for (let up = dirname(holder); !fs.exists(up); up = dirname(up)) this.#created.add(up)
    }
  }

  /** Throws InvalidArgumentError if an unfinished copy is in the way that cannot be replaced as a whole. */
  #findUnfinished(dirs: readonly string[], checks: PlaceChecks): void {
    const fs = this.#fs
    const paths = dirs.map((dir) => resolve(dir))
    const names = new Set(paths.map((path) => basename(path)))
    const copies = [...new Set(paths.map((path) => dirname(path))), ...paths]
      .flatMap((dir) => unfinishedCopiesIn(fs, dir))
      .filter((copy) => paths.some((path) => isListedIn(copy, path)))
    for (const copy of copies) {
      const other = Object.keys(copy.partitions).find((name) => !names.has(name))
      if (other !== undefined)
        throw notReplaced(copy, `it has ${other}, which this command does not write`)
      this.#lists.add(copy.path)
    }
    for (const path of paths) {
      const copy = copies.find((each) => isListedIn(each, path))
      if (copy === undefined || !isFolder(fs, path)) continue
      if (!isAsListed(fs, copy, path)) throw notReplaced(copy, `${path} has changed since`)
      checks.checkRemoval?.(path, 'name another destination')
      this.#named.add(path)
    }
  }

  /** The lists go last, so that the copy stays unfinished if this is interrupted. */
  #removeUnfinished(): void {
    const fs = this.#fs
    const changed = new Set<string>()
    for (const path of this.#named) {
      const stays = fs.exists(join(path, UNFINISHED_NAME))
      if (!stays) removeTree(fs, path)
      else
        for (const name of fs.list(path)) if (!isBesideData(name)) removeTree(fs, join(path, name))
      changed.add(stays ? path : dirname(path))
    }
    this.#removeLists(changed)
  }

  /** @param changed directories whose entries must be durable before */
  #removeLists(changed: ReadonlySet<string>): void {
    const fs = this.#fs
    for (const dir of changed) fs.syncDirectory(dir)
    this.#named.clear()
    for (const list of this.#lists) {
      fs.remove(list)
      fs.syncDirectory(dirname(list))
    }
    this.#lists.clear()
  }

  /**
   * An empty directory in which to write each of some of them.
   * @param sources the partitions that their records come from; they are no more readable than those
   */
  begin(dirs: readonly string[], sources: Parameters<typeof limitForCopy>[0]): string[] {
    this.#removeUnfinished()
    const staged = dirs.map((dir) => this.#makeEmpty(dir))
    const holders = [...new Set(staged.map((dir) => dirname(dir)))]
    const limit = limitForCopy(sources, holders[0] ?? '')
    for (const holder of holders) limit(holder)
    for (const dir of staged) this.#limits.set(dir, limit)
    return staged
  }

  #makeEmpty(dir: string): string {
    const staged = this.#staged.get(resolve(dir))
    assert(staged !== undefined, `${dir} was not named`)
    refuseOtherCase(staged)
    removeTree(this.#fs, staged)
    makeDurableDirectory(this.#fs, dirname(dirname(staged)))
    this.#fs.makeDirectory(staged)
    return staged
  }

  /**
   * What to write directories of {@link begin} with. Nothing in them counts before they have their
   * names, so for many of them one sync in {@link finish} replaces all others.
   */
  fileSystemOf(staged: readonly string[]): FileSystem {
    const isDeferred =
      this.#staged.size >= MANY_PARTITIONS && staged.every((dir) => this.#syncs.takes(dir))
    return isDeferred ? new FileSystemWithoutSyncs(this.#fs) : this.#fs
  }

  /** One of them is not created after all. */
  drop(dir: string): void {
    const staged = this.#staged.get(resolve(dir))
    if (staged !== undefined) tryRemoveTree(this.#fs, staged)
    this.#staged.delete(resolve(dir))
  }

  finish(): void {
    const fs = this.#fs
    this.#syncs.sync()
    this.#isFinishing = true
    listUnfinished(fs, [...this.#staged.values()], (list) => this.#lists.add(list))
    const changed = new Set<string>()
    for (const [path, staged] of this.#staged) {
      this.#limits.get(staged)?.(staged)
      const exists = dirname(dirname(staged)) === path
      if (!exists) fs.rename(staged, path)
      this.#named.add(path)
      if (exists)
        for (const name of fs.list(staged)) fs.rename(join(staged, name), join(path, name))
      changed.add(exists ? path : dirname(path))
    }
    this.#removeLists(changed)
    this.#isFinishing = false
  }

  /** Removes whatever was not finished. Call it in any case. */
  close(): void {
    const fs = this.#fs
    this.#syncs.close()
    for (const staged of this.#staged.values()) tryRemoveTree(fs, staged)
    try {
      if (this.#isFinishing) {
        for (const list of this.#lists) fs.remove(list + TMP_SUFFIX)
        this.#removeUnfinished()
      }
      for (const dir of this.#created)
        if (fs.exists(dir) && fs.list(dir).length === 0) fs.removeDirectory(dir)
    } catch (error) {
      // Another command may have begun to use a directory, and a copy that stays keeps its list.
      if (!(error instanceof StorageIoError)) throw error
    }
  }
}

function notReplaced({ path }: UnfinishedCopy, reason: string): InvalidArgumentError {
  const dir = dirname(dirname(path))
  return new InvalidArgumentError(`the unfinished copy in ${dir} is not replaced: ${reason}`, {
    file: dir,
    hint: `name another destination, or remove ${path} and the partitions that it lists`,
  })
}

/**
 * Creates partition directories all or nothing, for `copy`, `redact`, `adopt` and a salvage. This
 * file calls the work of any of them a copy.
 *
 * The partitions are first written, or staged, in a directory `kafkats-unfinished`. When all are
 * complete, a rollback journal with the sizes of their segments is written there
 * (storage/journal/journal.ts), and they are moved into place. Removing the journal commits the
 * copy. Until then it can be rolled back, provided that the segments still have the journaled
 * sizes.
 */
import { strict as assert } from 'node:assert'
import { statSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { crc32 } from '../../base/bytes/checksum.ts'
import { InvalidArgumentError, PartitionLockedError } from '../../base/errors.ts'
import { isPlainObject } from '../../base/text/options.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { DeferredSyncs, FileSystemWithoutSyncs, MANY_PARTITIONS } from '../files/deferred-syncs.ts'
import { isDirectory, makeDurableDirectory, replaceFile } from '../files/file-operations.ts'
import type { FileSystem } from '../files/file-system.ts'
import { tryChange } from '../files/io-errors.ts'
import { refuseOtherCase } from '../files/letter-case.ts'
import {
  isIgnoredInEmptyDir,
  LOG_SUFFIX,
  parsePartitionDir,
  TMP_SUFFIX,
  UNFINISHED_NAME,
} from '../files/names.ts'
import { type SourcePartition, SourceReaders, skipInheritance } from '../files/permissions.ts'
import { removeTree, tryRemoveTree } from '../files/remove-tree.ts'
import { hasLiveWriter } from '../locks/log-dir-guard.ts'
import { isLogDir } from '../locks/log-dir-state.ts'
import { PartitionLock } from '../locks/partition-lock.ts'
import {
  isInJournal,
  OWN_JOURNALS,
  unfinishedError,
  journalsIn,
  type RollbackJournal,
} from './journal.ts'
import {
  isEntryName,
  lowerCheckpoints,
  rollBackRefusedError,
  refuseLiveWriter,
  removeIfEmpty,
} from './roll-back-append.ts'

/**
 * Throws InvalidArgumentError unless the directory is absent or empty. The leftovers of a killed
 * copy do not count.
 */
export function requireEmpty(fs: FileSystem, dir: string): void {
  if (!fs.exists(dir)) return
  const isDir = isDirectory(fs, dir)
  const copies = journalsIn(fs, dir).filter(({ kind }) => kind === 'copy')
  const isLeft = (name: string): boolean =>
    isIgnoredEntry(name) || copies.some((copy) => isInJournal(copy, name))
  if (isDir && fs.list(dir).every(isLeft)) return
  throw new InvalidArgumentError(`${dir} is ${isDir ? 'not empty' : 'no directory'}`, {
    file: dir,
    hint: 'name a directory that does not exist yet, so that nothing is overwritten',
  })
}

/**
 * Whether the group of a new partition must keep its rights. A group that may write to a log
 * directory is taken for that of its broker.
 */
export function isOfBrokerGroup(fs: FileSystem, logDir: string): boolean {
  return isLogDir(fs, logDir) && (statSync(logDir).mode & 0o020) !== 0
}

function isIgnoredEntry(name: string): boolean {
  return name === UNFINISHED_NAME || isIgnoredInEmptyDir(name)
}

export interface NewPartitionsOptions {
  /**
   * Whether the command is `adopt`. The directories are then in a log directory, and replace
   * partitions in which the caller has found no record.
   */
  readonly isAdoption?: boolean
  /**
   * Whether {@link NewPartitions.begin} locks `kafkats-unfinished` until the end, as it does for an
   * adoption. A caller that writes the partitions one after the other needs that, because the lock
   * of an open log would not protect the other partitions.
   */
  readonly locksAll?: boolean
  /** A callback for each directory that will be created, which may refuse it by throwing. */
  readonly checkPlace?: (dir: string) => void
  /**
   * A callback for each path that will be removed, which may refuse it by throwing. It also gets
   * the hint for such a refusal.
   */
  readonly checkRemoval?: (path: string, hint: string) => void
}

/**
 * The partition directories that one command creates. They are moved into place together, once all
 * are complete. They replace what the same command has left if it was killed, even partitions that
 * were in place already.
 *
 * The caller calls {@link begin}, writes the staged directories, and calls {@link finish}. It calls
 * {@link close} in any case.
 */
export class NewPartitions {
  readonly #fs: FileSystem
  /** The staged path of each partition, by its final absolute path. */
  readonly #stagedPaths = new Map<string, string>()
  /** The directories that are removed again if they are empty, the deepest first. */
  readonly #createdDirs = new Set<string>()
  /**
   * For each staged directory, the function that makes it unreadable for those who cannot read its
   * sources.
   */
  readonly #limits = new Map<string, (dir: string) => void>()
  readonly #syncs: DeferredSyncs
  /** The paths of the journals of an unfinished copy, which is a killed command's or this one's. */
  readonly #journalPaths = new Set<string>()
  /** The partitions of that copy that are in place already. */
  readonly #placedDirs = new Set<string>()
  /**
   * The sizes that the journal allows for each segment, by the name of its partition and then its
   * own.
   */
  readonly #sizes = new Map<string, Record<string, number[]>>()
  readonly #isAdoption: boolean
  readonly #options: NewPartitionsOptions
  /** Whether one lock covers all staged directories, so that their logs need none. */
  readonly locksAll: boolean
  /**
   * Whether all locks have been acquired. Until then, a staged directory may belong to another
   * command.
   */
  #isLocked = false
  /** The functions that {@link close} calls to release the locks. */
  readonly #releases: (() => void)[] = []
  /**
   * Whether {@link place} has begun and the copy is not committed yet, so that {@link close} must
   * roll it back.
   */
  #isFinishing = false

  /**
   * Checks the directories without changing anything. Throws InvalidArgumentError for a directory
   * that is not empty, or is named twice.
   */
  constructor(fs: FileSystem, dirs: readonly string[], options: NewPartitionsOptions = {}) {
    this.#fs = fs
    this.#isAdoption = options.isAdoption === true
    this.#options = options
    this.locksAll = this.#isAdoption || options.locksAll === true
    this.#syncs = new DeferredSyncs(fs)
    this.#requireFree(dirs)
    for (const dir of dirs) {
      const path = resolve(dir)
      options.checkPlace?.(dir)
      if (this.#stagedPaths.has(path)) {
        throw new InvalidArgumentError(`two partitions would be copied to ${dir}`, {
          file: dir,
          hint: 'copy each to a directory of its own',
        })
      }
      // A partition directory that exists is kept, and holds its own `kafkats-unfinished`. It may
      // be a mount point, or the only directory that the user may write to.
      const stays =
        !this.#isAdoption &&
        fs.exists(this.#placedDirs.has(path) ? join(path, UNFINISHED_NAME) : path)
      const unfinishedDir = join(stays ? path : dirname(path), UNFINISHED_NAME)
      const staged = join(unfinishedDir, basename(path))
      options.checkRemoval?.(
        staged,
        `move it out of ${UNFINISHED_NAME}, or name another destination`,
      )
      if (hasLiveWriter(fs, staged, undefined)) {
        throw new PartitionLockedError(`another command is writing ${dir}`, { file: staged })
      }
      if (!this.locksAll && !this.#createdDirs.has(unfinishedDir))
        refuseLiveWriter(fs, unfinishedDir)
      this.#stagedPaths.set(path, staged)
      this.#createdDirs.add(unfinishedDir)
      for (let up = dirname(unfinishedDir); !fs.exists(up); up = dirname(up))
        this.#createdDirs.add(up)
    }
  }

  /**
   * Rolls back an unfinished copy from its journal. Throws InvalidArgumentError if one of its
   * partitions has changed since.
   */
  static rollBack(fs: FileSystem, copy: RollbackJournal): void {
    const names = Object.keys(copy.partitions)
    if (names.length === 0 || !names.every(isEntryName))
      throw rollBackRefusedError(fs, copy, `${copy.path} is damaged`)
    const own = basename(copy.dir)
    // A partition directory that existed before the copy holds the journal itself.
    const isInside = names.includes(own) && !fs.exists(join(copy.dir, own))
    const dirs = names.map((name) => join(isInside ? dirname(copy.dir) : copy.dir, name))
    const created = new NewPartitions(fs, dirs)
    created.#removeUnfinished()
    created.close()
  }

  /**
   * Throws InvalidArgumentError unless each directory is absent, is empty, or belongs to an
   * unfinished copy that can be replaced.
   */
  #requireFree(dirs: readonly string[]): void {
    this.#placedDirs.clear()
    this.#journalPaths.clear()
    this.#findUnfinished(dirs)
    if (this.#isAdoption) return
    for (const dir of dirs) if (!this.#placedDirs.has(resolve(dir))) requireEmpty(this.#fs, dir)
  }

  /**
   * Finds the unfinished copies that this command will replace. Throws InvalidArgumentError if one
   * is in the way that cannot be replaced as a whole.
   */
  #findUnfinished(dirs: readonly string[]): void {
    const fs = this.#fs
    const paths = dirs.map((dir) => resolve(dir))
    const names = new Set(paths.map((path) => basename(path)))
    const copies = [...new Set(paths.map((path) => dirname(path))), ...paths]
      .flatMap((dir) => journalsIn(fs, dir))
      .filter((journal) =>
        paths.some(
          (path) =>
            isInJournal(journal, path) || (path === journal.dir && journal.kind === 'append'),
        ),
      )
    for (const copy of copies) {
      if (copy.kind === 'append') throw unfinishedError(fs, copy.dir, copy)
      const other = Object.keys(copy.partitions).find((name) => !names.has(name))
      if (other !== undefined) throw notReplaced(copy, other)
      this.#journalPaths.add(copy.path)
    }
    for (const path of paths) {
      const copy = copies.find((each) => isInJournal(each, path))
      if (copy === undefined || !isDirectory(fs, path)) continue
      if (!matchesJournal(fs, copy, path))
        throw rollBackRefusedError(fs, copy, `${path} has changed since`)
      this.#options.checkRemoval?.(path, 'name another destination')
      this.#placedDirs.add(path)
    }
  }

  /**
   * Removes the placed partitions of an unfinished copy. The journals go last, so that the copy
   * stays unfinished if this is interrupted.
   */
  #removeUnfinished(): void {
    const fs = this.#fs
    const changed = new Set<string>()
    const [first] = this.#placedDirs
    if (first !== undefined && isLogDir(fs, dirname(first))) {
      const gone = [...this.#placedDirs].map((path) => [basename(path), undefined] as const)
      lowerCheckpoints(fs, dirname(first), new Map(gone))
    }
    for (const path of this.#placedDirs) {
      // A directory that holds its own `kafkats-unfinished` existed before the copy, so it is only
      // emptied.
      const stays = fs.exists(join(path, UNFINISHED_NAME))
      if (!stays) removeTree(fs, path)
      else
        for (const name of fs.list(path))
          if (!isIgnoredEntry(name)) removeTree(fs, join(path, name))
      changed.add(stays ? path : dirname(path))
    }
    for (const dir of changed) fs.syncDirectory(dir)
    this.#removeJournals()
  }

  #removeJournals(): void {
    const fs = this.#fs
    for (const journalPath of this.#journalPaths) {
      fs.remove(journalPath)
      fs.syncDirectory(dirname(journalPath))
    }
    this.#placedDirs.clear()
    this.#forgetJournals()
  }

  #forgetJournals(): void {
    for (const journalPath of this.#journalPaths) OWN_JOURNALS.delete(journalPath)
    this.#journalPaths.clear()
  }

  /**
   * Rolls back a killed copy of the same partitions, and returns an empty staged directory for each
   * of `dirs`.
   * @param dirs some of the directories that the constructor got
   * @param sources the partitions that their records come from. The new partitions will be no more
   * readable than those.
   * @param keepsGroup see {@link isOfBrokerGroup}
   */
  begin(
    dirs: readonly string[],
    sources: readonly SourcePartition[],
    keepsGroup = false,
  ): string[] {
    if (this.locksAll && !this.#isLocked) this.#lockUnfinishedDirs()
    this.#removeUnfinished()
    const staged = dirs.map((dir) => this.#makeEmpty(dir))
    const unfinishedDirs = [...new Set(staged.map((dir) => dirname(dir)))]
    const readers = new SourceReaders(sources, unfinishedDirs[0] ?? '')
    const limit = (dir: string): void => readers.limitDirectory(dir, keepsGroup)
    for (const unfinishedDir of unfinishedDirs) readers.limitPath(unfinishedDir, keepsGroup)
    for (const dir of staged) this.#limits.set(dir, limit)
    return staged
  }

  /** Locks each `kafkats-unfinished`. There is only one, unless partition directories exist already. */
  #lockUnfinishedDirs(): void {
    const fs = this.#fs
    for (const unfinishedDir of new Set(this.#stagedPaths.values().map((dir) => dirname(dir)))) {
      makeDurableDirectory(fs, unfinishedDir)
      const lock = PartitionLock.acquire(fs, unfinishedDir)
      this.#releases.push(() => lock.release())
      if (this.#isAdoption) this.#removeStagedIn(unfinishedDir)
      else this.#releases.push(skipInheritance(unfinishedDir))
    }
    // The command that had the lock before may have finished since the constructor looked.
    this.#requireFree([...this.#stagedPaths.keys()])
    this.#isLocked = true
  }

  /**
   * Removes the partitions that other adoptions have staged, because Kafka does not start until the
   * directory is gone.
   */
  #removeStagedIn(unfinishedDir: string): void {
    const fs = this.#fs
    for (const name of fs.list(unfinishedDir))
      if (parsePartitionDir(name) !== undefined || name.endsWith(TMP_SUFFIX))
        removeTree(fs, join(unfinishedDir, name))
  }

  #makeEmpty(dir: string): string {
    const staged = this.#stagedPaths.get(resolve(dir))
    assert(staged !== undefined, `${dir} was not named`)
    if (this.#fs.exists(staged)) {
      refuseOtherCase(staged)
      removeTree(this.#fs, staged)
    }
    if (!this.locksAll) makeDurableDirectory(this.#fs, dirname(dirname(staged)))
    this.#fs.makeDirectory(staged)
    return staged
  }

  /**
   * Returns the file system with which to write staged directories. Nothing in them counts before
   * they are in place, so for many partitions one sync of the disk in {@link place} replaces all
   * other syncs.
   */
  fileSystemOf(staged: readonly string[]): FileSystem {
    const isDeferred =
      this.#stagedPaths.size >= MANY_PARTITIONS && staged.every((dir) => this.#syncs.covers(dir))
    return isDeferred ? new FileSystemWithoutSyncs(this.#fs) : this.#fs
  }

  /** Removes a partition from the copy, because it is not to be created after all. */
  drop(dir: string): void {
    const staged = this.#stagedPaths.get(resolve(dir))
    if (staged !== undefined) this.#removeStaged(staged)
    this.#stagedPaths.delete(resolve(dir))
  }

  #removeStaged(staged: string): void {
    if (!this.locksAll || this.#isLocked) tryRemoveTree(this.#fs, staged)
  }

  /**
   * Lets the journal allow a further size for a segment, because the caller is going to change it
   * after {@link place}.
   */
  allowSize(dir: string, segment: string, size: number): void {
    const sizes = this.#sizes.get(basename(dir)) ?? {}
    this.#sizes.set(basename(dir), sizes)
    sizes[segment] = [...new Set([...(sizes[segment] ?? []), size])]
  }

  /** Writes the journal durably into each `kafkats-unfinished` that has one of the partitions. */
  writeJournal(): void {
    const staged = [...this.#stagedPaths.values()]
    const journaled = (sizes: Record<string, number[]> = {}): object =>
      Object.fromEntries(
        Object.entries(sizes).map(([name, all]) => [name, all.length === 1 ? all[0] : all]),
      )
    const names = staged.map((dir) => basename(dir))
    const partitions = Object.fromEntries(
      names.map((name) => [name, journaled(this.#sizes.get(name))]),
    )
    const bytes = Buffer.from(`${JSON.stringify(partitions)}\n`)
    // The name is derived from the first partition, because commands that write other partitions
    // may use the same directory.
    const name = `partitions-${crc32(Buffer.from(names[0] ?? ''))}.json`
    for (const unfinishedDir of new Set(staged.map((dir) => dirname(dir)))) {
      this.#journalPaths.add(join(unfinishedDir, name))
      OWN_JOURNALS.add(join(unfinishedDir, name))
      replaceFile(this.#fs, join(unfinishedDir, name), bytes)
      this.#fs.syncDirectory(dirname(unfinishedDir))
    }
  }

  /**
   * Writes the journal, and moves the staged directories into place, durably. For other commands
   * they are unfinished until {@link finish}.
   */
  place(): void {
    const fs = this.#fs
    this.#syncs.sync()
    this.#isFinishing = true
    for (const staged of this.#stagedPaths.values())
      for (const [name, size] of logSizesIn(fs, staged)) this.allowSize(staged, name, size)
    this.writeJournal()
    const changed = new Set<string>()
    for (const [path, staged] of this.#stagedPaths) {
      this.#limits.get(staged)?.(staged)
      // A partition that was staged inside its own existing directory is moved file by file. Any
      // other is renamed as a whole.
      const exists = dirname(dirname(staged)) === path
      if (this.#isAdoption) removeTree(fs, path)
      if (!exists) fs.rename(staged, path)
      this.#placedDirs.add(path)
      if (exists)
        for (const name of fs.list(staged)) fs.rename(join(staged, name), join(path, name))
      changed.add(exists ? path : dirname(path))
      // The staging directory is synced too. An adoption goes on to write the log, which must not
      // reappear under its staged name after a power loss.
      if (this.#isAdoption) changed.add(dirname(staged))
    }
    for (const dir of changed) fs.syncDirectory(dir)
  }

  /**
   * Commits the copy by removing its journals. It first calls {@link place} if the caller has not.
   */
  finish(): void {
    if (!this.#isFinishing) this.place()
    this.#removeJournals()
    this.#isFinishing = false
  }

  /** Rolls back whatever was not committed. Call it in any case. */
  close(): void {
    const fs = this.#fs
    this.#syncs.close()
    for (const staged of this.#stagedPaths.values()) this.#removeStaged(staged)
    // Failures are ignored from here on. Another command may have begun to use a directory, and a
    // copy that cannot be removed keeps its journal.
    if (this.#isFinishing) tryChange(() => this.#undoPlacing())
    this.#isFinishing = false
    this.#forgetJournals()
    for (const release of this.#releases.splice(0)) tryChange(release)
    this.#isLocked = false
    tryChange(() => {
      for (const dir of this.#createdDirs) removeIfEmpty(fs, dir)
    })
  }

  #undoPlacing(): void {
    const fs = this.#fs
    // A journal that was removed before its sync failed must be back before the first partition is
    // removed. If the disk refuses it, the partitions are removed all the same, because the
    // repeated command would add to them.
    if (
      this.#placedDirs.size > 0 &&
      [...this.#journalPaths].some((journalPath) => !fs.exists(journalPath))
    )
      tryChange(() => this.writeJournal())
    for (const journalPath of this.#journalPaths) fs.remove(journalPath + TMP_SUFFIX)
    this.#removeUnfinished()
  }
}

function notReplaced({ dir }: RollbackJournal, other: string): InvalidArgumentError {
  return new InvalidArgumentError(
    `the unfinished copy in ${dir} is not replaced: it has ${other}, which this command does not write`,
    {
      file: dir,
      hint: `name another destination; "kafkats recover ${shellQuoted(dir)} --take-back" removes that copy`,
    },
  )
}

/**
 * Whether each segment of a directory is empty or has a size that the journal allows. Anything else
 * is somebody's data.
 */
function matchesJournal(fs: FileSystem, { partitions }: RollbackJournal, dir: string): boolean {
  const journaled = partitions[basename(dir)]
  const isJournaled = ([name, size]: readonly [string, number]): boolean =>
    size === 0 || (isPlainObject(journaled) && [journaled[name]].flat().includes(size))
  return logSizesIn(fs, dir).every(isJournaled)
}

function logSizesIn(fs: FileSystem, dir: string): (readonly [string, number])[] {
  const names = fs.list(dir).filter((name) => name.endsWith(LOG_SUFFIX))
  return names.map((name) => [name, fs.stat(join(dir, name))?.size ?? 0])
}

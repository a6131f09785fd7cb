/**
 * Rolls back the unfinished work of killed commands, such as an `import` or a `copy`, from their
 * journals (storage/journal/journal.ts). It is the entry point for a command that is run again,
 * and for `recover --take-back`. This file finds the journals and takes the locks.
 * storage/journal/roll-back-append.ts rolls back an append, and storage/journal/new-partitions.ts a copy.
 */
import { dirname, join } from 'node:path'
import { isDirectory } from '../files/file-operations.ts'
import type { FileSystem } from '../files/file-system.ts'
import { parsePartitionDir, UNFINISHED_NAME } from '../files/names.ts'
import { removeTree } from '../files/remove-tree.ts'
import { hasLiveWriter } from '../locks/log-dir-guard.ts'
import { isLogDir } from '../locks/log-dir-state.ts'
import { PartitionLock } from '../locks/partition-lock.ts'
import { lockLogDir } from '../locks/log-dir-lock.ts'
import {
  APPEND_DIR,
  APPEND_JOURNAL_NAME,
  journalsInPartitions,
  journalsConcerning,
  journalsIn,
  type RollbackJournal,
} from './journal.ts'
import {
  refuseLiveWriter,
  removeAppendDir,
  removeIfEmpty,
  rollBackAppend,
} from './roll-back-append.ts'
import { NewPartitions } from './new-partitions.ts'
import type { LogDirSessionOptions } from '../writer/log-dir-session.ts'

/**
 * Rolls back the unfinished append of an earlier run of the same command, and returns whether there
 * was one.
 * @param command the command line that the journal must have
 * @throws PartitionLockedError if that run is still going on
 * @throws InvalidArgumentError if others have written to its partitions since
 */
export function rollBackSameCommand(
  fs: FileSystem,
  dir: string,
  command: string,
  options: LogDirSessionOptions,
): boolean {
  const own = journalsConcerning(fs, dir).filter((journal) => journal.command === command)
  // The command's own appends are rolled back first. Then the `append.N` directories that any
  // killed append has left without a journal are removed.
  for (const { path } of own) rollBackAndRemoveAppendDir(fs, dirname(path), options)
  for (const appendDir of appendDirsIn(fs, dir))
    if (
      !fs.exists(join(appendDir, APPEND_JOURNAL_NAME)) &&
      !hasLiveWriter(fs, appendDir, undefined)
    )
      rollBackAndRemoveAppendDir(fs, appendDir, options)
  removeIfEmpty(fs, join(dir, UNFINISHED_NAME))
  return own.length > 0
}

/**
 * Rolls back all unfinished work that keeps readers from a directory, and removes what killed
 * commands have staged in it.
 * @throws PartitionLockedError if one of those commands is still running
 * @throws InvalidArgumentError if others have written to its partitions since
 * @returns the journals of the work that was rolled back
 */
export function rollBackAll(
  fs: FileSystem,
  dir: string,
  options: LogDirSessionOptions,
): readonly RollbackJournal[] {
  const names = isDirectory(fs, dir) && !isLogDir(fs, dir) ? fs.list(dir) : []
  const found = [...journalsConcerning(fs, dir), ...journalsInPartitions(fs, dir, names)]
  const rolledBack: RollbackJournal[] = []
  for (const journal of found) {
    // A copy has a journal in each partition directory that existed before it, and rolling back one
    // removes them all.
    if (!fs.exists(journal.path)) continue
    if (journal.kind === 'append') rollBackAndRemoveAppendDir(fs, dirname(journal.path), options)
    else rollBackCopy(fs, journal, options)
    rolledBack.push(journal)
  }
  const partitions = names.filter((name) => parsePartitionDir(name) !== undefined)
  for (const each of [dir, ...partitions.map((name) => join(dir, name))])
    removeLeftovers(fs, each, options)
  return rolledBack
}

/**
 * Rolls back a copy or an adoption, which is the work of the `adopt` command, and so removes its
 * partitions. Throws as {@link rollBackAll} does.
 */
export function rollBackCopy(
  fs: FileSystem,
  copy: RollbackJournal,
  options: LogDirSessionOptions,
): void {
  whileLocked(fs, copy.dir, options, () => NewPartitions.rollBack(fs, copy))
}

function appendDirsIn(fs: FileSystem, dir: string): string[] {
  const unfinishedDir = join(dir, UNFINISHED_NAME)
  const names = isDirectory(fs, unfinishedDir) ? fs.list(unfinishedDir) : []
  return names.filter((name) => APPEND_DIR.test(name)).map((name) => join(unfinishedDir, name))
}

/**
 * Locks the directory of an append, rolls the append back if it has a journal, and removes the
 * directory.
 * @param appendDir the `append.N` directory in a `kafkats-unfinished`
 */
function rollBackAndRemoveAppendDir(
  fs: FileSystem,
  appendDir: string,
  options: LogDirSessionOptions,
): void {
  const lock = PartitionLock.acquire(fs, appendDir)
  try {
    // The journal is read under the lock, because its command may have continued or finished in the
    // meantime.
    const journalPath = join(appendDir, APPEND_JOURNAL_NAME)
    const journal = journalsIn(fs, dirname(dirname(appendDir))).find(
      ({ path }) => path === journalPath,
    )
    if (journal !== undefined) rollBackAppend(fs, journal, options)
  } catch (error) {
    lock.release()
    throw error
  }
  removeAppendDir(fs, appendDir, lock)
}

/**
 * Removes the entries of a `kafkats-unfinished` that have no journal. A command leaves them if it
 * is killed before it has written its journal, or after it has removed it.
 */
function removeLeftovers(fs: FileSystem, dir: string, options: LogDirSessionOptions): void {
  const unfinishedDir = join(dir, UNFINISHED_NAME)
  for (const appendDir of appendDirsIn(fs, dir)) rollBackAndRemoveAppendDir(fs, appendDir, options)
  if (!isDirectory(fs, unfinishedDir)) return
  whileLocked(fs, dir, options, () => {
    const staged = fs.list(unfinishedDir).map((name) => join(unfinishedDir, name))
    for (const each of staged) refuseLiveWriter(fs, each)
    for (const each of staged) removeTree(fs, each)
    removeIfEmpty(fs, unfinishedDir)
  })
}

function whileLocked(
  fs: FileSystem,
  dir: string,
  options: LogDirSessionOptions,
  change: () => void,
): void {
  refuseLiveWriter(fs, join(dir, UNFINISHED_NAME))
  const lock = isLogDir(fs, dir) ? lockLogDir(fs, dir, options) : undefined
  try {
    change()
  } finally {
    lock?.release()
  }
}

/**
 * Rolls back the unfinished work of killed commands, such as an `import` or a `copy`, from their
 * journals (storage/opening/unfinished.ts). It is the entry point for a command that is run again,
 * and for `recover --take-back`. This file finds the journals and takes the locks.
 * storage/writer/cut-back.ts rolls back an append, and storage/writer/new-partitions.ts a copy.
 */
import { dirname, join } from 'node:path'
import { isFolder } from '../files/file-operations.ts'
import type { FileSystem } from '../files/file-system.ts'
import { parsePartitionFolder, UNFINISHED_NAME } from '../files/names.ts'
import { removeTree } from '../files/remove-tree.ts'
import { hasLiveWriter } from '../locks/data-root-guard.ts'
import { isDataRoot } from '../locks/data-root.ts'
import { PartitionLock } from '../locks/partition-lock.ts'
import { lockDataRoot } from '../locks/root-lock.ts'
import {
  APPEND_FOLDER,
  APPEND_LIST_NAME,
  unfinishedAmong,
  unfinishedAt,
  unfinishedIn,
  type UnfinishedWork,
} from '../opening/unfinished.ts'
import { refuseLiveWriter, removeAppendFolder, removeIfEmpty, takeBackAppend } from './cut-back.ts'
import { NewPartitions } from './new-partitions.ts'
import type { RootSessionOptions } from './root-session.ts'

/**
 * Rolls back the unfinished append of an earlier run of the same command, and returns whether there
 * was one.
 * @param command the command line that the journal must have
 * @throws PartitionLockedError if that run is still going on
 * @throws InvalidArgumentError if others have written to its partitions since
 */
export function takeBackRepeated(
  fs: FileSystem,
  dir: string,
  command: string,
  options: RootSessionOptions,
): boolean {
  const own = unfinishedAt(fs, dir).filter((work) => work.command === command)
  for (const { path } of own) clearAppend(fs, dirname(path), options)
  for (const folder of appendFoldersIn(fs, dir))
    if (!fs.exists(join(folder, APPEND_LIST_NAME)) && !hasLiveWriter(fs, folder, undefined))
      clearAppend(fs, folder, options)
  removeIfEmpty(fs, join(dir, UNFINISHED_NAME))
  return own.length > 0
}

/**
 * Rolls back all unfinished work that keeps readers from a directory, and removes what killed
 * commands have staged in it. Throws as {@link rollBackEarlierRun} does.
 * @returns the journals of the work that was rolled back
 */
export function takeBackAll(
  fs: FileSystem,
  dir: string,
  options: RootSessionOptions,
): readonly UnfinishedWork[] {
  const names = isFolder(fs, dir) && !isDataRoot(fs, dir) ? fs.list(dir) : []
  const found = [...unfinishedAt(fs, dir), ...unfinishedAmong(fs, dir, names)]
  const taken: UnfinishedWork[] = []
  for (const work of found) {
    // A copy has a journal in each partition directory that existed before it, and rolling back one
    // removes them all.
    if (!fs.exists(work.path)) continue
    if (work.kind === 'append') clearAppend(fs, dirname(work.path), options)
    else takeBackCopy(fs, work, options)
    taken.push(work)
  }
  const partitions = names.filter((name) => parsePartitionFolder(name) !== undefined)
  for (const each of [dir, ...partitions.map((name) => join(dir, name))])
    clearUnlisted(fs, each, options)
  return taken
}

/**
 * Rolls back a copy or an adoption, which removes its partitions. Throws as
 * {@link rollBackEarlierRun} does.
 */
export function takeBackCopy(
  fs: FileSystem,
  copy: UnfinishedWork,
  options: RootSessionOptions,
): void {
  whileLocked(fs, copy.dir, options, () => NewPartitions.takeBack(fs, copy))
}

function appendFoldersIn(fs: FileSystem, dir: string): string[] {
  const holder = join(dir, UNFINISHED_NAME)
  const names = isFolder(fs, holder) ? fs.list(holder) : []
  return names.filter((name) => APPEND_FOLDER.test(name)).map((name) => join(holder, name))
}

/**
 * Locks the directory of an append, rolls the append back if it has a journal, and removes the
 * directory.
 * @param appendDir the `append.N` directory in a `kafkats-unfinished`
 */
function clearAppend(fs: FileSystem, folder: string, options: RootSessionOptions): void {
  const lock = PartitionLock.acquire(fs, folder)
  try {
    // The journal is read under the lock, because its command may have continued or finished in the
    // meantime.
    const list = join(folder, APPEND_LIST_NAME)
    const work = unfinishedIn(fs, dirname(dirname(folder))).find(({ path }) => path === list)
    if (work !== undefined) takeBackAppend(fs, work, options)
  } catch (error) {
    lock.release()
    throw error
  }
  removeAppendFolder(fs, folder, lock)
}

/**
 * Removes the entries of a `kafkats-unfinished` that have no journal. A command leaves them if it
 * is killed before it has written its journal, or after it has removed it.
 */
function clearUnlisted(fs: FileSystem, dir: string, options: RootSessionOptions): void {
  const holder = join(dir, UNFINISHED_NAME)
  for (const folder of appendFoldersIn(fs, dir)) clearAppend(fs, folder, options)
  if (!isFolder(fs, holder)) return
  whileLocked(fs, dir, options, () => {
    const staged = fs.list(holder).map((name) => join(holder, name))
    for (const each of staged) refuseLiveWriter(fs, each)
    for (const each of staged) removeTree(fs, each)
    removeIfEmpty(fs, holder)
  })
}

function whileLocked(
  fs: FileSystem,
  dir: string,
  options: RootSessionOptions,
  change: () => void,
): void {
  refuseLiveWriter(fs, join(dir, UNFINISHED_NAME))
  const lock = isDataRoot(fs, dir) ? lockDataRoot(fs, dir, options) : undefined
  try {
    change()
  } finally {
    lock?.release()
  }
}

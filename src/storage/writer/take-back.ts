/** Takes back the work of commands that were killed. */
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
 * Takes back the append of one command, and returns whether it was unfinished.
 * Throws PartitionLockedError if that command still runs, and InvalidArgumentError if others have written since.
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
 * Takes back all that keeps readers from a directory, and removes what killed commands have staged in it.
 * Throws as {@link takeBackRepeated}.
 * @returns the work that was unfinished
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
    // A copy has its list in each partition directory that existed.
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

/** Removes the partitions of a copy or an adoption. Throws as {@link takeBackRepeated}. */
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

/** @param folder the directory of one append in a `kafkats-unfinished` */
function clearAppend(fs: FileSystem, folder: string, options: RootSessionOptions): void {
  const lock = PartitionLock.acquire(fs, folder)
  try {
    // The list is read under the lock, because its command may have gone on or finished before.
    const list = join(folder, APPEND_LIST_NAME)
    const work = unfinishedIn(fs, dirname(dirname(folder))).find(({ path }) => path === list)
    if (work !== undefined) takeBackAppend(fs, work, options)
  } catch (error) {
    lock.release()
    throw error
  }
  removeAppendFolder(fs, folder, lock)
}

/** A command that is killed before it has a list, or after it, leaves only entries that count as nothing. */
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

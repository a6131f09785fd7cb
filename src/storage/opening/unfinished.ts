/**
 * A command cannot change several directories in one step. While it changes them, `kafkats-unfinished` has a list of
 * them, so that half of its work is never taken for the whole. docs/formats/kafkats-unfinished.md has the formats.
 */
import { basename, dirname, join, resolve } from 'node:path'
import { NotAPartitionError } from '../../base/errors.ts'
import { bestEffort, ifIntact } from '../../base/machine-failure.ts'
import { isPlain } from '../../base/text/options.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { originOf } from '../files/mounts.ts'
import { isFolder } from '../files/file-operations.ts'
import type { FileSystem } from '../files/file-system.ts'
import { parsePartitionFolder, UNFINISHED_NAME } from '../files/names.ts'
import { isDataRoot } from '../locks/data-root.ts'

const COPY_LIST = /^partitions-\d+\.json$/
export const APPEND_FOLDER: RegExp = /^append\.\d+$/
export const APPEND_LIST_NAME = 'partitions.ndjson'
export const APPEND_BATCHES_NAME = 'batches'
/** In the list of an append, this name stands for the directory that has the `kafkats-unfinished`. */
export const ITSELF = '.'
const MAX_LIST_BYTES = 256 * 1024 * 1024

/** The lists of the commands that run in this thread. Their work is not unfinished for themselves. */
export const OWN_LISTS: Set<string> = new Set()

/** The list of a command that has not finished. */
export interface UnfinishedWork {
  /** A copy lists the directories that it creates. An append also lists the logs that it continues. */
  readonly kind: 'copy' | 'append'
  /** The directory that has the `kafkats-unfinished`. */
  readonly dir: string
  readonly path: string
  /** The words by which the same command knows its append. */
  readonly command?: string | undefined
  /** What the list says of each partition, by its name. Nothing of it has been checked. */
  readonly partitions: Readonly<Record<string, unknown>>
}

/** The lists in the `kafkats-unfinished` of a directory. */
export function unfinishedIn(fs: FileSystem, dir: string): readonly UnfinishedWork[] {
  const holder = join(dir, UNFINISHED_NAME)
  const names = ifIntact(() => (isFolder(fs, holder) ? fs.list(holder) : [])) ?? []
  return names.flatMap((name): UnfinishedWork[] => {
    const isAppend = APPEND_FOLDER.test(name)
    const path = join(holder, name, isAppend ? APPEND_LIST_NAME : '')
    if (OWN_LISTS.has(path) || !(isAppend ? fs.exists(path) : COPY_LIST.test(name))) return []
    const lines = readLines(fs, path)
    if (!isAppend) return [{ kind: 'copy', dir, path, partitions: lines[0] ?? {} }]
    const command = lines.shift()?.['command']
    const partitions = Object.fromEntries(lines.flatMap((line) => Object.entries(line)))
    const words = typeof command === 'string' ? command : undefined
    return [{ kind: 'append', dir, path, command: words, partitions }]
  })
}

/** A line that is torn or damaged names no partition, and neither does a list that has just been removed. */
function readLines(fs: FileSystem, path: string): Readonly<Record<string, unknown>>[] {
  const text = ifIntact(() => fs.readFile(path, MAX_LIST_BYTES).toString()) ?? ''
  return text.split('\n').map((line) => {
    try {
      const list: unknown = JSON.parse(line)
      return isPlain(list) ? list : {}
    } catch {
      return {}
    }
  })
}

export function isListedIn({ partitions }: UnfinishedWork, dir: string): boolean {
  return Object.hasOwn(partitions, basename(dir))
}

/** The lists in a directory, and those beside it that name it. */
export function unfinishedAt(fs: FileSystem, dir: string): readonly UnfinishedWork[] {
  const beside = unfinishedIn(fs, dirname(dir)).filter((each) => isListedIn(each, dir))
  return [...unfinishedIn(fs, dir), ...beside]
}

/** The lists inside some partitions. Outside a log directory, a partition that exists can have its list in itself. */
export function unfinishedAmong(
  fs: FileSystem,
  dir: string,
  names: readonly string[],
): readonly UnfinishedWork[] {
  // A partition directory that cannot be entered fails only the commands that need its records.
  const hasLists = (name: string): boolean =>
    parsePartitionFolder(name) !== undefined &&
    bestEffort(() => fs.exists(join(dir, name, UNFINISHED_NAME))) === true
  return names.filter(hasLists).flatMap((name) => unfinishedIn(fs, join(dir, name)))
}

/** Tells the work that does not concern a reader, because that has chosen other topics. */
export type OtherWork = (work: UnfinishedWork) => boolean

/** Throws NotAPartitionError for a partition that a list names, and for a directory that has a list. */
export function refuseUnfinished(
  fs: FileSystem,
  shown: string,
  dir = resolve(shown),
  isOther?: OtherWork,
): void {
  // No command writes there, and each look would be a request.
  if (originOf(fs, dir).isOverNetwork) return
  const work = unfinishedAt(fs, dir).find((each) => isOther?.(each) !== true)
  if (work !== undefined) throw unfinishedError(fs, shown, work)
}

/** The same for the entries of a directory that is no log directory. */
export function refuseUnfinishedAmong(
  fs: FileSystem,
  { dir, shown }: { readonly dir: string; readonly shown: string },
  names: readonly string[],
  isOther?: OtherWork,
): void {
  if (originOf(fs, dir).isOverNetwork) return
  const work = unfinishedAmong(fs, dir, names).find((each) => isOther?.(each) !== true)
  if (work !== undefined) throw unfinishedError(fs, shown, work)
}

/** The topics of the partitions that a list names. A log with a free name is its own topic. */
export function topicsOfWork({ dir, partitions }: UnfinishedWork): readonly string[] {
  const names = Object.keys(partitions).map((name) => (name === ITSELF ? basename(dir) : name))
  return names.map((name) => parsePartitionFolder(name)?.topic ?? name)
}

/** Both refusals, for a directory that is opened as a log directory. */
export function refuseUnfinishedRoot(fs: FileSystem, shown: string): void {
  const dir = resolve(shown)
  refuseUnfinished(fs, shown, dir)
  if (isFolder(fs, dir) && !isDataRoot(fs, dir))
    refuseUnfinishedAmong(fs, { dir, shown }, fs.list(dir))
}

export function unfinishedError(
  fs: FileSystem,
  shown: string,
  work: UnfinishedWork,
): NotAPartitionError {
  return new NotAPartitionError(`${nameOfWork(work)} in ${shown} is unfinished`, {
    file: shown,
    hint: `wait for the command that writes it, or run that command again; "kafkats recover ${shellQuoted(shown)} --take-back" removes what it has written; ${keepingHint(fs, work)}`,
  })
}

/** What a message calls some work. */
export function nameOfWork({ kind, command = 'import' }: UnfinishedWork): string {
  return kind === 'copy' ? 'the copy' : `"${command}"`
}

/** Names the whole `kafkats-unfinished` if it has nothing else, because an empty one stops Kafka too. */
export function keepingHint(fs: FileSystem, { kind, dir, path }: UnfinishedWork): string {
  const holder = join(dir, UNFINISHED_NAME)
  const own = kind === 'copy' ? path : dirname(path)
  const isAlone = bestEffort(() => fs.list(holder).length) === 1
  return `to keep the records as they are, remove ${isAlone ? holder : own}`
}

/**
 * The rollback journal makes a command that writes several partitions all or nothing. No system
 * call changes several directories at once. So the command first records in a journal what it is
 * about to do, and removes the journal when it has finished. That removal is the commit.
 *
 * While a journal exists, the work is unfinished. Readers and other writers refuse its partitions,
 * so that half of the work is never taken for the whole. If the command fails, it rolls its work
 * back. If it is killed, the same command does so when it is run again, or `recover --take-back`
 * does (storage/writer/take-back.ts). A rollback is refused if another writer has changed the
 * partitions since.
 *
 * Journals are in a directory `kafkats-unfinished`, which lies beside the partitions, or inside a
 * single one. There are two kinds:
 *
 * - A copy creates whole partitions. It stages them in that directory, and its journal
 *   `partitions-N.json` has the sizes of their segments while they are moved into place
 *   (storage/writer/new-partitions.ts).
 * - An append, such as `import`, writes in place. Its journal in `append.N` has the old end of each
 *   log, and the checksum of each new batch (storage/writer/listed-append.ts).
 *
 * This file finds and reads journals, and refuses the directories that they cover.
 * docs/formats/kafkats-unfinished.md has the formats.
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
/**
 * The name that stands, in the journal of an append, for the directory that holds the
 * `kafkats-unfinished`.
 */
export const ITSELF = '.'
const MAX_LIST_BYTES = 256 * 1024 * 1024

/**
 * The paths of the journals of the commands that run in this thread. They are skipped, so that a
 * command does not refuse its own work.
 */
export const OWN_LISTS: Set<string> = new Set()

/** The journal of a command that has not finished. */
export interface UnfinishedWork {
  /**
   * A copy records the directories that it creates. An append also records the existing logs that
   * it continues.
   */
  readonly kind: 'copy' | 'append'
  /** The directory that holds the `kafkats-unfinished`. */
  readonly dir: string
  readonly path: string
  /**
   * The command line of an append, by which the same command recognizes its journal when it is run
   * again.
   */
  readonly command?: string | undefined
  /**
   * The journal's entry for each partition, by directory name. The entries are parsed JSON that has
   * not been validated.
   */
  readonly partitions: Readonly<Record<string, unknown>>
}

/** Returns the journals in the `kafkats-unfinished` of a directory, except those of this thread. */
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

/**
 * Parses each line of a journal as a JSON object. A torn or damaged line names no partition, and
 * neither does a journal that has just been removed.
 */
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

/** Whether a journal has an entry for a partition directory. */
export function isListedIn({ partitions }: UnfinishedWork, dir: string): boolean {
  return Object.hasOwn(partitions, basename(dir))
}

/** Returns the journals that concern a directory: those in it, and those beside it that name it. */
export function unfinishedAt(fs: FileSystem, dir: string): readonly UnfinishedWork[] {
  const beside = unfinishedIn(fs, dirname(dir)).filter((each) => isListedIn(each, dir))
  return [...unfinishedIn(fs, dir), ...beside]
}

/**
 * Returns the journals inside the partition directories among `names`, which are entries of `dir`.
 * Outside a log directory, an existing partition can hold its own journal.
 */
export function unfinishedAmong(
  fs: FileSystem,
  dir: string,
  names: readonly string[],
): readonly UnfinishedWork[] {
  // An error is ignored here, so that a partition directory that cannot be entered fails only the
  // commands that need its records.
  const hasLists = (name: string): boolean =>
    parsePartitionFolder(name) !== undefined &&
    bestEffort(() => fs.exists(join(dir, name, UNFINISHED_NAME))) === true
  return names.filter(hasLists).flatMap((name) => unfinishedIn(fs, join(dir, name)))
}

/**
 * Returns true for a journal that does not concern a reader, because the reader has chosen other
 * topics.
 */
export type OtherWork = (work: UnfinishedWork) => boolean

/**
 * Throws NotAPartitionError for a partition that a journal names, and for a directory that holds a
 * journal.
 */
export function refuseUnfinished(
  fs: FileSystem,
  shown: string,
  dir = resolve(shown),
  isOther?: OtherWork,
): void {
  // A bucket is not checked: no command writes there, and each check would be a request.
  if (originOf(fs, dir).isOverNetwork) return
  const work = unfinishedAt(fs, dir).find((each) => isOther?.(each) !== true)
  if (work !== undefined) throw unfinishedError(fs, shown, work)
}

/**
 * Throws NotAPartitionError if one of the partitions among `names` holds its own journal. It is for
 * a directory that is no log directory.
 */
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

/**
 * Returns the topics of the partitions that a journal names. A log that is not named
 * `topic-partition` is its own topic.
 */
export function topicsOfWork({ dir, partitions }: UnfinishedWork): readonly string[] {
  const names = Object.keys(partitions).map((name) => (name === ITSELF ? basename(dir) : name))
  return names.map((name) => parsePartitionFolder(name)?.topic ?? name)
}

/**
 * Applies {@link refuseUnfinished} and {@link refuseUnfinishedAmong} to a directory that is opened
 * as a log directory.
 */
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

/** Returns the words with which a message names the command of a journal. */
export function nameOfWork({ kind, command = 'import' }: UnfinishedWork): string {
  return kind === 'copy' ? 'the copy' : `"${command}"`
}

/**
 * Returns the hint that says which path to remove in order to keep the unfinished work. It names
 * the whole `kafkats-unfinished` if that has nothing else, because an empty one stops Kafka too.
 */
export function keepingHint(fs: FileSystem, { kind, dir, path }: UnfinishedWork): string {
  const holder = join(dir, UNFINISHED_NAME)
  const own = kind === 'copy' ? path : dirname(path)
  const isAlone = bestEffort(() => fs.list(holder).length) === 1
  return `to keep the records as they are, remove ${isAlone ? holder : own}`
}

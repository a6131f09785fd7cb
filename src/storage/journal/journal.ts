/**
 * The rollback journal makes a command that writes several partitions all or nothing. No system
 * call changes several directories at once. So the command first records in a journal what it is
 * about to do, and removes the journal when it has finished. That removal is the commit.
 *
 * While a journal exists, the work is unfinished. Readers and other writers refuse its partitions,
 * so that half of the work is never taken for the whole. If the command fails, it rolls its work
 * back. If it is killed, the same command does so when it is run again, or `recover --take-back`
 * does (storage/journal/roll-back.ts). A rollback is refused if another writer has changed the
 * partitions since.
 *
 * Journals are in a directory `kafkats-unfinished`, which lies beside the partitions, or inside a
 * single one. There are two kinds:
 *
 * - A copy creates whole partitions. It stages them in that directory, and its journal
 *   `partitions-N.json` has the sizes of their segments while they are moved into place
 *   (storage/journal/new-partitions.ts).
 * - An append, such as `import`, writes in place. Its journal in `append.N` has the old end of each
 *   log, and the checksum of each new batch (storage/journal/journaled-append.ts).
 *
 * This file finds and reads journals, and refuses the directories that they cover.
 * docs/formats/kafkats-unfinished.md has the formats.
 */
import { basename, dirname, join, resolve } from 'node:path'
import { NotAPartitionError } from '../../base/errors.ts'
import { bestEffort, ifIntact } from '../../base/machine-failure.ts'
import { isPlainObject } from '../../base/text/options.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { originOf } from '../files/mounts.ts'
import { isDirectory } from '../files/file-operations.ts'
import type { FileSystem } from '../files/file-system.ts'
import { parsePartitionDir, UNFINISHED_NAME } from '../files/names.ts'
import { isLogDir } from '../locks/log-dir-state.ts'

const COPY_JOURNAL_NAME = /^partitions-\d+\.json$/
export const APPEND_DIR: RegExp = /^append\.\d+$/
export const APPEND_JOURNAL_NAME = 'partitions.ndjson'
export const APPEND_BATCHES_NAME = 'batches'
/**
 * The name that stands, in the journal of an append, for the directory that holds the
 * `kafkats-unfinished`.
 */
export const OWN_DIR_ENTRY = '.'
const MAX_JOURNAL_BYTES = 256 * 1024 * 1024

/**
 * The paths of the journals of the commands that run in this thread. They are skipped, so that a
 * command does not refuse its own work.
 */
export const OWN_JOURNALS: Set<string> = new Set()

/** The journal of a command that has not finished. */
export interface RollbackJournal {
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
export function journalsIn(fs: FileSystem, dir: string): readonly RollbackJournal[] {
  const unfinishedDir = join(dir, UNFINISHED_NAME)
  const names = ifIntact(() => (isDirectory(fs, unfinishedDir) ? fs.list(unfinishedDir) : [])) ?? []
  return names.flatMap((name): RollbackJournal[] => {
    const isAppend = APPEND_DIR.test(name)
    const path = join(unfinishedDir, name, isAppend ? APPEND_JOURNAL_NAME : '')
    if (OWN_JOURNALS.has(path) || !(isAppend ? fs.exists(path) : COPY_JOURNAL_NAME.test(name)))
      return []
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
  const text = ifIntact(() => fs.readFile(path, MAX_JOURNAL_BYTES).toString()) ?? ''
  return text.split('\n').map((line) => {
    try {
      const parsed: unknown = JSON.parse(line)
      return isPlainObject(parsed) ? parsed : {}
    } catch {
      return {}
    }
  })
}

/** Whether a journal has an entry for a partition directory. */
export function isInJournal({ partitions }: RollbackJournal, dir: string): boolean {
  return Object.hasOwn(partitions, basename(dir))
}

/** Returns the journals that concern a directory: those in it, and those beside it that name it. */
export function journalsConcerning(fs: FileSystem, dir: string): readonly RollbackJournal[] {
  const beside = journalsIn(fs, dirname(dir)).filter((each) => isInJournal(each, dir))
  return [...journalsIn(fs, dir), ...beside]
}

/**
 * Returns the journals inside the partition directories among `names`, which are entries of `dir`.
 * Outside a log directory, an existing partition can hold its own journal.
 */
export function journalsInPartitions(
  fs: FileSystem,
  dir: string,
  names: readonly string[],
): readonly RollbackJournal[] {
  // An error is ignored here, so that a partition directory that cannot be entered fails only the
  // commands that need its records.
  const hasJournals = (name: string): boolean =>
    parsePartitionDir(name) !== undefined &&
    bestEffort(() => fs.exists(join(dir, name, UNFINISHED_NAME))) === true
  return names.filter(hasJournals).flatMap((name) => journalsIn(fs, join(dir, name)))
}

/**
 * Returns true for a journal that does not concern a reader, because the reader has chosen other
 * topics.
 */
export type UnrelatedJournalTest = (journal: RollbackJournal) => boolean

/**
 * Throws NotAPartitionError for a partition that a journal names, and for a directory that holds a
 * journal.
 */
export function refuseUnfinished(
  fs: FileSystem,
  displayPath: string,
  dir = resolve(displayPath),
  isUnrelated?: UnrelatedJournalTest,
): void {
  // A bucket is not checked: no command writes there, and each check would be a request.
  if (originOf(fs, dir).isOverNetwork) return
  const journal = journalsConcerning(fs, dir).find((each) => isUnrelated?.(each) !== true)
  if (journal !== undefined) throw unfinishedError(fs, displayPath, journal)
}

/**
 * Throws NotAPartitionError if one of the partitions among `names` holds its own journal. It is for
 * a directory that is no log directory.
 */
export function refuseUnfinishedAmong(
  fs: FileSystem,
  { dir, displayPath }: { readonly dir: string; readonly displayPath: string },
  names: readonly string[],
  isUnrelated?: UnrelatedJournalTest,
): void {
  if (originOf(fs, dir).isOverNetwork) return
  const journal = journalsInPartitions(fs, dir, names).find((each) => isUnrelated?.(each) !== true)
  if (journal !== undefined) throw unfinishedError(fs, displayPath, journal)
}

/**
 * Returns the topics of the partitions that a journal names. A log that is not named
 * `topic-partition` is its own topic.
 */
export function topicsOfJournal({ dir, partitions }: RollbackJournal): readonly string[] {
  const names = Object.keys(partitions).map((name) =>
    name === OWN_DIR_ENTRY ? basename(dir) : name,
  )
  return names.map((name) => parsePartitionDir(name)?.topic ?? name)
}

/**
 * Applies {@link refuseUnfinished} and {@link refuseUnfinishedAmong} to a directory that is opened
 * as a log directory.
 */
export function refuseUnfinishedLogDir(fs: FileSystem, displayPath: string): void {
  const dir = resolve(displayPath)
  refuseUnfinished(fs, displayPath, dir)
  if (isDirectory(fs, dir) && !isLogDir(fs, dir))
    refuseUnfinishedAmong(fs, { dir, displayPath }, fs.list(dir))
}

export function unfinishedError(
  fs: FileSystem,
  displayPath: string,
  journal: RollbackJournal,
): NotAPartitionError {
  return new NotAPartitionError(`${describeJournal(journal)} in ${displayPath} is unfinished`, {
    file: displayPath,
    hint: `wait for the command that writes it, or run that command again; "kafkats recover ${shellQuoted(displayPath)} --take-back" removes what it has written; ${hintToKeepWork(fs, journal)}`,
  })
}

/** Returns the words with which a message names the command of a journal. */
export function describeJournal({ kind, command = 'import' }: RollbackJournal): string {
  return kind === 'copy' ? 'the copy' : `"${command}"`
}

/**
 * Returns the hint that says which path to remove in order to keep the unfinished work. It names
 * the whole `kafkats-unfinished` if that has nothing else, because an empty one stops Kafka too.
 */
export function hintToKeepWork(fs: FileSystem, { kind, dir, path }: RollbackJournal): string {
  const unfinishedDir = join(dir, UNFINISHED_NAME)
  const own = kind === 'copy' ? path : dirname(path)
  const isAlone = bestEffort(() => fs.list(unfinishedDir).length) === 1
  return `to keep the records as they are, remove ${isAlone ? unfinishedDir : own}`
}

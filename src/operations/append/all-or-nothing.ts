/**
 * Makes an append to a directory all or nothing, for `import` and `copy`. Such an append keeps a
 * journal, which lists the partitions that it changes (storage/journal/journal.ts). After a
 * failure the append is rolled back at once. After a kill the journal stays, and the next run of
 * the same command rolls it back first.
 */
import { basename, resolve } from 'node:path'
import { StorageIoError } from '../../base/errors.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { followPath } from '../../sources/locate/resolve-path.ts'
import {
  type AppendPlace,
  type AppendTotals,
  diskFileSystem,
  isDirectory,
  JournaledAppend,
  type Log,
  partitionDirName,
  type LogDirSessionOptions,
  rollBackSameCommand,
} from '../../storage/index.ts'
import type { AppendedTotals, FeedOutcome } from './sink.ts'

interface RollbackOptions extends LogDirSessionOptions {
  readonly onNote: (text: string) => void
}

/**
 * Runs an append under a journal, so that it leaves all its records or none. If it fails, it is
 * rolled back, and the outcome has empty totals. If the rollback fails too, a note says how to
 * finish it.
 * @param command the text that identifies the command, from {@link journalKeyOf}
 * @param append must write through the journal that it is given, which is a file system, and close
 * its logs
 */
export async function allOrNothing(
  place: AppendPlace,
  command: string,
  options: RollbackOptions,
  append: (journal: JournaledAppend) => Promise<FeedOutcome<AppendedTotals>>,
): Promise<FeedOutcome<AppendedTotals>> {
  const journal = new JournaledAppend(diskFileSystem, place, command)
  const rollBack = (): void => {
    try {
      journal.rollBack(options)
    } catch (error) {
      const dir = 'dir' in place ? place.dir : place.logDir
      options.onNote(
        `the command is unfinished, because its records could not be removed: ${messageOf(error)}; run it again, or "kafkats recover ${shellQuoted(dir)} --take-back"`,
      )
    }
  }
  const outcome = await append(journal).catch((error: unknown) => {
    rollBack()
    throw error
  })
  let { failure } = outcome
  try {
    if (failure === undefined) journal.finish()
  } catch (error) {
    failure = error
  }
  if (failure === undefined) return outcome
  rollBack()
  const { totals } = outcome
  // The totals are an object for one partition directory, and a list for the partitions of a log
  // directory.
  return { totals: 'records' in totals ? withoutRecords(totals) : [], failure }
}

/** The topic and the partition that a command line names, if any. */
interface NamedPartition {
  readonly topic?: string | undefined
  readonly partition?: number | undefined
}

/**
 * Returns the text by which a repeated command recognizes its own journal, such as `import
 * orders.csv --topic orders`. The directories of the inputs are left out, because a job may be
 * repeated on another machine.
 */
export function journalKeyOf(
  command: string,
  inputs: readonly string[],
  { topic, partition }: NamedPartition,
): string {
  const [first = '-', ...others] = inputs.map((path) => basename(resolve(path)))
  const words = [command, first, ...(others.length > 0 ? ['…'] : [])]
  if (topic !== undefined) words.push('--topic', topic)
  if (partition !== undefined) words.push('--partition', String(partition))
  return words.join(' ')
}

/**
 * Rolls back the append that an earlier run of the same command has left unfinished in `dir`. Call
 * it first, because all other code refuses to read or write a directory with an unfinished append.
 * @param command the text that identifies the command, from {@link journalKeyOf}
 */
export function rollBackEarlierRun(
  dir: string,
  command: string,
  named: NamedPartition,
  options: RollbackOptions,
): void {
  const fs = diskFileSystem
  const { topic, partition } = named
  const isOne = topic !== undefined && partition !== undefined
  const path = resolve(dir, isOne ? partitionDirName(topic, partition) : '')
  if (
    rollBackSameCommand(
      fs,
      isDirectory(fs, path) ? followPath(fs, path).absolute : path,
      command,
      options,
    )
  )
    options.onNote('an earlier run of this command was unfinished, and has been taken back')
}

/**
 * Truncates the records of an append from a log that is still open, and returns the totals of those
 * that stay. If the disk fails, they may all stay.
 * @param from the first offset to remove, which must be the base offset of a batch. The default is
 * the append's first offset.
 */
export function rollBackRecords(
  log: Log,
  totals: AppendTotals,
  from = totals.firstOffset,
): AppendTotals {
  if (from === null || !log.isOpen || from >= log.logEndOffset) return totals
  const size = log.sizeInBytes
  const remainingTotals = totalsBelow(log, totals, from)
  try {
    log.truncateTo(from)
  } catch (error) {
    if (!(error instanceof StorageIoError)) throw error
    // The log's size shows whether the records are gone, because the failure may have come from the
    // sync after the truncation.
    if (size - log.sizeInBytes < totals.bytes - remainingTotals.bytes) return totals
  }
  return remainingTotals
}

function totalsBelow(log: Log, totals: AppendTotals, offset: bigint): AppendTotals {
  if (offset <= (totals.firstOffset ?? offset)) return withoutRecords(totals)
  let { records, batches, bytes } = totals
  for (const batch of log.uncheckedBatches({ startOffset: offset })) {
    records -= batch.count ?? Number(batch.lastOffset - batch.baseOffset) + 1
    batches--
    bytes -= batch.sizeInBytes
  }
  return { ...totals, records, batches, bytes, lastOffset: offset - 1n, logEndOffset: offset }
}

function withoutRecords(totals: AppendTotals): AppendTotals {
  const nothing = { records: 0, batches: 0, bytes: 0, segmentsRolled: 0 }
  const logEndOffset = totals.firstOffset ?? totals.logEndOffset
  return { ...totals, ...nothing, firstOffset: null, lastOffset: null, logEndOffset }
}

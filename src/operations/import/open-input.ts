/**
 * Opens the input of the `import` command. It lists the files, checks that they belong together,
 * and selects the records of the topics and partitions that the user wants.
 */
import { InvalidInputError, StoreError } from '../../base/errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import type { InputTable } from '../../records/input-table.ts'
import { type DateOrder, YearLastDates } from '../../formats/input/dates.ts'
import type { ImportDecisions } from '../../formats/input/decisions.ts'
import { type ImportReaderOptions, ImportReader } from './import-reader.ts'
import { listImportFiles, type ImportFile } from './list-files.ts'
import { formatOfName } from '../../formats/input/format-names.ts'
import { SpooledPipes } from '../../formats/input/spooled-pipes.ts'
import { isStdin } from '../../formats/input/input.ts'
import { NotJsonError } from '../../formats/input/json/items.ts'
import { PipedParquet } from './piped-parquet.ts'
import {
  namesTopicPartition,
  type PartitionChoice,
  SourcePartitionFilter,
  severalPartitionsError,
  sourceTopicOf,
} from './partition-filter.ts'
import {
  InvalidLineError,
  withoutRepeatedNotes,
  type RecordGroups,
  filterRows,
  peekFirst,
} from '../../formats/input/record-groups.ts'

export interface ImportOptions extends Omit<ImportReaderOptions, 'pipedParquet'> {
  readonly dateOrder: DateOrder | undefined
  readonly partitions: PartitionChoice
}

/**
 * The opened input of an import. `groups` yields its records, and `decisions` says how the input
 * was interpreted.
 */
export interface ImportInput {
  readonly groups: RecordGroups
  readonly decisions: ImportDecisions
  /** Whether the first record does not name the topic and partition that it came from. */
  readonly isWithoutTopic: boolean
  /** The total size of the files; undefined for a pipe. */
  readonly sizeInBytes: number | undefined
  /** Returns how many of those bytes have been read. */
  readonly doneBytes: () => number
  /** Reads the same records once more, without notes. A pipe is then spooled until it ends. */
  readonly readAgain: () => RecordGroups
  readonly close: () => void
}

/**
 * Opens files and directories of records, or stdin if there is no path. It reads the first record
 * of each file, so that input in a wrong format is refused before anything is written. The caller
 * must close the result.
 *
 * Throws InvalidInputError and InvalidLineError for input that does not match its format.
 */
export async function openImport(
  paths: readonly string[],
  given: ImportOptions,
): Promise<ImportInput> {
  const onNote = withoutRepeatedNotes(given.onNote)
  const files = listImportFiles(paths, { ...given, onNote })
  const options = {
    ...given,
    dates: new YearLastDates(given.dateOrder),
    onNote,
    namesFiles: files.length > 1,
    pipedParquet: new PipedParquet(),
  }
  const quiet = { ...options, onNote: (): void => undefined }
  const pipedFile = files.find(({ sizeInBytes }) => sizeInBytes === undefined)
  if (files.length > 1) await refuseUnlikeFiles(files, quiet)
  const pipes = new SpooledPipes({ onNote })
  const name = paths.length > 1 ? 'the input' : isStdin(paths[0]) ? 'stdin' : paths[0]
  const records = new ImportReader(files, options, pipedFile && pipes.open(pipedFile.path))
  const again = (): RecordGroups => {
    const fresh = { ...quiet, dates: new YearLastDates(given.dateOrder) }
    return new ImportReader(files, fresh, pipedFile && pipes.openAgain(pipedFile.path)).groups()
  }
  const close = (): void => {
    records.close()
    pipes.close()
    options.pipedParquet.close()
  }
  try {
    const all = await withTopicChoice(records.groups(), again, options.partitions)
    const { first, groups } = await peekFirst(
      filterPartitions(all.groups, new SourcePartitionFilter(name, all.choice, onNote)),
    )
    // The destination takes the rows of only one exported partition, so the input is searched for a
    // second one before anything is appended.
    if (all.choice.take === 'one-partition' && first?.partition !== undefined) {
      if (await hasRecord(again(), (partition) => partition !== first.partition))
        throw severalPartitionsError(name, first.partition)
    }
    const total = files.reduce((sum, { sizeInBytes = 0 }) => sum + sizeInBytes, 0)
    return {
      groups,
      isWithoutTopic: first !== undefined && !namesTopicPartition(first.partition),
      decisions: { files: files.length, ...records.decisions },
      sizeInBytes: pipedFile === undefined ? total : undefined,
      doneBytes: () => records.doneBytes,
      readAgain: () =>
        filterPartitions(again(), new SourcePartitionFilter(name, all.choice, quiet.onNote)),
      close,
    }
  } catch (error) {
    close()
    throw (options.format ?? formatOfName(name) ?? 'ndjson') === 'ndjson'
      ? withFormatHint(error)
      : error
  }
}

/**
 * Adds a hint about other formats to the error for input that is not JSON, which is the default
 * where a file name gives no format.
 */
function withFormatHint(error: unknown): unknown {
  if (!(error instanceof InvalidLineError) || !(error.cause instanceof NotJsonError)) return error
  return Object.assign(error, {
    hint:
      error.hint ?? '--format csv reads a table, and "kafkats append" makes a record of each line',
  })
}

/**
 * Refuses files that would be interpreted differently. One file of a table that happens to have
 * only keys must not become tombstones, and one without timestamps must not get the current time.
 */
async function refuseUnlikeFiles(
  files: readonly ImportFile[],
  options: ImportReaderOptions,
): Promise<void> {
  let wholeRowFile: string | undefined
  let recordFile: string | undefined
  let withTimes: string | undefined
  let withoutTimes: string | undefined
  for (const file of files) {
    const records = new ImportReader([file], options)
    const groups = records.groups()
    const { first } = await peekFirst(groups).finally(() => groups.return())
    if (first === undefined) continue
    if (records.decisions.isWholeRow === true) wholeRowFile ??= file.path
    else recordFile ??= file.path
    if (first.table.timestampOf(first.start) === undefined) withoutTimes ??= file.path
    else withTimes ??= file.path
    if (wholeRowFile === undefined || recordFile === undefined) continue
    throw new InvalidInputError(
      `${recordFile} holds records, but ${wholeRowFile} is a table whose rows become values`,
      {
        file: file.path,
        hint: 'import them one by one, or give --whole-row, which makes a JSON value of each row',
      },
    )
  }
  if (withTimes === undefined || withoutTimes === undefined) return
  throw new InvalidInputError(`${withTimes} has timestamps, but ${withoutTimes} has none`, {
    file: withoutTimes,
    hint: `import them one by one; --timestamp-column '' gives all records the time of the import`,
  })
}

/**
 * Settles a `PartitionChoice` that depends on the input. The records of a single topic may be
 * imported under another name, but from several topics only the named one is taken. So if the first
 * record has another topic than the named one, the input is searched for a second topic before
 * anything is appended.
 *
 * @param again Reads the input once more.
 */
async function withTopicChoice(
  input: RecordGroups,
  again: () => RecordGroups,
  choice: PartitionChoice,
): Promise<{
  readonly choice: PartitionChoice
  readonly groups: RecordGroups
}> {
  // If the first record names a topic's partition, the new directory becomes a log directory that
  // takes all partitions. Otherwise it becomes one log.
  if (choice.take === 'by-first') {
    const { first, groups } = await peekFirst(input)
    return {
      choice: { take: namesTopicPartition(first?.partition) ? 'all' : 'one-partition' },
      groups,
    }
  }
  if (choice.take !== 'one-topic') return { choice, groups: input }
  const namedTopicOnly = { take: 'topic', name: choice.name } as const
  const { first, groups } = await peekFirst(input)
  let lastPartition = first?.partition
  if (lastPartition === undefined) return { choice, groups }
  const topic = sourceTopicOf(lastPartition)
  if (topic === choice.name) return { choice: namedTopicOnly, groups }
  // The last partition is remembered, so that its topic is parsed only when the partition changes.
  const isOfOtherTopic = (partition: string | undefined): boolean =>
    partition !== undefined &&
    partition !== lastPartition &&
    sourceTopicOf((lastPartition = partition)) !== topic
  return { choice: (await hasRecord(again(), isOfOtherTopic)) ? namedTopicOnly : choice, groups }
}

function partitionOf(table: InputTable, row: number): string | undefined {
  return table.partitionOf(row)
}

async function* filterPartitions(
  groups: RecordGroups,
  filter: SourcePartitionFilter,
): RecordGroups {
  for await (const group of groups)
    yield filterRows(group, partitionOf, (partition) => filter.takes(partition))
  filter.end()
}

/**
 * Whether the input has a record whose source partition satisfies `isSought`. Reads only up to the
 * first such record.
 */
async function hasRecord(
  groups: RecordGroups,
  isSought: (partition: string | undefined) => boolean,
): Promise<boolean> {
  try {
    for await (const group of groups) {
      if (filterRows(group, partitionOf, isSought).next().done !== true) return true
    }
  } catch (error) {
    throwIfMachineFailure(error)
    // A pipe that could not be spooled may still have such a record. Any other error will also end
    // the import itself, which reports it.
    if (error instanceof StoreError) throw error
  }
  return false
}

import { InvalidInputError, StoreError } from '../../base/errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import type { InputTable } from '../../records/input-table.ts'
import { type DateOrder, YearLastDates } from './dates.ts'
import type { ImportDecisions } from './decisions.ts'
import { type FileOptions, FileRecords } from './file-records.ts'
import { filesOf, type ImportFile } from './files.ts'
import { formatOfName } from './format-names.ts'
import { HeldPipes } from './held-pipes.ts'
import { isStdin } from './input.ts'
import { NotJsonError } from './json/items.ts'
import { PipedParquet } from './parquet/source.ts'
import {
  isOfTopic,
  type PartitionChoice,
  PartitionFilter,
  severalPartitions,
  topicOf,
} from './partitions.ts'
import { InvalidLineError, once, type RecordGroups, takenRows, withFirst } from './record.ts'

export interface ImportOptions extends Omit<FileOptions, 'pipedParquet'> {
  readonly dateOrder: DateOrder | undefined
  readonly partitions: PartitionChoice
}

/** The records of the files, opened. */
export interface ImportInput {
  readonly groups: RecordGroups
  readonly decisions: ImportDecisions
  /** The first record names no partition of a topic. */
  readonly isWithoutTopic: boolean
  /** Of all files, undefined for a pipe. */
  readonly sizeInBytes: number | undefined
  /** How much of that has been read. */
  readonly doneBytes: () => number
  /** Reads the same records once more, without notes. A pipe is then held until it ends. */
  readonly readAgain: () => RecordGroups
  readonly close: () => void
}

/**
 * Opens files and directories of records, or stdin without a path, and reads the first record of each: input of another format is
 * refused before anything else is touched. Close the result.
 *
 * Throws InvalidInputError and InvalidLineError for input that is not as promised.
 */
export async function openImport(
  paths: readonly string[],
  given: ImportOptions,
): Promise<ImportInput> {
  const onNote = once(given.onNote)
  const files = filesOf(paths, { ...given, onNote })
  const options = {
    ...given,
    dates: new YearLastDates(given.dateOrder),
    onNote,
    namesFiles: files.length > 1,
    pipedParquet: new PipedParquet(),
  }
  const quiet = { ...options, onNote: (): void => undefined }
  const piped = files.find(({ sizeInBytes }) => sizeInBytes === undefined)
  if (files.length > 1) await refuseUnlikeFiles(files, quiet)
  const pipes = new HeldPipes({ onNote })
  const name = paths.length > 1 ? 'the input' : isStdin(paths[0]) ? 'stdin' : paths[0]
  const records = new FileRecords(files, options, piped && pipes.open(piped.path))
  const again = (): RecordGroups => {
    const fresh = { ...quiet, dates: new YearLastDates(given.dateOrder) }
    return new FileRecords(files, fresh, piped && pipes.openAgain(piped.path)).groups()
  }
  const close = (): void => {
    records.close()
    pipes.close()
    options.pipedParquet.close()
  }
  try {
    const all = await withTopicChoice(records.groups(), again, options.partitions)
    const { first, groups } = await withFirst(
      chosen(all.groups, new PartitionFilter(name, all.choice, onNote)),
    )
    if (all.choice.take === 'one-partition' && first?.partition !== undefined) {
      if (await hasRecord(again(), (partition) => partition !== first.partition))
        throw severalPartitions(name, first.partition)
    }
    const total = files.reduce((sum, { sizeInBytes = 0 }) => sum + sizeInBytes, 0)
    return {
      groups,
      isWithoutTopic: first !== undefined && !isOfTopic(first.partition),
      decisions: { files: files.length, ...records.decisions },
      sizeInBytes: piped === undefined ? total : undefined,
      doneBytes: () => records.doneBytes,
      readAgain: () => chosen(again(), new PartitionFilter(name, all.choice, quiet.onNote)),
      close,
    }
  } catch (error) {
    close()
    throw (options.format ?? formatOfName(name) ?? 'ndjson') === 'ndjson'
      ? withFormatHint(error)
      : error
  }
}

/** JSON is the format of input that has no name. */
function withFormatHint(error: unknown): unknown {
  if (!(error instanceof InvalidLineError) || !(error.cause instanceof NotJsonError)) return error
  return Object.assign(error, {
    hint:
      error.hint ?? '--format csv reads a table, and "kafkats append" makes a record of each line',
  })
}

/** A part of a table that happens to have only keys must not become tombstones, nor one without times get the present. */
async function refuseUnlikeFiles(
  files: readonly ImportFile[],
  options: FileOptions,
): Promise<void> {
  let ofRows: string | undefined
  let ofRecords: string | undefined
  let withTimes: string | undefined
  let withoutTimes: string | undefined
  for (const file of files) {
    const records = new FileRecords([file], options)
    const groups = records.groups()
    const { first } = await withFirst(groups).finally(() => groups.return())
    if (first === undefined) continue
    if (records.decisions.isWholeRow === true) ofRows ??= file.path
    else ofRecords ??= file.path
    if (first.table.timestampOf(first.start) === undefined) withoutTimes ??= file.path
    else withTimes ??= file.path
    if (ofRows === undefined || ofRecords === undefined) continue
    throw new InvalidInputError(
      `${ofRecords} holds records, but ${ofRows} is a table whose rows become values`,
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
 * Records of a single topic may get another name, but of several topics only the named one is taken. So if the first record is
 * of another topic, the input is searched for a second one before anything is appended.
 * @param again reads the input once more
 */
async function withTopicChoice(
  input: RecordGroups,
  again: () => RecordGroups,
  choice: PartitionChoice,
): Promise<{
  readonly choice: PartitionChoice
  readonly groups: RecordGroups
}> {
  if (choice.take === 'by-first') {
    const { first, groups } = await withFirst(input)
    return { choice: { take: isOfTopic(first?.partition) ? 'all' : 'one-partition' }, groups }
  }
  if (choice.take !== 'one-topic') return { choice, groups: input }
  const named = { take: 'topic', name: choice.name } as const
  const { first, groups } = await withFirst(input)
  let known = first?.partition
  if (known === undefined) return { choice, groups }
  const topic = topicOf(known)
  if (topic === choice.name) return { choice: named, groups }
  const isOfOther = (partition: string | undefined): boolean =>
    partition !== undefined && partition !== known && topicOf((known = partition)) !== topic
  return { choice: (await hasRecord(again(), isOfOther)) ? named : choice, groups }
}

function partitionOf(table: InputTable, row: number): string | undefined {
  return table.partitionOf(row)
}

async function* chosen(groups: RecordGroups, filter: PartitionFilter): RecordGroups {
  for await (const group of groups)
    yield takenRows(group, partitionOf, (partition) => filter.takes(partition))
  filter.end()
}

/** Reads the input up to a record that decides what may be appended. */
async function hasRecord(
  groups: RecordGroups,
  isSought: (partition: string | undefined) => boolean,
): Promise<boolean> {
  try {
    for await (const group of groups) {
      if (takenRows(group, partitionOf, isSought).next().done !== true) return true
    }
  } catch (error) {
    throwIfMachineFailure(error)
    // A pipe that cannot be held may still have such a record. At any other error the import itself ends, and reports it.
    if (error instanceof StoreError) throw error
  }
  return false
}

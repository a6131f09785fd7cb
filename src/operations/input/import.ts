import { Readable } from 'node:stream'
import { InvalidArgumentError } from '../../errors.ts'
import {
  formatOf,
  formatOfName,
  type ImportFormat,
  type TextOptions,
  textRecords,
} from './formats.ts'
import { Input, isStdin } from './input.ts'
import { type PartitionChoice, PartitionFilter, severalPartitions } from './partitions.ts'
import { InvalidLineError, type ParsedRecord, type RecordGroups } from './record.ts'

/** A pipe of up to this size is held in memory if it has to be read twice. */
const MAX_HELD_BYTES = 16 * 1024 * 1024

export interface ImportOptions extends TextOptions {
  /** It is found out by default. */
  readonly format: ImportFormat | undefined
  readonly partitions: PartitionChoice
}

/** The records of a file, opened. */
export interface ImportInput {
  readonly groups: RecordGroups
  /** Of a file, undefined for a pipe. */
  readonly sizeInBytes: number | undefined
  /** How much of that has been read. */
  readonly doneBytes: () => number
  readonly close: () => void
}

/**
 * Opens a file of records, or stdin without a path, and reads its first record: input of another format is refused before
 * anything else is touched. Close the result.
 *
 * Throws InvalidArgumentError for Parquet from a pipe, InvalidInputError and InvalidLineError for input that is not as promised.
 */
export async function openImport(
  path: string | undefined,
  options: ImportOptions,
): Promise<ImportInput> {
  if (options.format === 'parquet' && isStdin(path)) throw parquetFromPipe()
  const input = Input.open(path)
  try {
    const format = await formatOf(input, options.format, options.csv)
    const isFile = !isStdin(path) && input.sizeInBytes !== undefined
    if (format === 'parquet' && !isFile) throw parquetFromPipe()
    const isOfOne = options.partitions.take === 'one-partition'
    const again = isFile ? () => Input.open(path) : isOfOne ? await replayOf(input) : undefined
    let parquetBytes: number | undefined
    const all = recordsOf(input, format, options, (bytes) => (parquetBytes = bytes))
    const { first, groups } = await withFirst(
      chosen(all, new PartitionFilter(input.name, options.partitions)),
    )
    if (isOfOne && first?.partition !== undefined) {
      const isOne =
        again !== undefined && (await isOnlyPartition(first.partition, again(), format, options))
      if (!isOne) throw severalPartitions(input.name, first.partition, again !== undefined)
    }
    const doneBytes = (): number => (format === 'parquet' ? (parquetBytes ?? 0) : input.doneBytes)
    return { groups, sizeInBytes: input.sizeInBytes, doneBytes, close: () => input.close() }
  } catch (error) {
    input.close()
    throw (options.format ?? formatOfName(input.name) ?? 'ndjson') === 'ndjson'
      ? withFormatHint(error)
      : error
  }
}

function parquetFromPipe(): InvalidArgumentError {
  return new InvalidArgumentError('--format parquet needs FILE: it is read from its end')
}

/** JSON is the format of input that has no name. */
function withFormatHint(error: unknown): unknown {
  if (!(error instanceof InvalidLineError) || !error.message.includes('not JSON')) return error
  return Object.assign(error, {
    hint:
      error.hint ?? '--format csv reads a table, and "kafkats append" makes a record of each line',
  })
}

async function* recordsOf(
  input: Input,
  format: ImportFormat,
  options: TextOptions,
  onProgress: (doneBytes: number) => void = () => undefined,
): RecordGroups {
  if (format !== 'parquet') return yield* textRecords(input, format, options)
  const { parquetRecords } = await import('./parquet/reader.ts')
  yield* parquetRecords(input.name, options, onProgress)
}

async function* chosen(groups: RecordGroups, filter: PartitionFilter): RecordGroups {
  function* taken(group: Iterable<ParsedRecord>): Generator<ParsedRecord, void, void> {
    for (const record of group) if (filter.takes(record.partition)) yield record
  }
  for await (const group of groups) yield taken(group)
  filter.end()
}

/** Reads the first record, which stays part of the groups. */
async function withFirst(
  groups: RecordGroups,
): Promise<{ readonly first: ParsedRecord | undefined; readonly groups: RecordGroups }> {
  for (let next = await groups.next(); next.done !== true; next = await groups.next()) {
    const group = next.value
    const first = group.next()
    if (first.done === true) continue
    function* whole(record: ParsedRecord): Generator<ParsedRecord, void, void> {
      yield record
      yield* group
    }
    async function* all(record: ParsedRecord): RecordGroups {
      yield whole(record)
      yield* groups
    }
    return { first: first.value, groups: all(first.value) }
  }
  return { first: undefined, groups }
}

/** A way to read a pipe a second time, if it may name partitions and is small. */
async function replayOf(input: Input): Promise<(() => Input) | undefined> {
  if (!/p\0?a\0?r\0?t\0?i\0?t/i.test((await input.start()).toString('latin1'))) return undefined
  const bytes = await input.start(MAX_HELD_BYTES)
  return bytes.length < MAX_HELD_BYTES
    ? () => new Input(input.name, Readable.from([bytes]))
    : undefined
}

/** Reads the input up to a record of another partition, because nothing may be appended if there is one. */
async function isOnlyPartition(
  name: string,
  input: Input,
  format: ImportFormat,
  options: TextOptions,
): Promise<boolean> {
  try {
    for await (const group of recordsOf(input, format, { ...options, onNote: () => undefined })) {
      for (const { partition } of group) if (partition !== name) return false
    }
  } catch {
    // The import itself ends there, too, and reports it.
  } finally {
    input.close()
  }
  return true
}

/**
 * The entry of the public function `openLog`, and the `RecordLog` that it returns. That object only
 * checks arguments and delegates: changes go to a `LogWriter`, and each read is a
 * `RecordLogReader`. A read-only log has no writer.
 */
import { InvalidArgumentError, LogClosedError, OffsetOutOfRangeError } from '../base/errors.ts'
import { damagedSideFileNotes } from '../sources/locate/partition/damaged-side-files.ts'
import { skippedEntryNotesOf } from '../sources/locate/skipped/skipped-entry-notes.ts'
import { partitionPath } from '../sources/locate/resolve-path.ts'
import { diskFileSystem, type FileSystem } from '../storage/index.ts'
import {
  expectedOffsetOf,
  truncationTargetOf,
  integerArgument,
  newLogStartOf,
  logSettingsOf,
} from './arguments.ts'
import { withOpeningHint } from './hints.ts'
import { RecordLogIterator } from './iterator.ts'
import { RecordLogReader, type LogReaderContext } from './reader.ts'
import type {
  AppendedOffsets,
  DeleteRecordsOptions,
  OpenLogOptions,
  ReadLogOptions,
  RecordLog,
  RecordToAppend,
  StoredRecord,
  TruncateLogOptions,
} from './record-log.ts'
import { LogWriter } from './writer.ts'
import { StoredLog, partitionAt } from './stored-log.ts'
import { findOrdinaryRecord } from './lookup.ts'
import { yieldToEventLoop } from '../sources/operation.ts'

/** Implements `openLog` of index.ts, on any file system. */
export async function openRecordLog(
  path: string,
  options: OpenLogOptions = {},
  fs: FileSystem = diskFileSystem,
): Promise<RecordLog> {
  try {
    const settings = logSettingsOf(path, options)
    const { readOnly, onNote } = settings
    const readers = new Set<RecordLogReader>()
    if (readOnly) {
      const partition = partitionAt(fs, path)
      for (const text of [...damagedSideFileNotes([partition]), ...skippedEntryNotesOf(partition)])
        onNote(text)
      return new OpenRecordLog({
        stored: new StoredLog(fs, partition.dir, settings),
        readers,
        onNote,
      })
    }
    const writer = new LogWriter(fs, path, settings, (change) => {
      for (const reader of readers) reader.onChange(change)
    })
    await writer.start()
    for (const text of skippedEntryNotesOf(partitionPath(fs, writer.log.dir, path))) onNote(text)
    return new OpenRecordLog({
      stored: new StoredLog(fs, writer.log.dir, settings, writer),
      readers,
      onNote,
    })
  } catch (error) {
    throw withOpeningHint(error, path)
  }
}

class OpenRecordLog implements RecordLog {
  readonly #log: LogReaderContext
  #closed: Promise<void> | undefined

  constructor(parts: Omit<LogReaderContext, 'ensureOpen'>) {
    this.#log = { ...parts, ensureOpen: () => this.#ensureOpen() }
  }

  get logStartOffset(): bigint {
    return this.#log.stored.logStartOffset
  }

  get logEndOffset(): bigint {
    return this.#log.stored.logEndOffset
  }

  append(
    records: RecordToAppend | readonly RecordToAppend[],
    ...further: unknown[]
  ): Promise<AppendedOffsets> {
    const list = (Array.isArray(records) ? records : [records]) as readonly RecordToAppend[]
    return new Promise((resolve, reject) => {
      const expectedOffset = further.length > 0 ? expectedOffsetOf(records, further) : undefined
      this.#writer().append(list, expectedOffset, resolve, reject)
    })
  }

  async get(given: bigint | number): Promise<StoredRecord | undefined> {
    const offset = integerArgument(given, 'the offset')
    const { writer } = this.#log.stored
    this.#ensureOpen()
    writer?.ensureSound()
    if (writer !== undefined && offset >= writer.endOffset) return undefined
    const found = writer && findOrdinaryRecord(writer.log, offset)
    if (found === undefined) return this.#readOne(offset)
    const pause = yieldToEventLoop()
    if (pause !== undefined) await pause
    return found
  }

  /**
   * The slow path of `get`, which uses the general reader and so reports damage and lost offsets.
   */
  async #readOne(offset: bigint): Promise<StoredRecord | undefined> {
    try {
      for await (const record of new RecordLogReader(this.#log, {
        offset,
        untilOffset: offset + 1n,
      }))
        return record
    } catch (error) {
      if (!(error instanceof OffsetOutOfRangeError)) throw error
    }
    return undefined
  }

  read(options: ReadLogOptions = {}): RecordLogIterator {
    return new RecordLogIterator(new RecordLogReader(this.#log, options))
  }

  async truncate(options: TruncateLogOptions): Promise<void> {
    await this.#writer().truncate(truncationTargetOf(options))
  }

  async deleteRecords(options: DeleteRecordsOptions): Promise<void> {
    await this.#writer().deleteRecords(newLogStartOf(options))
  }

  async compact(): Promise<void> {
    await this.#writer().compactions.request()
  }

  async flush(): Promise<void> {
    this.#ensureOpen()
    await this.#log.stored.writer?.flush()
  }

  close(): Promise<void> {
    const { stored, readers } = this.#log
    return (this.#closed ??= Promise.resolve(stored.writer?.close()).finally(() => {
      for (const reader of readers) reader.onChange('closed')
    }))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #ensureOpen(): void {
    const { dir } = this.#log.stored
    if (this.#closed !== undefined)
      throw new LogClosedError(`the log ${dir} is closed`, { file: dir })
  }

  #writer(): LogWriter {
    const { dir, writer } = this.#log.stored
    this.#ensureOpen()
    if (writer !== undefined) return writer
    throw new InvalidArgumentError(`the log ${dir} was opened read-only`, { file: dir })
  }
}

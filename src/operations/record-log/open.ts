import { InvalidArgumentError, LogClosedError, NotAPartitionError } from '../../base/errors.ts'
import { damageNotes } from '../../sources/locate/damage-notes.ts'
import { onListing } from '../../sources/locate/live-partition.ts'
import {
  needLog,
  type PartitionPath,
  resolvePath,
  rootStateOf,
} from '../../sources/locate/resolve-path.ts'
import { FolderReader } from '../../sources/read/folder-reader.ts'
import { RecordReader } from '../../sources/read/record-reader.ts'
import { diskFileSystem, type FileSystem, hasLiveWriter } from '../../storage/index.ts'
import { goalOf, type LogSettings, type Selection, settingsOf } from './arguments.ts'
import { asksForCompaction } from './cleanup.ts'
import { forProgram } from './hints.ts'
import { LogReader, type OpenPass, type ReadLog } from './reader.ts'
import type {
  AppendedOffsets,
  OpenLogOptions,
  ReadLogOptions,
  RecordLog,
  RecordToAppend,
  TruncateLogOptions,
} from './record-log.ts'
import { LogWriter } from './writer.ts'

/** `openLog`, on any file system. */
export async function openRecordLog(
  path: string,
  options: OpenLogOptions = {},
  fs: FileSystem = diskFileSystem,
): Promise<RecordLog> {
  try {
    const settings = settingsOf(path, options)
    const { readOnly, onNote } = settings
    const readers = new Set<LogReader>()
    if (readOnly) {
      const partition = partitionAt(fs, path)
      for (const text of damageNotes([partition])) onNote(text)
      return new OpenRecordLog(fs, settings, {
        dir: partition.dir,
        writer: undefined,
        readers,
        onNote,
      })
    }
    const writer = new LogWriter(fs, path, settings, (change) => {
      for (const reader of readers) reader.onChange(change)
    })
    await writer.cleanUp()
    writer.ensureSound()
    return new OpenRecordLog(fs, settings, { dir: writer.log.dir, writer, readers, onNote })
  } catch (error) {
    throw forProgram(error)
  }
}

function partitionAt(fs: FileSystem, path: string): PartitionPath {
  const found = resolvePath(path, fs)
  if (found.kind === 'partition') return needLog(found)
  throw new NotAPartitionError(`${path} is not a partition directory`, {
    file: path,
    hint: 'readRecords of kafkats/operations reads segments and log directories',
  })
}

class OpenRecordLog implements RecordLog {
  readonly #fs: FileSystem
  readonly #isCleaned: boolean
  readonly #log: ReadLog
  #closed: Promise<void> | undefined

  constructor(
    fs: FileSystem,
    { config }: LogSettings,
    parts: Omit<ReadLog, 'ensureOpen' | 'openPass'>,
  ) {
    this.#fs = fs
    this.#isCleaned = asksForCompaction(config)
    this.#log = {
      ...parts,
      ensureOpen: () => this.#ensureOpen(),
      openPass: (selection) => this.#openPass(selection),
    }
  }

  get logStartOffset(): bigint {
    return this.#log.writer?.log.logStartOffset ?? this.#storedOffset('logStartOffset')
  }

  get logEndOffset(): bigint {
    return this.#log.writer?.endOffset ?? this.#storedOffset('logEndOffset')
  }

  append(records: RecordToAppend | readonly RecordToAppend[]): Promise<AppendedOffsets> {
    const list = (Array.isArray(records) ? records : [records]) as readonly RecordToAppend[]
    return new Promise((resolve, reject) => this.#writer().append(list, resolve, reject))
  }

  read(options: ReadLogOptions = {}): LogReader {
    return new LogReader(this.#log, options)
  }

  async truncate(options: TruncateLogOptions): Promise<void> {
    await this.#writer().truncate(goalOf(options))
  }

  async flush(): Promise<void> {
    this.#ensureOpen()
    await this.#log.writer?.flush()
  }

  close(): Promise<void> {
    const { writer, readers } = this.#log
    return (this.#closed ??= Promise.resolve(writer?.close()).finally(() => {
      for (const reader of readers) reader.onChange('closed')
    }))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #ensureOpen(): void {
    const { dir } = this.#log
    if (this.#closed !== undefined)
      throw new LogClosedError(`the log ${dir} is closed`, { file: dir })
  }

  #writer(): LogWriter {
    const { dir, writer } = this.#log
    this.#ensureOpen()
    if (writer !== undefined) return writer
    throw new InvalidArgumentError(`the log ${dir} was opened read-only`, { file: dir })
  }

  #openPass(selection: Selection): OpenPass {
    const { dir, writer } = this.#log
    if (writer?.log.isOpen === true) writer.log.ensureInPlace()
    const partition = { ...partitionAt(this.#fs, dir), isCleaned: this.#isCleaned }
    return {
      pass: new FolderReader(partition, {}).open(selection),
      source: {
        isBeingWritten: () => writer === undefined && hasLiveWriter(this.#fs, dir, partition.root),
      },
    }
  }

  /** Another process may be writing, so the files are asked each time. */
  #storedOffset(name: 'logStartOffset' | 'logEndOffset'): bigint {
    return onListing(partitionAt(this.#fs, this.#log.dir), (listed) => {
      const options = { fs: listed.fs, logStartOffset: rootStateOf(listed)?.logStartOffset }
      return new RecordReader(listed.dir, options)[name]
    })
  }
}

import { NotAPartitionError, type KafkatsError } from '../../base/errors.ts'
import { HeldTopics } from '../../sources/locate/held-topics.ts'
import { onListing } from '../../sources/locate/live-partition.ts'
import { storedStartOf } from '../../sources/locate/log-start.ts'
import { needLog, type PartitionPath, resolvePath } from '../../sources/locate/resolve-path.ts'
import { FolderReader } from '../../sources/read/folder-reader.ts'
import { RecordReader } from '../../sources/read/record-reader.ts'
import type { RecordSource } from '../../sources/read/record-source.ts'
import {
  beginsLikeLog,
  type FileSystem,
  hasLiveWriter,
  readStoredStart,
} from '../../storage/index.ts'
import type { LogSettings } from './arguments.ts'
import { asksForCompaction, type Cleanup } from './cleanup.ts'
import { watchPartition } from './poll.ts'
import type { LogWriter } from './writer.ts'
import { ifIntact } from '../../base/machine-failure.ts'

/** The files of one read. Its passes share those that the first one has held, so close it. */
export interface LogFiles extends Pick<RecordSource, 'isBeingWritten'> {
  readonly reader: FolderReader
  close(): void
}

export function partitionAt(fs: FileSystem, path: string): PartitionPath {
  const found = resolvePath(path, fs)
  if (found.kind === 'partition') return needLog(found)
  throw new NotAPartitionError(`${path} is not a partition directory`, {
    file: path,
    hint: 'readRecords of kafkats/operations reads segments and log directories',
  })
}

/** A program's log as its readers find it. Without a writer in this process, the files are asked each time. */
export class StoredLog {
  readonly dir: string
  /** Undefined if the log is read-only. */
  readonly writer: LogWriter | undefined
  readonly #fs: FileSystem
  readonly #isCleaned: boolean

  constructor(fs: FileSystem, dir: string, { config }: LogSettings, writer?: LogWriter) {
    this.#fs = fs
    this.dir = dir
    this.writer = writer
    this.#isCleaned = asksForCompaction(config)
  }

  get logStartOffset(): bigint {
    return this.writer?.log.logStartOffset ?? this.#storedOffset('logStartOffset')
  }

  get logEndOffset(): bigint {
    return this.writer?.endOffset ?? this.#storedOffset('logEndOffset')
  }

  /** The log start that a deletion has stored. Unlike {@link logStartOffset}, it needs no listing. */
  get deletedBelow(): bigint {
    return (
      this.writer?.log.logStartOffset ?? ifIntact(() => readStoredStart(this.#fs, this.dir)) ?? 0n
    )
  }

  /** The compaction of this process, which the reads that follow hold back; undefined if there is none. */
  get ownCompaction(): Cleanup | undefined {
    return this.#isCleaned ? this.writer?.cleanup : undefined
  }

  /** Lists the directory as it is now. */
  openFiles(): LogFiles {
    const { dir, writer } = this
    if (writer?.log.isOpen === true) writer.log.ensureInPlace()
    const partition = { ...partitionAt(this.#fs, dir), isCleaned: this.#isCleaned }
    const held = HeldTopics.of([partition])
    return {
      reader: new FolderReader(partition, { held, isRequired: true }),
      isBeingWritten: () => writer === undefined && hasLiveWriter(this.#fs, dir, partition.root),
      close: () => held.close(),
    }
  }

  /** The log's own writer leaves no incomplete batch, so its readers take one as damage. */
  readonly isTorn = ({ file = '', position = 0 }: KafkatsError): boolean =>
    this.writer === undefined && (position > 0 || beginsLikeLog(this.#fs, file))

  /** Reports the changes of another process. The log's own writer tells its readers itself. */
  watch(onChange: () => void): (() => void) | undefined {
    return this.writer === undefined ? watchPartition(this.#fs, this.dir, onChange) : undefined
  }

  #storedOffset(name: 'logStartOffset' | 'logEndOffset'): bigint {
    return onListing(partitionAt(this.#fs, this.dir), (listed) => {
      const options = { logStartOffset: storedStartOf(listed) }
      return new RecordReader(listed, options)[name]
    })
  }
}

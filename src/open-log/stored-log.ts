/**
 * Gives the readers of `openLog` the offsets and the files of their log, whether its writer is in
 * this process or in another one.
 */
import { NotAPartitionError, type KafkatsError } from '../base/errors.ts'
import { PinnedTopics } from '../sources/locate/partition/pinned-topics.ts'
import { onListing } from '../sources/locate/partition/live-partition.ts'
import { storedStartOf } from '../sources/locate/partition/log-start.ts'
import { requireLog, type PartitionPath, resolvePath } from '../sources/locate/resolve-path.ts'
import { LivePartitionReader } from '../read/partition/live-partition-reader.ts'
import { ListingReader } from '../read/partition/listing-reader.ts'
import type { PartitionSource } from '../read/partition-source.ts'
import { beginsLikeLog, type FileSystem, hasLiveWriter, readStoredStart } from '../storage/index.ts'
import type { LogSettings } from './arguments.ts'
import { asksForCompaction, type Cleanup } from './cleanup.ts'
import { watchPartition } from './watch-partition.ts'
import type { LogWriter } from './writer.ts'
import { ifIntact } from '../base/machine-failure.ts'

/**
 * The files of one read. The read's first pass pins them, which keeps them open
 * (sources/scan/pinned-files.ts), and its later passes share them. Close it to release them.
 */
export interface LogFiles extends Pick<PartitionSource, 'isBeingWritten'> {
  readonly reader: LivePartitionReader
  close(): void
}

/**
 * Resolves a path that must be a partition directory with a log, and throws NotAPartitionError
 * otherwise.
 */
export function partitionAt(fs: FileSystem, path: string): PartitionPath {
  const found = resolvePath(path, fs)
  if (found.kind === 'partition') return requireLog(found)
  throw new NotAPartitionError(`${path} is not a partition directory`, {
    file: path,
    hint: 'readRecords of kafkats/operations reads segments and log directories',
  })
}

/**
 * A log as its readers see it. With a writer in this process, the offsets come from that writer.
 * Otherwise they are read from the files at each access.
 */
export class StoredLog {
  readonly dir: string
  /** The log's writer; undefined if the log is read-only. */
  readonly writer: LogWriter | undefined
  readonly #fs: FileSystem
  /** Whether the `cleanup.policy` that was given to `openLog` includes `compact`. */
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

  /**
   * The cleanup of this process if it compacts the log, so that reads with `follow` must pin their
   * records; undefined otherwise.
   */
  get ownCompaction(): Cleanup | undefined {
    return this.#isCleaned ? this.writer?.cleanup : undefined
  }

  /** Lists the directory as it is now, for one read. */
  openFiles(): LogFiles {
    const { dir, writer } = this
    if (writer?.log.isOpen === true) writer.log.ensureInPlace()
    const partition = { ...partitionAt(this.#fs, dir), isCleaned: this.#isCleaned }
    const pins = PinnedTopics.of([partition])
    return {
      reader: new LivePartitionReader(partition, { pins, isRequired: true }),
      isBeingWritten: () => writer === undefined && hasLiveWriter(this.#fs, dir, partition.logDir),
      close: () => pins.close(),
    }
  }

  /**
   * Whether the incomplete batch that an error names is the torn end that a killed writer leaves,
   * and not damage. A writer in this process leaves no incomplete batch, so with one the answer is
   * always false.
   */
  readonly isTorn = ({ file = '', position = 0 }: KafkatsError): boolean =>
    this.writer === undefined && (position > 0 || beginsLikeLog(this.#fs, file))

  /**
   * Calls `onChange` when another process may have changed the log, and returns a function that
   * stops that. Returns undefined if the writer is in this process, which notifies its readers
   * directly.
   */
  watch(onChange: () => void): (() => void) | undefined {
    return this.writer === undefined ? watchPartition(this.#fs, this.dir, onChange) : undefined
  }

  #storedOffset(name: 'logStartOffset' | 'logEndOffset'): bigint {
    return onListing(partitionAt(this.#fs, this.dir), (listed) => {
      const options = { logStartOffset: storedStartOf(listed) }
      return new ListingReader(listed, options)[name]
    })
  }
}

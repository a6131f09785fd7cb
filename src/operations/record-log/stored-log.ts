import { NotAPartitionError, type KafkatsError } from '../../base/errors.ts'
import { onListing } from '../../sources/locate/live-partition.ts'
import { storedStartOf } from '../../sources/locate/log-start.ts'
import { needLog, type PartitionPath, resolvePath } from '../../sources/locate/resolve-path.ts'
import type { FolderPass } from '../../sources/read/folder-pass.ts'
import { FolderReader } from '../../sources/read/folder-reader.ts'
import { RecordReader } from '../../sources/read/record-reader.ts'
import type { RecordSource } from '../../sources/read/record-source.ts'
import {
  beginsLikeLog,
  dataRootOf,
  type FileSystem,
  hasLiveWriter,
  offsetOfFileName,
  readStoredStart,
  storedOffsetsOf,
} from '../../storage/index.ts'
import type { LogSettings, Selection } from './arguments.ts'
import { asksForCompaction, type Cleanup } from './cleanup.ts'
import { watchPartition } from './poll.ts'
import type { LogWriter } from './writer.ts'
import { ifReadable } from '../../base/machine-failure.ts'

export interface OpenPass {
  readonly source: Pick<RecordSource, 'isBeingWritten'>
  readonly pass: FolderPass
  /** The base offset of the active segment when the pass began. */
  readonly activeBase: bigint
}

export function partitionAt(fs: FileSystem, path: string): PartitionPath {
  const found = resolvePath(path, fs)
  if (found.kind === 'partition') return needLog(found)
  throw new NotAPartitionError(`${path} is not a partition directory`, {
    file: path,
    hint: 'readRecords of kafkats/operations reads segments and log directories',
  })
}

function activeBaseOf({ logNames }: PartitionPath): bigint {
  return offsetOfFileName(logNames.at(-1) ?? '') ?? 0n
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
      this.writer?.log.logStartOffset ?? ifReadable(() => readStoredStart(this.#fs, this.dir)) ?? 0n
    )
  }

  /** The compaction of this process, which the reads hold back; undefined if there is none. */
  get ownCompaction(): Cleanup | undefined {
    return this.#isCleaned ? this.writer?.cleanup : undefined
  }

  /** The base offset of the active segment on the disk. No cleaner takes a record from there on. */
  get activeBase(): bigint {
    return activeBaseOf(partitionAt(this.#fs, this.dir))
  }

  /** How far the cleaner is known to have come; undefined if nothing says that the log is compacted. */
  get compactedBelow(): bigint | undefined {
    if (this.writer !== undefined && !this.#isCleaned) return undefined
    // A broker's cleaner leaves no sign before the end of its first pass.
    if (dataRootOf(this.#fs, this.dir) !== undefined) return 0n
    const { compactedBelow } = storedOffsetsOf(this.#fs, this.dir, undefined)
    return compactedBelow ?? (this.#isCleaned ? 0n : undefined)
  }

  /** Lists the directory as it is now. */
  openPass(selection: Selection): OpenPass {
    const { dir, writer } = this
    if (writer?.log.isOpen === true) writer.log.ensureInPlace()
    const partition = { ...partitionAt(this.#fs, dir), isCleaned: this.#isCleaned }
    return {
      pass: new FolderReader(partition, {}).open(selection),
      activeBase: activeBaseOf(partition),
      source: {
        isBeingWritten: () => writer === undefined && hasLiveWriter(this.#fs, dir, partition.root),
      },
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
      const options = { fs: listed.fs, logStartOffset: storedStartOf(listed) }
      return new RecordReader(listed.dir, options)[name]
    })
  }
}

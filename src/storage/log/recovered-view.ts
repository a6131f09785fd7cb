import { isAbsenceOrDamage } from '../../base/machine-failure.ts'
import { diskFileSystem } from '../files/disk.ts'
import type {
  FileStat,
  FileSystem,
  FolderEntries,
  OpenFile,
  OpenMode,
} from '../files/file-system.ts'
import { entriesOf } from '../files/file-operations.ts'
import { ForwardingFileSystem } from '../files/forwarding.ts'
import { LOG_SUFFIX } from '../files/names.ts'
import { type FileChange, OverlayFileSystem } from '../files/overlay-file-system.ts'
import type { LogOptions } from '../opening/options.ts'
import { Trial } from '../opening/trial.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import { Log } from './log.ts'

/**
 * Opens a log for reading whose recovery a full disk has refused. The indexes on the disk are not trimmed, or half rebuilt, and would miss
 * aborted transactions: so it is recovered in memory first.
 */
export function* openRecoveredInMemory(dir: string, options: LogOptions): Steps<Log> {
  const fs = yield* recoveredView(options.fs ?? diskFileSystem, dir, options)
  return yield* Log.openInSteps(dir, { ...options, fs, readOnly: true })
}

/** @returns the files to read the log from; `disk` itself if recovery fails, or does more to a segment than to cut it */
function* recoveredView(disk: FileSystem, dir: string, options: LogOptions): Steps<FileSystem> {
  const { fs, permit } = new Trial(disk, { endCheck: 'none', overlay: new ListedOverlay(disk) })
  let log: Log | undefined
  try {
    yield
    log = yield* Log.openInSteps(dir, {
      ...options,
      fs,
      readOnly: false,
      cleanShutdown: false,
      permit,
      backgroundSync: undefined,
      beforeTruncation: undefined,
    })
    log.close()
    yield
    if (!fs.changes().every(keepsRecordsInPlace)) return disk
    yield
    return new RecoveredView(fs, disk)
  } catch (error) {
    log?.abandon()
    if (!isAbsenceOrDamage(error)) throw error
    return disk
  }
}

function keepsRecordsInPlace({ path, sizeBefore, sizeAfter, keptBytes }: FileChange): boolean {
  return !path.endsWith(LOG_SUFFIX) || (sizeBefore !== undefined && sizeAfter === keptBytes)
}

/** Spares a recovery the status of each of thousands of files. It never puts a directory in the place of one. */
class ListedOverlay extends OverlayFileSystem {
  readonly #disk: FileSystem

  constructor(disk: FileSystem) {
    super(disk)
    this.#disk = disk
  }

  entries(dir: string): FolderEntries {
    const kinds = entriesOf(this.#disk, dir)
    return new Map(this.list(dir).map((name) => [name, kinds.get(name) ?? 'other']))
  }
}

/** Records come from the disk, from which they are sent; all else from memory. */
class RecoveredView extends ForwardingFileSystem {
  readonly #disk: FileSystem

  constructor(recovered: FileSystem, disk: FileSystem) {
    super(recovered)
    this.#disk = disk
  }

  override open(path: string, mode: OpenMode): OpenFile {
    return this.#holderOf(path).open(path, mode)
  }

  override stat(path: string): FileStat | undefined {
    return this.#holderOf(path).stat(path)
  }

  /** To make space. */
  override remove(path: string): void {
    this.#disk.remove(path)
  }

  #holderOf(path: string): FileSystem {
    return path.endsWith(LOG_SUFFIX) ? this.#disk : this.below
  }
}

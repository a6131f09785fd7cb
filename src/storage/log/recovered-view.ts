/**
 * Lets a broker serve reads from a log that it cannot recover because the disk is full. The
 * recovery runs on an overlay that keeps all changes in memory (a trial, storage/opening/trial.ts),
 * and the log is then opened read-only on the result.
 */
import { isAbsenceOrDamage } from '../../base/machine-failure.ts'
import { diskFileSystem } from '../files/disk.ts'
import type { FileStat, FileSystem, DirEntries, OpenFile, OpenMode } from '../files/file-system.ts'
import { entriesOf } from '../files/file-operations.ts'
import { ForwardingFileSystem } from '../files/forwarding.ts'
import { LOG_SUFFIX } from '../files/names.ts'
import { type FileChange, OverlayFileSystem } from '../files/overlay-file-system.ts'
import type { LogOptions } from '../opening/options.ts'
import { Trial } from '../opening/trial.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import { Log } from './log.ts'

/**
 * Recovers a log in memory, and opens it read-only. The indexes on the disk cannot be used: they
 * are untrimmed or half rebuilt, and would miss aborted transactions.
 */
export function* openRecoveredInMemory(dir: string, options: LogOptions): Steps<Log> {
  const fs = yield* recoveredView(options.fs ?? diskFileSystem, dir, options)
  return yield* Log.openInSteps(dir, { ...options, fs, readOnly: true })
}

/**
 * Recovers the log in memory, and returns the file system to read it from. Returns `disk` itself if
 * the recovery fails, or changes a `.log` file in any other way than by truncating it.
 */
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

/**
 * An overlay that lists a directory together with the kinds of its entries, which saves recovery a
 * `stat` of each of thousands of files. It can take the kinds from the disk, because recovery never
 * replaces a file with a directory.
 */
class ListedOverlay extends OverlayFileSystem {
  readonly #disk: FileSystem

  constructor(disk: FileSystem) {
    super(disk)
    this.#disk = disk
  }

  entries(dir: string): DirEntries {
    const kinds = entriesOf(this.#disk, dir)
    return new Map(this.list(dir).map((name) => [name, kinds.get(name) ?? 'other']))
  }
}

/**
 * Reads `.log` files from the disk, from which they are sent to clients, and all other files from
 * the recovered state in memory.
 */
class RecoveredView extends ForwardingFileSystem {
  readonly #disk: FileSystem

  constructor(recovered: FileSystem, disk: FileSystem) {
    super(recovered)
    this.#disk = disk
  }

  override open(path: string, mode: OpenMode): OpenFile {
    return this.#fileSystemOf(path).open(path, mode)
  }

  override stat(path: string): FileStat | undefined {
    return this.#fileSystemOf(path).stat(path)
  }

  /** Removes the file from the real disk, because the purpose of a removal is to free space. */
  override remove(path: string): void {
    this.#disk.remove(path)
  }

  #fileSystemOf(path: string): FileSystem {
    return path.endsWith(LOG_SUFFIX) ? this.#disk : this.below
  }
}

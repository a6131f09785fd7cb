import { join } from 'node:path'
import {
  belongsToLogDir,
  checkpointedName,
  CLEAN_SHUTDOWN_NAME,
  type FileStat,
  type FileSystem,
  hasMounts,
  isBlankCheckpoint,
  isLogDir,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  type OffsetLookup,
  rereadOffsetCheckpoint,
  RECOVERY_POINT_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
  type LogDirState,
  salvagedStarts,
} from '../../../storage/index.ts'
import { ifIntact, isFailedRead } from '../../../base/machine-failure.ts'

/** The stand-in for a checkpoint that is missing, empty or damaged. */
const NO_OFFSETS: OffsetLookup = new Map<string, bigint>()

/**
 * A cached view of the files that all partitions of a log directory share: the offset checkpoints
 * and the marker of a clean shutdown.
 *
 * A checkpoint has a line for each partition, so a view reads it once, on first use. A damaged
 * checkpoint counts as empty, as it does for a broker, except that log start offsets are salvaged.
 * A failed read is thrown only when an offset of that checkpoint is used, so that it does not fail
 * an answer that has no need of the file.
 */
export class LogDirView {
  readonly #fs: FileSystem
  readonly #logDir: string
  readonly #checkpoints = new Map<string, OffsetLookup>()
  /** The parsed checkpoints by path, shared with the views that {@link renewed} makes. */
  #parsed = new Map<string, { readonly stat: FileStat; readonly offsets: OffsetLookup }>()
  /**
   * The salvaged log start offsets. They are shared with later views too, because finding one may
   * take the headers of a whole segment.
   */
  #salvaged: { starts?: OffsetLookup } = {}
  #isLogDir: boolean | undefined
  #hadCleanShutdown: boolean | undefined

  /** @param logDir the absolute path of the log directory */
  constructor(fs: FileSystem, logDir: string) {
    this.#fs = fs
    this.#logDir = logDir
  }

  /**
   * Returns a view of the directory's current state, which reads again only the checkpoints that
   * have changed.
   */
  renewed(fs: FileSystem): LogDirView {
    const view = new LogDirView(fs, this.#logDir)
    view.#parsed = this.#parsed
    view.#salvaged = this.#salvaged
    return view
  }

  get isLogDir(): boolean {
    return (this.#isLogDir ??= isLogDir(this.#fs, this.#logDir))
  }

  /**
   * Returns what the shared files record about one partition directory, or undefined if that is not
   * part of a log directory.
   */
  stateOf(dirName: string): LogDirState | undefined {
    if (!this.isLogDir || !belongsToLogDir(this.#fs, this.#logDir, dirName)) return undefined
    const name = checkpointedName(dirName)
    const recoveryPoints = this.checkpoint(RECOVERY_POINT_CHECKPOINT_NAME)
    const highWatermarks = this.checkpoint(REPLICATION_OFFSET_CHECKPOINT_NAME)
    return {
      logDir: this.#logDir,
      get recoveryPoint() {
        return recoveryPoints.get(name)
      },
      logStartOffset: this.logStarts().get(name),
      get highWatermark() {
        return highWatermarks.get(name)
      },
      cleanShutdown: (this.#hadCleanShutdown ??= this.#fs.exists(
        join(this.#logDir, CLEAN_SHUTDOWN_NAME),
      )),
    }
  }

  /** Returns the offsets in the checkpoint file of this name. */
  checkpoint(name: string): OffsetLookup {
    try {
      const offsets = this.#checkpoints.get(name) ?? this.#read(join(this.#logDir, name))
      this.#checkpoints.set(name, offsets)
      return offsets
    } catch (error) {
      if (!isFailedRead(error)) throw error
      // The failure is not remembered, because the disk may deliver the file the next time.
      return {
        get: () => {
          throw error
        },
      }
    }
  }

  /**
   * Returns the checkpointed log start offsets. If the checkpoint is missing or damaged, each
   * offset is salvaged when it is looked up.
   */
  logStarts(): OffsetLookup {
    const stored = this.checkpoint(LOG_START_OFFSET_CHECKPOINT_NAME)
    if (stored !== NO_OFFSETS) return stored
    return (this.#salvaged.starts ??= salvagedStarts(this.#fs, this.#logDir))
  }

  #read(path: string): OffsetLookup {
    const stat = this.#fs.stat(path)
    if (stat === undefined) return NO_OFFSETS
    const known = this.#parsed.get(path)
    if (known !== undefined && this.#isSameFile(known.stat, stat)) return known.offsets
    const offsets = ifIntact(() => offsetsIn(this.#fs, path)) ?? NO_OFFSETS
    this.#parsed.set(path, { stat, offsets })
    return offsets
  }

  /**
   * Returns whether a file is unchanged. A writer replaces a checkpoint by renaming a new file,
   * which changes the inode. Files in archives have no inode and never change.
   */
  #isSameFile(a: FileStat, b: FileStat): boolean {
    if (a.inode === undefined && !hasMounts(this.#fs)) return false
    return a.inode === b.inode && a.size === b.size && a.mtimeMs === b.mtimeMs
  }
}

function offsetsIn(fs: FileSystem, path: string): OffsetLookup {
  return isBlankCheckpoint(fs, path) ? NO_OFFSETS : rereadOffsetCheckpoint(fs, path)
}

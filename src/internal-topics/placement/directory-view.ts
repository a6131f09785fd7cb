import { join } from 'node:path'
import {
  belongsToRoot,
  checkpointedName,
  CLEAN_SHUTDOWN_NAME,
  type FileStat,
  type FileSystem,
  hasMounts,
  isBlankCheckpoint,
  isDataRoot,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  type OffsetLookup,
  rereadOffsetCheckpoint,
  RECOVERY_POINT_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
  type RootState,
  salvagedStarts,
} from '../../storage/index.ts'
import { ifIntact, isFailedRead } from '../../base/machine-failure.ts'

/** Stands for a checkpoint that is missing, empty or damaged. */
const NO_OFFSETS: OffsetLookup = new Map<string, bigint>()

/**
 * The files of a log directory that all its partitions share. A checkpoint has a line for each partition, so a view reads it once,
 * when it is first asked. A damaged one counts as empty, as it does for a broker, but log starts are salvaged. A failed read is
 * thrown only when an offset of that checkpoint is taken, so that it fails no answer that does without the file.
 */
export class DirectoryView {
  readonly #fs: FileSystem
  readonly #root: string
  readonly #checkpoints = new Map<string, OffsetLookup>()
  /** Shared with the later views of the directory. */
  #parsed = new Map<string, { readonly stat: FileStat; readonly offsets: OffsetLookup }>()
  /** Shared too, because finding a start may take the headers of a whole segment. */
  #salvaged: { starts?: OffsetLookup } = {}
  #isDataRoot: boolean | undefined
  #wasClosed: boolean | undefined

  /** @param root absolute */
  constructor(fs: FileSystem, root: string) {
    this.#fs = fs
    this.#root = root
  }

  /** A view of the directory as it is now. It reads only the checkpoints that have changed. */
  renewed(fs: FileSystem): DirectoryView {
    const view = new DirectoryView(fs, this.#root)
    view.#parsed = this.#parsed
    view.#salvaged = this.#salvaged
    return view
  }

  get isDataRoot(): boolean {
    return (this.#isDataRoot ??= isDataRoot(this.#fs, this.#root))
  }

  /** What is recorded about the partition directory of a name; undefined if it belongs to no log directory. */
  stateOf(folder: string): RootState | undefined {
    if (!this.isDataRoot || !belongsToRoot(this.#fs, this.#root, folder)) return undefined
    const name = checkpointedName(folder)
    const recoveryPoints = this.checkpoint(RECOVERY_POINT_CHECKPOINT_NAME)
    const highWatermarks = this.checkpoint(REPLICATION_OFFSET_CHECKPOINT_NAME)
    return {
      root: this.#root,
      get recoveryPoint() {
        return recoveryPoints.get(name)
      },
      logStartOffset: this.logStarts().get(name),
      get highWatermark() {
        return highWatermarks.get(name)
      },
      cleanShutdown: (this.#wasClosed ??= this.#fs.exists(join(this.#root, CLEAN_SHUTDOWN_NAME))),
    }
  }

  checkpoint(name: string): OffsetLookup {
    try {
      const offsets = this.#checkpoints.get(name) ?? this.#read(join(this.#root, name))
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

  /** The checkpoint of log starts. If it is missing or damaged, each start is salvaged when it is asked for. */
  logStarts(): OffsetLookup {
    const stored = this.checkpoint(LOG_START_OFFSET_CHECKPOINT_NAME)
    if (stored !== NO_OFFSETS) return stored
    return (this.#salvaged.starts ??= salvagedStarts(this.#fs, this.#root))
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

  /** A writer replaces a checkpoint by renaming a new file. Files in archives have no inode and never change. */
  #isSameFile(a: FileStat, b: FileStat): boolean {
    if (a.inode === undefined && !hasMounts(this.#fs)) return false
    return a.inode === b.inode && a.size === b.size && a.mtimeMs === b.mtimeMs
  }
}

function offsetsIn(fs: FileSystem, path: string): OffsetLookup {
  return isBlankCheckpoint(fs, path) ? NO_OFFSETS : rereadOffsetCheckpoint(fs, path)
}

/**
 * Lets any thread plan the repair of a partition while the command changes the log directory. The
 * files that all partitions share, such as the checkpoints, are read once, and every plan sees that
 * frozen copy.
 */
import { basename, join } from 'node:path'
import { META_PROPERTIES_NAME } from '../checkpoints/meta-properties.ts'
import {
  CLEANER_OFFSET_CHECKPOINT_NAME,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  offsetCheckpointBytes,
  parseOffsets,
  RECOVERY_POINT_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
} from '../checkpoints/offset-checkpoint.ts'
import { rereadOffsetCheckpoint } from '../checkpoints/parsed-checkpoints.ts'
import { readCheckpointBytes } from '../checkpoints/text-checkpoint.ts'
import type { FileStat, FileSystem, OpenFile, OpenMode } from '../files/file-system.ts'
import { ForwardingFileSystem } from '../files/forwarding.ts'
import { checkpointedName, TMP_SUFFIX } from '../files/names.ts'
import { OverlayFileSystem } from '../files/overlay-file-system.ts'
import { CLEAN_SHUTDOWN_NAME, LOG_DIR_LOCK_NAME } from '../locks/log-dir-state.ts'

const OTHER_CHECKPOINTS = [
  LOG_START_OFFSET_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
  CLEANER_OFFSET_CHECKPOINT_NAME,
]

/**
 * The files that the partitions of a log directory share, as plain data that can be sent to a
 * worker.
 */
export interface FrozenLogDirFiles {
  readonly dir: string
  /** The bytes of each file by its path, with undefined for a file that is absent. */
  readonly bytes: ReadonlyMap<string, Uint8Array | undefined>
  /** The recovery points by `topic-partition`, or undefined if their file is absent. */
  readonly recoveryPoints: ReadonlyMap<string, bigint> | undefined
}

/**
 * Reads the shared files of a log directory.
 * @returns undefined if the recovery points are not in the form that kafkats writes, so that
 * setting one would also change the lines of others, such as their line ends
 * @throws CorruptCheckpointError if a checkpoint is damaged
 */
export function freezeLogDirFiles(fs: FileSystem, dir: string): FrozenLogDirFiles | undefined {
  const read = (path: string): Buffer | undefined =>
    fs.exists(path) ? readCheckpointBytes(fs, path) : undefined
  const bytes = new Map<string, Uint8Array | undefined>()
  for (const name of [META_PROPERTIES_NAME, CLEAN_SHUTDOWN_NAME, ...OTHER_CHECKPOINTS]) {
    const path = join(dir, name)
    // The checkpoint is parsed here, so that a damaged one throws.
    if (OTHER_CHECKPOINTS.includes(name) && fs.exists(path)) rereadOffsetCheckpoint(fs, path)
    bytes.set(path, read(path))
  }
  const path = join(dir, RECOVERY_POINT_CHECKPOINT_NAME)
  const points = read(path)
  // A `.tmp` file that a writer has left is hidden from the plans. The command removes it once, and
  // not for each partition.
  bytes.set(path + TMP_SUFFIX, undefined)
  if (points === undefined) return { dir, bytes, recoveryPoints: undefined }
  const recoveryPoints = parseOffsets(points, path)
  const isPlain = points.length === 0 || offsetCheckpointBytes(recoveryPoints).equals(points)
  return isPlain ? { dir, bytes, recoveryPoints } : undefined
}

/**
 * A read-only view of the disk with the frozen files of a log directory, and without its lock. The
 * recovery point checkpoint has only the line of one partition, so that the cost of a plan does not
 * grow with the number of partitions.
 */
export class FrozenLogDirFileSystem extends ForwardingFileSystem {
  readonly #files: FrozenLogDirFiles
  readonly #lockPath: string
  readonly #pointsPath: string
  readonly #points: Uint8Array | undefined

  constructor(below: FileSystem, files: FrozenLogDirFiles, partitionDir: string) {
    super(below)
    this.#files = files
    this.#lockPath = join(files.dir, LOG_DIR_LOCK_NAME)
    this.#pointsPath = join(files.dir, RECOVERY_POINT_CHECKPOINT_NAME)
    const name = checkpointedName(basename(partitionDir))
    const point = files.recoveryPoints?.get(name)
    this.#points =
      files.recoveryPoints &&
      offsetCheckpointBytes(new Map(point === undefined ? [] : [[name, point]]))
  }

  #isFrozen(path: string): boolean {
    return (
      this.#files.bytes.has(path) || path === this.#pointsPath || path.startsWith(this.#lockPath)
    )
  }

  /**
   * Returns the frozen bytes of a file. They also serve as its version, so each checkpoint is
   * parsed once for all partitions.
   */
  versionOf(path: string): Uint8Array | undefined {
    return path === this.#pointsPath ? this.#points : this.#files.bytes.get(path)
  }

  override exists(path: string): boolean {
    return this.stat(path) !== undefined
  }

  override stat(path: string): FileStat | undefined {
    if (!this.#isFrozen(path)) return super.stat(path)
    const size = this.versionOf(path)?.length
    if (size === undefined) return undefined
    return { size, mtimeMs: 0, isDirectory: false, isFile: true, isSymbolicLink: false }
  }

  override open(path: string, mode: OpenMode): OpenFile {
    return this.#fileSystemFor(path).open(path, mode)
  }

  override readFile(path: string, maxBytes: number): Buffer {
    return this.#fileSystemFor(path).readFile(path, maxBytes)
  }

  /**
   * Returns a file system that has the file at `path`: an in-memory one for a frozen file, and
   * otherwise the disk.
   */
  #fileSystemFor(path: string): FileSystem {
    if (!this.#isFrozen(path)) return this.below
    const memory = new OverlayFileSystem(this)
    const bytes = this.versionOf(path)
    if (bytes === undefined) return memory
    const read: OpenFile['read'] = (target, targetStart, length, position) => {
      const part = bytes.subarray(position, position + length)
      target.set(part, targetStart)
      return part.length
    }
    memory.place(path, { size: bytes.length, open: () => ({ read, close: () => undefined }) })
    return memory
  }
}

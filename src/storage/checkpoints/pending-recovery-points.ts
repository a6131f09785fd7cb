/**
 * Batches the updates of `recovery-point-offset-checkpoint` for a repair of many partitions
 * (storage/writer/locked-log-dir.ts).
 */
import { join } from 'node:path'
import type { FileSystem } from '../files/file-system.ts'
import type { FileChange } from '../files/overlay-file-system.ts'
import { offsetLine, RECOVERY_POINT_CHECKPOINT_NAME } from './offset-checkpoint.ts'
import { setCheckpointedOffsets } from './parsed-checkpoints.ts'
import { checkpointHead, readCheckpointBytes } from './text-checkpoint.ts'

/** Up to this many lines are replaced one by one, which is faster than encoding the whole file. */
const FEW_LINES = 16

/** The new recovery point of a partition. */
export interface RaisedRecoveryPoint {
  /** The partition, as `topic-partition`. */
  readonly name: string
  /** The old recovery point, or undefined if the partition has no line yet. */
  readonly from: bigint | undefined
  readonly to: bigint
}

interface FileSize {
  /** The size of the file, or undefined if there is no file. */
  readonly bytes: number | undefined
  readonly lineCount: number
}

/**
 * Collects the new recovery points of many partitions, so that their file is encoded once and not
 * for each partition. The file must have the form in which kafkats writes it, and only
 * {@link write} may change it meanwhile.
 */
export class PendingRecoveryPoints {
  readonly #fs: FileSystem
  readonly #path: string
  readonly #points = new Map<string, bigint>()
  /**
   * The size that the file would have with the collected points. It is undefined while there are
   * none.
   */
  #size: FileSize | undefined

  constructor(fs: FileSystem, logDir: string) {
    this.#fs = fs
    this.#path = join(logDir, RECOVERY_POINT_CHECKPOINT_NAME)
  }

  /**
   * Collects a partition's new recovery point. Returns how the file would change if it were written
   * for each partition, which the repair reports.
   */
  raise({ name, from, to }: RaisedRecoveryPoint): FileChange {
    const { bytes, lineCount: countBefore } = this.#size ?? this.#measure()
    const lineCount = countBefore + Number(from === undefined)
    const lineBytes = (offset: bigint | undefined): number =>
      offset === undefined ? 0 : Buffer.byteLength(offsetLine(name, offset))
    const linesBytes = Math.max(0, (bytes ?? 0) - checkpointHead(countBefore).length)
    const sizeAfter =
      checkpointHead(lineCount).length + linesBytes - lineBytes(from) + lineBytes(to)
    this.#size = { bytes: sizeAfter, lineCount }
    this.#points.set(name, to)
    return { path: this.#path, sizeBefore: bytes, sizeAfter, keptBytes: 0, inPlace: false }
  }

  #measure(): FileSize {
    if (!this.#fs.exists(this.#path)) return { bytes: undefined, lineCount: 0 }
    const bytes = readCheckpointBytes(this.#fs, this.#path)
    const [, count = 0] = bytes.toString('latin1', 0, 32).split('\n')
    return { bytes: bytes.length, lineCount: Number(count) }
  }

  /** Writes the collected recovery points to the file, and forgets them. */
  write(): void {
    const points = [...this.#points]
    this.#points.clear()
    this.#size = undefined
    for (const some of points.length > FEW_LINES ? [points] : points.map((point) => [point]))
      setCheckpointedOffsets(this.#fs, this.#path, new Map(some))
  }
}

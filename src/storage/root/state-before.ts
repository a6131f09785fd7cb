import { join } from 'node:path'
import {
  LOG_START_OFFSET_CHECKPOINT_NAME,
  RECOVERY_POINT_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
} from '../checkpoints/offset-checkpoint.ts'
import type { FileSystem } from '../files/file-system.ts'
import { CLEAN_SHUTDOWN_NAME } from '../locks/data-root.ts'
import type { LeftLog } from './waiting-logs.ts'
import type { LogOptions } from '../opening/options.ts'
import type { Steps } from '../segments/in-one-go.ts'
import { SoundLogs } from '../segments/sound-logs.ts'
import { Log } from '../log/log.ts'
import type { LogManagerOptions } from './managed-log.ts'
import { readRootCheckpoint } from './checkpoint-files.ts'

type Offsets = Map<string, bigint>

/** What a data root tells of its logs before they are opened. Offsets are by `topic-partition`. */
export class StateBefore {
  /** The last writer had closed every log. */
  readonly wasClean: boolean
  readonly recoveryPoints: Offsets
  readonly logStarts: Offsets
  /** Of replicas, and of a mount: records after them may be on no other replica. */
  readonly highWatermarks: Offsets
  /** Until all logs are open. */
  soundLogs: SoundLogs | undefined

  constructor(fs: FileSystem, root: string, options: LogManagerOptions) {
    const { areReplicas, readOnly, toEnd } = options
    const hasWatermarks = areReplicas === true || (readOnly === true && toEnd !== true)
    const read = (name: string): Offsets => readRootCheckpoint(fs, root, name)
    this.wasClean = fs.exists(join(root, CLEAN_SHUTDOWN_NAME))
    this.recoveryPoints = read(RECOVERY_POINT_CHECKPOINT_NAME)
    this.logStarts = read(LOG_START_OFFSET_CHECKPOINT_NAME)
    this.highWatermarks = hasWatermarks
      ? read(REPLICATION_OFFSET_CHECKPOINT_NAME)
      : new Map<string, bigint>()
    this.soundLogs = options.soundLogs
  }

  /**
   * A log goes offline. Its next recovery must not begin below the checkpoint: it empties indexes, which a start after a kill would
   * trust.
   */
  keep(name: string, { recoveryPoint, logStartOffset }: Log): void {
    this.recoveryPoints.set(name, recoveryPoint)
    this.logStarts.set(name, logStartOffset)
  }

  /** A new partition has got the name. */
  forget(name: string): void {
    for (const offsets of [this.recoveryPoints, this.logStarts, this.highWatermarks]) {
      offsets.delete(name)
    }
  }

  /** Undefined if the checkpoints do not let it wait to be opened. */
  waitingOf(name: string): LeftLog | undefined {
    const { wasClean, soundLogs = new SoundLogs() } = this
    const recoveryPoint = this.recoveryPoints.get(name)
    // A log that ends below its start would be emptied.
    if (this.logStarts.has(name) || (wasClean && recoveryPoint === undefined)) return undefined
    return { recoveryPoint: recoveryPoint ?? 0n, ...(!wasClean && { soundLogs }) }
  }

  /** How a log is opened first. */
  optionsOf(name: string): LogOptions {
    return {
      soundLogs: this.soundLogs,
      cleanShutdown: this.wasClean,
      recoveryPoint: this.recoveryPoints.get(name),
      logStartOffset: this.logStarts.get(name),
    }
  }
}

/**
 * Opens a log. One that was closed ends where the recovery point is. If it ends earlier, its index or its end is damaged, and it is recovered: a
 * broker trusts it, hides the records after that, and writes others in their place.
 */
export function* openAsLeft(dir: string, options: LogOptions): Steps<Log> {
  const log = yield* Log.openInSteps(dir, options)
  const { cleanShutdown, readOnly, recoveryPoint = 0n } = options
  if (cleanShutdown !== true || readOnly === true || log.logEndOffset >= recoveryPoint) return log
  log.abandon()
  return yield* Log.openInSteps(dir, { ...options, cleanShutdown: false })
}

import { join } from 'node:path'
import {
  RECOVERY_POINT_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
} from '../checkpoints/offset-checkpoint.ts'
import type { FileSystem } from '../files/file-system.ts'
import { CLEAN_SHUTDOWN_NAME } from '../locks/log-dir-state.ts'
import type { LogStopState } from './waiting-logs.ts'
import type { LoadOptions, LogOptions } from '../opening/options.ts'
import { endsWithWholeBatch } from '../segments/segment-end.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import { VerifiedLogs } from '../segments/verified-logs.ts'
import { Log } from '../log/log.ts'
import type { LogManagerOptions } from './managed-log.ts'
import { readLogDirCheckpoint } from './checkpoint-files.ts'
import { readLogStarts } from '../checkpoints/salvaged-starts.ts'
import { storedOffsetsOf } from '../checkpoints/stored-offsets.ts'
import { isCheckpointedDir } from '../files/names.ts'

type Offsets = Map<string, bigint>

/**
 * The checkpoints and the clean marker of a log directory as a `LogManager` has found them at
 * startup. They give the options with which each log is opened. Offsets are by `topic-partition`.
 */
export class StartupState {
  /** Whether the last writer had closed every log. */
  readonly wasClean: boolean
  readonly recoveryPoints: Offsets
  readonly logStarts: Offsets
  /**
   * The checkpointed high watermarks. They are read only for replicas and for a read-only manager,
   * because records beyond them may be on no other replica.
   */
  readonly highWatermarks: Offsets
  /** The cache of ranges whose checksums were checked. It is dropped when all logs are open. */
  verifiedLogs: VerifiedLogs | undefined

  constructor(fs: FileSystem, logDir: string, options: LogManagerOptions) {
    const { areReplicas, readOnly } = options
    const hasWatermarks = areReplicas === true || readOnly === true
    const read = (name: string): Offsets => readLogDirCheckpoint(fs, logDir, name)
    this.wasClean = fs.exists(join(logDir, CLEAN_SHUTDOWN_NAME))
    this.recoveryPoints = read(RECOVERY_POINT_CHECKPOINT_NAME)
    this.logStarts = readLogStarts(fs, logDir)
    // A partition that the checkpoints do not know yet may bring a log start in its own
    // `kafkats-checkpoint`.
    for (const name of fs.list(logDir).filter(isCheckpointedDir)) {
      if (this.recoveryPoints.has(name) || this.logStarts.has(name)) continue
      const { logStartOffset } = storedOffsetsOf(fs, join(logDir, name), undefined)
      if (logStartOffset !== undefined) this.logStarts.set(name, logStartOffset)
    }
    this.highWatermarks = hasWatermarks
      ? read(REPLICATION_OFFSET_CHECKPOINT_NAME)
      : new Map<string, bigint>()
    this.verifiedLogs = options.verifiedLogs
  }

  /**
   * Remembers the offsets of a log that goes offline. Its next recovery must not begin below the
   * checkpointed recovery point, because it empties indexes, which a start after a kill would
   * trust.
   */
  rememberOffsets(name: string, { recoveryPoint, logStartOffset }: Log): void {
    this.recoveryPoints.set(name, recoveryPoint)
    this.logStarts.set(name, logStartOffset)
  }

  /** Forgets the offsets of a deleted partition whose name a new one has got. */
  forget(name: string): void {
    for (const offsets of [this.recoveryPoints, this.logStarts, this.highWatermarks]) {
      offsets.delete(name)
    }
  }

  /**
   * Returns how the last stop has left a log, or undefined if the checkpoints do not let it wait
   * for its first use.
   */
  stopStateOf(name: string): LogStopState | undefined {
    const { wasClean, verifiedLogs = new VerifiedLogs() } = this
    const recoveryPoint = this.recoveryPoints.get(name)
    // A log with a stored start does not wait, because opening would empty it if it ends below that
    // start.
    if (this.logStarts.has(name) || (wasClean && recoveryPoint === undefined)) return undefined
    return { recoveryPoint: recoveryPoint ?? 0n, ...(!wasClean && { verifiedLogs }) }
  }

  /** Returns the options with which a log is first opened. */
  optionsOf(name: string): LogOptions {
    return {
      verifiedLogs: this.verifiedLogs,
      cleanShutdown: this.wasClean,
      recoveryPoint: this.recoveryPoints.get(name),
      logStartOffset: this.logStarts.get(name),
    }
  }
}

/**
 * Opens a log, and recovers it despite the clean marker if it does not look as a clean stop leaves
 * it. That happens if it is damaged, or if the files of a running broker were copied over those of
 * a stopped one. Kafka trusts the marker, and then hides records, appends after a torn batch, or
 * takes new records for old ones.
 */
export function* openRecoveringIfUnclean(dir: string, options: LoadOptions): Steps<Log> {
  const log = yield* Log.openInSteps(dir, options)
  const { cleanShutdown, readOnly, recoveryPoint = log.logEndOffset } = options
  if (cleanShutdown !== true || readOnly === true) return log
  // Recovery begins no earlier than the active segment, because it is not safe for compacted
  // segments, and a checkpoint that was rebuilt may point among them.
  const lastBase = log.segments.at(-1)?.baseOffset ?? 0n
  const from = recoveryPoint > lastBase ? recoveryPoint : lastBase
  let isClosed = false
  try {
    isClosed = log.logEndOffset === recoveryPoint && (yield* hasClosedEnd(log))
  } finally {
    if (!isClosed) log.abandon()
  }
  if (isClosed) return log
  const again = yield* Log.openInSteps(dir, {
    ...options,
    cleanShutdown: false,
    recoveryPoint: from,
  })
  // The findings of the first opening are kept, because it may have truncated the log too.
  return Object.assign(again, { loadFindings: [...log.loadFindings, ...again.loadFindings] })
}

/**
 * Whether the active segment looks closed: its time index is trimmed, and it ends with a whole
 * batch.
 */
function* hasClosedEnd({ segments }: Log): Steps<boolean> {
  const last = segments.at(-1)
  if (last === undefined) return true
  const { entries, lastEntry } = last.timeIndex
  const isUntrimmed = entries > 1 && lastEntry.timestamp === 0n
  return !isUntrimmed && (last.size === 0 || (yield* endsWithWholeBatch(last)))
}

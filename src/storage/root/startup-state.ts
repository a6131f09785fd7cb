import { join } from 'node:path'
import {
  RECOVERY_POINT_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
} from '../checkpoints/offset-checkpoint.ts'
import type { FileSystem } from '../files/file-system.ts'
import { CLEAN_SHUTDOWN_NAME } from '../locks/data-root.ts'
import type { LeftLog } from './waiting-logs.ts'
import type { LoadOptions, LogOptions } from '../opening/options.ts'
import { endsWithWholeBatch } from '../segments/segment-end.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import { VerifiedLogs } from '../segments/verified-logs.ts'
import { Log } from '../log/log.ts'
import type { LogManagerOptions } from './managed-log.ts'
import { readRootCheckpoint } from './checkpoint-files.ts'
import { readLogStarts } from '../checkpoints/salvaged-starts.ts'
import { storedOffsetsOf } from '../checkpoints/stored-offsets.ts'
import { isCheckpointedFolder } from '../files/names.ts'

type Offsets = Map<string, bigint>

/** What a log directory tells of its logs before they are opened. Offsets are by `topic-partition`. */
export class StartupState {
  /** The last writer had closed every log. */
  readonly wasClean: boolean
  readonly recoveryPoints: Offsets
  readonly logStarts: Offsets
  /** Of replicas, and of a mount: records after them may be on no other replica. */
  readonly highWatermarks: Offsets
  /** Until all logs are open. */
  verifiedLogs: VerifiedLogs | undefined

  constructor(fs: FileSystem, root: string, options: LogManagerOptions) {
    const { areReplicas, readOnly } = options
    const hasWatermarks = areReplicas === true || readOnly === true
    const read = (name: string): Offsets => readRootCheckpoint(fs, root, name)
    this.wasClean = fs.exists(join(root, CLEAN_SHUTDOWN_NAME))
    this.recoveryPoints = read(RECOVERY_POINT_CHECKPOINT_NAME)
    this.logStarts = readLogStarts(fs, root)
    // A partition that the checkpoints do not know yet may bring its own log start.
    for (const name of fs.list(root).filter(isCheckpointedFolder)) {
      if (this.recoveryPoints.has(name) || this.logStarts.has(name)) continue
      const { logStartOffset } = storedOffsetsOf(fs, join(root, name), undefined)
      if (logStartOffset !== undefined) this.logStarts.set(name, logStartOffset)
    }
    this.highWatermarks = hasWatermarks
      ? read(REPLICATION_OFFSET_CHECKPOINT_NAME)
      : new Map<string, bigint>()
    this.verifiedLogs = options.verifiedLogs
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
    const { wasClean, verifiedLogs = new VerifiedLogs() } = this
    const recoveryPoint = this.recoveryPoints.get(name)
    // A log that ends below its start would be emptied.
    if (this.logStarts.has(name) || (wasClean && recoveryPoint === undefined)) return undefined
    return { recoveryPoint: recoveryPoint ?? 0n, ...(!wasClean && { verifiedLogs }) }
  }

  /** How a log is opened first. */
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
 * Opens a log, and recovers it if it does not look as a clean stop leaves it: it is damaged, or a copy of a running broker lies over
 * that of a stopped one. Kafka trusts the marker. It then hides records, appends behind a torn batch, or takes new records for old.
 */
export function* openAsLeft(dir: string, options: LoadOptions): Steps<Log> {
  const log = yield* Log.openInSteps(dir, options)
  const { cleanShutdown, readOnly, recoveryPoint = log.logEndOffset } = options
  if (cleanShutdown !== true || readOnly === true) return log
  // Recovery is not safe for compacted segments. A checkpoint that was rebuilt may lie among them.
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
  // The first opening may have cut it, too.
  return Object.assign(again, { loadFindings: [...log.loadFindings, ...again.loadFindings] })
}

function* hasClosedEnd({ segments }: Log): Steps<boolean> {
  const last = segments.at(-1)
  if (last === undefined) return true
  const { entries, lastEntry } = last.timeIndex
  const isUntrimmed = entries > 1 && lastEntry.timestamp === 0n
  return !isUntrimmed && (last.size === 0 || (yield* endsWithWholeBatch(last)))
}

import type { Steps } from '../../base/concurrency/steps.ts'
import { ifReadable } from '../../base/machine-failure.ts'
import type { CheckpointedLog } from '../checkpoints/checkpointed-log.ts'
import { diskFileSystem } from '../files/disk.ts'
import type { FileSystem } from '../files/file-system.ts'
import {
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  offsetIndexFileName,
  offsetsOfFiles,
  SNAPSHOT_SUFFIX,
  PARTITION_LOCK_NAME,
  SWAP_SUFFIX,
  TXN_INDEX_SUFFIX,
} from '../files/names.ts'
import { OverlayFileSystem } from '../files/overlay-file-system.ts'
import { provingFilesIn } from '../segments/loss-proof.ts'
import { VerifiedLogs } from '../segments/verified-logs.ts'
import type { LogOptions } from './options.ts'
import { refuseLostOffsets } from './refused-offsets.ts'
import { completeEnd, wasClosedCleanly } from './shutdown-state.ts'

interface TrialLog extends CheckpointedLog {
  abandon(): void
}

/**
 * Opens a log as `open` does, unless that would remove valid records or reuse their offsets, and
 * the options do not accept it. The log is opened in memory first, so that a refusal leaves every
 * file as it is. The second opening knows the batches that the first has checked.
 *
 * Throws LossNotAcceptedError.
 */
export function* openWithoutLoss<OpenLog extends TrialLog>(
  dir: string,
  options: LogOptions,
  open: (dir: string, options: LogOptions) => Steps<OpenLog>,
): Steps<OpenLog> {
  const { fs = diskFileSystem, verifiedLogs = new VerifiedLogs() } = options
  if (options.acceptLoss === true || options.readOnly === true || !fs.exists(dir))
    return yield* open(dir, options)
  if (ifReadable(() => isTakenAsItIs(fs, dir, options)) === true)
    return yield* open(dir, { ...options, looksClosed: true })
  const trial = yield* open(dir, {
    ...options,
    fs: new OverlayFileSystem(fs),
    isTrial: true,
    verifiedLogs,
    beforeLoad: undefined,
    beforeTruncation: undefined,
    backgroundSync: undefined,
    updateLogStart: undefined,
  })
  let lostSegments: readonly bigint[] | undefined
  try {
    if (options.ignoresLostOffsets !== true) {
      const names = fs.list(dir)
      refuseLostOffsets(fs, trial, names)
      const proven = provingFilesIn(names, options.logStartOffset).lostSegments
      lostSegments = proven.filter((base) => base < trial.logEndOffset)
    }
  } finally {
    trial.abandon()
  }
  return yield* open(dir, { ...options, verifiedLogs, lostSegments })
}

/**
 * Whether a log was closed, and has all its files and none that would make opening recover a part
 * of it. A trial would double the time to open such a log.
 */
function isTakenAsItIs(fs: FileSystem, dir: string, options: LogOptions): boolean {
  const names = fs.list(dir)
  const bases = offsetsOfFiles(names, LOG_SUFFIX)
  const last = bases.at(-1)
  const indexes = new Set(names.filter((name) => name.endsWith(OFFSET_INDEX_SUFFIX)))
  const isPlain = (name: string): boolean =>
    !name.startsWith(PARTITION_LOCK_NAME) &&
    !name.endsWith(SWAP_SUFFIX) &&
    !name.endsWith(TXN_INDEX_SUFFIX)
  if (last === undefined || options.cleanShutdown === false || !names.every(isPlain)) return false
  if (indexes.size > bases.length || !bases.every((base) => indexes.has(offsetIndexFileName(base))))
    return false
  const end = completeEnd(fs, dir, last)
  if (end?.fitsIndex !== true || end.offset < (options.logStartOffset ?? 0n)) return false
  const newestSnapshot = offsetsOfFiles(names, SNAPSHOT_SUFFIX).at(-1) ?? 0n
  return newestSnapshot === end.offset && wasClosedCleanly(fs, dir, names)
}

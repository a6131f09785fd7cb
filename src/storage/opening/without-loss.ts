import type { Steps } from '../../base/concurrency/steps.ts'
import { CorruptBatchError, LossNotAcceptedError } from '../../base/errors.ts'
import { ifReadable } from '../../base/machine-failure.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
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
import { endBelow } from '../segments/segment-end.ts'
import { LossProof, type ProvenLoss, provingFilesIn } from '../segments/loss-proof.ts'
import type { LogSegment } from '../segments/segment.ts'
import { type Tail, tailOf } from '../segments/tail.ts'
import { VerifiedLogs } from '../segments/verified-logs.ts'
import { hiddenRecords } from './hidden-records.ts'
import type { LogOptions } from './options.ts'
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
      const files = provingFilesIn(fs.list(dir), options.logStartOffset)
      refuseLostOffsets(fs, trial, new LossProof(fs, dir, files))
      lostSegments = files.lostSegments.filter((base) => base < trial.logEndOffset)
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

/**
 * Opening rebuilds the indexes that show a loss, and appends would reuse the offsets of a lost end.
 * @param fs has the files as they were before the trial
 */
function refuseLostOffsets(fs: FileSystem, trial: TrialLog, proof: LossProof): void {
  const { dir, segments, logStartOffset, recoveryPoint } = trial
  const hint = `"kafkats verify ${shellQuoted(dir)}" names the repair; readOnly: true reads what is left, and acceptLoss: true continues without the records`
  const refuse = (loss: ProvenLoss | undefined): void => {
    if (loss === undefined) return
    throw new LossNotAcceptedError(`${loss.message}; nothing was changed`, {
      file: loss.file,
      hint,
    })
  }
  const hidden = hiddenRecords(trial)
  if (hidden !== undefined) throw hidden
  for (const [at, segment] of segments.entries()) {
    const to = segments[at + 1]?.baseOffset
    if (to === undefined) refuse(findLostEnd(fs, trial, segment, proof))
    else if (to > recoveryPoint && to > logStartOffset)
      refuse(proof.findLostEnd(segment.baseOffset, segment.readNextOffset(), to))
  }
  const moved = findMovedEnd(fs, trial, proof)
  if (moved === undefined) return
  throw new CorruptBatchError(
    `the offsets of the last batch contradict the producer snapshot at the log end; nothing was changed`,
    { ...moved, hint },
  )
}

function findLostEnd(
  fs: FileSystem,
  { dir, logEndOffset: nextOffset }: TrialLog,
  { baseOffset, logPath, size: position }: LogSegment,
  proof: LossProof,
): ProvenLoss | undefined {
  const end = { position, nextOffset }
  let tail: Tail = 'none'
  if (proof.wasLongerThan(nextOffset) && fs.exists(logPath)) {
    const file = fs.open(logPath, 'read')
    try {
      tail = tailOf(file, end, file.size())
    } finally {
      file.close()
    }
  }
  if (tail !== 'damaged') return proof.findLaterEnd(baseOffset, end, tail)
  const message = `recovery would remove the damaged batch at offset ${nextOffset} from ${dir}, which was once complete`
  return { file: logPath, message }
}

/** Kafka's recovery believes the base offset of the last batch. @returns where that batch is, if the offset is false */
function findMovedEnd(
  fs: FileSystem,
  { segments, logEndOffset }: TrialLog,
  proof: LossProof,
): { readonly file: string; readonly offset: bigint } | undefined {
  if (!proof.hasSnapshotBelow(logEndOffset)) return undefined
  const lastOffset = logEndOffset - 1n
  const baseOffset = segments.at(-1)?.translateOffset(lastOffset)?.baseOffset
  // Recovery gives a batch that has moved far a segment of its own.
  const segment = segments.findLast(({ logPath }) => fs.exists(logPath))
  if (baseOffset === undefined || segment === undefined) return undefined
  return proof.isMovedUp({ baseOffset, lastOffset }, endBelow(segment, baseOffset))
    ? { file: segment.logPath, offset: baseOffset }
    : undefined
}

import { CorruptBatchError, LossNotAcceptedError } from '../../base/errors.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { CheckpointedLog } from '../checkpoints/checkpointed-log.ts'
import type { FileSystem } from '../files/file-system.ts'
import { SWAP_SUFFIX } from '../files/names.ts'
import { LossProof, type ProvenLoss, provingFilesIn } from '../segments/loss-proof.ts'
import { endBelow } from '../segments/segment-end.ts'
import type { LogSegment } from '../segments/segment.ts'
import { type Tail, tailOf } from '../segments/tail.ts'
import { hiddenRecords } from './hidden-records.ts'

/**
 * Opening rebuilds the indexes that show a loss, and appends would reuse the offsets of a lost end.
 * Throws LossNotAcceptedError, or the error of a wrong index or base offset that hides the end.
 *
 * @param fs has the files as they were before the trial
 * @param trial the log, opened in memory
 * @param names of the files in its directory
 */
export function refuseLostOffsets(
  fs: FileSystem,
  trial: CheckpointedLog,
  names: readonly string[],
): void {
  const { dir, segments, logStartOffset, recoveryPoint } = trial
  const proof = new LossProof(fs, dir, provingFilesIn(names))
  // The indexes on the disk are then those from before a compaction, which the trial has finished.
  const isCompacting = names.some((name) => name.endsWith(SWAP_SUFFIX))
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
    else if (!isCompacting && to > recoveryPoint && to > logStartOffset)
      refuse(proof.findLostEnd(segment.baseOffset, segment.readNextOffset(), to))
  }
  const moved = findMovedEnd(fs, trial, proof)
  if (moved === undefined) return
  throw new CorruptBatchError(
    'the offsets of the last batch contradict the producer snapshot at the log end; nothing was changed',
    { ...moved, hint },
  )
}

function findLostEnd(
  fs: FileSystem,
  { dir, logEndOffset: nextOffset }: CheckpointedLog,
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
  { segments, logEndOffset }: CheckpointedLog,
  proof: LossProof,
): { readonly file: string; readonly offset: bigint } | undefined {
  if (!proof.wasClosedBelow(logEndOffset)) return undefined
  const lastOffset = logEndOffset - 1n
  const active = segments.at(-1)
  const baseOffset = active?.translateOffset(lastOffset)?.baseOffset
  // Recovery gives a batch that has moved far a segment of its own.
  const segment = segments.findLast(({ logPath }) => fs.exists(logPath))
  if (active === undefined || baseOffset === undefined || segment === undefined) return undefined
  const batch = { baseOffset, lastOffset, maxTimestamp: active.maxTimestampSoFar.timestamp }
  return proof.isMovedUp(segment.baseOffset, batch, endBelow(segment, baseOffset))
    ? { file: segment.logPath, offset: baseOffset }
    : undefined
}

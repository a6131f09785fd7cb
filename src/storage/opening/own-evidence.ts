/** What a log's own files show, for a program that has no toolkit to ask. */
import { closeAfter } from '../../base/close-after.ts'
import { CorruptBatchError } from '../../base/errors.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { CheckpointedLog } from '../checkpoints/checkpointed-log.ts'
import type { FileSystem } from '../files/file-system.ts'
import { SWAP_SUFFIX } from '../files/names.ts'
import { eventAfter } from '../segments/log-walk.ts'
import { LossProof, type ProvenLoss, provingFilesIn } from '../segments/loss-proof.ts'
import { endBelow } from '../segments/segment-end.ts'
import type { LogSegment } from '../segments/segment.ts'
import { hiddenRecords } from './hidden-records.ts'

/**
 * The offsets whose loss opening would hide: it rebuilds the indexes that show them, and appends would reuse those of a
 * lost end. Throws the error of a wrong index or base offset that hides the end.
 *
 * @param fs has the files as they were before the trial
 * @param tried the log, opened in memory
 * @param names of the files in its directory
 */
export function findLostOffsets(
  fs: FileSystem,
  tried: CheckpointedLog,
  names: readonly string[],
): ProvenLoss[] {
  const { dir, segments, logStartOffset, recoveryPoint } = tried
  const hidden = hiddenRecords(tried)
  if (hidden !== undefined) throw hidden
  const files = provingFilesIn(names)
  const proof = new LossProof(fs, dir, files)
  // The indexes of lost earlier segments stay, so opening hides nothing of those.
  const rebuilt = new LossProof(fs, dir, { ...files, lostSegments: [] })
  // The indexes on the disk are then those from before a compaction, which the trial has finished.
  const isCompacting = names.some((name) => name.endsWith(SWAP_SUFFIX))
  const lost = segments.flatMap((segment, at) => {
    const to = segments[at + 1]?.baseOffset
    if (to === undefined) return findLostEnd(fs, tried, segment, proof) ?? []
    if (isCompacting || to <= recoveryPoint || to <= logStartOffset) return []
    return rebuilt.findInGap(segment.readNextOffset(), to, segment.baseOffset) ?? []
  })
  const moved = lost.length > 0 ? undefined : findMovedEnd(fs, tried, proof)
  if (moved === undefined) return lost
  throw new CorruptBatchError(
    'the offsets of the last batch contradict the producer snapshot at the log end; nothing was changed',
    { ...moved, hint: programHint(dir) },
  )
}

/** Recovery believes the magic of a batch, so a walk may still stop at the last one. */
export function findUnreadableEnd({ dir, segments, logEndOffset }: CheckpointedLog): ProvenLoss[] {
  const segment = segments.findLast(({ size }) => size > 0)
  const lastOffset = logEndOffset - 1n
  const found = ifIntact(() => segment?.translateOffset(lastOffset))
  if (segment === undefined || found === undefined) return []
  const { position, baseOffset: firstOffset } = found
  const last = eventAfter(segment.file, { position, nextOffset: firstOffset }, segment.size)
  if (last === undefined || last.kind === 'batch') return []
  const message = `no read would reach new records of ${dir}: ${last.problem.error.message}`
  return [{ firstOffset, lastOffset, file: segment.logPath, message }]
}

export function programHint(dir: string): string {
  return `"kafkats verify ${shellQuoted(dir)}" names the repair; readOnly: true reads what is left, and acceptLoss: true continues without the records`
}

function findLostEnd(
  fs: FileSystem,
  { logEndOffset: nextOffset }: CheckpointedLog,
  { baseOffset, logPath, size: position }: LogSegment,
  proof: LossProof,
): ProvenLoss | undefined {
  const end = { position, nextOffset }
  if (!fs.exists(logPath)) return proof.findLaterEnd(baseOffset, end, undefined)
  return closeAfter(fs.open(logPath, 'read'), (file) =>
    proof.findLaterEnd(baseOffset, end, eventAfter(file, end, file.size())),
  )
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

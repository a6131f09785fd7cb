/** What a log's own files show, for a program that has no toolkit to ask. */
import { closeAfter } from '../../base/close-after.ts'
import type { CheckpointedLog } from '../checkpoints/checkpointed-log.ts'
import type { FileSystem } from '../files/file-system.ts'
import { SWAP_SUFFIX } from '../files/names.ts'
import { eventAfter } from '../segments/log-walk.ts'
import { LossProof, type ProvenLoss, provingFilesIn } from '../segments/loss-proof.ts'
import type { LogSegment } from '../segments/segment.ts'
import { hiddenRecords } from './hidden-records.ts'

/**
 * The offsets whose loss opening would hide: it rebuilds the indexes that show them, and appends would reuse those of a
 * lost end. Throws the error of a wrong index that hides the end.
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
  return segments.flatMap((segment, at) => {
    const to = segments[at + 1]?.baseOffset
    if (to === undefined) return findLostEnd(fs, tried, segment, proof) ?? []
    if (isCompacting || to <= recoveryPoint || to <= logStartOffset) return []
    return rebuilt.findInGap(segment.readNextOffset(), to, segment.baseOffset) ?? []
  })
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

/**
 * Finds the offsets that a log has lost, from the log's own side files alone. A plain `Log` uses
 * this in its trial, which is the rehearsal of its opening in memory (storage/opening/trial.ts).
 * The commands have more evidence, and ask sources/losses/writer-losses.ts instead.
 */
import { closeAfter } from '../../base/close-after.ts'
import type { CheckpointedLog } from '../checkpoints/checkpointed-log.ts'
import type { FileSystem } from '../files/file-system.ts'
import { SWAP_SUFFIX } from '../files/names.ts'
import { eventAfter } from '../segments/log-walk.ts'
import { LossProof, type ProvenLoss, lossEvidenceIn } from '../segments/loss-proof.ts'
import type { LogSegment } from '../segments/segment.ts'
import { hiddenRecordsError } from './hidden-records.ts'

/**
 * Returns the lost offsets whose proof would vanish if the log were opened for writing. The loader
 * rebuilds the indexes that show them, and appends would reuse the offsets of a lost end.
 *
 * @param fs the file system with the files as they were before the trial
 * @param tried the log as the trial has opened it in memory
 * @param names the names of the files in its directory
 * @throws CorruptIndexError if a wrong index hides the end of the log
 */
export function findLostOffsets(
  fs: FileSystem,
  tried: CheckpointedLog,
  names: readonly string[],
): ProvenLoss[] {
  const { dir, segments, logStartOffset, recoveryPoint } = tried
  const hidden = hiddenRecordsError(tried)
  if (hidden !== undefined) throw hidden
  const files = lossEvidenceIn(names)
  const proof = new LossProof(fs, dir, files)
  // Whole segments that are lost are left out here. Their indexes stay, so opening the log does not
  // hide their loss.
  const rebuilt = new LossProof(fs, dir, { ...files, lostSegments: [] })
  // With `.swap` files, the indexes on the disk are those from before a compaction that the trial
  // has finished, and prove no gap.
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

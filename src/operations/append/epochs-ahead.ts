/**
 * Speeds up `append --input batches --as follower` for batches with many leader epochs. The log
 * would rewrite `leader-epoch-checkpoint` for each new epoch, so the epochs of a whole group of
 * batches are written at once, before the batches. The file may get an epoch early but never late,
 * because readers take an epoch that it lacks for damage.
 */
import type { Input } from '../../formats/input/input.ts'
import { MAGIC_POSITION, MAGIC_VALUE_V2, RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import { batchAt } from '../../records/batches.ts'
import type { EpochEntry, Log } from '../../storage/index.ts'
import type { GroupSize } from './batch-splitter.ts'

/** Appending this many bytes takes about as long as writing one entry of the checkpoint file. */
const BYTES_PER_EPOCH = 256
/**
 * The time to wait for a group from a pipe, for each entry of the checkpoint file. A pipe may pause
 * for hours, so its batches wait only a few times as long as writing the file takes.
 */
const WAIT_MS_PER_EPOCH = 0.002

/**
 * Returns how much input to gather for the next group. It grows with the checkpoint file, so that
 * the total cost of rewriting the file grows no faster than the input.
 */
export function sizeAhead(log: Log, input: Input): GroupSize {
  const count = log.leaderEpochs.entries.length
  const isPipe = input.sizeInBytes === undefined
  return { bytes: count * BYTES_PER_EPOCH, waitMs: isPipe ? count * WAIT_MS_PER_EPOCH : undefined }
}

/**
 * Writes to the checkpoint file the new epochs of the batches from index `start` on. It stops at
 * the first batch that is not in format 2, or whose epoch or offsets do not rise.
 * @returns the index of the first batch that is not covered
 */
export function writeEpochsAhead(log: Log, batches: readonly Buffer[], start: number): number {
  const newEpochs: EpochEntry[] = []
  let latest = log.leaderEpochs.latest ?? { epoch: -1, startOffset: -1n }
  let endOffset = log.logEndOffset
  let index = start
  for (let bytes = batches[index]; bytes !== undefined; bytes = batches[++index]) {
    if (bytes.length < RECORD_BATCH_OVERHEAD || bytes[MAGIC_POSITION] !== MAGIC_VALUE_V2) break
    const { partitionLeaderEpoch: epoch, baseOffset, lastOffset } = batchAt(bytes)
    // The log will refuse such offsets. If their epoch were written, it would claim other records
    // after a crash.
    if (baseOffset < endOffset || lastOffset < baseOffset) break
    if (epoch !== latest.epoch) {
      if (epoch < latest.epoch || baseOffset <= latest.startOffset) break
      newEpochs.push((latest = { epoch, startOffset: baseOffset }))
    }
    endOffset = lastOffset + 1n
  }
  // A single new epoch is left to the append, which writes the file once for it anyway.
  if (newEpochs.length > 1) log.leaderEpochs.writeAhead(newEpochs)
  return index
}

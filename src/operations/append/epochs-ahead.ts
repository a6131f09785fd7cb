/**
 * Writes `leader-epoch-checkpoint` once for many batches of a follower's append. The file gets
 * its epochs early and never late, because readers take an epoch that it lacks for damage.
 */
import type { Input } from '../../formats/input/input.ts'
import { MAGIC_POSITION, MAGIC_VALUE_V2, RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import { batchAt } from '../../records/batches.ts'
import type { EpochEntry, Log } from '../../storage/index.ts'
import type { GroupSize } from './batches.ts'

/** Appending so many bytes takes about as long as writing one line of the file. */
const BYTES_PER_EPOCH = 256
/** A pipe may pause for hours, so its batches wait only a few times as long as the file takes. */
const WAIT_MS_PER_EPOCH = 0.002

/** How much input to take at once, so that the writes of the file grow no faster than the input. */
export function sizeAhead(log: Log, input: Input): GroupSize {
  const count = log.leaderEpochs.entries.length
  const isPipe = input.sizeInBytes === undefined
  return { bytes: count * BYTES_PER_EPOCH, waitMs: isPipe ? count * WAIT_MS_PER_EPOCH : undefined }
}

/**
 * Writes the epochs that the batches from `start` on begin, as far as epochs and offsets rise.
 * @returns the index of the first batch that is not covered
 */
export function writeEpochsAhead(log: Log, batches: readonly Buffer[], start: number): number {
  const coming: EpochEntry[] = []
  let latest = log.leaderEpochs.latest ?? { epoch: -1, startOffset: -1n }
  let endOffset = log.logEndOffset
  let index = start
  for (let bytes = batches[index]; bytes !== undefined; bytes = batches[++index]) {
    if (bytes.length < RECORD_BATCH_OVERHEAD || bytes[MAGIC_POSITION] !== MAGIC_VALUE_V2) break
    const { partitionLeaderEpoch: epoch, baseOffset, lastOffset } = batchAt(bytes)
    // The log refuses such offsets, and after a crash their epoch would claim other records.
    if (baseOffset < endOffset || lastOffset < baseOffset) break
    if (epoch !== latest.epoch) {
      if (epoch < latest.epoch || baseOffset <= latest.startOffset) break
      coming.push((latest = { epoch, startOffset: baseOffset }))
    }
    endOffset = lastOffset + 1n
  }
  if (coming.length > 1) log.leaderEpochs.writeAhead(coming)
  return index
}

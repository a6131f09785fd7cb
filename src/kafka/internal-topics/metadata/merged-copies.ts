import { join } from 'node:path'
import { runToCompletion } from '../../../base/concurrency/steps.ts'
import type { Batch } from '../../../records/batch.ts'
import { type FileSystem, logFileName, searchBudget, segmentBases } from '../../../storage/index.ts'
import { walkMetadataFile } from './walk-metadata-file.ts'
import { logOf, type MetadataLog, readSnapshot } from './metadata-log.ts'
import { MetadataReplay } from './replay.ts'
import type { SnapshotFile } from './snapshot-files.ts'

/**
 * Reads the metadata from several copies of the metadata log, each of which may be damaged. It
 * begins with the given snapshot, or at offset 0, and takes each later batch from a copy in which
 * that batch is intact. The result ends at `endOffset`, or before the first batch that no copy has.
 *
 * @param dirs the directories of the copies, which must have the same history
 * @throws KafkatsError if the snapshot is damaged, or if a record cannot be replayed
 */
export function readMergedCopies(
  fs: FileSystem,
  dirs: readonly [string, ...string[]],
  snapshot: SnapshotFile | undefined,
  endOffset: bigint,
): MetadataLog {
  const replay = new MetadataReplay()
  if (snapshot !== undefined) runToCompletion(readSnapshot(fs, snapshot, replay))
  let next = snapshot?.offset ?? 0n
  const visit = (batch: Batch): void => {
    if (batch.baseOffset !== next || next >= endOffset) return
    replay.add(batch)
    next = batch.lastOffset + 1n
  }
  // The copies are read again and again, until a round through all of them adds no batch.
  for (let nextBeforeRound = -1n; nextBeforeRound < next;) {
    nextBeforeRound = next
    for (const dir of dirs) {
      const bases = segmentBases(fs, dir)
      for (const [i, base] of bases.entries()) {
        // Only the segment that should hold the next offset is read.
        if (base > next || next >= (bases[i + 1] ?? endOffset)) continue
        const path = join(dir, logFileName(base))
        const options = { gapsBelow: endOffset, budget: searchBudget(fs.stat(path)?.size ?? 0) }
        for (let start: number | undefined = 0; start !== undefined;)
          start = walkMetadataFile(fs, path, base, visit, { ...options, start }).next?.position
      }
    }
  }
  return logOf(replay, {
    dir: dirs[0],
    endOffset: next,
    quorumState: undefined,
    snapshotOffset: snapshot?.offset,
    bootstrapValues: [],
  })
}

import { basename, join } from 'node:path'
import type { Batch } from '../../../records/batch.ts'
import {
  type FileSystem,
  LOG_SUFFIX,
  offsetOfFileName,
  searchBudget,
} from '../../../storage/index.ts'
import { runToCompletion } from '../../../base/concurrency/steps.ts'
import { walkMetadataFile } from './walk-metadata-file.ts'
import { isSnapshotFooter } from './kraft-control.ts'
import { METADATA_DIR_NAME } from './metadata-log.ts'
import { MetadataReplay } from './replay.ts'
import { snapshotsIn } from './snapshot-files.ts'
import type { MetadataState } from './metadata-state.ts'

/**
 * Salvages the state of a damaged metadata log, for callers that build a new one. It replays the
 * newest complete snapshot and every intact batch after it. Records that depend on a lost record
 * are skipped, and topics that lack a partition are dropped.
 *
 * Returns undefined if the log directory has no metadata log.
 */
export function readDamagedMetadata(fs: FileSystem, logDir: string): MetadataState | undefined {
  const dir = join(logDir, METADATA_DIR_NAME)
  if (fs.stat(dir)?.isDirectory !== true) return undefined
  const { replay, from } = newestWholeSnapshot(fs, dir) ?? {
    replay: new MetadataReplay({ skipsUnusable: true }),
    from: 0n,
  }
  for (const name of fs.list(dir).filter((each) => each.endsWith(LOG_SUFFIX))) {
    replayIntact(fs, join(dir, name), replay, (batch) => {
      if (batch.lastOffset >= from) replay.add(batch)
    })
  }
  const { state } = replay
  for (const [id, { partitions }] of state.topics) {
    // A topic has all its partitions if their numbers run from 0 without a gap.
    const isWhole = Array.from(partitions.keys()).every((partition) => partition < partitions.size)
    if (!isWhole || partitions.size === 0) state.topics.delete(id)
  }
  return state
}

/**
 * Replays the newest snapshot that has no damage and ends in a footer. `from` is the offset at
 * which the log continues it.
 */
function newestWholeSnapshot(
  fs: FileSystem,
  dir: string,
): { readonly replay: MetadataReplay; readonly from: bigint } | undefined {
  for (const { file, offset } of [...snapshotsIn(fs, dir)].reverse()) {
    const replay = new MetadataReplay({ skipsUnusable: true })
    let hasFooter = false
    const isWhole = replayIntact(fs, file, replay, (batch) => {
      replay.add(batch)
      hasFooter = isSnapshotFooter(batch)
    })
    if (isWhole && hasFooter) return { replay, from: offset }
  }
  return undefined
}

/**
 * Visits every intact batch of a file, and skips the damage between them.
 * @returns whether the file has no damage
 */
function replayIntact(
  fs: FileSystem,
  path: string,
  replay: MetadataReplay,
  visit: (batch: Batch) => void,
): boolean {
  const size = fs.stat(path)?.size ?? 0
  const first = offsetOfFileName(basename(path)) ?? 0n
  // Damage may leave gaps in the offsets, but only up to a limit. Every record takes at least a
  // byte, so a higher base offset must be corrupt, which no checksum would show.
  const options = { gapsBelow: first + BigInt(size), budget: searchBudget(size) }
  let isWhole = true
  for (let start: number | undefined = 0; start !== undefined;) {
    const end = walkMetadataFile(fs, path, 0n, visit, { ...options, start })
    if (end.fault !== undefined) {
      isWhole = false
      // An open metadata transaction is ended here, because the lost bytes may hold its end.
      runToCompletion(replay.endTransaction())
    }
    start = end.next?.position
  }
  return isWhole
}

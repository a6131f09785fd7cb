import { basename, join } from 'node:path'
import type { Batch } from '../../records/batch.ts'
import { type FileSystem, LOG_SUFFIX, offsetOfFileName, searchBudget } from '../../storage/index.ts'
import { runToCompletion } from '../../base/concurrency/steps.ts'
import { walkMetadataFile } from './file.ts'
import { isSnapshotFooter } from './kraft-control.ts'
import { METADATA_FOLDER } from './log.ts'
import { MetadataReplay } from './replay.ts'
import { snapshotsIn } from './snapshot-files.ts'
import type { MetadataState } from './state.ts'

/**
 * What can be read of a metadata log that is damaged, for those who make a new one: the newest whole snapshot, and every intact batch after it.
 * Records that need a lost one are left out, and so are topics without all their partitions. Undefined without a metadata log.
 */
export function readDamagedMetadata(fs: FileSystem, root: string): MetadataState | undefined {
  const dir = join(root, METADATA_FOLDER)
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
    const isWhole = Array.from(partitions.keys()).every((partition) => partition < partitions.size)
    if (!isWhole || partitions.size === 0) state.topics.delete(id)
  }
  return state
}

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

/** @returns whether the file is whole */
function replayIntact(
  fs: FileSystem,
  path: string,
  replay: MetadataReplay,
  visit: (batch: Batch) => void,
): boolean {
  const size = fs.stat(path)?.size ?? 0
  const first = offsetOfFileName(basename(path)) ?? 0n
  // No record has less than a byte, and no checksum covers an offset: one beyond that is false.
  const options = { gapsBelow: first + BigInt(size), budget: searchBudget(size) }
  let isWhole = true
  for (let start: number | undefined = 0; start !== undefined;) {
    const end = walkMetadataFile(fs, path, 0n, visit, { ...options, start })
    if (end.fault !== undefined) {
      isWhole = false
      // Its end may be what is lost.
      runToCompletion(replay.endTransaction())
    }
    start = end.next?.position
  }
  return isWhole
}

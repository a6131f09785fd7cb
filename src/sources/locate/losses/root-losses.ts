import { join, resolve } from 'node:path'
import { NodeLayout } from '../../../internal-topics/placement/node-layout.ts'
import { METADATA_TOPIC } from '../../../internal-topics/metadata/log.ts'
import { countUpTo } from '../../../base/collections/count-while.ts'
import { ifReadable } from '../../../base/machine-failure.ts'
import {
  type FileSystem,
  freeLogsIn,
  isLivePartitionFolder,
  parsePartitionFolder,
  type TopicPartition,
} from '../../../storage/index.ts'
import type { Absence } from './absence.ts'
import { lostLogs, noteLosses } from './loss-report.ts'
import { MissingOffsets } from './missing-offsets.ts'
import { PassedOverSearch } from '../passed-over.ts'
import { passedOverNotes } from '../passed-over-note.ts'
import { partitionPath } from '../resolve-path.ts'
import { partitionsAt, Source } from '../source.ts'

/** The proven losses of the topics in a log directory, for a writer that is about to load it and so remove their evidence. */
export function lossesInRoot(
  fs: FileSystem,
  root: string,
): (TopicPartition & Absence & { readonly isWholeLog: boolean })[] {
  const source = new Source(fs, [root])
  const inLogs = source.named
    .flatMap(partitionsAt)
    .filter(({ topic, hasLog }) => topic !== METADATA_TOPIC && hasLog)
    .flatMap((path) =>
      (ifReadable(() => new MissingOffsets(path).within()) ?? []).map((absence) => ({
        path,
        absence,
      })),
    )
  return [...inLogs, ...lostLogs(source, () => true)]
    .filter(({ absence }) => absence.fate === 'lost')
    .map(({ path: { topic, partition }, absence }) => ({
      topic,
      partition,
      ...absence,
      isWholeLog: absence.evidence === 'directory',
    }))
}

/**
 * Notes what a broker that starts on a log directory does not serve. That is what it passes over, and {@link noteLosses} for the
 * partitions whose proof of a loss it removes. Reading all segments of the other partitions too would slow down every start.
 */
export function noteUnserved(fs: FileSystem, root: string, onNote: (text: string) => void): void {
  const node = new NodeLayout([resolve(root)], { fs })
  const names = ifReadable(() => fs.list(root)) ?? []
  // The broker names these.
  const freeLogs = freeLogsIn(fs, root, names).map((name) => resolve(root, name))
  const search = new PassedOverSearch(fs, [resolve(root), ...freeLogs])
  search.addEntries(
    root,
    names.filter((name) => parsePartitionFolder(name) === undefined),
  )
  for (const folder of names.filter(isLivePartitionFolder)) {
    const log = { fs, dir: join(root, folder), node }
    const missing = ifReadable(() => {
      const found = new MissingOffsets(log)
      search.addResolved(partitionPath(fs, resolve(log.dir), log.dir, node, found.former))
      return found
    })
    if (missing !== undefined && ifReadable(() => losesProof(missing)) === true)
      noteLosses(log, onNote, missing)
  }
  for (const text of passedOverNotes(fs, search.found)) onNote(text)
}

/** Loading removes the indexes and snapshots that have no log, and the epochs before the first. */
function losesProof(missing: MissingOffsets): boolean {
  const { bases, lostBases, snapshots } = missing.former
  const isInLostGap = (snapshot: bigint): boolean => {
    const at = countUpTo(bases, snapshot)
    const next = bases[at]
    return bases[at - 1] !== snapshot && next !== undefined && missing.before(next)?.fate === 'lost'
  }
  return lostBases.length > 0 || missing.atStart()?.fate === 'lost' || snapshots.some(isInLostGap)
}

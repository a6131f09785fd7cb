import { join, resolve } from 'node:path'
import { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import { METADATA_TOPIC } from '../../internal-topics/metadata/log.ts'
import { countUpTo } from '../../base/collections/count-while.ts'
import { ifReadable } from '../../base/machine-failure.ts'
import { type FileSystem, isLivePartitionFolder, type TopicPartition } from '../../storage/index.ts'
import type { Absence } from './absence.ts'
import { lostLogs, noteLosses } from './loss-report.ts'
import { MissingOffsets } from './missing-offsets.ts'
import { partitionsAt, Source } from './source.ts'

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
 * {@link noteLosses} for the partitions whose proof of a loss a broker removes when it starts.
 * Reading all segments of the other partitions too would slow down every start.
 */
export function noteLostSegments(
  fs: FileSystem,
  root: string,
  onNote: (text: string) => void,
): void {
  const node = new NodeLayout([resolve(root)], { fs })
  for (const folder of ifReadable(() => fs.list(root))?.filter(isLivePartitionFolder) ?? []) {
    const log = { fs, dir: join(root, folder), node }
    if (ifReadable(() => losesProof(new MissingOffsets(log))) === true) noteLosses(log, onNote)
  }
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

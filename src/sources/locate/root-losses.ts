import { join, resolve } from 'node:path'
import { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import { METADATA_TOPIC } from '../../internal-topics/metadata/log.ts'
import { ifReadable } from '../../base/machine-failure.ts'
import {
  type FileSystem,
  isLivePartitionFolder,
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  type TopicPartition,
} from '../../storage/index.ts'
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
 * {@link noteLosses} for the partitions that have an index without its log, which a broker removes
 * when it starts. Reading the other partitions too would slow down every start.
 */
export function noteLostSegments(
  fs: FileSystem,
  root: string,
  onNote: (text: string) => void,
): void {
  const node = new NodeLayout([resolve(root)], { fs })
  for (const folder of ifReadable(() => fs.list(root))?.filter(isLivePartitionFolder) ?? []) {
    const dir = join(root, folder)
    const names = new Set(ifReadable(() => fs.list(dir)))
    const isOrphan = (name: string): boolean =>
      name.endsWith(OFFSET_INDEX_SUFFIX) &&
      !names.has(name.replace(OFFSET_INDEX_SUFFIX, LOG_SUFFIX))
    if ([...names].some(isOrphan)) noteLosses({ fs, dir, node }, onNote)
  }
}

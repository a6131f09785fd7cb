import { METADATA_TOPIC } from '../../internal-topics/metadata/log.ts'
import { ifReadable } from '../../base/machine-failure.ts'
import type { FileSystem, TopicPartition } from '../../storage/index.ts'
import type { Absence } from './absence.ts'
import { lostLogs } from './loss-report.ts'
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

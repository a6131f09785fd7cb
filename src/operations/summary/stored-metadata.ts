import { basename, dirname } from 'node:path'
import { quorumOf } from '../../internal-topics/metadata/quorum.ts'
import { isOfZooKeeper } from '../../internal-topics/placement/zookeeper.ts'
import { MetadataChoice } from '../../sources/locate/metadata-choice.ts'
import type { Source } from '../../sources/locate/source.ts'
import { type ClusterMetadata, metadataOfRoot, type MetadataCopySummary } from './metadata.ts'
import {
  clusterIdOf,
  copiesIn,
  unseenNotes,
  withCopiesBelow,
} from '../../sources/locate/metadata-copies.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { readLoneSnapshot } from '../../internal-topics/metadata/log.ts'
import { parseSnapshotName } from '../../internal-topics/metadata/snapshot-files.ts'
import { dumpTarget } from '../../sources/locate/file-target.ts'
import type { FilePath } from '../../sources/locate/resolve-path.ts'

/**
 * The best metadata among log directories and copies of `__cluster_metadata-0`, with its quorum and the ranking,
 * or that of one snapshot file.
 * @throws InvalidArgumentError for other paths or several clusters, and the damage of the best copy if no other makes up for it
 */
export function storedMetadata(given: Source): ClusterMetadata {
  const source = withCopiesBelow(given)
  const { fs, named } = source
  const file = named.find((found) => found.kind === 'file')
  if (file !== undefined) return metadataOfFile(file, given)
  const choice = new MetadataChoice(
    copiesIn(source),
    named.filter((found) => found.kind === 'data-root'),
  )
  const { copies, log } = choice
  const [best] = copies
  const clusterId = clusterIdOf(choice, 'run the command once for each cluster') ?? null
  const error = best?.contents.error
  if (error !== undefined && (log === undefined || copies.length === 1)) throw choice.loss ?? error
  if (best === undefined || log === undefined) return metadataOfRoot(source.node())
  const unseen = copies.length > 1 ? unseenNotes(choice) : []
  for (const text of [...choice.notes, ...unseen]) source.note(text)
  if (isOfZooKeeper(fs, dirname(best.path.dir), log.state))
    source.note(
      'ZooKeeper has the metadata of this broker; this log comes from a migration to KRaft, and is outdated if that was rolled back',
    )
  return {
    clusterId,
    leaderId: null,
    end: { offset: log.endOffset, epoch: log.lastEpoch },
    state: log.state,
    newerRecords: log.newerRecords,
    stored: { quorum: quorumOf(log), copies: summariesOf(choice, source) },
  }
}

function metadataOfFile({ shown }: FilePath, source: Source): ClusterMetadata {
  const isSnapshot = dumpTarget(shown)?.kind === 'kraft-snapshot'
  if (!isSnapshot || source.paths.length > 1) {
    const why = isSnapshot
      ? 'can only be read by itself'
      : 'is not a log directory or a snapshot of the metadata'
    throw new InvalidArgumentError(`${shown} ${why}`, {
      file: shown,
      hint: 'name log directories, copies of __cluster_metadata-0, or one .checkpoint file of it',
    })
  }
  const snapshot = readLoneSnapshot(source.fs, shown)
  const { state, newerRecords } = snapshot
  const end = parseSnapshotName(basename(source.shown(shown))) ?? { offset: -1n, epoch: -1 }
  const stored = { quorum: quorumOf(snapshot), copies: [] }
  return { clusterId: null, leaderId: null, end, state, newerRecords, stored }
}

function summariesOf({ copies, conflicts }: MetadataChoice, source: Source): MetadataCopySummary[] {
  return copies.map((copy) => ({
    path: source.shown(copy.path.shown),
    nodeId: copy.meta?.nodeId ?? null,
    lastEpoch: copy.lastEpoch,
    endOffset: copy.endOffset,
    snapshotOffset: copy.snapshots.at(-1)?.offset ?? null,
    damage: copy.contents.error?.message ?? null,
    conflict: conflicts.get(copy) ?? null,
  }))
}

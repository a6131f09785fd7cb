import { dirname } from 'node:path'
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

/**
 * The best metadata among log directories and copies of `__cluster_metadata-0`, with its quorum and the ranking.
 * @throws InvalidArgumentError for other paths or several clusters, and the damage of the best copy if no other makes up for it
 */
export function storedMetadata(given: Source): ClusterMetadata {
  const source = withCopiesBelow(given)
  const { fs, named } = source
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

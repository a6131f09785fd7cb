import { dirname, join } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { METADATA_FOLDER, METADATA_TOPIC_ID } from '../../internal-topics/metadata/log.ts'
import { quorumOf } from '../../internal-topics/metadata/quorum.ts'
import { namesText } from '../../internal-topics/placement/notes.ts'
import { isOfZooKeeper } from '../../internal-topics/placement/zookeeper.ts'
import { isDataRoot, topicIdIn } from '../../storage/index.ts'
import { MetadataChoice } from '../../sources/locate/metadata-choice.ts'
import { needDataRoot } from '../../sources/locate/nodes.ts'
import { type PartitionPath, resolvePath } from '../../sources/locate/resolve-path.ts'
import { partitionsAt, type Source } from '../../sources/locate/source.ts'
import { type ClusterMetadata, metadataOfRoot, type MetadataCopySummary } from './metadata.ts'
import { VolumeError } from '../../sources/locate/below.ts'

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
  const [first, ...others] = copies.filter(({ meta }) => meta?.clusterId !== undefined)
  const stranger = others.find(({ meta }) => meta?.clusterId !== first?.meta?.clusterId)
  if (stranger !== undefined) {
    throw new InvalidArgumentError(
      `${first?.path.shown} and ${stranger.path.shown} are not of one cluster`,
      {
        file: stranger.path.shown,
        hint: 'run the command once for each cluster',
      },
    )
  }
  const error = best?.contents.error
  if (error !== undefined && (log === undefined || copies.length === 1)) throw choice.loss ?? error
  if (best === undefined || log === undefined) return metadataOfRoot(source.node())
  for (const text of [...choice.notes, ...unseenNotes(choice)]) source.note(text)
  if (isOfZooKeeper(fs, dirname(best.path.dir), log.state))
    source.note(
      'ZooKeeper has the metadata of this broker; this log comes from a migration to KRaft, and is outdated if that was rolled back',
    )
  return {
    clusterId: first?.meta?.clusterId ?? null,
    leaderId: null,
    end: { offset: log.endOffset, epoch: log.lastEpoch },
    state: log.state,
    newerRecords: log.newerRecords,
    stored: { quorum: quorumOf(log), copies: summariesOf(choice, source) },
  }
}

/** Bare copies have no `meta.properties` by which the directory above them would count as a cluster. */
function withCopiesBelow(source: Source): Source {
  const { fs } = source
  const isBare = (dir: string): boolean =>
    !isDataRoot(fs, dir) && fs.exists(join(dir, METADATA_FOLDER))
  const paths = source.paths.flatMap((path) => {
    try {
      resolvePath(path, fs)
      return path
    } catch (error) {
      if (!(error instanceof VolumeError)) throw error
      return error.below.some(isBare) ? error.below : path
    }
  })
  return source.withPaths(paths)
}

function copiesIn(source: Source): readonly PartitionPath[] {
  const { fs, named } = source
  const isCopy = ({ name, dir, root }: PartitionPath): boolean =>
    name === METADATA_FOLDER || (root === undefined && topicIdIn(fs, dir) === METADATA_TOPIC_ID)
  for (const found of named) if (found.kind !== 'partition' || !isCopy(found)) needDataRoot(found)
  source.reportLacks('metadata')
  let copies = named.flatMap(partitionsAt).filter(isCopy)
  // Whole log directories must be of one node or one cluster, and the metadata log of a node may be on a disk nearby.
  if (
    source.cluster === undefined &&
    named.every((found) => found.kind === 'data-root' && isDataRoot(fs, found.dir))
  ) {
    const { metadataDir } = source.node().node
    if (copies.length === 0 && metadataDir !== undefined)
      copies = partitionsAt(resolvePath(metadataDir, fs)).filter(isCopy)
  }
  return [...new Map(copies.map((each) => [each.dir, each])).values()]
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

function unseenNotes({ copies, log }: MetadataChoice): string[] {
  if (log === undefined || copies.length < 2) return []
  const nodes = [...new Set([...log.voters, ...log.state.brokers.keys()])].sort((a, b) => a - b)
  const seen = copies.map(({ meta }) => meta?.nodeId)
  const unseen = nodes.filter((id) => !seen.includes(id))
  const nameless = seen.filter((id) => id === undefined).length
  if (unseen.length <= nameless) return []
  const which =
    nameless > 0
      ? `${unseen.length - nameless} of the ${nodes.length} nodes`
      : `${unseen.length === 1 ? 'node' : 'nodes'} ${namesText(unseen.map(String))}`
  return [`the metadata of ${which} is not among these copies, and may be newer`]
}

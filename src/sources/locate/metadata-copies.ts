/** Finds the copies of a cluster's metadata log among the paths of a command. */
import { join } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { METADATA_FOLDER, METADATA_TOPIC_ID } from '../../internal-topics/metadata/log.ts'
import { namesText } from '../../internal-topics/placement/notes.ts'
import { isDataRoot, topicIdIn } from '../../storage/index.ts'
import { VolumeError } from './below.ts'
import type { MetadataChoice } from './metadata-choice.ts'
import { needDataRoot } from './nodes.ts'
import { type PartitionPath, resolvePath } from './resolve-path.ts'
import { partitionsAt, type Source } from './source.ts'
import { survey } from './survey.ts'

/** Bare copies have no `meta.properties` by which the directory above them would count as a cluster. */
export function withCopiesBelow(source: Source): Source {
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

/** Throws InvalidArgumentError for a path that is neither a copy nor a log directory. */
export function copiesIn(source: Source): readonly PartitionPath[] {
  const { fs, named } = source
  const isCopy = ({ name, dir, root }: PartitionPath): boolean =>
    name === METADATA_FOLDER || (root === undefined && topicIdIn(fs, dir) === METADATA_TOPIC_ID)
  for (const found of named) if (found.kind !== 'partition' || !isCopy(found)) needDataRoot(found)
  survey(source, 'metadata')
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

/** The id of the cluster; undefined if all copies are bare. Throws InvalidArgumentError for copies of several clusters. */
export function clusterIdOf({ copies }: MetadataChoice, hint: string): string | undefined {
  const [first, ...others] = copies.filter(({ meta }) => meta?.clusterId !== undefined)
  const stranger = others.find(({ meta }) => meta?.clusterId !== first?.meta?.clusterId)
  if (stranger !== undefined) {
    throw new InvalidArgumentError(
      `${first?.path.shown} and ${stranger.path.shown} are not of one cluster`,
      { file: stranger.path.shown, hint },
    )
  }
  return first?.meta?.clusterId
}

/** A sentence on the voters and brokers whose copies are not at hand; none if all are. */
export function unseenNotes({ copies, log }: Pick<MetadataChoice, 'copies' | 'log'>): string[] {
  if (log === undefined) return []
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

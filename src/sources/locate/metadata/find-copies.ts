/**
 * Finds the copies of a cluster's metadata log among the paths of a command. A copy is bare if it
 * is a `__cluster_metadata-0` directory without the rest of its log directory.
 */
import { join } from 'node:path'
import { InvalidArgumentError } from '../../../base/errors.ts'
import {
  METADATA_DIR_NAME,
  METADATA_TOPIC_ID,
} from '../../../kafka/internal-topics/metadata/metadata-log.ts'
import { namesText } from '../../../kafka/internal-topics/placement/notes.ts'
import { isLogDir, topicIdIn } from '../../../storage/index.ts'
import { VolumeError } from '../nested-log-dirs.ts'
import type { MetadataChoice } from './metadata-choice.ts'
import { requireResolvedLogDir } from '../cluster/nodes.ts'
import { type PartitionPath, resolvePath } from '../resolve-path.ts'
import { partitionsAt, type Source } from '../source.ts'
import { survey } from '../survey.ts'

/**
 * Returns a source in which each directory that has bare copies further down is replaced by the
 * directories below it. Path resolution does that only for a cluster, which it recognizes by the
 * `meta.properties` files that bare copies lack.
 */
export function withCopiesBelow(source: Source): Source {
  const { fs } = source
  const isBare = (dir: string): boolean =>
    !isLogDir(fs, dir) && fs.exists(join(dir, METADATA_DIR_NAME))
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

/**
 * Returns the directories of the metadata logs that a source names. Throws InvalidArgumentError for
 * a path that is neither such a copy nor a log directory.
 */
export function metadataCopiesIn(source: Source): readonly PartitionPath[] {
  const { fs, named } = source
  const isCopy = ({ name, dir, logDir }: PartitionPath): boolean =>
    name === METADATA_DIR_NAME || (logDir === undefined && topicIdIn(fs, dir) === METADATA_TOPIC_ID)
  for (const found of named)
    if (found.kind !== 'partition' || !isCopy(found)) requireResolvedLogDir(found)
  survey(source, 'metadata')
  let copies = named.flatMap(partitionsAt).filter(isCopy)
  // `source.node()` checks that complete log directories belong to one node. That node's metadata
  // log may be in a nearby log directory that was not named.
  if (
    source.cluster === undefined &&
    named.every((found) => found.kind === 'data-root' && isLogDir(fs, found.dir))
  ) {
    const { metadataDir } = source.node().node
    if (copies.length === 0 && metadataDir !== undefined)
      copies = partitionsAt(resolvePath(metadataDir, fs)).filter(isCopy)
  }
  return [...new Map(copies.map((each) => [each.dir, each])).values()]
}

/**
 * Returns the cluster id of the copies, or undefined if all are bare. Throws InvalidArgumentError
 * for copies of several clusters.
 */
export function clusterIdOf({ copies }: MetadataChoice, hint: string): string | undefined {
  const [first, ...others] = copies.filter(({ meta }) => meta?.clusterId !== undefined)
  const foreignCopy = others.find(({ meta }) => meta?.clusterId !== first?.meta?.clusterId)
  if (foreignCopy !== undefined) {
    throw new InvalidArgumentError(
      `${first?.path.displayPath} and ${foreignCopy.path.displayPath} are not of one cluster`,
      { file: foreignCopy.path.displayPath, hint },
    )
  }
  return first?.meta?.clusterId
}

/**
 * Words a note on the voters and brokers whose copies were not given, and may be newer. Returns
 * none if all were given.
 */
export function absentCopyNotes({ copies, log }: Pick<MetadataChoice, 'copies' | 'log'>): string[] {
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

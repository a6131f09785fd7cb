/**
 * Decides the node id, the cluster id and the `metadata.version` of the log directory into which
 * `kafkats adopt` copies partitions.
 */
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { MAX_INT32 } from '../../base/bytes/limits.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { readBootstrap } from '../../kafka/internal-topics/metadata/bootstrap.ts'
import {
  levelOfRelease,
  METADATA_VERSION_FEATURE,
  releaseOfLevel,
} from '../../kafka/internal-topics/metadata/releases.ts'
import { META_PROPERTIES_NAME } from '../../storage/index.ts'
import { type MetadataPlanOptions, planMetadata } from '../metadata/metadata-plan.ts'
import type { AdoptionSource } from './source.ts'

type WantedNode = Pick<MetadataPlanOptions, 'nodeId' | 'clusterId' | 'level'>

/**
 * Validates the ids that the user gave, and converts the release to a level of `metadata.version`.
 * @throws InvalidArgumentError for an id or a release that Kafka does not allow
 */
export function wantedNode(
  options: Omit<WantedNode, 'level'> & { readonly releaseVersion?: string | undefined },
): WantedNode {
  const { nodeId, clusterId, releaseVersion } = options
  if (nodeId !== undefined && !(Number.isInteger(nodeId) && nodeId >= 0 && nodeId <= MAX_INT32))
    throw new InvalidArgumentError(`the node id ${nodeId} is not an integer from 0 to ${MAX_INT32}`)
  // Kafka 4 takes any text as a cluster id, and some containers have one that is no UUID.
  if (clusterId !== undefined && !/^[!-~]+$/.test(clusterId)) {
    throw new InvalidArgumentError(`${JSON.stringify(clusterId)} is not a cluster id`, {
      hint: 'the meta.properties of a log directory has it as cluster.id',
    })
  }
  const level = releaseVersion === undefined ? undefined : levelOfRelease(releaseVersion)
  return { nodeId, clusterId, level }
}

/**
 * Returns the level of `metadata.version` that a log directory has, or will get if it is new.
 * @throws as {@link planMetadata}, and InvalidArgumentError for a directory of another cluster
 */
export function plannedLevel(logDir: string, wanted: WantedNode): number {
  const { identity, level } = planMetadata(logDir, wanted)
  if (identity.clusterId === (wanted.clusterId ?? identity.clusterId)) return level
  throw new InvalidArgumentError(
    `${logDir} belongs to cluster ${identity.clusterId}, not to cluster ${wanted.clusterId}`,
    { file: logDir, hint: '--cluster-id applies only to a new directory' },
  )
}

/**
 * Returns the lowest `metadata.version` level of the sources, so that the Kafka which wrote them
 * can start on the new log directory. Returns undefined if the destination is already formatted, or
 * if no source has a level that kafkats can write.
 */
export function sourceLevel(
  logDir: string,
  sources: readonly AdoptionSource[],
): number | undefined {
  if (existsSync(join(logDir, META_PROPERTIES_NAME))) return undefined
  const logDirs = new Map(sources.map((source) => [dirname(source.dir), source]))
  const levels = Array.from(
    logDirs,
    ([dir, { fs, from }]) =>
      from.image?.features.get(METADATA_VERSION_FEATURE) ??
      ifIntact(() => readBootstrap(fs, dir))?.level ??
      [],
  )
    .flat()
    .filter((level) => releaseOfLevel(level) !== undefined)
  return levels.length === 0 ? undefined : Math.min(...levels)
}

/** Checks that the leader epoch of a log is not above that of its partition in the metadata log. */
import { basename, join, resolve } from 'node:path'
import { ifIntact } from '../../base/machine-failure.ts'
import {
  METADATA_DIR_NAME,
  type MetadataLog,
  readMetadataLog,
} from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { adoptPartitionCommand } from '../../kafka/internal-topics/placement/adopt-hint.ts'
import { ClusterLayout } from '../../kafka/internal-topics/placement/cluster-layout.ts'
import type { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import { parsePartitionDir, topicIdIn } from '../../storage/index.ts'
import { partitionStateOf } from '../losses/replica-facts.ts'
import { fingerprint } from './fingerprint.ts'
import { isOfNewerKafka } from './newer-kafka.ts'
import type { PartitionDir } from '../locate/log-place.ts'

/**
 * Returns a warning if `epoch` is above the partition's leader epoch in the metadata, and otherwise
 * undefined. A broker's copy of the metadata may lag, so there is no warning unless all voters of
 * the quorum are among the named nodes.
 */
export function findEpochAboveMetadata(
  log: PartitionDir,
  epoch: number,
): { readonly message: string; readonly hint: string } | undefined {
  const dir = resolve(log.dir)
  if (epoch <= 0 || epoch <= (partitionStateOf({ ...log, dir })?.leaderEpoch ?? epoch))
    return undefined
  const { topic = '', partition = -1 } = parsePartitionDir(basename(dir)) ?? {}
  const layout = log.node?.withClusterFor(topic)
  const {
    voters = [],
    state,
    newerRecords,
  } = (layout && ifIntact(() => currentMetadata(layout))) ?? {}
  // A metadata record of an unknown type, which was skipped, may have raised the epoch.
  if (newerRecords?.hasUnknownType === true && isOfNewerKafka(layout)) return undefined
  const named = layout instanceof ClusterLayout ? layout.nodeIds : [layout?.nodeId]
  if (voters.length === 0 || !voters.every((id) => named.includes(id))) return undefined
  const topicId = topicIdIn(log.fs, dir) ?? state?.topicIdOf(topic) ?? ''
  const known = state?.topics.get(topicId)?.partitions.get(partition)?.leaderEpoch ?? epoch
  if (epoch <= known) return undefined
  return {
    message: `leader epoch ${epoch} is above ${known}, which the metadata has for ${topic}-${partition}, so a consumer that commits it may receive nothing after its restart`,
    hint: `${adoptPartitionCommand(log.dir, state)} makes a copy whose metadata has a higher epoch`,
  }
}

const METADATA_CACHE = new WeakMap<
  NodeLayout,
  { readonly files: string; readonly log: MetadataLog | undefined }
>()

/**
 * Reads the metadata log again if its files have changed. A running cluster may have elected a
 * leader since the layout read it.
 */
function currentMetadata(layout: NodeLayout): MetadataLog | undefined {
  const { fs, metadataDir } = layout
  if (metadataDir === undefined) return undefined
  const files = fingerprint(fs, join(metadataDir, METADATA_DIR_NAME))
  if (METADATA_CACHE.get(layout)?.files !== files)
    METADATA_CACHE.set(layout, { files, log: ifIntact(() => readMetadataLog(fs, metadataDir)) })
  return METADATA_CACHE.get(layout)?.log
}

import { compactionOf } from '../../kafka/internal-topics/placement/compaction.ts'
import {
  configsOfCopy,
  CLEANUP_POLICY,
} from '../../kafka/internal-topics/placement/destination-configs.ts'
import type { PartitionSource } from '../../read/partition-source.ts'
import type { ConfigProperties } from '../../storage/index.ts'

/** The configs that keep the cleaner from removing records early. */
const LAGS = ['min.compaction.lag.ms', 'delete.retention.ms']

/** How the topic that records are copied from is compacted. */
export interface SourceCompaction {
  readonly configs: ConfigProperties
  /**
   * Whether compaction is only inferred, and not known from configs. A guess is enough to turn the
   * destination's retention off, but not to let the cleaner remove records.
   */
  readonly isGuess: boolean
}

/**
 * Returns the compaction of the first source that is compacted, according to the metadata of its
 * node, or else to its topic's name. Returns undefined if none is.
 */
export function findCompaction(sources: readonly PartitionSource[]): SourceCompaction | undefined {
  for (const { topic, partitionDir } of sources) {
    const node = partitionDir?.node
    const found = node ? node.compactionOf(topic) : compactionOf(topic, { wasCleaned: false })
    if (found === undefined) continue
    const known = node === undefined ? {} : configsOfCopy(node.effectiveConfigsOf(topic))
    return {
      configs: { ...lagsOf(known), [CLEANUP_POLICY]: found.policy },
      isGuess: found.isGuess === true,
    }
  }
  return undefined
}

export function lagsOf(configs: ConfigProperties): ConfigProperties {
  return Object.fromEntries(Object.entries(configs).filter(([name]) => LAGS.includes(name)))
}

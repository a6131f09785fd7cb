/**
 * Protects a mirror that keeps deleted records from the commands `retain` and `compact`. A mirror
 * is a log directory that the `mirror` command keeps as a copy of a cluster. It has the cluster's
 * topic configs, and applying them would remove exactly the records that the mirror is there to
 * keep.
 */
import { basename, dirname } from 'node:path'
import { OFFSETS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import { RETENTION_CONFIGS } from '../../kafka/internal-topics/placement/destination-configs.ts'
import {
  keepsDeletedRecords,
  readMirrorState,
} from '../../kafka/internal-topics/placement/mirror-state.ts'
import { type ConfigProperties, parsePartitionDir } from '../../storage/index.ts'
import type { RepairTarget } from './result.ts'
import type { RepairOptions } from './run-repair.ts'

/**
 * Whether the partition is in a mirror that keeps the records which its cluster deletes. Two kinds
 * of topic are not protected: `__consumer_offsets`, which the mirror compacts itself, and a topic
 * that a client has added to the mirror.
 */
function isInKeepingMirror({ dir }: RepairTarget, { fs }: RepairOptions): boolean {
  const [logDir, topic] = [dirname(dir), parsePartitionDir(basename(dir))?.topic]
  if (topic === OFFSETS_TOPIC || !keepsDeletedRecords(fs, logDir, topic)) return false
  const { isComplete = null, topics = [] } = readMirrorState(fs, logDir) ?? {}
  // If the mirror's state does not say whether it is complete, its list of topics is not relied on,
  // and every topic is protected.
  return isComplete === null || topics.some((each) => each.topic === topic)
}

function givesAny(names: readonly string[], { givenConfig = {} }: RepairOptions): boolean {
  return names.some((name) => givenConfig[name] !== undefined)
}

/**
 * Whether removing records from this partition needs the user's consent. It does if the partition
 * is in such a mirror, and the user has given none of the configs in `names`, which cause the
 * removal.
 */
export function takesKeptRecords(
  target: RepairTarget,
  options: RepairOptions,
  names: readonly string[],
): boolean {
  return !givesAny(names, options) && isInKeepingMirror(target, options)
}

/**
 * Returns `settings` with the cluster's retention limits switched off, if the partition is in such
 * a mirror and the user has given a limit. A user who gives one limit has not asked for the
 * cluster's other one.
 */
export function withoutClusterLimits(
  target: RepairTarget,
  options: RepairOptions,
  settings: ConfigProperties,
): ConfigProperties {
  if (!givesAny(RETENTION_CONFIGS, options) || !isInKeepingMirror(target, options)) return settings
  const others = RETENTION_CONFIGS.filter(
    (name) => options.config[name] !== options.givenConfig?.[name],
  )
  return { ...settings, ...Object.fromEntries(others.map((name) => [name, '-1'])) }
}

/** A mirror has the configs of its cluster, and applying them removes just what the mirror is there to keep. */
import { basename, dirname } from 'node:path'
import { OFFSETS_TOPIC } from '../../internal-topics/internal-topics.ts'
import { RETENTION } from '../../internal-topics/placement/destination-configs.ts'
import { keepsDeleted, readMirrorState } from '../../internal-topics/placement/mirror-state.ts'
import { type ConfigProperties, parsePartitionFolder } from '../../storage/index.ts'
import type { RepairTarget } from './result.ts'
import type { RepairOptions } from './run.ts'

/** A mirror compacts its own committed offsets, and a topic that a client has added is not the cluster's. */
function isKept({ dir }: RepairTarget, { fs }: RepairOptions): boolean {
  const [root, topic] = [dirname(dir), parsePartitionFolder(basename(dir))?.topic]
  if (topic === OFFSETS_TOPIC || !keepsDeleted(fs, root, topic)) return false
  const { isComplete = null, topics = [] } = readMirrorState(fs, root) ?? {}
  return isComplete === null || topics.some((each) => each.topic === topic)
}

function givesAny(names: readonly string[], { givenConfig = {} }: RepairOptions): boolean {
  return names.some((name) => givenConfig[name] !== undefined)
}

/** Whether a removal needs consent, because the user has given none of the configs that cause it. */
export function takesKeptRecords(
  target: RepairTarget,
  options: RepairOptions,
  names: readonly string[],
): boolean {
  return !givesAny(names, options) && isKept(target, options)
}

/** A user who gives one limit for such a mirror has not asked for the other one of the cluster. */
export function withoutClusterLimits(
  target: RepairTarget,
  options: RepairOptions,
  settings: ConfigProperties,
): ConfigProperties {
  if (!givesAny(RETENTION, options) || !isKept(target, options)) return settings
  const others = RETENTION.filter((name) => options.config[name] !== options.givenConfig?.[name])
  return { ...settings, ...Object.fromEntries(others.map((name) => [name, '-1'])) }
}

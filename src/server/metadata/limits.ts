import { getHeapStatistics } from 'node:v8'
import {
  type ConfigValues,
  type MetadataChange,
  type MetadataImage,
  quotaKey,
} from '../../kafka/internal-topics/metadata/image.ts'
import { PolicyViolationError } from '../../base/errors.ts'
import { isSupportedSetting } from '../config/broker-config.ts'
import { MAX_NAME_LENGTH } from '../long-names.ts'
import { RESOURCE_LAYERS } from './apply-change.ts'

/**
 * The maximum number of SCRAM users, of quota entities, and of groups with configs, each. A change
 * copies the whole map of them.
 */
const MAX_ENTRIES = 50_000
/**
 * The maximum number of configs of all groups together. The record of each repeats the group's id.
 */
const MAX_GROUP_SETTINGS = 100_000
/** The maximum number of client metrics subscriptions, whose values are lists of any length. */
const MAX_SUBSCRIPTIONS = 1000
/**
 * The maximum number of dynamic broker configs, for the cluster and for the node each. Unknown
 * configs are kept, as in Kafka, and applying each record copies them all.
 */
const MAX_BROKER_SETTINGS = 500
/** The maximum total length of the names and values of those broker configs. */
const MAX_BROKER_CHARS = 1024 * 1024
/**
 * The length above which a config value counts as long. A shorter value takes less memory than its
 * entry in a map.
 */
const LONG_VALUE_CHARS = 64
/** The maximum total length of the long values of all topics, groups and subscriptions. */
const MAX_VALUE_CHARS = 16 * 1024 * 1024
/**
 * The maximum `index.interval.bytes`. A fetch scans the batches between two index entries without
 * yielding to the event loop.
 */
const MAX_INDEX_INTERVAL_BYTES = 1024 * 1024
/**
 * The heap budget per partition. An open log uses a third of it, and the rest is for requests,
 * groups and the garbage collector.
 */
const HEAP_BYTES_PER_PARTITION = 40_000

/**
 * Refuses changes by clients that would let the metadata outgrow the memory. Kafka has no such
 * limits. Existing entries can always be changed or removed.
 * @throws PolicyViolationError
 */
export function checkMetadataLimits(
  image: MetadataImage,
  changes: readonly MetadataChange[],
): void {
  const added = new Map<string, number>()
  const add = (
    what: string,
    all: ReadonlyMap<string, unknown>,
    name: string,
    limit = MAX_ENTRIES,
  ): void => {
    if (all.has(name)) return
    checkLength('name', name)
    const count = (added.get(what) ?? 0) + 1
    added.set(what, count)
    if (all.size + count > limit)
      throw new PolicyViolationError(`the broker keeps at most ${limit} ${what}; delete some first`)
  }
  for (const change of changes) {
    if (change.kind === 'create-topic') checkIndexInterval(change.configs)
    if (change.kind === 'configure') checkIndexInterval(change.values)
    if (change.kind === 'create-topic' || change.kind === 'create-partitions') {
      checkPartitions(image, change)
    } else if (change.kind === 'set-scram-credential' && change.credential !== undefined) {
      checkLength('salt', change.credential.salt)
      add('users', image.scramCredentials, change.user)
    } else if (change.kind === 'set-client-quotas') {
      add('client quotas', image.clientQuotas, quotaKey(change.entity))
    } else if (change.kind === 'configure') {
      const { type, name } = change.resource
      if (type === 'broker')
        checkBrokerValues(name === '' ? image.clusterConfigs : image.nodeConfigs, change.values)
      if (type === 'group') add('groups with settings', image.groupConfigs, name)
      if (type === 'client-metrics')
        add('subscriptions to metrics', image.clientMetricsConfigs, name, MAX_SUBSCRIPTIONS)
    }
  }
  checkLongValues(image, changes)
  checkGroupSettings(image, changes)
}

function checkGroupSettings(
  { groupConfigs }: MetadataImage,
  changes: readonly MetadataChange[],
): void {
  let count = 0
  for (const change of changes) {
    if (change.kind !== 'configure' || change.resource.type !== 'group') continue
    const before = groupConfigs.get(change.resource.name)
    for (const [name, value] of change.values)
      count += Number(value !== undefined) - Number(before?.has(name) === true)
  }
  // So far `count` is the net number of added configs. The existing ones are counted only if it is
  // positive.
  if (count <= 0) return
  for (const { size } of groupConfigs.values()) count += size
  if (count <= MAX_GROUP_SETTINGS) return
  throw new PolicyViolationError(
    `the broker keeps at most ${MAX_GROUP_SETTINGS} settings of groups; delete some first`,
  )
}

function checkIndexInterval(values: ReadonlyMap<string, string | undefined>): void {
  for (const name of ['index.interval.bytes', 'log.index.interval.bytes']) {
    if (Number(values.get(name)) > MAX_INDEX_INTERVAL_BYTES) {
      throw new PolicyViolationError(`${name} may be ${MAX_INDEX_INTERVAL_BYTES} at most`)
    }
  }
}

function checkBrokerValues(
  before: ConfigValues,
  changes: ReadonlyMap<string, string | undefined>,
): void {
  for (const [name, value = ''] of changes) {
    // A supported broker config may not be long, because DescribeConfigs repeats its value for each
    // topic.
    if (!isSupportedSetting(name) || value.length <= LONG_VALUE_CHARS || value === before.get(name))
      continue
    throw new PolicyViolationError(
      `the value of ${name} has more than ${LONG_VALUE_CHARS} characters`,
    )
  }
  let [count, chars, isLarger] = [0, 0, false]
  for (const [name, value] of new Map([...before, ...changes])) {
    if (value === undefined) continue
    if (!before.has(name)) checkLength('name', name)
    isLarger ||= value.length > (before.get(name)?.length ?? -1)
    count++
    chars += name.length + value.length
  }
  // A change that adds no config and lengthens no value is allowed even above the limits.
  if (!isLarger || (count <= MAX_BROKER_SETTINGS && chars <= MAX_BROKER_CHARS)) return
  throw new PolicyViolationError(
    `the broker keeps at most ${MAX_BROKER_SETTINGS} altered configs, with at most ${MAX_BROKER_CHARS} characters in total; delete some first`,
  )
}

/**
 * Enforces {@link MAX_VALUE_CHARS}. All configs are summed only if the changes add to the long
 * values, which is rare.
 */
function checkLongValues(image: MetadataImage, changes: readonly MetadataChange[]): void {
  let chars = 0
  for (const change of changes) {
    if (change.kind === 'create-topic') chars += longChars(change.configs)
    if (change.kind !== 'configure' || change.resource.type === 'broker') continue
    const before =
      image[RESOURCE_LAYERS[change.resource.type]].get(change.resource.name) ??
      new Map<string, string>()
    chars += longChars(new Map([...before, ...change.values])) - longChars(before)
  }
  if (chars <= 0) return
  for (const layer of Object.values(RESOURCE_LAYERS)) {
    for (const values of image[layer].values()) chars += longChars(values)
  }
  if (chars <= MAX_VALUE_CHARS) return
  throw new PolicyViolationError(
    `the broker keeps at most ${MAX_VALUE_CHARS} characters in long values of settings; delete some first`,
  )
}

function longChars(values: ReadonlyMap<string, string | undefined>): number {
  let chars = 0
  for (const value of values.values()) {
    if (value !== undefined && value.length > LONG_VALUE_CHARS) chars += value.length
  }
  return chars
}

function checkLength(what: string, { length }: { readonly length: number }): void {
  if (length > MAX_NAME_LENGTH)
    throw new PolicyViolationError(
      `a ${what} has a length of ${length}, but the limit is ${MAX_NAME_LENGTH}`,
    )
}

function checkPartitions(
  image: MetadataImage,
  wanted: { readonly topicId: string; readonly partitionCount: number },
): void {
  const limit = Math.floor(getHeapStatistics().heap_size_limit / HEAP_BYTES_PER_PARTITION)
  let count = wanted.partitionCount - (image.topicsById.get(wanted.topicId)?.partitions.length ?? 0)
  for (const { partitions } of image.topics.values()) count += partitions.length
  if (count <= limit) return
  throw new PolicyViolationError(
    `the broker has memory for ${limit} partitions, not for ${count}; delete topics, or start it with a larger --max-old-space-size in NODE_OPTIONS`,
  )
}

import { getHeapStatistics } from 'node:v8'
import { type MetadataChange, type MetadataImage, quotaKey } from '../../cluster/metadata/image.ts'
import { PolicyViolationError } from '../../errors.ts'

/** Of users, of client quotas, and of groups with settings: a change copies the list of all. */
const MAX_ENTRIES = 50_000
/** Their values are lists of any length. */
const MAX_SUBSCRIPTIONS = 1000
/** Of the name of a new one, and of a salt. */
const MAX_LENGTH = 1024
/** An open log takes a third of it. The rest is for requests and groups, and for the collector. */
const HEAP_BYTES_A_PARTITION = 40_000

/**
 * Refuses changes of clients that would let the metadata outgrow the memory. Kafka has no such limits. What exists can always be
 * changed or removed.
 * @throws PolicyViolationError
 */
export function checkLimits(image: MetadataImage, changes: readonly MetadataChange[]): void {
  const added = new Map<string, number>()
  const add = (
    what: string,
    all: ReadonlyMap<string, unknown>,
    name: string,
    most = MAX_ENTRIES,
  ): void => {
    if (all.has(name)) return
    checkLength('name', name)
    const count = (added.get(what) ?? 0) + 1
    added.set(what, count)
    if (all.size + count > most)
      throw new PolicyViolationError(`the broker keeps at most ${most} ${what}; delete some first`)
  }
  for (const change of changes) {
    if (change.kind === 'create-topic' || change.kind === 'create-partitions') {
      checkPartitions(image, change)
    } else if (change.kind === 'set-scram-credential' && change.credential !== undefined) {
      checkLength('salt', change.credential.salt)
      add('users', image.scramCredentials, change.user)
    } else if (change.kind === 'set-client-quotas') {
      add('client quotas', image.clientQuotas, quotaKey(change.entity))
    } else if (change.kind === 'configure') {
      const { type, name } = change.resource
      if (type === 'group') add('groups with settings', image.groupConfigs, name)
      if (type === 'client-metrics')
        add('subscriptions to metrics', image.clientMetricsConfigs, name, MAX_SUBSCRIPTIONS)
    }
  }
}

function checkLength(what: string, { length }: { readonly length: number }): void {
  if (length > MAX_LENGTH)
    throw new PolicyViolationError(`a ${what} has a length of ${length}; ${MAX_LENGTH} are allowed`)
}

function checkPartitions(
  image: MetadataImage,
  wanted: { readonly topicId: string; readonly partitionCount: number },
): void {
  const most = Math.floor(getHeapStatistics().heap_size_limit / HEAP_BYTES_A_PARTITION)
  let count = wanted.partitionCount - (image.topicsById.get(wanted.topicId)?.partitions.length ?? 0)
  for (const { partitions } of image.topics.values()) count += partitions.length
  if (count <= most) return
  throw new PolicyViolationError(
    `the broker has memory for ${most} partitions, not for ${count}; delete topics, or start it with a larger --max-old-space-size in NODE_OPTIONS`,
  )
}

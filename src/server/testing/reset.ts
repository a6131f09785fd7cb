/**
 * Implements the test function `reset`, which returns a broker or a test cluster to the topics of
 * its start, without records, open transactions or empty groups. A step that returns a sentence is
 * tried again until the timeout.
 */
import { inspect } from 'node:util'
import { randomUuid } from '../../base/bytes/uuid.ts'
import { runSteps } from '../../base/concurrency/run-steps.ts'
import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import { ERROR_CODES, errorName } from '../../base/error-codes.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import type { MetadataImage, NewTopic } from '../../kafka/internal-topics/metadata/image.ts'
import { ReopeningMetadataStore } from '../metadata/reopening-metadata-store.ts'
import { isInternalTopic, type Partition } from '../replicas/partition.ts'
import { LANES } from '../scheduling/lanes.ts'
import type { BrokerServices } from '../services.ts'
import type { Alteration } from '../topics/config-manager.ts'
import { newTopic } from '../topics/topic-manager.ts'
import type { TransactionFilter } from '../transactions/listing.ts'
import { liveGroups } from './groups.ts'
import {
  ensureWritable,
  findLeaderReplica,
  partitionIndexesOf,
  type TestTarget,
  waitFor,
} from './test-target.ts'

const UNFINISHED: TransactionFilter = {
  states: ['Ongoing', 'PrepareCommit', 'PrepareAbort', 'PrepareEpochFence'],
  producerIds: [],
  durationMs: -1n,
  idPattern: null,
}

/** Describes the topics of an image so that {@link reset} can create them again. */
export function topicsToRecreate({ topics, topicConfigs }: MetadataImage): NewTopic[] {
  return [...topics.values()]
    .filter(({ name }) => !isInternalTopic(name))
    .map(({ name, partitions }) =>
      newTopic(name, partitions.length, topicConfigs.get(name) ?? new Map()),
    )
}

interface ResetOptions {
  readonly keepTopics: boolean
  /** A topic that is neither emptied nor deleted, such as `_schemas` while the registry runs. */
  readonly untouched: string | undefined
}

/** See `TestFunctions.reset`. */
export async function reset(target: TestTarget, options: ResetOptions): Promise<void> {
  ensureWritable(target, 'reset')
  const initialTopics = target.initialTopics?.filter(({ name }) => name !== options.untouched)
  if (initialTopics === undefined) {
    throw new InvalidArgumentError(
      'reset would delete topics that the directory had before this start',
      {
        hint: 'start on a new or temporary directory',
      },
    )
  }
  const atEachBroker = async (
    work: (broker: BrokerServices) => Steps<string | undefined>,
  ): Promise<void> => {
    for (const broker of target.brokers())
      await waitFor(target, () => runSteps(LANES.background, work(broker)))
  }
  await target.removeFaults()
  await waitFor(target, () => runSteps(LANES.background, restoreConfigs(target, initialTopics)))
  await atEachBroker(abortTransactions)
  const left = await waitFor<string[]>(target, () => restoreTopics(target, initialTopics, options))
  // Records can only be deleted below the high watermark.
  await waitFor(target, target.syncCheck())
  await deleteRecords(target, left)
  await atEachBroker(deleteEmptyGroups)
  await waitFor(target, target.syncCheck())
}

/**
 * Restores the configs of the initial topics. They are changed in place, so that the topics keep
 * their ids and offsets.
 */
function* restoreConfigs(
  target: TestTarget,
  initialTopics: readonly NewTopic[],
): Steps<string | undefined> {
  const alterationsOf = ({ name, configs }: NewTopic): Alteration[] => {
    const resource = { type: 'topic', name } as const
    const present = target.configs.own(resource)
    const changed = [...present.keys(), ...configs.keys()].filter(
      (key) => present.get(key) !== configs.get(key),
    )
    if (changed.length === 0 || !target.image().topics.has(name)) return []
    return [{ resource, changes: new Map(changed.map((key) => [key, configs.get(key)])) }]
  }
  const { errorCode } = yield* target.configs.alter(() => initialTopics.flatMap(alterationsOf))
  if (errorCode === ERROR_CODES.NONE) return undefined
  return `the configs of the topics cannot be restored: ${errorName(errorCode)}`
}

function* abortTransactions({ transactions }: BrokerServices): Steps<string | undefined> {
  const unfinished = yield* transactions.list(UNFINISHED)
  if (typeof unfinished === 'string') return `the transactions cannot be listed: ${unfinished}`
  for (const { transactionalId } of unfinished) transactions.timeOut(transactionalId)
  const [first] = unfinished
  return first && `the transaction of ${inspect(first.transactionalId)} is in ${first.state}`
}

/**
 * Deletes the topics that were added or have another partition count, unless they are kept, and creates the missing ones. It never
 * yields, so that no client can auto-create a topic in between.
 * @returns the topics that have to be emptied, or a sentence if it has to be tried again
 */
function restoreTopics(
  target: TestTarget,
  initialTopics: readonly NewTopic[],
  { keepTopics, untouched }: ResetOptions,
): string[] | string {
  for (const { metadata } of target.brokers()) {
    if (metadata instanceof ReopeningMetadataStore && metadata.isChanging)
      return 'a client is changing the metadata'
  }
  const present = [...target.image().topics.values()].filter(
    ({ name }) => name !== untouched && !isInternalTopic(name),
  )
  const counts = new Map(initialTopics.map(({ name, partitionCount }) => [name, partitionCount]))
  const deleted = keepTopics
    ? []
    : present.filter(({ name, partitions }) => counts.get(name) !== partitions.length)
  warnOfReaders(target, new Set(deleted.map(({ name }) => name)))
  const left = new Set(present.map(({ name }) => name))
  for (const topic of deleted) {
    runToCompletion(target.topics.deleteInSteps(topic, 'at once'))
    left.delete(topic.name)
  }
  const missing = initialTopics.filter(({ name }) => !left.has(name))
  for (const topic of missing) {
    runToCompletion(target.topics.createInSteps({ ...topic, topicId: randomUuid() }, 'at once'))
  }
  return [...left, ...missing.map(({ name }) => name)]
}

/**
 * Warns of groups that read a topic that is about to be deleted. A consumer keeps its position when
 * its topic is deleted, and a new topic of that name begins at offset 0.
 */
function warnOfReaders(target: TestTarget, deleted: ReadonlySet<string>): void {
  for (const { groupId, partitions } of liveGroups(target.brokers())) {
    const read = new Set(partitions.map(({ topic }) => topic).filter((topic) => deleted.has(topic)))
    if (read.size === 0) continue
    process.emitWarning(
      `reset() deletes ${[...read].join(', ')}, which the group ${inspect(groupId)} is reading, so its consumers may skip the next records`,
      {
        code: 'KAFKATS_TOPIC_IN_USE',
        detail:
          'reset({ keepTopics: true }), or POST /reset?keepTopics=true, empties topics instead.',
      },
    )
  }
}

/**
 * Empties topics by moving their log start offsets to their ends, even in compacted topics. They
 * are not recreated, because clients that stay connected fail when a topic's id changes or its
 * offsets go back.
 */
async function deleteRecords(target: TestTarget, topics: readonly string[]): Promise<void> {
  const emptied: Partition[] = []
  for (const name of topics) {
    for (const index of partitionIndexesOf(target, name)) {
      const { broker, partition } = await waitFor(target, () =>
        findLeaderReplica(target, name, index),
      )
      if (partition.log.incrementLogStartOffset(partition.log.highWatermark))
        emptied.push(partition)
      broker.replicas.resetOffsets.add(partition)
    }
  }
  await waitFor(target, () => {
    const late = emptied.find(
      ({ followers, log }) => followers && followers.lowWatermark < log.logStartOffset,
    )
    return late && `a follower still has records of ${late.key}`
  })
  // Without the checkpoint, the records would be back after the next kill.
  await Promise.all(target.brokers().map(({ logs }) => logs.checkpointAsync()))
}

/**
 * Deletes the groups without members. A group with members stays, because kafkajs can hang for its
 * rebalance timeout if it is removed from one.
 */
function* deleteEmptyGroups({ groups }: BrokerServices): Steps<string | undefined> {
  const groupIds = yield* groups.listIds()
  if (typeof groupIds === 'string') return `the groups cannot be listed: ${groupIds}`
  for (const groupId of groupIds) {
    const error = yield* groups.delete(groupId)
    if (error === 'NONE' || error === 'NON_EMPTY_GROUP') continue
    return `the group ${inspect(groupId)} cannot be deleted: ${error}`
  }
  return undefined
}

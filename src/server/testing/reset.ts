import { inspect } from 'node:util'
import { randomUuid } from '../../base/bytes/uuid.ts'
import { runSteps } from '../../base/concurrency/run-steps.ts'
import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import { ERROR_CODES, errorName } from '../../base/error-codes.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import type { MetadataImage, NewTopic } from '../../internal-topics/metadata/image.ts'
import { ReopeningMetadataStore } from '../metadata/reopening-metadata-store.ts'
import { isInternalTopic, type Partition } from '../replicas/partition.ts'
import { LANES } from '../scheduling/lanes.ts'
import type { BrokerServices } from '../services.ts'
import type { Alteration } from '../topics/config-manager.ts'
import { newTopic } from '../topics/topic-manager.ts'
import type { TransactionFilter } from '../transactions/listing.ts'
import {
  ensureWritable,
  findLeader,
  partitionsOf,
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

/** See `TestFunctions.reset`. @param kept a topic that stays as it is */
export async function reset(target: TestTarget, kept?: string): Promise<void> {
  ensureWritable(target, 'reset')
  const initialTopics = target.initialTopics?.filter(({ name }) => name !== kept)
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
  await waitFor(target, () => restoreTopics(target, initialTopics, kept))
  // Records can only be deleted below the high watermark.
  await target.settled()
  await deleteRecords(target, initialTopics)
  await atEachBroker(deleteEmptyGroups)
  await target.settled()
}

/** Configs are changed back in place, so that their topics keep their ids and offsets. */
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
 * Deletes the topics that were added or have another partition count, and creates the missing ones. It never yields, so that no client can
 * auto-create a topic in between.
 * @returns a sentence if it has to be tried again
 */
function restoreTopics(
  target: TestTarget,
  initialTopics: readonly NewTopic[],
  kept: string | undefined,
): string | undefined {
  for (const { metadata } of target.brokers()) {
    if (metadata instanceof ReopeningMetadataStore && metadata.isChanging)
      return 'a client is changing the metadata'
  }
  const { topics } = target.image()
  const wanted = new Map(initialTopics.map((topic) => [topic.name, topic]))
  for (const topic of [...topics.values()]) {
    const isUnchanged = wanted.get(topic.name)?.partitionCount === topic.partitions.length
    if (isUnchanged || topic.name === kept || isInternalTopic(topic.name)) wanted.delete(topic.name)
    else runToCompletion(target.topics.deleteInSteps(topic, 'at once'))
  }
  for (const topic of wanted.values()) {
    runToCompletion(target.topics.createInSteps({ ...topic, topicId: randomUuid() }, 'at once'))
  }
  return undefined
}

/**
 * Moves the log start offsets to the ends, also of compacted topics. New topics would begin at offset 0, but clients that
 * stay connected fail when a topic's id changes or its offsets go back.
 */
async function deleteRecords(target: TestTarget, topics: readonly NewTopic[]): Promise<void> {
  const emptied: Partition[] = []
  for (const { name } of topics) {
    for (const index of partitionsOf(target, name)) {
      const { partition } = await waitFor(target, () => findLeader(target, name, index))
      if (partition.log.incrementLogStartOffset(partition.log.highWatermark))
        emptied.push(partition)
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

/** A group with members stays, because kafkajs can hang for its rebalance timeout if it is removed from one. */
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

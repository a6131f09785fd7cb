import { inspect } from 'node:util'
import { InvalidArgumentError } from '../../base/errors.ts'
import type { MetadataImage, NewTopic } from '../../kafka/internal-topics/metadata/image.ts'
import type { Partition } from '../replicas/partition.ts'
import type { BrokerServices } from '../services.ts'
import type { ConfigManager } from '../topics/config-manager.ts'
import type { TopicManager } from '../topics/topic-manager.ts'
import { waitUntil } from './wait-until.ts'

export const DEFAULT_TIMEOUT_MS = 30_000

/**
 * The common view of a single broker or a test cluster, through which `TestFunctions` and the
 * schema registry reach their brokers.
 */
export interface TestTarget {
  readonly timeoutMs: number
  readonly topics: Pick<TopicManager, 'createInSteps' | 'deleteInSteps'>
  readonly configs: ConfigManager
  /** The topics that the start has created; undefined if the directory had topics before. */
  readonly initialTopics: readonly NewTopic[] | undefined
  image(): MetadataImage
  /**
   * The brokers that run and are not isolated.
   * @throws InvalidArgumentError once the target is closed
   */
  brokers(): readonly BrokerServices[]
  /**
   * Returns a sentence on the metadata that these brokers have yet to apply; undefined if they have
   * applied all of it.
   */
  pendingMetadata(): string | undefined
  /**
   * Returns a check that names a replica which has not caught up with the records that exist at its
   * first call, or returns undefined.
   */
  syncCheck(): () => string | undefined
  /** Removes all hooks, starts or reconnects every broker, and elects the preferred leaders. */
  removeFaults(): Promise<void>
}

/**
 * Polls until the brokers have applied the metadata and `find` has a result.
 * @param find returns a string to say what is still waited for
 */
export async function waitFor<Found extends number | object | undefined>(
  target: TestTarget,
  find: (brokers: readonly BrokerServices[]) => Promise<Found | string> | Found | string,
  timeoutMs = target.timeoutMs,
): Promise<Found> {
  let found: Found | string | undefined
  await waitUntil(async () => {
    const brokers = target.brokers()
    found = target.pendingMetadata() ?? (await find(brokers))
    return typeof found === 'string' ? found : undefined
  }, timeoutMs)
  return found as Found
}

/** A partition at the broker that leads it. */
export interface LeaderReplica {
  readonly broker: BrokerServices
  readonly partition: Partition
}

/** Finds the broker that leads a partition. Returns a sentence, for `waitFor`, if there is none. */
export function findLeaderReplica(
  target: TestTarget,
  topic: string,
  index: number,
): LeaderReplica | string {
  for (const broker of target.brokers()) {
    const partition = broker.replicas.partition(topic, index)
    if (typeof partition !== 'string') return { broker, partition }
  }
  return `${topic}-${index} has no leader`
}

/**
 * Returns the indexes of a topic's partitions.
 * @throws InvalidArgumentError if there is no such topic
 */
export function partitionIndexesOf(target: TestTarget, topic: string): number[] {
  const found = target.image().topics.get(topic)
  if (found !== undefined) return [...found.partitions.keys()]
  throw new InvalidArgumentError(`there is no topic ${inspect(topic)}`, {
    hint: 'the option topics creates topics at the start',
  })
}

/** @throws InvalidArgumentError for a read-only broker */
export function ensureWritable(target: TestTarget, action: string): void {
  if (!target.brokers().some(({ readOnly }) => readOnly)) return
  throw new InvalidArgumentError(`${action} cannot change a read-only broker`)
}

import { listBrokers } from '../summary/brokers.ts'
import type { BrokerSummary } from '../summary/replica-sizes.ts'
import {
  listTopics,
  type ListTopicsOptions,
  type ReplicatedTopic,
  type TopicSummary,
} from '../summary/topics.ts'
import { checkChoice } from './options.ts'
import { type ReadingOptions, withSource } from './source.ts'

export interface TopicsOptions extends ReadingOptions, ListTopicsOptions {
  /**
   * Takes the number of Kafka's own topics that are not listed.
   * @deprecated It stays because the declarations of a release had it.
   */
  readonly onLeftOut?: (count: number) => void
}

/**
 * What each broker holds, by the log directories of a node or a cluster. Kafka's own topics always
 * count.
 */
export function topics(
  path: string | readonly string[],
  options: TopicsOptions & { readonly by: 'broker' },
): Promise<readonly BrokerSummary[]>
/** The topics in the log directories of a node or a cluster. Rejects with InvalidArgumentError for other paths. */
export function topics(
  path: string | readonly string[],
  options?: TopicsOptions,
): Promise<readonly ReplicatedTopic[]>
/** `ReturnType` sees this signature, so a program's own results need no replicated sizes. */
export function topics(
  path: string | readonly string[],
  options?: TopicsOptions,
): Promise<readonly TopicSummary[]>
export async function topics(
  path: string | readonly string[],
  options: TopicsOptions & { readonly by?: 'broker' } = {},
): Promise<readonly TopicSummary[] | readonly BrokerSummary[]> {
  const { onError, by } = options
  const call = { name: 'topics', path, options, onError, onDamage: onError } as const
  checkChoice('by', by, ['broker'])
  if (by === 'broker') {
    return withSource(call, (source, onShownError) =>
      listBrokers(source, { ...options, onError: onShownError }),
    )
  }
  const found = await withSource(call, (source, onShownError) =>
    listTopics(source, { ...options, onError: onShownError }),
  )
  options.onLeftOut?.(found.leftOut)
  return found.topics
}

import { listTopics, type ListTopicsOptions, type TopicSummary } from '../summary/topics.ts'
import { type ReadingOptions, withSource } from './source.ts'

export interface TopicsOptions extends ReadingOptions, ListTopicsOptions {
  /**
   * Takes the number of Kafka's own topics that are not listed.
   * @deprecated It stays because the declarations of a release had it.
   */
  readonly onLeftOut?: (count: number) => void
}

/** The topics in the log directories of a node or a cluster. Rejects with InvalidArgumentError for other paths. */
export async function topics(
  path: string | readonly string[],
  options: TopicsOptions = {},
): Promise<readonly TopicSummary[]> {
  const { onError } = options
  const call = { name: 'topics', path, options, onError, onDamage: onError } as const
  const found = await withSource(call, (source, onShownError) =>
    listTopics(source, { ...options, onError: onShownError }),
  )
  options.onLeftOut?.(found.leftOut)
  return found.topics
}

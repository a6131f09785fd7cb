import { notedNodeAt } from '../locate/nodes.ts'
import { topicsOf, type TopicSummary } from '../summary/topics.ts'
import { passErrors, pathsOf, type SummaryOptions, walkToEnd } from './operation.ts'

export interface TopicsOptions extends SummaryOptions {
  /** List Kafka's own topics too. */
  readonly internal?: boolean | undefined
  /** Do not count records. */
  readonly fast?: boolean | undefined
  /**
   * Takes the number of Kafka's own topics that are not listed.
   * @internal
   */
  readonly onLeftOut?: (count: number) => void
}

/** The topics in the log directories of one node. Rejects with InvalidArgumentError for other paths. */
export async function topics(
  path: string | readonly string[],
  options: TopicsOptions = {},
): Promise<readonly TopicSummary[]> {
  const { internal = false, fast = false, onNote } = options
  const named = notedNodeAt(pathsOf(path), onNote)
  const found = await walkToEnd(topicsOf(named, { count: !fast, internal }), options)
  options.onLeftOut?.(found.leftOut)
  for (const text of found.notes) onNote?.(text)
  passErrors(found.errors, options)
  return found.topics
}

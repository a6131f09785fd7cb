import {
  type GroupSummary,
  listStoredGroups,
  type ListGroupsOptions,
} from '../groups/list-groups.ts'
import { optionsOf } from './options.ts'
import { type ReadingOptions, withSource } from './call-source.ts'

export interface GroupsOptions extends ReadingOptions, ListGroupsOptions {}

/**
 * Lists the consumer groups in the log directories of a node or a cluster, with their lag. Rejects
 * with InvalidArgumentError for other paths.
 */
export async function groups(
  path: string | readonly string[],
  options: GroupsOptions = {},
): Promise<readonly GroupSummary[]> {
  options = optionsOf('groups', options)
  const { onError } = options
  return withSource({ name: 'groups', path, options, onError }, (source) =>
    listStoredGroups(source, options),
  )
}

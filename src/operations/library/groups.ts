import { notedNodeAt } from '../locate/nodes.ts'
import { groupsOf, type GroupSummary } from '../summary/groups.ts'
import { passErrors, pathsOf, type SummaryOptions, walkToEnd } from './operation.ts'

export interface GroupsOptions extends SummaryOptions {
  /** The time at which offsets are judged to have expired, in milliseconds; the present by default. */
  readonly now?: bigint | undefined
}

/** The groups in the log directories of one node, with their lag. Rejects with InvalidArgumentError for other paths. */
export async function groups(
  path: string | readonly string[],
  options: GroupsOptions = {},
): Promise<readonly GroupSummary[]> {
  const { now = BigInt(Date.now()), onNote } = options
  const found = await walkToEnd(groupsOf(notedNodeAt(pathsOf(path), onNote), now), options)
  for (const text of found.notes) onNote?.(text)
  const { unreadable } = found
  if (unreadable > 0) {
    const records = unreadable === 1 ? 'record of a group is' : 'records of groups are'
    onNote?.(`${unreadable} ${records} of a newer Kafka, or not valid`)
  }
  passErrors(found.errors, options)
  return found.groups
}

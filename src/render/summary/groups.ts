/**
 * Renders the results of the `groups` command: the list of consumer groups, one group in detail,
 * and a reset of offsets.
 */
import type { GroupOffset, GroupSummary } from '../../operations/groups/list-groups.ts'
import {
  formatCount,
  formatDuration,
  formatTime,
  plural,
  renderTable,
  textWidth,
} from '../table.ts'
import { wrap } from '../wrap.ts'
import { escapeLine } from '../../base/text/escape.ts'
import type { OffsetReset } from '../../operations/groups/reset-offsets.ts'

interface TextOptions {
  readonly width?: number
  readonly color?: boolean
}

/** Returns a row for each group, and below them notes on unusual committed offsets. */
export function groupsText(groups: readonly GroupSummary[], options: TextOptions = {}): string {
  if (groups.length === 0) return 'No groups.\n'
  const table = renderTable({
    head: ['group', 'type', 'state', 'assignor', 'members', 'offsets', 'lag', 'behind'],
    align: ['left', 'left', 'left', 'left', 'right', 'right', 'right', 'right'],
    rows: groups.map((group) => [
      ...[group.groupId, group.type, group.state, group.assignor ?? ''].map(escapeLine),
      String(group.members.length),
      String(group.offsets.filter(({ problem }) => problem !== 'uncommitted').length),
      group.lag === null ? '' : formatCount(group.lag),
      behindText(group),
    ]),
    omitsEmpty: true,
    ...options,
  })
  const notes = problemsText(groups, textWidth(options.width))
  return `${[table, ...(notes.length === 0 ? [] : [notes.join('\n')])].join('\n\n')}\n`
}

/** One group with its members and offsets. */
export function groupText(group: GroupSummary, options: TextOptions = {}): string {
  const { groupId, type, state, assignor, members, offsets } = group
  const isShare = type === 'Share'
  const by = assignor === null ? '' : `, assigned by ${assignor}`
  const parts = [escapeLine(`${groupId}: ${type}, ${state}${by}`)]
  if (members.length > 0) {
    parts.push(
      renderTable({
        head: ['member', 'client', 'host', 'partitions'],
        names: [0, 3],
        rows: members.map((member) => [
          escapeLine(member.groupInstanceId ?? member.memberId),
          escapeLine(member.clientId),
          member.clientHost,
          member.partitions.join('\n'),
        ]),
        omitsEmpty: true,
        ...options,
      }),
    )
  }
  if (offsets.length === 0) parts.push('No committed offsets.')
  else {
    parts.push(
      renderTable({
        head: [
          'partition',
          ...(isShare ? ['start', 'done'] : ['committed']),
          'log end',
          'lag',
          'behind',
          'at',
        ],
        align: [
          'left',
          'right',
          'right',
          'right',
          'right',
          ...(isShare ? ['right' as const] : []),
          'left',
        ],
        rows: offsets.map((each) => [
          `${each.topic}-${each.partition}`,
          each.offset === -1n ? '' : each.offset.toString(),
          ...(isShare ? [doneText(each)] : []),
          each.logEndOffset?.toString() ?? '',
          each.lag === null ? '' : formatCount(each.lag),
          behindText(each),
          each.commitTimestamp === -1n ? '' : formatTime(each.commitTimestamp),
        ]),
        omitsEmpty: true,
        ...options,
      }),
    )
  }
  const notes = problemsText([group], textWidth(options.width))
  if (notes.length > 0) parts.push(notes.join('\n'))
  return `${parts.join('\n\n')}\n`
}

/** A row for each offset that a reset moves, and whether they were written. */
export function resetText({ offsets, executed }: OffsetReset, options: TextOptions = {}): string {
  if (offsets.length === 0) return 'There are no offsets to reset.\n'
  const table = renderTable({
    head: ['group', 'topic', 'partition', 'committed', 'new offset'],
    names: [0, 1],
    align: ['left', 'left', 'right', 'right', 'right'],
    rows: offsets.map(({ groupId, topic, partition, offsetBefore, offset }) =>
      [groupId, topic, partition, offsetBefore ?? 'none', offset].map(String),
    ),
    ...options,
  })
  const outcome = executed
    ? 'The new offsets are committed.'
    : 'Nothing was changed. --execute commits the new offsets.'
  return `${table}\n\n${outcome}\n`
}

/** Returns the lag in time, or nothing if that is unknown or the group has read all records. */
function behindText({ lagMs = 0n }: Pick<GroupOffset, 'lagMs'>): string {
  return lagMs === 0n ? '' : formatDuration(Number(lagMs))
}

/** Returns the number of records from a share group's start offset on that it has finished with. */
function doneText({ offset, logEndOffset, lag }: GroupOffset): string {
  return logEndOffset === null || lag === null ? '' : (logEndOffset - offset - lag).toString()
}

/**
 * The wording of each problem that a committed offset can have. Each follows words such as "3
 * offsets".
 */
export const PROBLEMS: Readonly<Record<NonNullable<GroupOffset['problem']>, string>> = {
  orphaned: 'of partitions that no longer exist',
  expired: 'past offsets.retention.minutes, by default 7 days: a broker removes them',
  'deleted-records': 'below the log start: the records after them were deleted',
  elsewhere: 'of partitions that are not in this directory: the lag there is not known',
  'only-markers': 'followed by transaction markers alone: no record is left to read',
  'only-aborted':
    'followed by aborted records alone, which consumers of committed records do not get',
  uncommitted: 'not committed yet: what a member has left to read there is not in the lag',
}

export const BEYOND_END =
  'beyond the log end: a consumer is reset or skips new records, unless another replica is longer; --reset-offsets moves the group back'

const MAX_NAMED = 3

/** Whether a transaction is open between the offset and the log end. */
function isBlockedByTransaction({ offset, logEndOffset, lastStableOffset }: GroupOffset): boolean {
  if (logEndOffset === null || lastStableOffset === null) return false
  return offset <= lastStableOffset && lastStableOffset < logEndOffset
}

const BLOCKED_BY_TRANSACTION =
  'at or before an open transaction, which consumers of committed records cannot pass'

/**
 * Returns a line for each kind of problem and group. If many groups have one kind, they share a
 * line that names the first few.
 */
function problemsText(groups: readonly GroupSummary[], width: number): string[] {
  const kinds: readonly (readonly [string, (offset: GroupOffset) => boolean])[] = [
    [BEYOND_END, ({ isBeyondLogEnd }) => isBeyondLogEnd === true],
    [BLOCKED_BY_TRANSACTION, isBlockedByTransaction],
    ...Object.entries(PROBLEMS).map(
      ([problem, text]) => [text, (offset: GroupOffset) => offset.problem === problem] as const,
    ),
  ]
  return kinds.flatMap(([text, has]) => {
    const found = groups
      .map(({ groupId, offsets }) => ({ groupId, offsets: offsets.filter(has) }))
      .filter(({ offsets }) => offsets.length > 0)
    const line = (who: string, count: number, names: readonly string[]): string => {
      const more = names.length > MAX_NAMED ? ', …' : ''
      const what = `${plural(count, 'offset')} ${text}`
      return wrap(`${who}: ${what} (${names.slice(0, MAX_NAMED).join(', ')}${more})`, width)
    }
    if (found.length > MAX_NAMED) {
      const count = found.reduce((sum, { offsets }) => sum + offsets.length, 0)
      const names = found.map(({ groupId }) => groupId)
      return [line(`${found.length} groups`, count, names)]
    }
    return found.map(({ groupId, offsets }) =>
      line(
        groupId,
        offsets.length,
        offsets.map(({ topic, partition }) => `${topic}-${partition}`),
      ),
    )
  })
}

/**
 * Renders the result of the `assign` command, which simulates the rebalances of a consumer group,
 * as a map of partitions for each member.
 */
import type { Assignment } from '../kafka/assignors/assignment.ts'
import type { GroupChange, SimulatedStep } from '../operations/assign/run.ts'
import { plural, renderTable, textWidth } from './table.ts'

const HAS = '#'
const GETS = '+'
const GIVES = '-'
const OTHER = '.'
/** The distance between the partition numbers on the ruler above a map. */
const TICK = 5
/**
 * The maximum width of a member id or topic. A longer one takes several lines, so that the
 * partitions have room.
 */
const WIDEST_NAME = 24
const NARROWEST_MAP = 20
const LINES = new RegExp(`.{1,${WIDEST_NAME}}`, 'gsu')
const HEAD = ['topic', 'member', 'partitions', 'count'] as const

/**
 * Returns a table for each step of the simulation. Each member has a line, in which each partition
 * is one character below its number.
 */
export function assignText(
  steps: readonly SimulatedStep[],
  options: { readonly width: number; readonly color: boolean },
): string {
  const texts = steps.map((step) => {
    const table = renderTable({
      head: HEAD,
      align: ['left', 'left', 'left', 'right'],
      rows: rowsOf(step, options.width),
      ...options,
    })
    return `${titleOf(step)}\n${table}\n`
  })
  const legend = `${HAS} keeps   ${GETS} gets   ${GIVES} gives back   ${OTHER} has not\n`
  return `${texts.join('\n')}\n${legend}`
}

function rowsOf(step: SimulatedStep, width: number): string[][] {
  const fitted = (name: string): string => (width === Infinity ? name : broken(name))
  const members = step.members.map((member) => ({ ...member, memberId: fitted(member.memberId) }))
  const topics = topicsOf(step)
  const ids = step.members.map(({ memberId }) => memberId)
  const nameWidths = [widthOf([HEAD[0], ...topics.keys()]), widthOf([HEAD[1], ...ids])]
  // The map gets the width that the other three columns and their gaps leave, rounded down to whole
  // ticks. A topic with more partitions continues in further rows.
  const room = nameWidths.reduce(
    (rest, name) => rest - 2 - name,
    textWidth(width) - 2 - HEAD[3].length,
  )
  const partitionsPerRow = Math.max(NARROWEST_MAP, room - (room % TICK))
  const rows: string[][] = []
  for (const [topic, count] of topics) {
    for (let from = 0; from < count; from += partitionsPerRow) {
      const to = Math.min(count, from + partitionsPerRow)
      rows.push([from === 0 ? fitted(topic) : '', '', rulerOf(from, to), ''])
      for (const member of members) {
        const number = from === 0 ? String(member.assigned.get(topic)?.length ?? 0) : ''
        rows.push(['', member.memberId, mapOf(member, topic, from, to), number])
      }
    }
  }
  if (topics.size === 1) return rows
  const sums = members.map(({ memberId, assigned }, i) => {
    const number = [...assigned.values()].flat().length
    return [i === 0 ? 'all' : '', memberId, '', String(number)]
  })
  return [...rows, ...sums]
}

/** Breaks a name into lines of at most {@link WIDEST_NAME} characters. */
function broken(name: string): string {
  return (name.match(LINES) ?? []).join('\n')
}

function widthOf(names: readonly string[]): number {
  return Math.min(WIDEST_NAME, Math.max(...names.map(({ length }) => length)))
}

function rulerOf(from: number, to: number): string {
  const ticks = Array.from({ length: Math.ceil((to - from) / TICK) }, (_, i) =>
    String(from + i * TICK).padEnd(TICK),
  )
  return ticks.join('').trimEnd()
}

function mapOf(
  { assigned, gained, lost }: SimulatedStep['members'][number],
  topic: string,
  from: number,
  to: number,
): string {
  return Array.from({ length: to - from }, (_, i) => {
    const has = (assignment: Assignment): boolean =>
      assignment.get(topic)?.includes(from + i) === true
    if (has(gained)) return GETS
    return has(assigned) ? HAS : has(lost) ? GIVES : OTHER
  }).join('')
}

/**
 * Returns the topics of a step, sorted by name, each with its partition count as far as the
 * members' current or lost partitions show it.
 */
function topicsOf({ members }: SimulatedStep): Map<string, number> {
  const topics = new Map<string, number>()
  for (const { assigned, lost } of members) {
    for (const assignment of [assigned, lost]) {
      for (const [topic, partitions] of assignment) {
        topics.set(topic, Math.max(topics.get(topic) ?? 0, ...partitions.map((each) => each + 1)))
      }
    }
  }
  return new Map([...topics].sort(([a], [b]) => (a < b ? -1 : 1)))
}

function titleOf({ change, round, moved, paused }: SimulatedStep): string {
  const what = change === undefined ? 'start' : changeText(change)
  const name = round === 1 ? what : `${what}, round ${round}`
  if (change === undefined) return name
  const moves =
    moved === 0 ? 'no partition moves' : plural(moved, 'partition moves', 'partitions move')
  const pauses = paused === 0 ? '' : `, ${plural(paused, 'is', 'are')} not read meanwhile`
  return `${name}: ${moves}${pauses}`
}

/** Formats a change of the group in the syntax of `--then`. */
export function changeText(change: GroupChange): string {
  if (change.kind === 'partitions') return `${change.topic}:${change.count}`
  return `${change.kind === 'join' ? '+' : '-'}${change.memberId}`
}

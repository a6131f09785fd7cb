import {
  isSameAssignment,
  NOTHING_ASSIGNED,
  type Assignment,
  type GroupAssignment,
  type ServerAssignor,
} from '../../assignors/assignment.ts'
import {
  assignClientRanges,
  assignRoundRobin,
  type ClientAssignor,
} from '../../assignors/client.ts'
import { assignRanges } from '../../assignors/server-range.ts'
import { assignCooperatively, assignSticky } from '../../assignors/sticky.ts'
import { assignUniformly } from '../../assignors/uniform.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { hashMapOrder, javaStringHash } from '../../base/collections/java-order.ts'

/** `classic`: a client assigns. `consumer`: the broker does (KIP-848). */
export type GroupProtocol = 'classic' | 'consumer'

const CLIENT_ASSIGNORS: Readonly<Record<string, ClientAssignor>> = {
  range: assignClientRanges,
  roundrobin: assignRoundRobin,
  sticky: assignSticky,
  'cooperative-sticky': assignCooperatively,
}
const SERVER_ASSIGNORS: Readonly<Record<string, ServerAssignor>> = {
  uniform: assignUniformly,
  range: assignRanges,
}
/** Members keep their partitions while a group rebalances. */
const COOPERATIVE = 'cooperative-sticky'

/** Assignors by protocol, the default first. */
export const ASSIGNOR_NAMES: Readonly<Record<GroupProtocol, readonly string[]>> = {
  classic: Object.keys(CLIENT_ASSIGNORS),
  consumer: Object.keys(SERVER_ASSIGNORS),
}

/** What happens to a group: a member comes or goes, or a topic has so many partitions now. */
export type GroupChange =
  | { readonly kind: 'join' | 'leave'; readonly memberId: string }
  | { readonly kind: 'partitions'; readonly topic: string; readonly count: number }

export interface SimulatedMember {
  readonly memberId: string
  readonly assigned: Assignment
  readonly gained: Assignment
  readonly lost: Assignment
}

/** One rebalance, or with the consumer protocol one round of heartbeats. */
export interface SimulatedStep {
  /** Undefined for the group's first members. */
  readonly change: GroupChange | undefined
  /** Of this change, from 1 on. */
  readonly round: number
  readonly members: readonly SimulatedMember[]
  /** Partitions that go from one member to another, or to nobody. */
  readonly moved: number
  /** Partitions that somebody has read, and nobody reads while this goes on. */
  readonly paused: number
}

export interface Simulation {
  readonly protocol: GroupProtocol
  /** One of {@link ASSIGNOR_NAMES}. */
  readonly assignor: string
  readonly members: readonly string[]
  /** Partitions by topic. */
  readonly topics: ReadonlyMap<string, number>
  readonly changes: readonly GroupChange[]
}

/** What members have, by id. */
type State = ReadonlyMap<string, Assignment>

/**
 * Who gets which partitions of topics that all members subscribe to, and what moves when the group changes.
 * @throws InvalidArgumentError if a member joins that is there, or leaves that is not
 */
export function simulate(simulation: Simulation): SimulatedStep[] {
  const topics = new Map(simulation.topics)
  let state: State = new Map(simulation.members.map((memberId) => [memberId, NOTHING_ASSIGNED]))
  let generation = 0
  const steps: SimulatedStep[] = []
  for (const change of [undefined, ...simulation.changes]) {
    const before = state
    if (change?.kind === 'partitions') topics.set(change.topic, change.count)
    if (change !== undefined) checkChange(change, state)
    if (change?.kind === 'join') state = new Map([...state, [change.memberId, NOTHING_ASSIGNED]])
    if (change?.kind === 'leave') {
      state = new Map([...state].filter(([memberId]) => memberId !== change.memberId))
    }
    const rounds = roundsOf(simulation, state, { topics, generation })
    let last = before
    for (const [i, next] of rounds.entries()) {
      const isEager = simulation.protocol === 'classic' && simulation.assignor !== COOPERATIVE
      steps.push({
        change,
        round: i + 1,
        members: Array.from(next, ([memberId, assigned]) => ({
          memberId,
          assigned,
          gained: without(assigned, last.get(memberId)),
          lost: without(last.get(memberId) ?? NOTHING_ASSIGNED, assigned),
        })),
        moved: movedBetween(last, next),
        paused: isEager ? sizeOf(last) : sizeOf(before) - keptBy(last, next, before),
      })
      last = next
    }
    generation += rounds.length
    state = last
  }
  return steps
}

function checkChange(change: GroupChange, state: State): void {
  if (change.kind === 'partitions') return
  const { kind, memberId } = change
  if (state.has(memberId) === (kind === 'leave')) return
  const why = kind === 'leave' ? 'is not in the group and cannot leave' : 'is in the group already'
  throw new InvalidArgumentError(`${memberId} ${why}`)
}

/** What members have after each rebalance until nothing is left to do; at least one. */
function roundsOf(
  { protocol, assignor }: Simulation,
  state: State,
  group: { readonly topics: ReadonlyMap<string, number>; readonly generation: number },
): State[] {
  if (state.size === 0) return [state]
  if (protocol === 'consumer') return towards(state, serverTargets(assignor, state, group.topics))
  const assign = CLIENT_ASSIGNORS[assignor] ?? assignClientRanges
  const rounds: State[] = []
  for (let last = state; ;) {
    const members = Array.from(last, ([memberId, owned]) => ({
      memberId,
      instanceId: null,
      topics: [...group.topics.keys()],
      owned,
      generation: owned.size === 0 ? -1 : group.generation + rounds.length,
    }))
    const next = inOrderOf(last, assign(members, group.topics))
    rounds.push(next)
    // Who has given partitions back joins again, so that they are assigned.
    const isRevoked = [...last].some(
      ([memberId, owned]) => without(owned, next.get(memberId)).size > 0,
    )
    if (assignor !== COOPERATIVE || !isRevoked) return rounds
    last = next
  }
}

function serverTargets(assignor: string, state: State, topics: ReadonlyMap<string, number>): State {
  const assign = SERVER_ASSIGNORS[assignor] ?? assignUniformly
  const targets = assign({
    members: hashMapOrder([...state.keys()], javaStringHash).map((memberId) => ({
      memberId,
      instanceId: null,
      topics: [...topics.keys()],
      assigned: state.get(memberId) ?? NOTHING_ASSIGNED,
    })),
    isHomogeneous: true,
    partitionCounts: topics,
  })
  return inOrderOf(state, targets)
}

/** In each round members give back what is not theirs any more, and get what nobody has had. */
function towards(state: State, targets: State): State[] {
  const rounds: State[] = []
  for (let last = state; rounds.length === 0 || !isSame(last, targets);) {
    const held = new Set([...last.values()].flatMap(keysOf))
    const next = new Map(
      Array.from(targets, ([memberId, target]) => {
        const own = new Set(keysOf(last.get(memberId) ?? NOTHING_ASSIGNED))
        return [memberId, filtered(target, (key) => own.has(key) || !held.has(key))]
      }),
    )
    rounds.push(next)
    last = next
  }
  return rounds
}

function inOrderOf(state: State, assignment: GroupAssignment): State {
  return new Map(
    Array.from(state.keys(), (memberId) => [
      memberId,
      assignment.get(memberId) ?? NOTHING_ASSIGNED,
    ]),
  )
}

function isSame(a: State, b: State): boolean {
  return [...a].every(([id, assigned]) => isSameAssignment(assigned, b.get(id) ?? NOTHING_ASSIGNED))
}

function keysOf(assignment: Assignment): string[] {
  return [...assignment].flatMap(([topic, all]) => all.map((partition) => `${topic}-${partition}`))
}

function filtered(assignment: Assignment, isWanted: (key: string) => boolean): Assignment {
  const topics = Array.from(assignment, ([topic, partitions]): [string, number[]] => [
    topic,
    partitions.filter((partition) => isWanted(`${topic}-${partition}`)).sort((a, b) => a - b),
  ])
  return new Map(topics.filter(([, partitions]) => partitions.length > 0))
}

function without(assignment: Assignment, other: Assignment = NOTHING_ASSIGNED): Assignment {
  const known = new Set(keysOf(other))
  return filtered(assignment, (key) => !known.has(key))
}

function sizeOf(state: State): number {
  return [...state.values()].flatMap(keysOf).length
}

/** Of the partitions of a state those that stay with their member from one round to the next. */
function keptBy(last: State, next: State, counted: State = last): number {
  const all = new Set([...counted.values()].flatMap(keysOf))
  let kept = 0
  for (const [memberId, assigned] of last) {
    const own = new Set(keysOf(next.get(memberId) ?? NOTHING_ASSIGNED))
    kept += keysOf(assigned).filter((key) => own.has(key) && all.has(key)).length
  }
  return kept
}

function movedBetween(before: State, after: State): number {
  return sizeOf(before) - keptBy(before, after)
}

/**
 * Simulates the rebalances of a consumer group for the `assign` command, with the real assignors
 * and without a cluster.
 */
import {
  isSameAssignment,
  NOTHING_ASSIGNED,
  type Assignment,
  type GroupAssignment,
  type ServerAssignor,
} from '../../kafka/assignors/assignment.ts'
import {
  assignClientRanges,
  assignRoundRobin,
  type ClientAssignor,
} from '../../kafka/assignors/client.ts'
import { assignRanges } from '../../kafka/assignors/server-range.ts'
import { assignCooperatively, assignSticky } from '../../kafka/assignors/sticky.ts'
import { assignUniformly } from '../../kafka/assignors/uniform.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { hashMapOrder, javaStringHash } from '../../base/collections/java-order.ts'

/**
 * The rebalance protocol. With `classic` a client assigns the partitions, and with `consumer` the
 * broker does (KIP-848).
 */
export type RebalanceProtocol = 'classic' | 'consumer'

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
/** The only classic assignor whose members keep their partitions while the group rebalances. */
const COOPERATIVE = 'cooperative-sticky'

/** The names of each protocol's assignors, the default first. */
export const ASSIGNOR_NAMES: Readonly<Record<RebalanceProtocol, readonly string[]>> = {
  classic: Object.keys(CLIENT_ASSIGNORS),
  consumer: Object.keys(SERVER_ASSIGNORS),
}

/**
 * An event that causes a rebalance: a member joins or leaves, or a topic's number of partitions
 * becomes `count`.
 */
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
  /** The change that caused the step, or undefined for the group's first assignment. */
  readonly change: GroupChange | undefined
  /** The number of the round within this change, from 1 on. */
  readonly round: number
  readonly members: readonly SimulatedMember[]
  /** The number of partitions that go from one member to another, or to none. */
  readonly moved: number
  /**
   * The number of partitions that a member was reading, and that no member reads during this step.
   */
  readonly paused: number
}

export interface Simulation {
  readonly protocol: RebalanceProtocol
  /** One of {@link ASSIGNOR_NAMES}. */
  readonly assignor: string
  readonly members: readonly string[]
  /** The number of partitions of each topic. */
  readonly topics: ReadonlyMap<string, number>
  readonly changes: readonly GroupChange[]
}

/** The partitions of each member, by member id. */
type MemberAssignments = ReadonlyMap<string, Assignment>

/**
 * Returns the assignments of a group whose members all subscribe to all topics, at first and after
 * each change.
 * @throws InvalidArgumentError if a member joins that is in the group already, or leaves that is
 * not
 */
export function simulate(simulation: Simulation): SimulatedStep[] {
  const topics = new Map(simulation.topics)
  let state: MemberAssignments = new Map(
    simulation.members.map((memberId) => [memberId, NOTHING_ASSIGNED]),
  )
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
        // In an eager rebalance all members stop reading. Otherwise a partition pauses only if it
        // was assigned before the change and does not stay with its member in this round.
        paused: isEager ? sizeOf(last) : sizeOf(before) - countKept(last, next, before),
      })
      last = next
    }
    generation += rounds.length
    state = last
  }
  return steps
}

function checkChange(change: GroupChange, state: MemberAssignments): void {
  if (change.kind === 'partitions') return
  const { kind, memberId } = change
  if (state.has(memberId) === (kind === 'leave')) return
  const why = kind === 'leave' ? 'is not in the group and cannot leave' : 'is in the group already'
  throw new InvalidArgumentError(`${memberId} ${why}`)
}

/**
 * Returns the assignments after each round of a rebalance, until the group is stable. There is at
 * least one round.
 */
function roundsOf(
  { protocol, assignor }: Simulation,
  state: MemberAssignments,
  group: { readonly topics: ReadonlyMap<string, number>; readonly generation: number },
): MemberAssignments[] {
  if (state.size === 0) return [state]
  if (protocol === 'consumer') return reconcile(state, serverTargets(assignor, state, group.topics))
  const assign = CLIENT_ASSIGNORS[assignor] ?? assignClientRanges
  const rounds: MemberAssignments[] = []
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
    // A member that has given up partitions joins again, so that a further round assigns them.
    const isRevoked = [...last].some(
      ([memberId, owned]) => without(owned, next.get(memberId)).size > 0,
    )
    if (assignor !== COOPERATIVE || !isRevoked) return rounds
    last = next
  }
}

function serverTargets(
  assignor: string,
  state: MemberAssignments,
  topics: ReadonlyMap<string, number>,
): MemberAssignments {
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

/**
 * Returns the rounds in which members reach their target assignments. In each round a member gives
 * up what is not in its target, and gets those partitions of its target that no member had in the
 * previous round.
 */
function reconcile(state: MemberAssignments, targets: MemberAssignments): MemberAssignments[] {
  const rounds: MemberAssignments[] = []
  for (let last = state; rounds.length === 0 || !isSame(last, targets);) {
    const owned = new Set([...last.values()].flatMap(keysOf))
    const next = new Map(
      Array.from(targets, ([memberId, target]) => {
        const own = new Set(keysOf(last.get(memberId) ?? NOTHING_ASSIGNED))
        return [memberId, filtered(target, (key) => own.has(key) || !owned.has(key))]
      }),
    )
    rounds.push(next)
    last = next
  }
  return rounds
}

function inOrderOf(state: MemberAssignments, assignment: GroupAssignment): MemberAssignments {
  return new Map(
    Array.from(state.keys(), (memberId) => [
      memberId,
      assignment.get(memberId) ?? NOTHING_ASSIGNED,
    ]),
  )
}

function isSame(a: MemberAssignments, b: MemberAssignments): boolean {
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

function sizeOf(state: MemberAssignments): number {
  return [...state.values()].flatMap(keysOf).length
}

/**
 * Counts the partitions that stay with their member from `last` to `next`. Only partitions that are
 * assigned in `counted` count.
 */
function countKept(
  last: MemberAssignments,
  next: MemberAssignments,
  counted: MemberAssignments = last,
): number {
  const all = new Set([...counted.values()].flatMap(keysOf))
  let kept = 0
  for (const [memberId, assigned] of last) {
    const own = new Set(keysOf(next.get(memberId) ?? NOTHING_ASSIGNED))
    kept += keysOf(assigned).filter((key) => own.has(key) && all.has(key)).length
  }
  return kept
}

function movedBetween(before: MemberAssignments, after: MemberAssignments): number {
  return sizeOf(before) - countKept(before, after)
}

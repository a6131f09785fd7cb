import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import type { Assignment } from '../../../src/kafka/assignors/assignment.ts'
import { GroupRefusal } from '../../../src/server/groups/consumer/refusal.ts'
import { GroupHarness } from '../../support/server/group-harness.ts'

/**
 * Members that come, go, fall silent and lose answers, over a coordinator that is restarted now and then: no partition is ever
 * with two members, and when all have been heard of often enough, each partition is with one. SEED=n repeats a run.
 */
const seed = Number(process.env['SEED'] ?? Date.now() % 2 ** 31)
const IDS = ['a', 'b', 'c', 'd']
const TOPICS = ['orders', 'pay']
const PARTITIONS = 5
const GROUP = 'g'
const NO_PARTITIONS: Assignment = new Map()

type Step =
  | { readonly kind: 'beat' | 'leave' | 'lost answer'; readonly id: string }
  | { readonly kind: 'subscribe'; readonly id: string; readonly topics: readonly string[] }
  | { readonly kind: 'restart' }
  | { readonly kind: 'wait'; readonly ms: number }

const id = fc.constantFrom(...IDS)
const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 8, arbitrary: fc.record({ kind: fc.constant('beat' as const), id }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('leave' as const), id }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('lost answer' as const), id }) },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant('subscribe' as const),
      id,
      topics: fc.subarray(TOPICS),
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('restart' as const) }) },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant('wait' as const),
      ms: fc.integer({ max: 30_000, min: 1 }),
    }),
  },
)

/** A client as KIP-848 describes it: it gives back at once what it is not assigned any more. */
class Client {
  readonly id: string
  readonly #each: GroupHarness
  epoch = 0
  owned = NO_PARTITIONS
  topics: readonly string[] = TOPICS

  constructor(memberId: string, each: GroupHarness) {
    this.id = memberId
    this.#each = each
  }

  beat(isAnswered = true): void {
    try {
      const answer = this.#each.heartbeat(GROUP, this.id, this.epoch, {
        rebalanceTimeoutMs: 20_000,
        subscribedTopicNames: this.topics,
        topicPartitions:
          this.epoch === 0
            ? []
            : Array.from(this.owned, ([topicId, partitions]) => ({ topicId, partitions })),
      })
      if (!isAnswered) return
      this.epoch = answer.memberEpoch
      if (answer.assignment !== null) this.owned = answer.assignment
    } catch (error) {
      if (!(error instanceof GroupRefusal)) throw error
      // Fenced or unknown: it gives up everything and joins again.
      this.epoch = 0
      this.owned = NO_PARTITIONS
    }
  }

  leave(): void {
    if (this.epoch > 0) {
      try {
        this.#each.heartbeat(GROUP, this.id, -1)
      } catch (error) {
        if (!(error instanceof GroupRefusal)) throw error
      }
    }
    this.epoch = 0
    this.owned = NO_PARTITIONS
  }
}

/** What the coordinator has assigned, and whether somebody has it twice. */
function assigned(each: GroupHarness): string[] {
  const group = each.coordinator.describeConsumerGroup(GROUP)
  if (typeof group !== 'object') return []
  return group.members.flatMap((member) =>
    [...member.assigned].flatMap(([topic, all]) => all.map((partition) => `${topic}-${partition}`)),
  )
}

/** What clients believe to have, and the coordinator might give to others. */
function strangers(each: GroupHarness, clients: ReadonlyMap<string, Client>): string[] {
  const group = each.coordinator.describeConsumerGroup(GROUP)
  if (typeof group !== 'object') return []
  return group.members.flatMap(({ memberId, assigned: known, revoking }) => {
    const isKnown = (topic: string, partition: number): boolean =>
      [known, revoking].some((assignment) => assignment.get(topic)?.includes(partition) === true)
    return [...(clients.get(memberId)?.owned ?? [])].flatMap(([topic, all]) =>
      all
        .filter((partition) => !isKnown(topic, partition))
        .map((partition) => `${memberId}: ${topic}-${partition}`),
    )
  })
}

it('no partition is with two members, and in the end each is with one', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const each = new GroupHarness({ config: { 'offsets.topic.num.partitions': '1' } })
      const ids = ['9-rl2SEXSMeTRjV21EWK4Q', 'eM6qsVBdQ8OhtqVGLrKygA']
      TOPICS.forEach((name, i) => each.createTopic(name, ids[i] ?? '', PARTITIONS))
      const clients = new Map(IDS.map((name) => [name, new Client(name, each)]))
      try {
        for (const next of steps) {
          run(next, each, clients)
          const all = assigned(each)
          expect(new Set(all).size).toBe(all.length)
          expect(strangers(each, clients)).toEqual([])
        }
        const present = [...clients.values()].filter(({ epoch }) => epoch > 0)
        for (let round = 0; round < 8; round++) for (const client of present) client.beat()
        const wanted = new Set(present.flatMap(({ topics }) => topics))
        // Who has fallen silent keeps its partitions until its session is over.
        each.clock.advance(1)
        const members = each.coordinator.describeConsumerGroup(GROUP)
        const count = typeof members === 'object' ? members.members.length : 0
        if (count === present.length) expect(assigned(each).length).toBe(wanted.size * PARTITIONS)
        expect(each.failures).toEqual([])
      } finally {
        each.close()
      }
    }),
    { seed, numRuns: 8 },
  )
})

function run(step: Step, each: GroupHarness, clients: ReadonlyMap<string, Client>): void {
  if (step.kind === 'restart') return each.restart()
  if (step.kind === 'wait') return each.clock.advance(step.ms)
  const client = clients.get(step.id)
  if (step.kind === 'leave') client?.leave()
  else if (step.kind === 'subscribe' && client !== undefined) client.topics = step.topics
  else client?.beat(step.kind === 'beat')
}

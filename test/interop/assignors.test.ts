import { afterAll, beforeAll, expect, it } from 'vitest'
import type { Assignment, GroupAssignment } from '../../src/kafka/assignors/assignment.ts'
import {
  assignClientRanges,
  assignRoundRobin,
  type ClientAssignor,
  type ClientMember,
} from '../../src/kafka/assignors/client.ts'
import { assignCooperatively, assignSticky } from '../../src/kafka/assignors/sticky.ts'
import { KafkaOracle } from '../support/kafka/oracle.ts'
import { seededRandom } from '../support/fault-file-system.ts'

/** The assignors of Java's consumers over random groups that members come to, leave and change. SEED=n repeats a run. */
const ASSIGNORS: Readonly<Record<string, ClientAssignor>> = {
  range: assignClientRanges,
  roundrobin: assignRoundRobin,
  sticky: assignSticky,
  'cooperative-sticky': assignCooperatively,
}
const GROUPS = 25
const STEPS = 6
const seed = Number(process.env['SEED'] ?? Date.now() % 2 ** 31)

let java: KafkaOracle
beforeAll(async () => {
  java = await KafkaOracle.start('ClientAssignors')
}, 180_000)
afterAll(() => java.close())

function flat(assignment: Assignment): string[] {
  return [...assignment]
    .flatMap(([topic, partitions]) => partitions.map((partition) => `${topic}-${partition}`))
    .sort()
}

const plain = (assignment: GroupAssignment): Record<string, string[]> =>
  Object.fromEntries(Array.from(assignment, ([id, each]) => [id, flat(each)]))

it.each(Object.entries(ASSIGNORS))('%s', async (assignor, assign) => {
  const random = seededRandom(seed)
  const below = (end: number): number => Math.floor(random() * end)
  let compared = 0
  for (let group = 0; group < GROUPS; group++) {
    const topics = new Map(
      Array.from({ length: 1 + below(4) }, (_, i) => [`t${i}`, 1 + below(9)] as const),
    )
    const isEven = below(2) === 0
    const some = (): string[] =>
      isEven ? [...topics.keys()] : [...topics.keys()].filter(() => below(3) > 0)
    let members: ClientMember[] = []
    for (let step = 0; step < STEPS; step++) {
      if (members.length > 1 && below(3) === 0) members.splice(below(members.length), 1)
      for (let fresh = members.length === 0 ? 1 + below(5) : below(3); fresh > 0; fresh--) {
        const memberId = `m-${below(1_000_000)}`
        const instanceId = below(4) === 0 ? `i-${below(1_000_000)}` : null
        members.push({ memberId, instanceId, topics: some(), owned: new Map(), generation: -1 })
      }
      const subscribed = new Set(members.flatMap((member) => member.topics))
      const answer = await java.call({
        cmd: 'assign',
        assignor,
        // A consumer asks for the topics that somebody subscribes to.
        topics: Object.fromEntries([...topics].filter(([name]) => subscribed.has(name))),
        members: members.map(({ memberId, instanceId, owned, ...rest }) => ({
          ...rest,
          id: memberId,
          instance: instanceId,
          owned: [...owned].flatMap(([topic, numbers]) => numbers.map((each) => [topic, each])),
        })),
      })
      const seen = assign(members, topics)
      // Java's sticky assignors fail on some groups in which a previous owner can have nothing else.
      if (answer.error !== 'NullPointerException') compared++
      const expected = answer.error === 'NullPointerException' ? plain(seen) : answer['assignment']
      expect(plain(seen), `SEED=${seed}, group ${group}, step ${step}`).toEqual(expected)
      members = members.map((member) =>
        // Some have missed the last assignment.
        below(8) === 0
          ? member
          : { ...member, owned: seen.get(member.memberId) ?? new Map(), generation: step },
      )
    }
  }
  expect(compared).toBeGreaterThan(GROUPS * STEPS * 0.95)
})

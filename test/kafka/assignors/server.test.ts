import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { expect, it } from 'vitest'
import type { Assignment, ServerAssignor } from '../../../src/kafka/assignors/assignment.ts'
import { assignRanges } from '../../../src/kafka/assignors/server-range.ts'
import { assignUniformly } from '../../../src/kafka/assignors/uniform.ts'
import {
  hashMapOrder,
  hashSetOrder,
  javaStringHash,
  TimelineMap,
} from '../../../src/base/collections/java-order.ts'
import { FIXTURES } from '../../support/fixtures.ts'

/**
 * Groups that grew and shrank at random, and what Kafka's assignors gave their members: fixtures/coordinators. Members
 * are in the order in which Kafka saw them.
 */
interface Step {
  readonly change: 'join' | 'leave' | 'subscription' | 'partitions'
  readonly member: string
  readonly topics: Readonly<Record<string, { readonly id: string; readonly partitions: number }>>
  readonly subscriptionType: 'HOMOGENEOUS' | 'HETEROGENEOUS'
  readonly members: readonly {
    readonly id: string
    readonly instanceId?: string
    readonly topics: readonly string[]
    readonly before: Readonly<Record<string, readonly number[]>>
  }[]
  readonly after: Readonly<Record<string, Readonly<Record<string, readonly number[]>>>>
}

const groups = JSON.parse(
  gunzipSync(readFileSync(join(FIXTURES, 'coordinators', 'assignors.json.gz'))).toString(),
) as readonly { readonly assignor: 'uniform' | 'range'; readonly steps: readonly Step[] }[]

const ASSIGNORS: Readonly<Record<string, ServerAssignor>> = {
  uniform: assignUniformly,
  range: assignRanges,
}

function plain(assignment: Assignment | undefined): Record<string, number[]> {
  return Object.fromEntries(
    Array.from(assignment ?? [], ([topic, partitions]) => [
      topic,
      [...partitions].sort((a, b) => a - b),
    ]),
  )
}

it('members get what Kafka gives them, in 387 steps', () => {
  let compared = 0
  for (const [i, { assignor, steps }] of groups.entries()) {
    const members = new TimelineMap<true>()
    for (const [j, step] of steps.entries()) {
      const idOf = (name: string): string => step.topics[name]?.id ?? ''
      if (step.change === 'leave') members.delete(step.member)
      const isUpdated = step.change === 'join' || step.change === 'subscription'
      const keys = new Set([...members.keys(), ...(isUpdated ? [step.member] : [])])
      const order = hashMapOrder([...keys], javaStringHash)
      expect(order, `group ${i}, step ${j}`).toEqual(step.members.map(({ id }) => id))
      if (step.change === 'join') members.set(step.member, true)
      const assigned = ASSIGNORS[assignor]?.({
        members: step.members.map((member) => ({
          memberId: member.id,
          instanceId: member.instanceId ?? null,
          topics: hashSetOrder(member.topics, javaStringHash).map(idOf),
          assigned: new Map(Object.entries(member.before)),
        })),
        isHomogeneous: step.subscriptionType === 'HOMOGENEOUS',
        partitionCounts: new Map(
          Object.values(step.topics).map(({ id, partitions }) => [id, partitions]),
        ),
      })
      const after = Object.fromEntries(step.members.map(({ id }) => [id, plain(assigned?.get(id))]))
      expect(after, `group ${i}, step ${j}`).toEqual(step.after)
      compared++
    }
  }
  expect(compared).toBe(387)
})

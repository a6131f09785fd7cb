import { CONSUMER_PROTOCOL_ASSIGNMENT } from '../../../src/kafka/protocol/messages/consumer-protocol-assignment.ts'
import { ProtocolWriter } from '../../../src/kafka/protocol/writer.ts'
import type { GroupHarness } from './group-harness.ts'

/** What the harness's classic members subscribe to. */
export const TOPIC = 'orde'
/** For the first heartbeat of a member. */
export const JOINING = {
  rebalanceTimeoutMs: 1000,
  subscribedTopicNames: [TOPIC],
  topicPartitions: [],
}

/** Makes `g` a stable classic group of two members with these partitions. @returns their ids */
export function classicPair(
  groups: GroupHarness,
  shares: readonly (readonly number[])[],
): string[] {
  const memberId = groups.stable('g')
  groups.join('g')
  const { members = [], generation = 0 } = groups.join('g', { memberId }) ?? {}
  const ids = members.map((each) => each.memberId)
  const assignments = new Map(ids.map((id, i) => [id, assignmentOf(shares[i] ?? [])]))
  const unnamed = { groupInstanceId: null, protocolType: null, protocolName: null }
  groups.coordinator.sync('g', { ...unnamed, memberId, generation, assignments }, () => undefined)
  return ids
}

export function assignmentOf(partitions: readonly number[]): Buffer {
  const writer = new ProtocolWriter().int16(0)
  const assignedPartitions = [{ topic: TOPIC, partitions }]
  CONSUMER_PROTOCOL_ASSIGNMENT.write(writer, { assignedPartitions, userData: null }, 0)
  return Buffer.from(writer.view())
}

import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  CONSUMER_GROUP_HEARTBEAT_REQUEST,
  type ConsumerGroupHeartbeatRequest,
} from '../../src/kafka/protocol/messages/consumer-group-heartbeat-request.ts'
import {
  CONSUMER_GROUP_HEARTBEAT_RESPONSE,
  type ConsumerGroupHeartbeatResponse,
} from '../../src/kafka/protocol/messages/consumer-group-heartbeat-response.ts'
import { call, findCoordinator, tryConnect, type Endpoint } from './probe.ts'

const HEARTBEAT = {
  request: CONSUMER_GROUP_HEARTBEAT_REQUEST,
  response: CONSUMER_GROUP_HEARTBEAT_RESPONSE,
}
const HEARTBEAT_VERSION = 0
const JOINS = 0
const LEAVES = -1
const REBALANCE_TIMEOUT_MS = 60_000
const BETWEEN_MS = 1000
const JOINED_WITHIN_MS = 300_000

type Assigned = NonNullable<ConsumerGroupHeartbeatRequest['topicPartitions']>

/** It reads nothing; it takes and gives back partitions as the coordinator says. */
class Member {
  readonly #socket: Socket
  readonly #groupId: string
  readonly #memberId: string
  #epoch = JOINS
  #assigned: Assigned = []

  constructor(socket: Socket, groupId: string, memberId: string) {
    this.#socket = socket
    this.#groupId = groupId
    this.#memberId = memberId
  }

  get partitions(): number {
    return this.#assigned.reduce((sum, { partitions }) => sum + partitions.length, 0)
  }

  /** @param topic only the first heartbeat names it */
  async heartbeat(topic?: string): Promise<void> {
    const { errorCode, memberEpoch, assignment } = await this.#send({
      memberEpoch: this.#epoch,
      rebalanceTimeoutMs: topic === undefined ? -1 : REBALANCE_TIMEOUT_MS,
      subscribedTopicNames: topic === undefined ? null : [topic],
      topicPartitions: this.#assigned,
    })
    if (errorCode !== 0) throw new Error(`a heartbeat was refused: error ${errorCode}`)
    this.#epoch = memberEpoch
    if (assignment) this.#assigned = assignment.topicPartitions
  }

  async leave(): Promise<void> {
    await this.#send({ memberEpoch: LEAVES })
    this.#socket.destroy()
  }

  #send(value: Partial<ConsumerGroupHeartbeatRequest>): Promise<ConsumerGroupHeartbeatResponse> {
    return call(this.#socket, HEARTBEAT, HEARTBEAT_VERSION, {
      groupId: this.#groupId,
      memberId: this.#memberId,
      memberEpoch: this.#epoch,
      instanceId: null,
      rackId: null,
      rebalanceTimeoutMs: -1,
      subscribedTopicNames: null,
      subscribedTopicRegex: null,
      serverAssignor: null,
      topicPartitions: null,
      ...value,
    })
  }
}

/** A group of the consumer protocol (KIP-848) whose members send a heartbeat a second, each on a connection of its own. */
export class HeartbeatGroup {
  readonly #members: readonly Member[]

  private constructor(members: readonly Member[]) {
    this.#members = members
  }

  /** All members join at once. Resolves when each has its share of the partitions, which they divide evenly. */
  static async join(
    broker: Endpoint,
    groupId: string,
    { topic, partitions, members }: { topic: string; partitions: number; members: number },
  ): Promise<HeartbeatGroup> {
    await findCoordinator(broker, groupId)
    const group = new HeartbeatGroup(
      await Promise.all(
        Array.from({ length: members }, async (_, i) => {
          const socket = await tryConnect(broker)
          if (socket === undefined) throw new Error(`nobody listens at port ${broker.port}`)
          return new Member(socket, groupId, `member-${i}`)
        }),
      ),
    )
    const until = performance.now() + JOINED_WITHIN_MS
    await group.#all((member) => member.heartbeat(topic))
    while (group.#members.some((member) => member.partitions !== partitions / members)) {
      if (performance.now() > until) throw new Error('the group did not divide its partitions')
      await group.heartbeats(1)
    }
    return group
  }

  /** @returns how long each took, in ms */
  async heartbeats(times: number): Promise<number[]> {
    const taken: number[] = []
    await this.#all(async (member, i) => {
      await sleep((i / this.#members.length) * BETWEEN_MS)
      for (let time = 0; time < times; time++) {
        const from = performance.now()
        await member.heartbeat()
        const ms = performance.now() - from
        taken.push(ms)
        await sleep(Math.max(0, BETWEEN_MS - ms))
      }
    })
    return taken
  }

  leave(): Promise<unknown> {
    return this.#all((member) => member.leave())
  }

  #all(task: (member: Member, i: number) => Promise<unknown>): Promise<unknown> {
    return Promise.all(this.#members.map(task))
  }
}

/** A broker with a manual clock, and the requests with which tests of share groups drive it. */
import { errorName, type ErrorName } from '../../../src/base/error-codes.ts'
import type { GroupRecord } from '../../../src/kafka/protocol/messages/group-records.ts'
import { GroupLog } from '../../../src/server/groups/log.ts'
import type { Broker, BrokerOptions } from '../../../src/server/index.ts'
import { temporaryDir } from '../dirs/temporary.ts'
import { ManualClock } from '../manual-clock.ts'
import { callJson, type JsonObject } from '../protocol/json-requests.ts'
import type { RawClient } from './raw-client.ts'
import { connected, served } from './served.ts'
import { ShareClient } from './share-client.ts'

const FEW_PARTITIONS = {
  'offsets.topic.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
}

export const errorIn = ({ errorCode }: { readonly errorCode?: unknown }): ErrorName =>
  errorName(Number(errorCode))

/** The broker has the topic `jobs` with two partitions, and the group is `g`. */
export class ShareBroker {
  readonly clock = new ManualClock()
  broker!: Broker
  client!: RawClient
  readonly #options: Partial<BrokerOptions>

  private constructor(options: Partial<BrokerOptions>) {
    const brokerConfig = { ...FEW_PARTITIONS, ...options.brokerConfig }
    this.#options = { dir: temporaryDir(), clock: this.clock, ...options, brokerConfig }
  }

  static async start(options: Partial<BrokerOptions> = {}): Promise<ShareBroker> {
    const started = new ShareBroker(options)
    await started.#open({ topics: { jobs: { partitions: 2 } } })
    await started.call('FindCoordinator', 4, { keyType: 0, coordinatorKeys: ['g'] })
    return started
  }

  async #open(options: Partial<BrokerOptions>): Promise<void> {
    this.broker = await served({ ...options, ...this.#options })
    this.client = await connected(this.broker)
  }

  async restart(options: Partial<BrokerOptions> = {}): Promise<void> {
    await this.broker.close()
    await this.#open(options)
  }

  call(api: string, version: number, body: JsonObject): Promise<JsonObject> {
    return callJson(this.client, api, version, body)
  }

  topicId(name = 'jobs'): string {
    return this.broker.services.metadata.image.topics.get(name)?.topicId ?? ''
  }

  async member(memberId: string, groupId = 'g'): Promise<ShareClient> {
    return new ShareClient(await connected(this.broker), groupId, memberId)
  }

  async joined(memberId: string, subscribedTopicNames = ['jobs']): Promise<ShareClient> {
    const member = await this.member(memberId)
    const error = errorIn(await member.heartbeat({ subscribedTopicNames }))
    if (error !== 'NONE') throw new Error(`${memberId} cannot join: ${error}`)
    return member
  }

  async describe(groupId = 'g'): Promise<JsonObject> {
    const request = { groupIds: [groupId], includeAuthorizedOperations: false }
    return firstOf(await this.call('ShareGroupDescribe', 1, request), 'groups')
  }

  /** Returns `[topic, partition, start offset, lag]` for each partition that has state. */
  async offsets(): Promise<unknown[][]> {
    const request = { groups: [{ groupId: 'g', topics: null }] }
    const group = firstOf(await this.call('DescribeShareGroupOffsets', 1, request), 'groups')
    return (group['topics'] as JsonObject[]).flatMap(({ topicName, partitions }) =>
      (partitions as JsonObject[]).map(({ partitionIndex, startOffset, lag }) => [
        ...[topicName, partitionIndex, startOffset, lag],
      ]),
    )
  }

  /** Sets the start offsets of `jobs`, from partition 0 on. */
  alter(startOffsets: readonly number[], topicName = 'jobs'): Promise<JsonObject> {
    const partitions = startOffsets.map((startOffset, partitionIndex) => ({
      partitionIndex,
      startOffset,
    }))
    const request = { groupId: 'g', topics: [{ topicName, partitions }] }
    return this.call('AlterShareGroupOffsets', 0, request)
  }

  async deleteGroup(): Promise<ErrorName> {
    return errorIn(firstOf(await this.call('DeleteGroups', 2, { groupsNames: ['g'] }), 'results'))
  }

  /** The log of `__consumer_offsets`, beside the coordinator's own. */
  get groupLog(): GroupLog {
    const { config, metadata, replicas } = this.broker.services
    const image = (): typeof metadata.image => metadata.image
    return new GroupLog({ config, replicas, image, clock: this.clock, readOnly: false })
  }

  groupRecords(): GroupRecord[] {
    const records: GroupRecord[] = []
    const reader = this.groupLog.reader(
      0,
      (event) => void (event.kind === 'record' && records.push(event.record)),
      (error) => {
        throw error
      },
    )
    reader.read(Infinity)
    return records
  }
}

export function firstOf(response: JsonObject, field: string): JsonObject {
  return (response[field] as JsonObject[])[0] ?? {}
}

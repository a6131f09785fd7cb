/**
 * Runs a conversation with a share group, written as lines of text, on kafkats or on Kafka. Each conversation has its own group
 * and topics. `t1` is partition 1 of the topic `t`, and the members have names of one letter.
 *
 *   topic t 2 [CONFIG=VALUE…]        creates a topic; also `grow t 3`, `drop t`, and `use t` for one that exists
 *   config [CONFIG=VALUE…]           sets configs of the group
 *   produce t0 3 2 [txn=x] [age=MS]  appends a batch of 3 records and one of 2; `commit x` and `abort x` end the transaction
 *   trim t0 4                        DeleteRecords
 *   deny group|t OPERATION           allows everybody everything but this
 *   wait MS
 *   describe, list, delete           ShareGroupDescribe, ListGroups and DeleteGroups
 *   offsets [t0…], lag t0            DescribeShareGroupOffsets; also `alter t0=4` and `forget t`
 *   a join t…                        heartbeats until the member has partitions of each topic; `a beat` sends one heartbeat
 *   a fetch [t0…] [FIELD=VALUE…]     ShareFetch, and `a ack` ShareAcknowledge
 *   a disconnect
 *
 * `t0:0-2=A,3-4=RX` acknowledges two batches, with the types Gap, Accept, Release, X for reject, and N for renew.
 * The answer `t0 3-4#2 in 0-4,5-9` says that the offsets 3 and 4 are delivered for the second time, and which batches were sent.
 */
import { errorName } from '../../../src/base/error-codes.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { PRODUCE } from './byte-requests.ts'
import { callJson, type Json, type JsonObject } from '../protocol/json-requests.ts'
import { RawClient } from './raw-client.ts'
import {
  ShareClient,
  type AnsweredPartition,
  type AskedPartition,
  type OffsetRange,
  type ShareAnswer,
  type ShareFields,
} from './share-client.ts'

/** The broker that answers. */
export interface ShareTarget {
  readonly port: number
  /** Lets this much time pass on the broker's clock. */
  wait(ms: number): Promise<void> | void
  /** Waits for what the broker does after it has answered. */
  settle(): Promise<void> | void
  /** How long a fetch may wait, which Kafka needs to load a share partition. */
  readonly maxWaitMs: number
}

export interface Script {
  readonly name: string
  readonly steps: readonly { readonly command: string; readonly answer: string }[]
}

/** Reads conversations that each begin with `# NAME`, and have lines of the form `COMMAND [=> ANSWER]` or `// COMMENT`. */
export function readScripts(text: string): Script[] {
  return text
    .split(/^# /m)
    .slice(1)
    .map((section) => {
      const [name = '', ...lines] = section.split('\n').filter((line) => !/^($|\/\/)/.test(line))
      const steps = lines.map((line) => {
        const [command = '', answer = ''] = line.split(/ +=> /)
        return { command, answer }
      })
      return { name, steps }
    })
}

const UNKNOWN_TOPIC_ID = 'AAAAAAAAAAAAAAAAAAAAew'
const TYPE_LETTERS = 'GARXN'
const OPERATIONS: Readonly<Record<string, number>> = { all: 2, read: 3, delete: 6, describe: 8 }
const RESOURCE_TYPES = { topicAcl: 2, groupAcl: 3, groupConfig: 32 }
const ATTEMPTS = 200

type Fields = Readonly<Record<string, string>>

interface Producer {
  readonly producerId: number
  readonly producerEpoch: number
  readonly sequences: Map<string, number>
}

export class ShareConversation {
  readonly #target: ShareTarget
  readonly #admin: RawClient
  readonly #groupId: string
  readonly #members = new Map<string, ShareClient>()
  /** The id of a deleted topic stays here, and has the name `old` once the topic is created again. */
  readonly #topicIds = new Map<string, string>()
  readonly #producers = new Map<string, Producer>()

  private constructor(target: ShareTarget, admin: RawClient, groupId: string) {
    this.#target = target
    this.#admin = admin
    this.#groupId = groupId
  }

  static async open(target: ShareTarget, groupId: string): Promise<ShareConversation> {
    const conversation = new ShareConversation(
      target,
      await RawClient.connect(target.port),
      groupId,
    )
    await conversation.#retried('FindCoordinator', 3, { keyType: 0, key: groupId })
    return conversation
  }

  [Symbol.dispose](): void {
    this.#admin.close()
    for (const { connection } of this.#members.values()) connection.close()
  }

  /** Returns the answer as text, which is empty for a command that only prepares. */
  async run(command: string): Promise<string> {
    const [first = '', ...rest] = command.split(' ')
    const isField = (word: string): boolean => /^[\w.]{3,}=/.test(word)
    const words = rest.filter((word) => !isField(word))
    const fields = Object.fromEntries(rest.filter(isField).map((word) => word.split('='))) as Fields
    const answer = await (first.length === 1
      ? this.#ofMember(first, words, fields)
      : this.#ofAdmin(first, words, fields))
    await this.#target.settle()
    return answer
  }

  async #ofMember(name: string, [verb, ...words]: string[], fields: Fields): Promise<string> {
    const member =
      this.#members.get(name) ??
      new ShareClient(await RawClient.connect(this.#target.port), this.#groupId, name)
    this.#members.set(name, member)
    const subscribedTopicNames = words.map((topic) => this.#nameOf(topic))
    switch (verb) {
      case 'join':
        for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
          const { errorCode, assignment } = await member.heartbeat({ subscribedTopicNames })
          if (errorCode !== 0 && !isTransient(errorCode)) return errorName(errorCode)
          if (assignment?.topicPartitions.length === words.length) return ''
          await this.#target.settle()
        }
        return 'no assignment'
      case 'beat': {
        const subscription = words.length > 0 && { subscribedTopicNames }
        const response = await member.heartbeat({ ...subscription, ...valuesOf(fields) })
        return errorName(response.errorCode)
      }
      case 'fetch':
      case 'ack': {
        const asked = words.map((word) => this.#asked(word))
        const request = this.#shareFields(fields)
        const answer = await (verb === 'ack'
          ? member.acknowledge(asked, request)
          : member.fetch(asked, request))
        return this.#shown(answer, 'showLock' in fields)
      }
      case 'disconnect': {
        member.connection.close()
        const next = new ShareClient(
          await RawClient.connect(this.#target.port),
          this.#groupId,
          name,
        )
        const { memberEpoch, sessionEpoch } = member
        this.#members.set(name, Object.assign(next, { memberEpoch, sessionEpoch }))
        // The broker has seen the end of the old connection when it answers on the new one.
        await callJson(next.connection, 'FindCoordinator', 3, { keyType: 0, key: this.#groupId })
        return ''
      }
      default:
        throw new Error(`a member cannot ${verb}`)
    }
  }

  #shareFields({ forget, ...fields }: Fields): ShareFields {
    const forgotten = forget?.split(',').map((word) => this.#asked(word)) ?? []
    return {
      maxWaitMs: 'isRenewAck' in fields ? 0 : this.#target.maxWaitMs,
      forgottenTopicsData: forgotten.map(({ topicId, partition }) => ({
        topicId,
        partitions: [partition],
      })),
      ...valuesOf(fields),
    }
  }

  #asked(word: string): AskedPartition {
    const [place = '', batches] = word.split(':')
    const { topic, partition } = partitionOf(place)
    const acknowledgements = (batches?.split(',') ?? []).map((batch) => {
      const [, first, last = first, types = ''] = /^(-?\d+)(?:-(-?\d+))?=(.*)$/.exec(batch) ?? []
      return {
        first: Number(first),
        last: Number(last),
        types: Array.from(types, (type) =>
          /\d/.test(type) ? Number(type) : TYPE_LETTERS.indexOf(type),
        ),
      }
    })
    return { topicId: this.#topicIds.get(topic) ?? UNKNOWN_TOPIC_ID, partition, acknowledgements }
  }

  #shown({ error, lockMs, partitions }: ShareAnswer, showsLock: boolean): string {
    const range = ({ first, last }: OffsetRange): string =>
      first === last ? `${first}` : `${first}-${last}`
    const shownPartition = (each: AnsweredPartition): string => {
      const [topic = 'unknown'] = [...this.#topicIds].find(([, id]) => id === each.topicId) ?? []
      return [
        `${topic}${each.partition}`,
        ...(each.error === 'NONE' ? [] : [each.error]),
        ...(each.acknowledgeError === 'NONE' ? [] : [`ack:${each.acknowledgeError}`]),
        ...each.acquired.map((acquired) => `${range(acquired)}#${acquired.deliveryCount}`),
        ...(each.batches.length === 0 ? [] : [`in ${each.batches.map(range).join()}`]),
      ].join(' ')
    }
    const parts = [
      ...(error === 'NONE' ? [] : [error]),
      ...partitions.map(shownPartition).sort(),
      ...(showsLock ? [`lock ${lockMs}`] : []),
    ]
    return parts.join('; ') || 'nothing'
  }

  async #ofAdmin(verb: string, words: string[], fields: Fields): Promise<string> {
    const [word = '', argument = ''] = words
    const { topic, partition } = partitionOf(word)
    const name = this.#nameOf(topic)
    const groupId = this.#groupId
    const configs = Object.entries(fields).map(([name, value]) => ({ name, value }))
    const timeoutMs = 30_000
    switch (verb) {
      case 'topic': {
        const created = { name, numPartitions: Number(argument), replicationFactor: 1, configs }
        const topics = [{ ...created, assignments: [] }]
        await this.#retried('CreateTopics', 7, { topics, timeoutMs, validateOnly: false })
        const old = this.#topicIds.get(topic)
        if (old !== undefined) this.#topicIds.set('old', old)
        await this.#learn(topic)
        return ''
      }
      case 'use':
        await this.#learn(topic)
        return ''
      case 'grow': {
        const topics = [{ name, count: Number(argument), assignments: null }]
        return this.#errors('CreatePartitions', 3, { topics, timeoutMs, validateOnly: false })
      }
      case 'drop':
        return this.#errors('DeleteTopics', 5, { topicNames: [name], timeoutMs })
      case 'config': {
        const resource = { resourceType: RESOURCE_TYPES.groupConfig, resourceName: groupId }
        const set = configs.map((config) => ({ ...config, configOperation: 0 }))
        const resources = [{ ...resource, configs: set }]
        return this.#errors('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
      }
      case 'deny': {
        const acl = {
          resourceType: topic === 'group' ? RESOURCE_TYPES.groupAcl : RESOURCE_TYPES.topicAcl,
          resourceName: topic === 'group' ? groupId : name,
          resourcePatternType: 3,
          principal: 'User:*',
          host: '*',
        }
        const creations = [
          { ...acl, operation: OPERATIONS['all'] ?? 0, permissionType: 3 },
          { ...acl, operation: OPERATIONS[argument] ?? 0, permissionType: 2 },
        ]
        return this.#errors('CreateAcls', 3, { creations })
      }
      case 'produce':
        for (const count of words.slice(1)) await this.#produce(word, Number(count), fields)
        return ''
      case 'commit':
      case 'abort': {
        const { producerId = -1, producerEpoch = -1 } = this.#producers.get(word) ?? {}
        this.#producers.delete(word)
        const transaction = { transactionalId: name, producerId, producerEpoch }
        await this.#retried('EndTxn', 5, { ...transaction, committed: verb === 'commit' })
        return ''
      }
      case 'trim': {
        const partitions = [{ partitionIndex: partition, offset: Number(argument) }]
        return this.#errors('DeleteRecords', 2, { topics: [{ name, partitions }], timeoutMs })
      }
      case 'wait':
        await this.#target.wait(Number(word))
        return ''
      default:
        return this.#ofGroup(verb, words)
    }
  }

  async #ofGroup(verb: string, words: string[]): Promise<string> {
    const groupId = this.#groupId
    const places = words.map((word) => {
      const [place = '', offset] = word.split('=')
      const { topic, partition } = partitionOf(place)
      return { topicName: this.#nameOf(topic), partition, startOffset: Number(offset) }
    })
    const call = (api: string, version: number, body: JsonObject): Promise<JsonObject> =>
      callJson(this.#admin, api, version, body)
    switch (verb) {
      case 'describe': {
        const body = { groupIds: [groupId], includeAuthorizedOperations: false }
        const [group = {}] = listOf((await call('ShareGroupDescribe', 1, body))['groups'])
        const members = listOf(group['members']).map(({ memberId }) => memberId as string)
        return errorsIn(group) || [group['groupState'] as string, ...members.sort()].join(' ')
      }
      case 'list': {
        const { groups } = await call('ListGroups', 5, { statesFilter: [], typesFilter: ['share'] })
        const group = listOf(groups).find((each) => each['groupId'] === groupId)
        if (group === undefined) return 'nothing'
        return ['groupType', 'protocolType', 'groupState']
          .map((name) => group[name] as string)
          .join(' ')
      }
      case 'delete':
        return errorsIn(await call('DeleteGroups', 2, { groupsNames: [groupId] })) || 'NONE'
      case 'offsets':
      case 'lag': {
        const topics = places.map(({ topicName, partition }) => ({
          topicName,
          partitions: [partition],
        }))
        const groups = [{ groupId, topics: topics.length === 0 ? null : topics }]
        const [group = {}] = listOf(
          (await call('DescribeShareGroupOffsets', 1, { groups }))['groups'],
        )
        const shown = listOf(group['topics']).flatMap(({ topicName, partitions }) =>
          listOf(partitions).map((each) => {
            const topic = (topicName as string).slice(groupId.length + 1)
            const start = verb === 'lag' ? '' : `start ${Number(each['startOffset'])} `
            const state = errorsIn(each) || `${start}lag ${Number(each['lag'])}`
            return `${topic}${Number(each['partitionIndex'])} ${state}`
          }),
        )
        return shown.sort().join('; ') || errorsIn(group) || 'nothing'
      }
      case 'alter': {
        const topics = places.map(({ topicName, partition, startOffset }) => ({
          topicName,
          partitions: [{ partitionIndex: partition, startOffset }],
        }))
        return errorsIn(await call('AlterShareGroupOffsets', 0, { groupId, topics })) || 'NONE'
      }
      case 'forget': {
        const topics = places.map(({ topicName }) => ({ topicName }))
        return errorsIn(await call('DeleteShareGroupOffsets', 0, { groupId, topics })) || 'NONE'
      }
      default:
        throw new Error(`there is no command ${verb}`)
    }
  }

  #nameOf(topic: string): string {
    return `${this.#groupId}.${topic}`
  }

  async #learn(topic: string): Promise<void> {
    const { topics } = await this.#retried('Metadata', 12, {
      topics: [{ name: this.#nameOf(topic) }],
      allowAutoTopicCreation: false,
      includeTopicAuthorizedOperations: false,
    })
    this.#topicIds.set(topic, listOf(topics)[0]?.['topicId'] as string)
  }

  async #produce(place: string, count: number, { txn, age = '0', key }: Fields): Promise<void> {
    const { topic, partition } = partitionOf(place)
    const producer = txn === undefined ? undefined : await this.#producerOf(txn)
    const baseSequence = producer?.sequences.get(place) ?? 0
    producer?.sequences.set(place, baseSequence + count)
    const builder = new BatchBuilder(
      producer && {
        producerId: BigInt(producer.producerId),
        producerEpoch: producer.producerEpoch,
        baseSequence,
        isTransactional: true,
      },
    )
    const record = { key: key === undefined ? null : Buffer.from(key), value: Buffer.from('x') }
    for (let i = 0; i < count; i++) builder.append(BigInt(Date.now() - Number(age)), record)
    const partitionData = [{ index: partition, records: builder.build() ?? null }]
    const request = {
      transactionalId: txn === undefined ? null : this.#nameOf(txn),
      acks: -1,
      timeoutMs: 30_000,
      topicData: [{ name: this.#nameOf(topic), topicId: UNKNOWN_TOPIC_ID, partitionData }],
    }
    await this.#untilDone(async () => {
      const { responses } = await this.#admin.call(PRODUCE, 12, request)
      return { errorCode: responses[0]?.partitionResponses[0]?.errorCode ?? -1 }
    })
  }

  async #producerOf(txn: string): Promise<Producer> {
    const known = this.#producers.get(txn)
    if (known !== undefined) return known
    const transactionalId = this.#nameOf(txn)
    await this.#retried('FindCoordinator', 3, { keyType: 1, key: transactionalId })
    const body = { transactionalId, transactionTimeoutMs: 600_000 }
    const { producerId, producerEpoch } = await this.#retried('InitProducerId', 5, body)
    const producer = {
      producerId: Number(producerId),
      producerEpoch: Number(producerEpoch),
      sequences: new Map<string, number>(),
    }
    this.#producers.set(txn, producer)
    return producer
  }

  async #errors(api: string, version: number, body: JsonObject): Promise<string> {
    return errorsIn(await callJson(this.#admin, api, version, body))
  }

  #retried(api: string, version: number, body: JsonObject): Promise<JsonObject> {
    return this.#untilDone(() => callJson(this.#admin, api, version, body))
  }

  /** Repeats a request while Kafka loads a coordinator or a partition. */
  async #untilDone(send: () => Promise<JsonObject>): Promise<JsonObject> {
    for (let attempt = 1; ; attempt++) {
      const response = await send()
      if (errorsIn(response) === '') return response
      if (attempt === ATTEMPTS) throw new Error(errorsIn(response))
      await this.#target.settle()
    }
  }
}

function isTransient(errorCode: number): boolean {
  return errorName(errorCode).includes('COORDINATOR')
}

function partitionOf(word: string): { topic: string; partition: number } {
  const [, topic = '', partition = '0'] = /^([a-z]*)(-?\d+)?/.exec(word) ?? []
  return { topic, partition: Number(partition) }
}

/** A value is JSON if it can be, and otherwise a string. */
function valuesOf(fields: Fields): Record<string, unknown> {
  const valueOf = (text: string): unknown =>
    /^(-?\d+|true|null|\[\])$/.test(text) ? JSON.parse(text) : text
  return Object.fromEntries(Object.entries(fields).map(([name, text]) => [name, valueOf(text)]))
}

function listOf(value: Json | undefined): readonly JsonObject[] {
  return (value ?? []) as readonly JsonObject[]
}

/** The names of all errors in a response. */
function errorsIn(response: Json): string {
  const codes = JSON.stringify(response).matchAll(/"errorCode":(-?[1-9]\d*)/g)
  return Array.from(codes, ([, code]) => errorName(Number(code)))
    .sort()
    .join()
}

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import { CREATE_TOPICS } from '../../../src/kafka/client/exchanges.ts'
import { MetadataObserver } from '../../../src/kafka/client/metadata-observer.ts'
import { type Address, NodeConnection } from '../../../src/kafka/client/node-connection.ts'
import {
  ALTER_PARTITION,
  HEARTBEAT,
  REGISTRATION,
} from '../../../src/server/cluster-broker/exchanges.ts'
import { errorName } from '../../../src/base/error-codes.ts'
import type { PartitionState } from '../../../src/kafka/internal-topics/metadata/partition-state.ts'
import { SUPPORTED_FEATURES } from '../../../src/kafka/internal-topics/metadata/releases.ts'
import { ALTER_PARTITION_REASSIGNMENTS_REQUEST } from '../../../src/kafka/protocol/messages/alter-partition-reassignments-request.ts'
import { ALTER_PARTITION_REASSIGNMENTS_RESPONSE } from '../../../src/kafka/protocol/messages/alter-partition-reassignments-response.ts'
import { ELECT_LEADERS_REQUEST } from '../../../src/kafka/protocol/messages/elect-leaders-request.ts'
import { ELECT_LEADERS_RESPONSE } from '../../../src/kafka/protocol/messages/elect-leaders-response.ts'
import { INCREMENTAL_ALTER_CONFIGS_REQUEST } from '../../../src/kafka/protocol/messages/incremental-alter-configs-request.ts'
import { INCREMENTAL_ALTER_CONFIGS_RESPONSE } from '../../../src/kafka/protocol/messages/incremental-alter-configs-response.ts'
import { UNREGISTER_BROKER_REQUEST } from '../../../src/kafka/protocol/messages/unregister-broker-request.ts'
import { UNREGISTER_BROKER_RESPONSE } from '../../../src/kafka/protocol/messages/unregister-broker-response.ts'

/** What Kafka 4.1.0's controller made of {@link HISTORIES}. `WRITE_FIXTURES=1` makes the interop test record it. */
export const RECORDED_HISTORIES = fileURLToPath(
  new URL('../../../fixtures/controller-histories.json', import.meta.url),
)

/**
 * What happens to one partition with the replicas 1, 2, 3 on four brokers:
 *
 * - `fence N`, `unfence N` and `shutdown N` are heartbeats; `shutdown` begins or completes a controlled shutdown.
 * - `restart N` and `crash N` register a fenced broker again, after a clean stop or without one.
 * - `isr 1,2` is the leader's AlterPartition; `stale-isr` has an old partition epoch.
 * - `elect`, `reassign`, `cancel`, `set` and `unregister` are an administrator's requests.
 */
export const HISTORIES: Readonly<Record<string, string>> = {
  'leaders fail in turn':
    'fence 1; crash 1; unfence 1; isr 2,3,1; fence 2; crash 2; unfence 2; isr 3,1,2; fence 3; elect preferred',
  'controlled shutdowns':
    'shutdown 1; isr 2,3,1; shutdown 1; restart 1; unfence 1; elect preferred; isr 2,3,1; elect preferred; shutdown 3; shutdown 2; shutdown 1; shutdown 1; restart 1; unfence 1',
  'changes of the ISR':
    'isr 1,2; stale-isr 1; isr 2; isr 1,2,4; fence 3; isr 1,2,3; unfence 3; isr 1,2,3; isr 1,2,3; isr 1',
  'the last replica returns cleanly':
    'fence 3; fence 2; fence 1; unfence 2; restart 1; unfence 1; isr 1,2',
  'the last replica has crashed':
    'fence 3; fence 2; fence 1; crash 1; unfence 3; unfence 1; isr 1; isr 1,3',
  'eligible leader replicas':
    'set min.insync.replicas=2; fence 3; fence 2; fence 1; crash 1; unfence 1; unfence 3; unfence 2; isr 2,1; fence 1; set min.insync.replicas=1; fence 2',
  'unclean elections by config':
    'set unclean.leader.election.enable=true; isr 1; fence 1; isr 2; unfence 1; fence 3; fence 2; fence 1; unfence 3',
  'an unclean election on request':
    'isr 1; elect unclean; fence 1; elect preferred; elect unclean; isr 2,3; unfence 1; elect preferred; unregister 2',
  reassignments:
    'reassign 3,2,1; elect preferred; reassign 4,2,1; isr 1,2,3,4; reassign 4,2,1,3; cancel; cancel; reassign 2,1; reassign 1,1; reassign 1',
  'reassignments with failures':
    'fence 3; reassign 2,3; unfence 3; isr 1,2,3; reassign 4,1; isr 2,3,4; fence 2; isr 3,4,1; fence 1; reassign 4,1,3; isr 4,3; reassign 2; cancel',
}

const TIMEOUT_MS = 30_000
const RETRIED: readonly string[] = ['DUPLICATE_BROKER_REGISTRATION', 'REQUEST_TIMED_OUT']
const FAR_OFFSET = 2n ** 40n

/** Plays all histories against a controller. @returns for each step its outcome and the partition after it */
export async function playHistories(address: Address): Promise<Record<string, string[]>> {
  const played = Object.entries(HISTORIES).map(async ([name, steps], i) => {
    const connection = await NodeConnection.open(address, {}, TIMEOUT_MS)
    try {
      return [name, await new History(address, connection, i).play(steps.split('; '))] as const
    } finally {
      await connection.close()
    }
  })
  return Object.fromEntries(await Promise.all(played))
}

/** Stands in for the brokers of one history, which has a topic and node ids of its own. */
class History {
  readonly #address: Address
  readonly #connection: NodeConnection
  readonly #topic: string
  readonly #firstId: number
  readonly #brokers = new Map<number, { readonly epoch: bigint; readonly directory: string }>()
  /** The brokers whose heartbeats go on. */
  readonly #running = new Set<string>()
  #clusterId = ''
  #topicId = ''
  #state: PartitionState | undefined

  constructor(address: Address, connection: NodeConnection, number: number) {
    this.#address = address
    this.#connection = connection
    this.#topic = `history-${number}`
    // Kafka lists sets of ids in the order of a hash table, which is ascending within a block of 16.
    this.#firstId = 1024 + 16 * number
  }

  async play(steps: readonly string[]): Promise<string[]> {
    await this.#read()
    for (const id of [1, 2, 3, 4])
      for (const step of ['crash', 'unfence']) assert.equal(await this.#step(step, String(id)), 0)
    const assignments = [{ partitionIndex: 0, brokerIds: this.#ids('1,2,3') }]
    const topics = [
      { name: this.#topic, numPartitions: -1, replicationFactor: -1, assignments, configs: [] },
    ]
    await this.#connection.send(CREATE_TOPICS, {
      topics,
      timeoutMs: TIMEOUT_MS,
      validateOnly: false,
    })
    const lines = [`create: ${await this.#read()}`]
    for (const step of steps) {
      const [verb = '', argument = ''] = step.split(' ')
      lines.push(`${step}: ${errorName(await this.#step(verb, argument))}, ${await this.#read()}`)
    }
    return lines
  }

  #ids(list: string): number[] {
    return list.split(',').map((id) => this.#firstId + Number(id))
  }

  async #read(): Promise<string> {
    const observer = await MetadataObserver.open({
      controllers: [this.#address],
      giveUpMs: TIMEOUT_MS,
    })
    await observer.close()
    const topic = [...observer.log.state.topics.values()].find(({ name }) => name === this.#topic)
    this.#clusterId = observer.clusterId
    this.#topicId = topic?.topicId ?? ''
    const state = (this.#state = topic?.partitions.get(0))
    if (state === undefined) return ''
    const list = (ids: readonly number[]): string =>
      `[${ids.map((id) => id - this.#firstId).join()}]`
    return [
      `leader ${state.leader < 0 ? 'none' : state.leader - this.#firstId}${state.leaderRecoveryState === 0 ? '' : ' (recovering)'}`,
      `epochs ${state.leaderEpoch}/${state.partitionEpoch}`,
      `ISR ${list(state.isr)}`,
      `replicas ${list(state.replicas)} +${list(state.addingReplicas)} -${list(state.removingReplicas)}`,
      `ELR ${list(state.eligibleLeaderReplicas)} ${list(state.lastKnownElr)}`,
    ].join(', ')
  }

  /** Like a real broker, it repeats a registration until the session of the earlier one is over, and keeps the others' sessions. */
  async #step(verb: string, argument: string): Promise<number> {
    for (;;) {
      for (const id of this.#running) await this.#do('unfence', id)
      const errorCode = await this.#do(verb, argument)
      if (verb === 'unfence') this.#running.add(argument)
      if (['fence', 'shutdown', 'unregister'].includes(verb)) this.#running.delete(argument)
      if (!RETRIED.includes(errorName(errorCode))) return errorCode
      await sleep(200)
    }
  }

  /** @returns the error code */
  async #do(verb: string, argument: string): Promise<number> {
    const [brokerId = -1] = this.#ids(argument)
    const connection = this.#connection
    switch (verb) {
      case 'crash':
      case 'restart':
        return this.#register(brokerId, verb === 'restart')
      case 'fence':
      case 'unfence':
      case 'shutdown': {
        const { errorCode } = await connection.send(HEARTBEAT, {
          ...{ brokerId, brokerEpoch: this.#epochOf(brokerId), currentMetadataOffset: FAR_OFFSET },
          ...{
            wantFence: verb === 'fence',
            wantShutDown: verb === 'shutdown',
            offlineLogDirs: [],
            cordonedLogDirs: null,
          },
        })
        return errorCode
      }
      case 'isr':
      case 'stale-isr':
        return this.#alterIsr(this.#ids(argument), verb === 'isr' ? 0 : 1)
      case 'elect': {
        const { replicaElectionResults: results } = await connection.send(
          { request: ELECT_LEADERS_REQUEST, response: ELECT_LEADERS_RESPONSE, lastVersion: 2 },
          {
            electionType: Number(argument === 'unclean'),
            topicPartitions: [{ topic: this.#topic, partitions: [0] }],
            timeoutMs: TIMEOUT_MS,
          },
        )
        return results[0]?.partitionResult[0]?.errorCode ?? -1
      }
      case 'reassign':
      case 'cancel': {
        const partitions = [
          { partitionIndex: 0, replicas: verb === 'cancel' ? null : this.#ids(argument) },
        ]
        const { responses } = await connection.send(
          {
            request: ALTER_PARTITION_REASSIGNMENTS_REQUEST,
            response: ALTER_PARTITION_REASSIGNMENTS_RESPONSE,
            lastVersion: 0,
          },
          {
            topics: [{ name: this.#topic, partitions }],
            allowReplicationFactorChange: true,
            timeoutMs: TIMEOUT_MS,
          },
        )
        return responses[0]?.partitions[0]?.errorCode ?? -1
      }
      case 'set': {
        const [name = '', value = ''] = argument.split('=')
        const configs = [{ name, value, configOperation: 0 }]
        const { responses } = await connection.send(
          {
            request: INCREMENTAL_ALTER_CONFIGS_REQUEST,
            response: INCREMENTAL_ALTER_CONFIGS_RESPONSE,
            lastVersion: 1,
          },
          {
            resources: [{ resourceType: 2, resourceName: this.#topic, configs }],
            validateOnly: false,
          },
        )
        return responses[0]?.errorCode ?? -1
      }
      case 'unregister': {
        const exchange = {
          request: UNREGISTER_BROKER_REQUEST,
          response: UNREGISTER_BROKER_RESPONSE,
          lastVersion: 0,
        }
        return (await connection.send(exchange, { brokerId })).errorCode
      }
      default:
        throw new Error(`there is no step ${verb}`)
    }
  }

  #epochOf(brokerId: number): bigint {
    return this.#brokers.get(brokerId)?.epoch ?? -1n
  }

  async #register(brokerId: number, wasClean: boolean): Promise<number> {
    const directory = this.#brokers.get(brokerId)?.directory ?? randomUuid()
    const { errorCode, brokerEpoch: epoch = -1n } = await this.#connection.send(REGISTRATION, {
      ...{
        brokerId,
        clusterId: this.#clusterId,
        incarnationId: randomUuid(),
        logDirs: [directory],
      },
      ...{
        rack: null,
        isMigratingZkBroker: false,
        previousBrokerEpoch: wasClean ? this.#epochOf(brokerId) : -1n,
      },
      // Kafka wants a port other than 0. Nobody connects to it.
      listeners: [{ name: 'PLAINTEXT', host: '127.0.0.1', port: 1, securityProtocol: 0 }],
      features: SUPPORTED_FEATURES.map(({ name, min, max }) => ({
        name,
        minSupportedVersion: min,
        maxSupportedVersion: max,
      })),
    })
    if (errorCode === 0) this.#brokers.set(brokerId, { epoch, directory })
    return errorCode
  }

  async #alterIsr(isr: readonly number[], epochsBehind: number): Promise<number> {
    const { leader = -1, leaderEpoch = 0, partitionEpoch = 0 } = this.#state ?? {}
    const partition = {
      ...{
        partitionIndex: 0,
        leaderEpoch,
        partitionEpoch: partitionEpoch - epochsBehind,
        leaderRecoveryState: 0,
        newIsr: [],
      },
      newIsrWithEpochs: isr.map((brokerId) => ({ brokerId, brokerEpoch: this.#epochOf(brokerId) })),
    }
    const { errorCode, topics } = await this.#connection.send(ALTER_PARTITION, {
      ...{ brokerId: leader, brokerEpoch: this.#epochOf(leader) },
      topics: [{ topicId: this.#topicId, partitions: [partition] }],
    })
    return errorCode || (topics[0]?.partitions[0]?.errorCode ?? -1)
  }
}

import { expect, vi } from 'vitest'
import {
  DENY,
  OPERATIONS,
  PATTERNS,
  RESOURCES,
} from '../../../src/kafka/internal-topics/metadata/access-control-list.ts'
import { callJson, errorsOf, type JsonObject } from '../protocol/json-requests.ts'
import type { RawClient } from './raw-client.ts'

/** With this config a broker takes records that belong to no transaction of a coordinator, as every Kafka before 3.6 does. */
export const UNVERIFIED = { 'transaction.partition.verification.enable': 'false' }

const ALLOW = 3

/** A producer of transaction version 1, whose requests a test sends one by one, also in a wrong order. */
export class SteppedProducer {
  readonly #client: RawClient
  readonly #ids: JsonObject
  /** By topic. */
  readonly #sequences = new Map<string, number>()

  /** Without {@link init}, no coordinator knows it. */
  constructor(client: RawClient, transactionalId: string, producerId: number, producerEpoch = 0) {
    this.#client = client
    this.#ids = { transactionalId, producerId, producerEpoch }
  }

  /** @param client of its coordinator */
  static init(client: RawClient, transactionalId: string): Promise<SteppedProducer> {
    return untilDone(async () => {
      await callJson(client, 'FindCoordinator', 3, { keyType: 1, key: transactionalId })
      const { errorCode, producerId, producerEpoch } = await callJson(client, 'InitProducerId', 4, {
        transactionalId,
        transactionTimeoutMs: 600_000,
      })
      expect(errorCode).toBe(0)
      return new SteppedProducer(client, transactionalId, Number(producerId), Number(producerEpoch))
    })
  }

  /** Adds partition 0 of a topic to the transaction. */
  add(topic: string): Promise<void> {
    const { transactionalId = '', producerId = -1, producerEpoch = -1 } = this.#ids
    return this.#call('AddPartitionsToTxn', 3, {
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: [{ name: topic, partitions: [0] }],
    })
  }

  /** Writes one record to partition 0, whether that is in a transaction or not. */
  write(topic: string, leader = this.#client): Promise<void> {
    const baseSequence = this.#sequences.get(topic) ?? 0
    this.#sequences.set(topic, baseSequence + 1)
    const records = { $batch: { ...this.#ids, baseSequence, transactional: true } }
    const topicData = [{ name: topic, partitionData: [{ index: 0, records }] }]
    return this.#call(
      'Produce',
      9,
      { ...this.#ids, acks: -1, timeoutMs: 30_000, topicData },
      leader,
    )
  }

  /** Writes an offset of partition 0 for a group, whether `__consumer_offsets` is in a transaction or not. */
  async writeOffset(groupId: string, topic: string): Promise<void> {
    await callJson(this.#client, 'FindCoordinator', 3, { keyType: 0, key: groupId })
    const partitions = [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }]
    await this.#call('TxnOffsetCommit', 3, {
      ...this.#ids,
      groupId,
      topics: [{ name: topic, partitions }],
    })
  }

  end(committed: boolean): Promise<void> {
    return this.#call('EndTxn', 3, { ...this.#ids, committed })
  }

  #call(api: string, version: number, body: JsonObject, client = this.#client): Promise<void> {
    return untilDone(async () => {
      const errors = errorsOf(await callJson(client, api, version, body))
      expect(
        [...errors].filter(([, code]) => code !== 0),
        api,
      ).toEqual([])
    })
  }
}

/** A coordinator answers with an error while it loads, or writes markers. */
function untilDone<T>(attempt: () => Promise<T>): Promise<T> {
  return vi.waitFor(attempt, { timeout: 60_000, interval: 20 })
}

/** An ACL. A name that ends with `*` after other characters is a prefix. */
export type Acl = readonly [
  permission: 'allow' | 'deny',
  operation: keyof typeof OPERATIONS,
  resource: keyof typeof RESOURCES,
  name: string,
]

export async function createAcls(
  client: RawClient,
  user: string,
  acls: readonly Acl[],
): Promise<void> {
  const creations = acls.map(([permission, operation, resource, name]) => ({
    resourceType: RESOURCES[resource],
    resourceName: name.replace(/(?<=.)\*$/, ''),
    resourcePatternType: /.\*$/.test(name) ? PATTERNS.prefixed : PATTERNS.literal,
    principal: `User:${user}`,
    host: '*',
    operation: OPERATIONS[operation],
    permissionType: permission === 'deny' ? DENY : ALLOW,
  }))
  const { results } = await callJson(client, 'CreateAcls', 3, { creations })
  expect(results).toMatchObject(acls.map(() => ({ errorCode: 0 })))
}

// Long names and very many, in lists, groups and transactions; and clients that give up on their answers.
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { RESOURCES } from '../../../src/internal-topics/metadata/access-control-list.ts'
import { DESCRIBE_ACLS } from '../../../src/cluster-broker/exchanges.ts'
import type { MiniController } from '../../../test/support/kafka/mini-controller.ts'
import { answeredOf, type Attack, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { ALL_TRANSACTIONS, connectToCoordinators, NEW_PRODUCER, sendMany } from '../coordinators.ts'
import {
  ADD_PARTITIONS_TO_TXN,
  END_TXN,
  DESCRIBE_CONFIGS,
  DESCRIBE_USER_SCRAM_CREDENTIALS,
  INIT_PRODUCER_ID,
  LIST_TRANSACTIONS,
  OFFSET_DELETE,
} from '../exchanges.ts'
import { heartbeat } from '../groups.ts'
import { connectAll } from '../node/waiting.ts'
import { go, onGo } from '../wide.ts'
import { ALL_TOPICS, foreignTopics, grant } from './metadata.ts'

const ANY = 1
const nameOf = (i: number): string => `company.department.events.shard-${100_000 + i}`
const longName = (i: number, length: number): string => `${i}`.padStart(length, 'x')
const withTopics = foreignTopics(nameOf)

function addUsers(controller: MiniController, count: number, length: number): void {
  const key = Buffer.alloc(32)
  const credential = { mechanism: 1, salt: key, storedKey: key, serverKey: key, iterations: 4096 }
  for (const i of range(count))
    controller.write({
      type: 'UserScramCredentialRecord',
      value: { ...credential, name: longName(i, length) },
    })
}

/** Clients send the frame so many times, close after 2 s, and come back. */
function givingUp(what: string, frameOfCrowd: () => Buffer, times: number): Attack {
  return {
    name: `names: 100 clients that ask ${what}, close after 2 s, and ask again`,
    cluster: (controller) => withTopics(controller, 30_000, 3),
    run: async (port, root) => {
      const frame = frameOfCrowd()
      const descriptors: number[] = []
      for (let round = 0; round < 6; round++) {
        const clients = await connectAll(port, 100)
        for (const { socket } of clients)
          socket.removeAllListeners('data').write(Buffer.concat(range(times).map(() => frame)))
        await sleep(2000)
        for (const client of clients) client.close()
        descriptors.push(readdirSync(`/proc/${root.split('/')[2]}/fd`).length)
      }
      const since = Date.now()
      await Promise.race([answeredOf(port, 1, frame), sleep(8000)])
      const ms = Date.now() - since
      const outcome = `descriptors: ${descriptors.join(', ')}; when all had left, another waited ${ms} ms`
      assert(ms < 2000, outcome)
      return outcome
    },
  }
}

/** Each pair of members has 10,000 topics of its own. */
function mixedGroup(pairs: number, serverAssignor: string): Attack {
  return {
    name: `names: a group of ${pairs * 10_000} topics whose members have 10,000 each, with the assignor ${serverAssignor}`,
    cluster: (controller) => withTopics(controller, pairs * 10_000),
    run: async (port) => {
      const client = await AttackClient.connect(port)
      // The second half names the same topics as the first.
      for (const i of range(2 * pairs)) {
        const subscribedTopicNames = range(10_000).map((t) => nameOf((i % pairs) * 10_000 + t))
        const answer = await heartbeat(client, {
          memberId: `m${i}`,
          subscribedTopicNames,
          serverAssignor,
        })
        assert.equal(answer?.errorCode, 0, `member ${i} got error ${answer?.errorCode}`)
      }
      return 'all joined'
    },
  }
}

/** Nothing listens at the address of the leader. */
function stuckTransactions(count: number, topics: number): Attack {
  return {
    name: `names: ${count} transactions of ${topics * 100} partitions whose leader is away`,
    cluster: (controller) => {
      withTopics(controller, topics, 100)
      controller.createTopic('__transaction_state', [2])
    },
    run: async (port) => {
      const client = await AttackClient.connect(port)
      const ends: Buffer[] = []
      for (const i of range(count)) {
        const transactionalId = `t${i}`
        const { producerId = -1n, producerEpoch = 0 } =
          (await client.call(INIT_PRODUCER_ID, 4, { ...NEW_PRODUCER, transactionalId })) ??
          assert.fail('closed')
        for (let from = 0; from < topics; from += 200) {
          const answer = await client.call(ADD_PARTITIONS_TO_TXN, 3, {
            ...{ transactions: [], v3AndBelowTransactionalId: transactionalId },
            ...{ v3AndBelowProducerId: producerId, v3AndBelowProducerEpoch: producerEpoch },
            v3AndBelowTopics: range(Math.min(200, topics)).map((t) => ({
              name: nameOf(from + t),
              partitions: range(100),
            })),
          })
          const code =
            answer?.resultsByTopicV3AndBelow[0]?.resultsByPartition[0]?.partitionErrorCode
          assert.equal(code, 0, `transaction ${i} got error ${code}`)
        }
        ends.push(
          frameOf(END_TXN.request, 3, {
            transactionalId,
            producerId,
            producerEpoch,
            committed: true,
          }),
        )
      }
      await Promise.all(ends.map((frame) => answeredOf(port, 1, frame)))
      await sleep(12_000)
      return 'done'
    },
  }
}

export const ATTACKS_BY_NAMES: readonly Attack[] = [
  ...[16_000, 16_400].flatMap((length): Attack[] => [
    {
      name: `names: DescribeAcls of 2000 groups with ${length} characters`,
      cluster: (controller) => {
        withTopics(controller, 0)
        grant(controller, { resourceType: RESOURCES.topic, resourceName: 'light' })
        grant(controller, { resourceType: RESOURCES.cluster, resourceName: 'kafka-cluster' })
        for (const i of range(2000))
          grant(controller, { resourceType: RESOURCES.group, resourceName: longName(i, length) })
      },
      run: (port) => {
        const filter = {
          ...{ resourceTypeFilter: ANY, resourceNameFilter: null, patternTypeFilter: ANY },
          ...{ principalFilter: null, hostFilter: null, operation: ANY, permissionType: ANY },
        }
        return answeredOf(port, 1, frameOf(DESCRIBE_ACLS.request, 3, filter))
      },
    },
    {
      name: `names: DescribeUserScramCredentials of 2000 users with ${length} characters`,
      cluster: (controller) => addUsers(controller, 2000, length),
      run: (port) =>
        answeredOf(port, 1, frameOf(DESCRIBE_USER_SCRAM_CREDENTIALS.request, 0, { users: null })),
    },
  ]),
  {
    name: 'names: a member that hears of 2000 users with 16400 characters',
    cluster: (controller) => onGo(controller, () => addUsers(controller, 2000, 16_400)),
    run: go,
  },
  {
    name: 'names: OffsetDelete of 1000 topics in a group whose expression matches 24,000 others',
    cluster: (controller) => withTopics(controller, 25_000),
    run: async (port) => {
      const client = await AttackClient.connect(port)
      await heartbeat(client, { subscribedTopicRegex: '.*-1([01].|2[0-3])...' })
      await sleep(3000)
      const topics = range(1000).map((i) => ({
        name: nameOf(24_000 + i),
        partitions: [{ partitionIndex: 0 }],
      }))
      const since = Date.now()
      const answer = await client.call(OFFSET_DELETE, 0, { groupId: 'g', topics })
      assert.equal(answer?.errorCode, 0)
      return `answered after ${Date.now() - since} ms`
    },
  },
  givingUp('twice for all of 30,000 topics', () => ALL_TOPICS, 2),
  givingUp(
    'for the settings of 1000 topics',
    () => {
      const resources = range(1000).map((i) => ({
        resourceType: 2,
        resourceName: nameOf(i),
        configurationKeys: null,
      }))
      return frameOf(DESCRIBE_CONFIGS.request, 4, {
        resources,
        includeSynonyms: true,
        includeDocumentation: false,
      })
    },
    1,
  ),
  {
    name: 'names: 20 ListTransactions whose expression matches 199,000 ids',
    run: async (port) => {
      await sendMany(await connectToCoordinators(port), 199_000, (i) =>
        frameOf(INIT_PRODUCER_ID.request, 4, { ...NEW_PRODUCER, transactionalId: `id-${i}` }),
      )
      const request = { ...ALL_TRANSACTIONS, transactionalIdPattern: 'id-.*' }
      const answers = await Promise.all(
        (await connectAll(port, 20)).map((client) => client.call(LIST_TRANSACTIONS, 2, request)),
      )
      const refused = answers.filter((answer) => answer?.errorCode !== 0)
      assert(refused.length === 0, `${refused.length} refused with error ${refused[0]?.errorCode}`)
      return 'all answered'
    },
  },
  mixedGroup(5, 'uniform'),
  mixedGroup(10, 'uniform'),
  mixedGroup(5, 'range'),
  stuckTransactions(15, 1000),
  stuckTransactions(700, 20),
]

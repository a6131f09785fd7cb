import { strict as assert } from 'node:assert'
import { setTimeout as sleep } from 'node:timers/promises'
import { ZERO_UUID } from '../../../src/protocol/reader.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { type Attack, connectAll, fetchOf } from '../attacks.ts'
import { AttackClient } from '../client.ts'
import { soon } from './replicas.ts'
import { FETCH } from '../exchanges.ts'
import { go, onGo } from '../wide.ts'
import { begin, send } from '../endings.ts'

const TRANSACTIONS = '__transaction_state'
export const VERSION_2 = {
  type: 'FeatureLevelRecord',
  value: { name: 'transaction.version', featureLevel: 2 },
} as const

/** Follows the transactions as broker 3, with 10 ms between two fetches. */
async function follow(client: AttackClient): Promise<void> {
  for (let fetchOffset = 0n; !client.isClosed; await sleep(10)) {
    const fetch = fetchOf(TRANSACTIONS, [0], { fetchOffset, maxWaitMs: 500 })
    const answer = await client.call(FETCH, 12, { ...fetch, minBytes: 1, replicaId: 3 })
    const records = answer?.responses[0]?.partitions[0]?.records
    if (!Buffer.isBuffer(records)) continue
    for (const { lastOffset } of batchesIn(records)) fetchOffset = lastOffset + 1n
  }
}

/** Attacks on how a member of a cluster verifies transactions. */
export const ATTACKS_ON_VERIFICATION: readonly Attack[] = [
  {
    name: 'a member with 800 transactions that begin together, and a follower 10 ms away',
    cluster: (controller) => {
      controller.write(VERSION_2)
      controller.addBroker(3, 1)
      controller.createTopic(TRANSACTIONS, [2, 3])
      controller.createTopic('wide', [2])
    },
    run: async (port) => {
      void follow(await AttackClient.connect(port))
      const begun = (await connectAll(port, 800)).map(async (client, i) => {
        const producer = await begin(client, 60_000, `id-${i}`)
        return async () => assert.equal(await send(client, producer), 0)
      })
      const sends = await Promise.all(begun)
      return soon('produced', () => Promise.all(sends.map((each) => each())))
    },
  },
  {
    name: 'a member with a transaction whose record waits for a follower, and one in another partition',
    cluster: (controller) => {
      controller.write(VERSION_2)
      controller.addBroker(3, 1)
      controller.createTopic('wide', [2])
      const value = {
        topicId: controller.createTopic(TRANSACTIONS, [2], undefined, 2),
        ...{ partitionId: 1, leader: -2, isr: [2, 3], replicas: [2, 3] },
        directories: [ZERO_UUID, ZERO_UUID],
        ...{ removingReplicas: null, addingReplicas: null, leaderRecoveryState: -1 },
        ...{ eligibleLeaderReplicas: null, lastKnownElr: null },
      }
      onGo(controller, () => controller.write({ type: 'PartitionChangeRecord', value }))
    },
    run: async (port) => {
      const [one, other] = [await AttackClient.connect(port), await AttackClient.connect(port)]
      const [waiting, free] = [await begin(one, 60_000, 'a'), await begin(other, 60_000, 'b')]
      await go(port)
      void send(one, waiting)
      await sleep(200)
      return soon('answered', () => send(other, free))
    },
  },
]

// What a member of a cluster does for all its replicas, leaders or waiting clients in one step.
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { readdirSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { crc32c } from '../../../src/bytes/checksum.ts'
import { ZERO_UUID } from '../../../src/protocol/reader.ts'
import { ATTRIBUTES_POSITION, CRC_POSITION } from '../../../src/records/layout.ts'
import type { MiniController } from '../../../test/support/kafka/mini-controller.ts'
import {
  type Attack,
  batch,
  COMPACTED_AT_ONCE,
  connectAll,
  createTopics,
  fetchOf,
  produceTo,
  range,
} from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { commit } from '../deletions.ts'
import { DELETE_GROUPS, DESCRIBE_CONFIGS, FETCH, JOIN_GROUP, PRODUCE } from '../exchanges.ts'
import { placed, untilCopied } from '../member/events.ts'
import { addLeader } from '../member/leaders.ts'
import { addPeer, type Served, served, servedFetches } from '../member/peer.ts'
import { set, soon } from '../member/replicas.ts'
import { EIGHT_DAYS_MS, msOf, recordOf } from '../node/rolls.ts'
import { go, onGo } from '../wide.ts'
import { someSettings } from './drifts.ts'
import { append, DELETE_RECORDS, endOf } from './overflows.ts'
import { batchOf, oneOf } from './tides.ts'

const OFFSETS = '__consumer_offsets'
const REPLICAS = 20_000
const WIDE = 'w'.repeat(60)
/** Until the first checkpoint of high watermarks names all logs. */
const CHECKPOINT_MS = 6000

function withReplicas(controller: MiniController, replicas = [2]): void {
  controller.createTopic('light', [2])
  controller.createTopic(WIDE, replicas, undefined, REPLICAS)
}

/** A log whose name a checkpoint may have makes the event loop write all checkpoints. */
function createdAgain(which: 'the same' | 'another'): Attack {
  return {
    name: `sounds: a topic that is replaced by one of ${which} name, beside 20,000 replicas`,
    diskMb: 1000,
    cluster: (controller) => {
      withReplicas(controller)
      const ids = range(8).map((i) => controller.createTopic(`t${i}`, [2]))
      const replace = (topicId: string, i: number): void => {
        controller.write({ type: 'RemoveTopicRecord', value: { topicId } })
        controller.createTopic(`${which === 'another' ? 'u' : 't'}${i}`, [2])
      }
      onGo(controller, () => ids.forEach((id, i) => setTimeout(replace, i * 800, id, i)))
    },
    run: (port) => sleep(CHECKPOINT_MS, port).then(go),
  }
}

/** So does each cut below what the cleaner has done, as after an unclean election. */
function cutLogs(policy: string): Attack {
  return {
    name: `sounds: cuts of 200 logs with cleanup.policy=${policy}, beside 20,000 replicas`,
    diskMb: 1000,
    cluster: (controller) => {
      withReplicas(controller)
      controller.createTopic('t', [3, 2], undefined, 200)
      for (const entry of Object.entries({ ...COMPACTED_AT_ONCE, 'cleanup.policy': policy }))
        set(controller, 't', ...entry)
      addLeader(controller, {
        dataFrom: (offset, isAfterGo) => {
          if (isAfterGo) return offset > 1n ? { divergingEpoch: { epoch: 0, endOffset: 1n } } : {}
          return offset < 4n ? { records: placed(batchOf({ [`${offset}`]: 'v' }), offset) } : {}
        },
      })
    },
    run: async (port) => {
      let client = await AttackClient.connect(port)
      const until = async (end: bigint): Promise<void> => {
        for (; ; await sleep(100)) {
          const answer = await client.call(FETCH, 12, fetchOf('t', range(200)))
          // A cut may take records that are being sent.
          if (answer === undefined) client = await AttackClient.connect(port)
          else if (answer.responses[0]?.partitions.every((each) => each.highWatermark === end))
            return
        }
      }
      await until(4n)
      await sleep(CHECKPOINT_MS)
      await createTopics(port, ['go'])
      return soon('cut', () => until(1n))
    },
  }
}

/** Brokers from 10 on, which are all one scripted peer. */
function addPeers(controller: MiniController, count: number, apis: readonly Served[]): void {
  const addBroker = (_: number, port: number): void => {
    for (const i of range(count)) controller.addBroker(10 + i, port)
  }
  addPeer({ addBroker } as MiniController, apis)
}

/** Each fetcher begins with all its leaders in one turn, and looks at all its partitions for each. */
function manyLeaders(count: number, state: 'answer' | 'are down'): Attack {
  return {
    name: `sounds: 12,000 new replicas whose ${count} leaders ${state}`,
    diskMb: 1000,
    cluster: (controller) => {
      if (state === 'answer') addPeers(controller, count, [servedFetches(500, () => ({}))])
      else for (const i of range(count)) controller.addBroker(10 + i, 1)
      onGo(controller, () => {
        for (const i of range(1200))
          controller.createTopic(`t${i}`, [10 + (i % count), 2], undefined, 10)
      })
    },
    run: async (port, root) => {
      await createTopics(port, ['go'])
      while (readdirSync(root).length < 12_000) await sleep(500)
      await sleep(5000)
      return 'done'
    },
  }
}

function scraped(characters: number): Attack {
  return {
    name: `sounds: metrics of 20,000 led partitions whose min.insync.replicas has ${characters} characters`,
    diskMb: 1000,
    metrics: true,
    cluster: (controller) => {
      withReplicas(controller)
      onGo(controller, () => set(controller, WIDE, 'min.insync.replicas', '1'.padStart(characters)))
    },
    run: async (port) => {
      await createTopics(port, ['go'])
      await sleep(2000)
      return `${(await (await fetch(`http://127.0.0.2:${port}/metrics`)).text()).length} bytes`
    },
  }
}

/** From `go` on the only partition of the offsets changes its leader this many times. */
function deposedCoordinator(elections: number): NonNullable<Attack['cluster']> {
  return (controller) => {
    controller.createTopic('t', [2])
    const topicId = controller.createTopic(OFFSETS, [2])
    onGo(controller, () => {
      for (const i of range(elections))
        setTimeout(() => controller.moveLeader(topicId, i % 2 === 0 ? -1 : 2), i * 200)
    })
  }
}

const WAITING_JOINS: Attack = {
  name: 'sounds: a coordinator that is deposed while 9000 joins wait',
  cluster: deposedCoordinator(1),
  run: async (port) => {
    const joinOf = (i: number): Buffer =>
      frameOf(JOIN_GROUP.request, 3, {
        ...{ groupId: `g${i % 100}`, memberId: '', groupInstanceId: null, reason: null },
        ...{ sessionTimeoutMs: 300_000, rebalanceTimeoutMs: 300_000, protocolType: 'p' },
        protocols: [{ name: 'p', metadata: Buffer.alloc(0) }],
      })
    let answered = 0
    for (const round of range(91)) {
      for (const [i, client] of (await connectAll(port, 100)).entries()) {
        client.socket.write(joinOf(i))
        void client.receive().then(() => answered++)
      }
      // The first members never join again.
      await sleep(round === 0 ? 4000 : 40)
    }
    const before = answered
    await go(port)
    return `${answered - before} were dismissed`
  },
}

const MANY_GROUPS: Attack = {
  name: 'sounds: a coordinator of 190,000 groups through 30 elections',
  cluster: deposedCoordinator(30),
  run: async (port) => {
    const clients = await connectAll(port, 20)
    await Promise.all(
      clients.map(async (client, n) => {
        for (const i of range(9500)) assert.equal(await commit(client, `g${n}-${i}`, ['t']), 0)
      }),
    )
    return go(port)
  },
}

/** The partitions before and after a request are compared each with each. */
function wideCoordinator(partitions: number): Attack {
  return {
    name: `sounds: DeleteGroups of 9900 groups at a member that leads ${partitions} partitions of offsets`,
    diskMb: 1000,
    cluster: (controller) => void controller.createTopic(OFFSETS, [2], undefined, partitions),
    run: async (port) => {
      await sleep(2000)
      const groupsNames = range(9900).map((i) => 'x'.repeat(700) + String.fromCharCode(i))
      const clients = await connectAll(port, 4)
      const answers = await Promise.all(
        clients.map((each) => each.call(DELETE_GROUPS, 2, { groupsNames })),
      )
      return `${answers[0]?.results.length} answered`
    },
  }
}

/** Logs get their settings when all roles of the same change are taken. Clients see them before. */
function lateSettings(partitions: number): Attack {
  return {
    name: `sounds: retention.ms=-1 together with a new topic of ${partitions} partitions, and an old record`,
    retentionCheckMs: 500,
    cluster: (controller) => {
      controller.createTopic('t', [2])
      onGo(controller, () => {
        set(controller, 't', 'retention.ms', '-1')
        controller.createTopic('wide', [2], undefined, partitions)
      })
    },
    run: async (port) => {
      const client = await AttackClient.connect(port)
      await createTopics(port, ['go'])
      const query = {
        resources: [{ resourceType: 2, resourceName: 't', configurationKeys: ['retention.ms'] }],
        ...{ includeSynonyms: false, includeDocumentation: false },
      }
      while (
        (await client.call(DESCRIBE_CONFIGS, 4, query))?.results[0]?.configs[0]?.value !== '-1'
      )
        await sleep(20)
      assert.equal(await append(client, recordOf(EIGHT_DAYS_MS)), 0)
      await sleep(4000)
      const part = (await client.call(FETCH, 12, fetchOf('t', [0])))?.responses[0]?.partitions[0]
      assert(part?.errorCode === 0, `the record is lost: error ${part?.errorCode}`)
      return 'it is kept'
    },
  }
}

/** They wait as long as they like, and each append tries them all. */
function waitingDeletions(clients: number, count: number): Attack {
  return {
    name: `sounds: ${clients} DeleteRecords that name a partition ${count} times and wait for its follower`,
    cluster: (controller) => {
      controller.addBroker(3, 1)
      controller.createTopic('t', [2, 3])
      controller.createTopic('other', [2, 3])
    },
    run: async (port) => {
      const partitions = range(count).map(() => ({ partitionIndex: 0, offset: 0n }))
      const frame = frameOf(DELETE_RECORDS.request, 2, {
        topics: [{ name: 't', partitions }],
        timeoutMs: 2 ** 31 - 1,
      })
      for (const { socket } of await connectAll(port, clients)) socket.write(frame)
      const client = await AttackClient.connect(port)
      const [producer, follower] = [
        await AttackClient.connect(port),
        await AttackClient.connect(port),
      ]
      const waits: number[] = []
      await sleep(3000)
      for (const i of range(100)) {
        await client.call(PRODUCE, 9, { ...produceTo([{ name: 't', records: batch(1) }]), acks: 1 })
        const copy = async (): Promise<void> => {
          const request = { ...fetchOf('other', [0], { fetchOffset: BigInt(i + 1) }), replicaId: 3 }
          while ((await follower.call(FETCH, 12, request))?.responses[0]?.partitions[0]?.errorCode);
        }
        waits.push(await msOf(() => Promise.all([append(producer, batch(1), 'other'), copy()])))
      }
      const median = waits.sort((a, b) => a - b)[50] ?? 0
      const deletion = {
        topics: [{ name: 'light', partitions: partitions.slice(0, 1) }],
        timeoutMs: 1000,
      }
      const deleted = await soon('another deletion', () =>
        Promise.race([producer.call(DELETE_RECORDS, 2, deletion), sleep(10_000)]),
      )
      return `acks=all of another topic takes ${median.toFixed(0)} ms; ${deleted}`
    },
  }
}

/** On a disk, where syncs take long enough to be overtaken. A member ends at the first failure of a file. */
const CHURN: Attack = {
  name: 'sounds: elections, cuts and deletions at random on a disk, for 25 s',
  retentionCheckMs: 100,
  cluster: (controller) => {
    const epochs = new Map<string, number>()
    const fetches = servedFetches(5, (offset, topicId) => {
      const epoch = epochs.get(topicId) ?? 0
      const some = BigInt(randomInt(Number(offset) + 1))
      if (randomInt(8) === 0) return { divergingEpoch: { epoch, endOffset: some } }
      const records = placed(someBatch(), offset + oneOf([0n, 0n, 0n, 5n, 2n ** 31n]))
      records.writeInt32BE(epoch, 12)
      return {
        records,
        highWatermark: oneOf([offset, some]),
        logStartOffset: oneOf([0n, 0n, some]),
      }
    })
    addPeer(controller, [fetches])
    const change = async (name: string): Promise<void> => {
      for (const endMs = Date.now() + 25_000; Date.now() < endMs;) {
        const replicas = oneOf([[2], [2, 3], [3, 2]])
        const topicId = controller.createTopic(name, replicas)
        const settings = {
          ...someSettings(),
          'retention.ms': oneOf(['1', '-1']),
          'file.delete.delay.ms': '0',
        }
        for (const entry of Object.entries(settings)) set(controller, name, ...entry)
        for (let epoch = 1; await sleep(randomInt(oneOf([50, 1000])), randomInt(5)); epoch++) {
          controller.moveLeader(topicId, oneOf(replicas))
          epochs.set(topicId, epoch)
        }
        controller.write({ type: 'RemoveTopicRecord', value: { topicId } })
      }
    }
    onGo(controller, () => range(12).forEach((i) => void change(`t${i}`)))
  },
  run: async (port) => {
    await createTopics(port, ['go'])
    const endMs = Date.now() + 25_000
    const codes: Record<string, number> = {}
    const use = async (name: string): Promise<void> => {
      for (let client = await AttackClient.connect(port); Date.now() < endMs; await sleep(5)) {
        const answer = await client.call(PRODUCE, 9, {
          ...produceTo([{ name, records: someBatch() }]),
          acks: 1,
        })
        const code = answer?.responses[0]?.partitionResponses[0]?.errorCode ?? 'closed'
        codes[code] = (codes[code] ?? 0) + 1
        await client.call(FETCH, 12, fetchOf(name, [0], { fetchOffset: BigInt(randomInt(20)) }))
        if (client.isClosed) client = await AttackClient.connect(port)
      }
    }
    await Promise.all(range(24).map((i) => use(`t${i % 12}`)))
    return `error codes: ${JSON.stringify(codes)}`
  },
}

function someBatch(): Buffer {
  const producer = { producerId: BigInt(randomInt(1e9)), producerEpoch: 0, baseSequence: 0 }
  return batchOf({ a: null, b: 'x'.repeat(oneOf([1, 1, 9000, 200_000])) }, producer)
}

/** The name of a folder has 255 bytes at most. */
function longFolder(partitionId: number): Attack {
  return {
    name: `sounds: partition ${partitionId} of a topic with 249 characters moves to a member`,
    cluster: (controller) => {
      const topicId = controller.createTopic('x'.repeat(249), [3], undefined, 100_001)
      const value = {
        ...{
          topicId,
          partitionId,
          leader: 3,
          isr: [3],
          replicas: [3, 2],
          directories: [ZERO_UUID, ZERO_UUID],
        },
        ...{ removingReplicas: null, addingReplicas: null, leaderRecoveryState: -1 },
        ...{ eligibleLeaderReplicas: null, lastKnownElr: null },
      }
      onGo(controller, () => controller.write({ type: 'PartitionChangeRecord', value }))
    },
    run: go,
  }
}

const LONGS = [0n, 1n, -1n, -2n, 2n ** 63n - 1n, -(2n ** 63n)]
const INTS = [0, 1, -1, -2, 2 ** 31 - 1, -(2 ** 31)]

function oddBatch(): Buffer {
  const producer = { producerId: BigInt(randomInt(1e9)), producerEpoch: 0, baseSequence: 0 }
  const bytes = batchOf(
    { a: null, b: 'x' },
    { ...oneOf([producer, {}]), compressionType: oneOf(['none', 'lz4']) },
  )
  for (let left = randomInt(4); left > 0; left--) {
    oneOf([
      // Times and the producer id; the last offset and the sequence; the epoch; flags.
      () => bytes.writeBigInt64BE(oneOf(LONGS), oneOf([27, 35, 43])),
      () => bytes.writeInt32BE(oneOf(INTS), oneOf([23, 53, 53])),
      () => bytes.writeInt16BE(oneOf([0, 1, -1, -2, 32_767]), 51),
      () => bytes.writeUInt16BE(bytes.readUInt16BE(21) | (1 << oneOf([3, 6, 7, 15])), 21),
    ])()
  }
  bytes.writeUInt32BE(crc32c(bytes.subarray(ATTRIBUTES_POSITION)), CRC_POSITION)
  return bytes
}

/** Broker 3 leads `copy` with what the member has accepted in `t`. */
const ODD_COPIES: Attack = {
  name: 'sounds: a follower that copies all odd batches that a leader accepts',
  diskMb: 1000,
  cluster: (controller) => {
    controller.createTopic('t', [2])
    const topicId = controller.createTopic('copy', [3, 2])
    let client: AttackClient | undefined
    const fetches = served(FETCH, async ({ topics }) => {
      client ??= await AttackClient.connect(controller.registrations[0]?.listeners[0]?.port ?? 1)
      const fetchOffset = topics[0]?.partitions[0]?.fetchOffset ?? 0n
      const answer = await client.call(FETCH, 12, fetchOf('t', [0], { fetchOffset, maxWaitMs: 5 }))
      return {
        errorCode: 0,
        responses: [{ topicId, partitions: answer?.responses[0]?.partitions ?? [] }],
      }
    })
    onGo(controller, () => addPeer(controller, [fetches]))
  },
  run: async (port) => {
    await createTopics(port, ['go'])
    let client = await AttackClient.connect(port)
    for (let i = 0; i < 10_000; i++) {
      if ((await append(client, oddBatch())) === undefined)
        client = await AttackClient.connect(port)
    }
    const end = (await endOf(client)) ?? assert.fail()
    return soon(`${end} records are copied`, () =>
      Promise.race([untilCopied(client, 'copy', end), sleep(10_000)]),
    )
  },
}

export const ATTACKS_IN_SOUNDS: readonly Attack[] = [
  createdAgain('the same'),
  createdAgain('another'),
  cutLogs('compact'),
  cutLogs('delete'),
  manyLeaders(100, 'answer'),
  manyLeaders(100, 'are down'),
  scraped(1),
  scraped(32_000),
  WAITING_JOINS,
  MANY_GROUPS,
  wideCoordinator(50),
  wideCoordinator(10_000),
  lateSettings(1),
  lateSettings(5000),
  waitingDeletions(1, 900),
  waitingDeletions(600, 900),
  longFolder(99_999),
  longFolder(100_000),
  ODD_COPIES,
  CHURN,
]

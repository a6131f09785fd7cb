// Tables of many logs that grow in one step, upkeep that comes only every ten minutes, and preallocated segments.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { UPDATE_FEATURES_REQUEST } from '../../../src/protocol/messages/update-features-request.ts'
import { UPDATE_FEATURES_RESPONSE } from '../../../src/protocol/messages/update-features-response.ts'
import {
  type Attack,
  batch,
  COMPACTED_AT_ONCE,
  createTopics,
  fetchOf,
  fill,
  produceTo,
  range,
} from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import {
  connectToCoordinators,
  NEW_PRODUCER,
  offsetsOf,
  OUTSIDER,
  sendMany,
} from '../coordinators.ts'
import { begin, send } from '../endings.ts'
import {
  ADD_PARTITIONS_TO_TXN,
  END_TXN,
  FETCH,
  INIT_PRODUCER_ID,
  LIST_GROUPS,
  OFFSET_COMMIT,
  PRODUCE,
} from '../exchanges.ts'
import { deleteTopic } from '../full-disk.ts'
import { msOf, recordOf } from '../node/rolls.ts'
import { requestOf } from '../node/waiting.ts'
import { alterEach } from '../settings.ts'
import { ownBrokers } from './drifts.ts'
import { append } from './overflows.ts'
import { processOf } from './seams.ts'
import { producerOf } from './tides.ts'

const DAY_MS = 86_400_000

/** What the broker has read or written so far. */
function megabytesOf(root: string, counter: 'rchar' | 'wchar'): number {
  const text = readFileSync(join(processOf(root), 'io'), 'latin1')
  return Math.round(Number(new RegExp(`${counter}: (\\d+)`).exec(text)?.[1]) / 1e6)
}

/** As a Kafka with `preallocate=true` leaves them. */
function preallocated(count: number, readOnly: boolean): Attack {
  return {
    name: `straits: ${count} preallocated segments of 1 GiB, ${readOnly ? 'read-only' : 'writable'} after a kill`,
    readOnly,
    beforeKill: async (port, root) => {
      await createTopics(port, ['light'])
      await createTopics(port, ['t'], count)
      await sleep(1000)
      await fill(port, 't', count, 100)
      for (const i of range(count))
        truncateSync(join(root, `t-${i}`, `${'0'.repeat(20)}.log`), 2 ** 30)
      writeFileSync(join(root, '../killed'), `${Date.now()}`)
    },
    run: async (port, root) => {
      const client = await AttackClient.connect(port)
      const answer = await client.call(FETCH, 12, fetchOf('t', range(count)))
      const served = answer?.responses[0]?.partitions.filter((each) => each.highWatermark === 1n)
      const ms = Date.now() - Number(readFileSync(join(root, '../killed'), 'latin1'))
      const readMb = megabytesOf(root, 'rchar')
      const outcome = `${served?.length} are served ${ms} ms after the kill; the broker has read ${readMb} MB`
      assert(served?.length === count && readMb < 1000, outcome)
      return outcome
    },
  }
}

const segmentsOf = (root: string): number =>
  readdirSync(join(root, 't-0')).filter((name) => name.endsWith('.log')).length

async function addProducers(
  client: AttackClient,
  count: number,
  idOf: (i: bigint) => bigint,
): Promise<void> {
  for (let from = 1; from <= count; from += 10_000) {
    const parts = range(10_000).map((i) => ({
      name: 't',
      records: recordOf(0, {
        producerId: idOf(BigInt(from + i)),
        producerEpoch: 0,
        baseSequence: 0,
      }),
    }))
    const answer = await client.call(PRODUCE, 9, produceTo(parts))
    assert.equal(answer?.responses.at(-1)?.partitionResponses.at(-1)?.errorCode, 0)
  }
}

async function add(
  client: AttackClient,
  producer: Awaited<ReturnType<typeof begin>>,
  name: string,
  count = 1,
): Promise<number | undefined> {
  const answer = await client.call(ADD_PARTITIONS_TO_TXN, 3, {
    transactions: [],
    v3AndBelowTransactionalId: producer.transactionalId,
    v3AndBelowProducerId: producer.producerId,
    v3AndBelowProducerEpoch: producer.producerEpoch,
    v3AndBelowTopics: [{ name, partitions: range(count) }],
  })
  return answer?.resultsByTopicV3AndBelow[0]?.resultsByPartition[0]?.partitionErrorCode
}

/** Ids with one hash share a page of the prepared snapshot with the first ids that the broker gives out. */
function markersBesideRolls(collide: boolean): Attack {
  return {
    name: `straits: markers beside the rolls of a log with 340,000 producers that ${collide ? 'collide' : 'count up'}`,
    run: async (port, root) => {
      await createTopics(port, ['t'])
      const client = await connectToCoordinators(port)
      await addProducers(client, 340_000, (i) => (collide ? (i << 32n) | i : i + 10_000n))
      await alterEach(client, 2, ['t'], { 'segment.bytes': '1048576' })
      const endMs = performance.now() + 5000
      let ended = 0
      const marking = range(4).map(async (i) => {
        const own = await AttackClient.connect(port)
        const producer = await begin(own, 60_000, `id${i}`)
        while (performance.now() < endMs) {
          if ((await add(own, producer, 't')) !== 0) continue
          if ((await own.call(END_TXN, 3, { ...producer, committed: true }))?.errorCode === 0)
            ended++
        }
      })
      while (performance.now() < endMs) {
        assert.equal(await append(client, batch(600_000)), 0)
        await sleep(500)
      }
      await Promise.all(marking)
      return `${ended} transactions, ${segmentsOf(root)} segments`
    },
  }
}

/** The system frees a file at its last close. */
function lastReader(how: 'retention' | 'DeleteTopics', hasReader: boolean): Attack {
  return {
    name: `straits: a segment of 1 GB that ${how} removes, ${hasReader ? 'before its stalled reader leaves' : 'without a reader'}`,
    retentionCheckMs: 300,
    beforeKill: async (port) => {
      await createTopics(port, ['t'], 1, { 'file.delete.delay.ms': '0' })
      const [client, records] = [await AttackClient.connect(port), batch(1e6)]
      for (let i = 0; i < 1000; i++) assert.equal(await append(client, records), 0)
    },
    run: async (port, root) => {
      const [client, reader] = [await AttackClient.connect(port), await AttackClient.connect(port)]
      reader.socket.pause()
      const request = fetchOf('t', [0])
      const topics = request.topics.map((topic) => ({
        ...topic,
        partitions: topic.partitions.map((each) => ({ ...each, partitionMaxBytes: 50e6 })),
      }))
      if (hasReader) reader.socket.write(frameOf(FETCH.request, 12, { ...request, topics }))
      await sleep(500)
      if (how === 'retention') await alterEach(client, 2, ['t'], { 'retention.ms': '1' })
      else await deleteTopic(client, 't')
      const isFirst = (name: unknown): boolean => /^t-0.*\/0{20}\.log/.test(String(name))
      do await sleep(2500)
      while (readdirSync(root, { recursive: true }).some(isFirst))
      reader.socket.resetAndDestroy()
      await sleep(1500)
      return 'removed'
    },
  }
}

/** Loaded into a broker: it looks for what has expired every second, and SIGWINCH sets its clock eight days ahead. */
const HASTE = `
  for (const name of ['offsets.retention.check', 'producer.id.expiration.check', 'transaction.remove.expired.transaction.cleanup'])
    process.argv.push('--broker-config', name + '.interval.ms=1000')
  const { now } = Date
  process.on('SIGWINCH', () => (Date.now = () => now() + ${8 * DAY_MS}))`

function hasten(): void {
  process.env['NODE_OPTIONS'] = `--import=data:text/javascript,${encodeURIComponent(HASTE)}`
}

const WEEK: Attack = {
  name: 'straits: eight days pass at once over producers, offsets, groups and transactional ids',
  startsBrokers: true,
  retentionCheckMs: 1000,
  run: async (_, root) => {
    hasten()
    const { port, pid, report, kill } = await ownBrokers(WEEK, root).start()
    try {
      await createTopics(port, ['t', 'wide'], 100)
      const client = await connectToCoordinators(port)
      await addProducers(client, 300_000, (i) => (i << 32n) | i)
      const commit = { ...OUTSIDER, retentionTimeMs: -1n, topics: offsetsOf(range(100)) }
      await sendMany(client, 2000, (i) =>
        frameOf(OFFSET_COMMIT.request, 8, { ...commit, groupId: `g${i}` }),
      )
      await sendMany(client, 30_000, (i) =>
        frameOf(INIT_PRODUCER_ID.request, 4, { ...NEW_PRODUCER, transactionalId: `${i}` }),
      )
      await report()
      process.kill(pid, 'SIGWINCH')
      await sleep(10_000)
      const { turnMs = 0 } = (await report()) ?? {}
      const left = await client.call(LIST_GROUPS, 4, { statesFilter: [], typesFilter: [] })
      const outcome = `its own broker had a turn of ${turnMs.toFixed(0)} ms; ${left?.groups.length} of 2000 groups are left`
      assert(turnMs <= 100, outcome)
      return outcome
    } finally {
      await kill()
    }
  },
}

/** The look for expired producers drops a snapshot that a roll is preparing, even if it finds none. */
function rollsBesideExpiry(isHasty: boolean): Attack {
  const attack: Attack = {
    name: `straits: rolls of a log with 340,000 producers ${isHasty ? 'with' : 'without'} looks for expired ones`,
    startsBrokers: true,
    run: async (_, root) => {
      if (isHasty) hasten()
      const { port, report, kill } = await ownBrokers(attack, root).start()
      try {
        await createTopics(port, ['t'])
        const client = await AttackClient.connect(port)
        await addProducers(client, 340_000, (i) => i)
        await alterEach(client, 2, ['t'], { 'segment.bytes': '1048576' })
        await report()
        for (let i = 0; i < 60; i++) assert.equal(await append(client, batch(600_000)), 0)
        const { turnMs = 0 } = (await report()) ?? {}
        const outcome = `its own broker had a turn of ${turnMs.toFixed(0)} ms`
        assert(turnMs <= 100, outcome)
        return outcome
      } finally {
        await kill()
      }
    },
  }
  return attack
}

/** Up to 100 markers are written in one step. */
const GROWING_TABLES: Attack = {
  name: 'straits: one commit whose markers make the tables of producers grow in 80 logs',
  startsBrokers: true,
  run: async (_, root) => {
    const { port, report, kill } = await ownBrokers(GROWING_TABLES, root).start()
    try {
      await createTopics(port, ['t'], 80)
      const client = await connectToCoordinators(port)
      // Three quarters of a power of two.
      for (let from = 0; from < 12_288; from += 128) {
        const topicData = range(128).flatMap((i) => {
          const producer = { producerId: BigInt(1e6 + from + i), producerEpoch: 0, baseSequence: 0 }
          return requestOf('t', range(80), recordOf(0, producer)).topicData
        })
        await client.call(PRODUCE, 9, { ...produceTo([]), topicData })
      }
      const turns: number[] = []
      for (const id of ['first', 'second']) {
        const producer = await begin(client, 60_000, id)
        assert.equal(await add(client, producer, 't', 80), 0)
        await report()
        assert.equal(
          (await client.call(END_TXN, 3, { ...producer, committed: true }))?.errorCode,
          0,
        )
        await sleep(500)
        turns.push(Math.round((await report())?.turnMs ?? 0))
      }
      const outcome = `its own broker had a turn of ${turns.join(' ms, with the next commit of ')} ms`
      assert(Math.max(...turns) <= 100, outcome)
      return outcome
    } finally {
      await kill()
    }
  },
}

export const ATTACKS_IN_STRAITS: readonly Attack[] = [
  preallocated(10, false),
  preallocated(10, true),
  markersBesideRolls(true),
  markersBesideRolls(false),
  lastReader('retention', true),
  lastReader('DeleteTopics', true),
  WEEK,
  rollsBesideExpiry(true),
  rollsBesideExpiry(false),
  GROWING_TABLES,
  {
    name: 'straits: tables of verifications that grow together in 100 logs',
    run: async (port) => {
      await createTopics(port, ['t'], 100)
      // Without a coordinator each batch is to be sent again, so its log keeps the id.
      const client = await AttackClient.connect(port)
      const waits: { count: number; ms: number }[] = []
      for (let count = 1; count <= 16_400; count++) {
        const producer = { producerId: BigInt(count), producerEpoch: 0, baseSequence: 0 }
        const records = recordOf(0, { ...producer, isTransactional: true })
        const request = { ...requestOf('t', range(100), records), transactionalId: 'id' }
        client.socket.write(frameOf(PRODUCE.request, 12, request))
        waits.push({ count, ms: await msOf(() => client.receive()) })
      }
      const longest = waits.sort((a, b) => b.ms - a.ms).slice(0, 3)
      return longest.map(({ count, ms }) => `producer ${count} took ${ms.toFixed(0)} ms`).join(', ')
    },
  },
  {
    name: 'straits: a full record of an open transaction, and a downgrade of transaction.version',
    run: async (port) => {
      const names = range(200).map((i) => `t${i}`)
      await createTopics(port, ['wide', ...names])
      const client = await connectToCoordinators(port)
      await alterEach(client, 2, ['__transaction_state'], { 'max.message.bytes': '2000' })
      await sleep(500)
      let producer = await begin(client, 60_000)
      while (producer.errorCode !== 0) producer = await begin(client, 60_000)
      for (const name of ['wide', ...names]) if ((await add(client, producer, name)) !== 0) break
      assert.equal(await send(client, producer, 0, 9), 0)
      const update = {
        feature: 'transaction.version',
        maxVersionLevel: 0,
        allowDowngrade: false,
        upgradeType: 2,
      }
      const updated = await client.call(
        { request: UPDATE_FEATURES_REQUEST, response: UPDATE_FEATURES_RESPONSE },
        1,
        { timeoutMs: 5000, validateOnly: false, featureUpdates: [update] },
      )
      assert.equal(updated?.errorCode, 0)
      await sleep(500)
      const ended = await client.call(END_TXN, 3, { ...producer, committed: false })
      const outcome = `EndTxn answers ${ended?.errorCode}, a new producer gets ${(await begin(client, 60_000)).errorCode}`
      assert(ended?.errorCode === 0, outcome)
      return outcome
    },
  },
  {
    name: 'straits: an abort in each of 1900 segments under a long transaction, fetched and deleted after a kill',
    beforeKill: async (port) => {
      await createTopics(port, ['t'], 1, {
        'segment.index.bytes': '24',
        'index.interval.bytes': '0',
      })
      const client = await connectToCoordinators(port)
      const [long, short] = [await producerOf(client, 'long'), await producerOf(client, 'short')]
      await long.send({ k: 'v' })
      for (let i = 0; i < 1900; i++) {
        await short.send({ k: 'v' })
        await short.end(false)
      }
      await long.end(true)
    },
    run: async (port, root) => {
      const client = await AttackClient.connect(port)
      const ms = await msOf(() =>
        client.call(FETCH, 12, { ...fetchOf('t', [0]), isolationLevel: 1 }),
      )
      const count = segmentsOf(root)
      await deleteTopic(client, 't')
      return `${count} segments, fetched in ${ms.toFixed(0)} ms`
    },
  },
  {
    name: 'straits: one pass of compaction over 2000 tiny logs with long names',
    run: async (port, root) => {
      const name = 'n'.repeat(240)
      await createTopics(port, [name], 2000, { 'segment.ms': '1' })
      const client = await AttackClient.connect(port)
      for (const age of [1000, 0])
        await client.call(PRODUCE, 9, requestOf(name, range(2000), recordOf(age)))
      const before = megabytesOf(root, 'wchar')
      await alterEach(client, 2, [name], COMPACTED_AT_ONCE)
      const ms = await msOf(async () => {
        await sleep(3000)
        while (
          Number(
            readFileSync(join(root, 'cleaner-offset-checkpoint'), 'latin1').split('\n')[1] ?? 0,
          ) < 2000
        )
          await sleep(500)
      })
      return `${megabytesOf(root, 'wchar') - before} MB written in ${ms.toFixed(0)} ms`
    },
  },
]

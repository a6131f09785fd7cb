// Read-only brokers, whose groups no batch limits and whose files may change; and logins.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { linkSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { ERROR_CODES } from '../../../src/error-codes.ts'
import { SASL_AUTHENTICATE_REQUEST } from '../../../src/protocol/messages/sasl-authenticate-request.ts'
import { SASL_AUTHENTICATE_RESPONSE } from '../../../src/protocol/messages/sasl-authenticate-response.ts'
import { SASL_HANDSHAKE_REQUEST } from '../../../src/protocol/messages/sasl-handshake-request.ts'
import { SASL_HANDSHAKE_RESPONSE } from '../../../src/protocol/messages/sasl-handshake-response.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { Broker } from '../../../src/server/broker.ts'
import { type Attack, batch, createTopics, fetchOf, produceTo, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { connectToCoordinators, NEW_PRODUCER, offsetsOf, OUTSIDER } from '../coordinators.ts'
import {
  ALTER_USER_SCRAM_CREDENTIALS,
  END_TXN,
  DELETE_TOPICS,
  FETCH,
  INCREMENTAL_ALTER_CONFIGS,
  INIT_PRODUCER_ID,
  JOIN_GROUP,
  OFFSET_COMMIT,
  OFFSET_FETCH,
  PRODUCE,
  SYNC_GROUP,
  TXN_OFFSET_COMMIT,
} from '../exchanges.ts'
import { heartbeat, staticJoin } from '../groups.ts'
import { connectAll } from '../node/waiting.ts'
import { stableOffsetOf } from './drifts.ts'

const HANDSHAKE = { request: SASL_HANDSHAKE_REQUEST, response: SASL_HANDSHAKE_RESPONSE }
const AUTHENTICATE = { request: SASL_AUTHENTICATE_REQUEST, response: SASL_AUTHENTICATE_RESPONSE }
const SCRAM = { mechanism: 'SCRAM-SHA-256' }

const logOf = (root: string, partition: number, base: number): string =>
  join(root, `t-${partition}`, `${String(base).padStart(20, '0')}.log`)

function mounted(name: string, prepare: Attack['beforeKill'], run: Attack['run']): Attack {
  return {
    name: `shoals: ${name}, read-only`,
    readOnly: true,
    beforeKill: async (port, root) => {
      await createTopics(port, ['light'])
      await prepare?.(port, root)
    },
    run,
  }
}

/** The attack, and the same on a broker that writes. */
function bothWays(attack: Attack): Attack[] {
  return [
    attack,
    { ...attack, name: attack.name.replace('read-only', 'writable'), readOnly: false },
  ]
}

/** Gives each partition of `t` an older segment of these batches, of one record each, without indexes and snapshots. */
function bareLogs(partitions: number, batches: () => Buffer[], start = 0): Attack['beforeKill'] {
  return async (port, root) => {
    await createTopics(port, ['t'], partitions)
    const all = batches()
    for (const [offset, bytes] of all.entries()) bytes.writeUInt32BE(offset, 4)
    const source = join(root, '..', 'segment')
    writeFileSync(source, Buffer.concat(all))
    for (const i of range(partitions)) {
      for (const suffix of ['log', 'index', 'timeindex'])
        rmSync(logOf(root, i, 0).replace(/log$/, suffix), { force: true })
      linkSync(source, logOf(root, i, 0))
      writeFileSync(logOf(root, i, all.length), '')
    }
    for (const [name, offset] of Object.entries({
      'recovery-point': all.length,
      'log-start': start,
    })) {
      const lines = range(partitions).map((i) => `t ${i} ${offset}\n`)
      writeFileSync(join(root, `${name}-offset-checkpoint`), `0\n${partitions}\n${lines.join('')}`)
    }
  }
}

function wideFetch(partitions: number, start: number): Attack {
  return mounted(
    `a consumer of ${partitions} logs without snapshots that start at ${start}`,
    bareLogs(partitions, () => range(start + 20_000).map(() => batch(100)), start),
    async (port) => {
      const client = await AttackClient.connect(port)
      const request = fetchOf('t', range(partitions), { fetchOffset: BigInt(start) })
      let served = 0
      for (const end = Date.now() + 5000; Date.now() < end; await sleep(100)) {
        const answer = await client.call(FETCH, 12, { ...request, maxBytes: 1000 })
        served = answer?.responses[0]?.partitions.filter((each) => each.errorCode === 0).length ?? 0
      }
      return `${served} are served by the end`
    },
  )
}

async function read(client: AttackClient, offset: number, isolationLevel = 0) {
  const request = {
    ...fetchOf('t', [0], { fetchOffset: BigInt(offset) }),
    isolationLevel,
    maxBytes: 100_000,
  }
  const found = (await client.call(FETCH, 12, request))?.responses[0]?.partitions[0]
  assert(found !== undefined, 'the connection was closed')
  return { ...found, records: Buffer.isBuffer(found.records) ? found.records : Buffer.alloc(0) }
}

/** 300 records of about 20 KB in six segments; the key of each third comes again. */
async function keyed(port: number, prefix: string): Promise<void> {
  await createTopics(port, ['t'], 1, { 'segment.bytes': '1048576' })
  const client = await AttackClient.connect(port)
  for (const i of range(300)) {
    const records = batch(
      15_000 + ((i * 7919) % 10_000),
      'none',
      Buffer.from(prefix + String(i % 3 && i).padStart(3)),
    )
    await client.call(PRODUCE, 9, produceTo([{ name: 't', records }]))
  }
  await sleep(500)
}

/** A broker in this process, over the folder of the read-only one. @returns its port */
async function startWriter(root: string): Promise<number> {
  const dir = root.replace(/^\/proc\/\d+\/root/, '')
  const brokerConfig = { 'log.cleaner.backoff.ms': '100', 'log.retention.check.interval.ms': '100' }
  return (await Broker.start({ dir, port: 0, brokerConfig })).address.port
}

async function alter(port: number, name: string, value: string): Promise<void> {
  const resources = [
    { resourceType: 2, resourceName: 't', configs: [{ name, configOperation: 0, value }] },
  ]
  const client = await AttackClient.connect(port)
  await client.call(INCREMENTAL_ALTER_CONFIGS, 1, { resources, validateOnly: false })
  await sleep(3000)
}

function abortedBeside(setting: string, value: string): Attack {
  return mounted(
    `an aborted record beside a running broker with ${setting}=${value}`,
    async (port, root) => {
      await createTopics(port, ['t'], 1, { 'segment.bytes': '1048576' })
      const client = await connectToCoordinators(port)
      const asked = { ...NEW_PRODUCER, transactionalId: 'x' }
      const { producerId = -1n, producerEpoch = -1 } =
        (await client.call(INIT_PRODUCER_ID, 4, asked)) ?? {}
      const producer = { transactionalId: 'x', producerId, producerEpoch }
      const builder = new BatchBuilder({ ...producer, baseSequence: 0, isTransactional: true })
      builder.append(BigInt(Date.now()), { key: Buffer.from('k'), value: Buffer.from('aborted') })
      const request = produceTo([{ name: 't', records: builder.build() ?? null }])
      await client.call(PRODUCE, 12, { ...request, transactionalId: 'x' })
      await client.call(END_TXN, 5, { ...producer, committed: false })
      await keyed(port, 'earlier')
      // As after a minute.
      writeFileSync(join(root, 'recovery-point-offset-checkpoint'), '0\n1\nt 0 280\n')
    },
    async (port, root) => {
      await alter(await startWriter(root), setting, value)
      const { errorCode, records, abortedTransactions } = await read(
        await AttackClient.connect(port),
        0,
        1,
      )
      const [isSent, count] = [records.includes('aborted'), abortedTransactions?.length ?? 0]
      const outcome = `error ${errorCode}; it is ${isSent ? '' : 'not '}sent, with ${count} aborted transactions`
      assert(!isSent || count > 0, outcome)
      return outcome
    },
  )
}

/** A consumer reads all that was there at the start. */
function besideWriter(what: string, change: (port: number) => Promise<void>): Attack {
  return mounted(
    `a topic that a running broker ${what}`,
    async (port, root) => {
      await keyed(port, 'earlier')
      writeFileSync(join(root, 'recovery-point-offset-checkpoint'), '0\n1\nt 0 280\n')
    },
    async (port, root) => {
      await change(await startWriter(root))
      const client = await AttackClient.connect(port)
      const seen = new Set<number>()
      let [next, foreign, code] = [0, 0, 0]
      for (let i = 0; i < 400 && next < 300; i++) {
        const { records, errorCode } = await read(client, next)
        code = errorCode
        for (let at = 0; at + 12 < records.length;) {
          const end = at + 12 + records.readInt32BE(at + 8)
          if (end > records.length) break
          next = records.readUInt32BE(at + 4)
          seen.add(next++)
          if (records.subarray(at, end).includes('another')) foreign++
          at = end
        }
      }
      const skipped = range(next).filter((i) => i % 3 !== 0 && !seen.has(i)).length
      const outcome = `at ${next} with error ${code}; ${skipped} skipped, ${foreign} of another topic`
      assert(next === 300 && skipped + foreign === 0, outcome)
      return outcome
    },
  )
}

function strangers(what: string, count: number, frames: () => Buffer[]): Attack {
  return {
    name: `shoals: ${count} strangers ${what}`,
    sasl: true,
    run: async (port) => {
      const bytes = Buffer.concat(frames())
      const clients = await connectAll(port, count)
      for (const { socket } of clients) socket.write(bytes)
      await sleep(5000)
      return `${clients.filter(({ isClosed }) => isClosed).length} closed`
    },
  }
}

const tokenOf = (text: string): Buffer =>
  frameOf(AUTHENTICATE.request, 2, { authBytes: Buffer.from(text) })

export const ATTACKS_IN_SHOALS: readonly Attack[] = [
  ...bothWays(
    mounted('a classic group of 200 MB whose static member returns', undefined, async (port) => {
      const client = await connectToCoordinators(port)
      const { memberId = '' } = (await client.call(JOIN_GROUP, 9, staticJoin(0))) ?? {}
      const protocols = [{ name: 'range', metadata: Buffer.alloc(1e6) }]
      for (const [i, other] of (await connectAll(port, 201)).entries()) {
        void other.call(JOIN_GROUP, 9, { ...staticJoin(i + 1), ...(i > 0 && { protocols }) })
        await sleep(10)
      }
      await sleep(500)
      const first = { ...staticJoin(0), memberId, protocolName: 'range', assignments: [] }
      const { generationId = 0 } = (await client.call(JOIN_GROUP, 9, first)) ?? {}
      const synced = await client.call(SYNC_GROUP, 5, { ...first, generationId })
      if (synced?.errorCode !== 0) return `the sync gets error ${synced?.errorCode}`
      const startedAt = Date.now()
      for (let i = 0; i < 10; i++) await client.call(JOIN_GROUP, 9, staticJoin(1))
      return `ten short joins take ${Date.now() - startedAt} ms`
    }),
  ),
  ...bothWays(
    mounted('a lone member with an assignment of 95 MB that returns', undefined, async (port) => {
      const client = await connectToCoordinators(port)
      const { memberId = '', generationId = 0 } =
        (await client.call(JOIN_GROUP, 9, staticJoin(0))) ?? {}
      const assignments = [{ memberId, assignment: Buffer.alloc(95e6) }]
      const sync = { ...staticJoin(0), memberId, generationId, protocolName: 'range', assignments }
      const synced = await client.call(SYNC_GROUP, 5, sync)
      for (let i = 0; i < 10; i++) await client.call(JOIN_GROUP, 9, staticJoin(0))
      return `the sync gets error ${synced?.errorCode}`
    }),
  ),
  ...bothWays(
    mounted('100 members with 3 million characters of topics each', undefined, async (port) => {
      const client = await connectToCoordinators(port)
      let joined = 0
      for (const i of range(100)) {
        const subscribedTopicNames = range(3000).map((k) => `${i}-${k}`.padStart(1000, 'x'))
        if ((await heartbeat(client, { memberId: `m${i}`, subscribedTopicNames }))?.errorCode === 0)
          joined++
      }
      return `${joined} have joined`
    }),
  ),
  wideFetch(300, 50_000),
  wideFetch(5000, 0),
  ...[false, true].map((isAway) =>
    mounted(
      `an open transaction whose segment is ${isAway ? 'away' : 'there'} at the first fetch`,
      // More files than descriptors, if `ulimit -n` is 20,000 at most.
      bareLogs(6000, () => {
        const builder = new BatchBuilder({
          producerId: 1n,
          producerEpoch: 0,
          baseSequence: 0,
          isTransactional: true,
        })
        builder.append(BigInt(Date.now()), { key: null, value: Buffer.from('undecided') })
        return [builder.build() ?? assert.fail('no batch')]
      }),
      async (port, root) => {
        const [client, path] = [await AttackClient.connect(port), logOf(root, 0, 0)]
        if (isAway) renameSync(path, `${path}.away`)
        const first = await read(client, 0, 1)
        if (isAway) renameSync(`${path}.away`, path)
        const { errorCode, lastStableOffset, records } = await read(client, 0, 1)
        const outcome = `errors ${first.errorCode}, ${errorCode}; stable up to ${lastStableOffset}`
        assert(!records.includes('undecided'), `its record is read as committed: ${outcome}`)
        return outcome
      },
    ),
  ),
  abortedBeside('retention.ms', '-1'),
  abortedBeside('retention.ms', '1'),
  abortedBeside('cleanup.policy', 'compact'),
  besideWriter('leaves alone', () => sleep(1000)),
  besideWriter('compacts', (port) => alter(port, 'cleanup.policy', 'compact')),
  besideWriter('creates again', async (port) => {
    const client = await AttackClient.connect(port)
    await client.call(DELETE_TOPICS, 5, { topicNames: ['t'], topics: [], timeoutMs: 10_000 })
    await keyed(port, 'another')
  }),
  mounted(
    'a group with an offset in an open transaction',
    async (port) => {
      await createTopics(port, ['wide'])
      const client = await connectToCoordinators(port)
      const asked = { ...NEW_PRODUCER, transactionalId: 'x', transactionTimeoutMs: 1000 }
      const { producerId = -1n, producerEpoch = -1 } =
        (await client.call(INIT_PRODUCER_ID, 4, asked)) ?? {}
      const producer = { transactionalId: 'x', producerId, producerEpoch }
      await client.call(TXN_OFFSET_COMMIT, 5, {
        ...producer,
        ...OUTSIDER,
        groupId: 'g',
        topics: offsetsOf([0]),
      })
    },
    async (port) => {
      const client = await AttackClient.connect(port)
      await sleep(12_000)
      await client.call(OFFSET_COMMIT, 8, {
        ...OUTSIDER,
        groupId: 'g',
        retentionTimeMs: -1n,
        topics: offsetsOf([0]),
      })
      const answer = await client.call(OFFSET_FETCH, 7, stableOffsetOf('g'))
      const code = answer?.topics[0]?.partitions[0]?.errorCode
      assert(code !== ERROR_CODES.UNSTABLE_OFFSET_COMMIT, 'unstable after its timeout and a commit')
      return `error ${code}`
    },
  ),
  strangers('that produce without a login', 9000, () => [
    frameOf(PRODUCE.request, 9, produceTo([])),
  ]),
  strangers('whose names of SCRAM have 5000 escapes', 900, () => [
    frameOf(HANDSHAKE.request, 1, SCRAM),
    tokenOf(`n,,n=${'=2C'.repeat(5000)},r=a`),
  ]),
  strangers('that send all of SCRAM at once, with 400 extensions', 9000, () => [
    frameOf(HANDSHAKE.request, 1, SCRAM),
    tokenOf(`n,,n=alice,r=a${',a=b'.repeat(400)}`),
    tokenOf('c=biws,r=a,p=AAAA'),
  ]),
  {
    name: 'shoals: a stranger that tells stored users from unknown names',
    sasl: true,
    run: async (port) => {
      const admin = await AttackClient.connect(port)
      await admin.login('secret')
      // As Kafka's Admin makes it: 130 bits in base 36.
      const salt = Buffer.from((BigInt(`0x${randomBytes(17).toString('hex')}`) >> 6n).toString(36))
      const user = {
        name: 'carol',
        mechanism: 1,
        iterations: 4096,
        salt,
        saltedPassword: randomBytes(32),
      }
      await admin.call(ALTER_USER_SCRAM_CREDENTIALS, 0, { deletions: [], upsertions: [user] })
      const saltBytes = async (name: string): Promise<number> => {
        const client = await AttackClient.connect(port)
        await client.call(HANDSHAKE, 1, SCRAM)
        const answer = await client.call(AUTHENTICATE, 2, {
          authBytes: Buffer.from(`n,,n=${name},r=a`),
        })
        return Buffer.from(/,s=([^,]+)/.exec(String(answer?.authBytes))?.[1] ?? '', 'base64').length
      }
      const unknown = new Set(await Promise.all(range(200).map((i) => saltBytes(`u${i}`))))
      const known = await saltBytes('carol')
      const outcome = `its salt has ${known} bytes, those of 200 unknown names ${[...unknown].join()}`
      assert(unknown.has(known), outcome)
      return outcome
    },
  },
]

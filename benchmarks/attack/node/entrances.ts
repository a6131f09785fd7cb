import { strict as assert } from 'node:assert'
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { SASL_AUTHENTICATE_REQUEST } from '../../../src/protocol/messages/sasl-authenticate-request.ts'
import { SASL_HANDSHAKE_REQUEST } from '../../../src/protocol/messages/sasl-handshake-request.ts'
import { answerOf, plainSocket } from '../../../test/support/server/hand-made-tls.ts'
import { type Attack, batch, connectAll, createTopics, produceTo, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import {
  CREATE_TOPICS,
  DESCRIBE_CONFIGS,
  INCREMENTAL_ALTER_CONFIGS,
  PRODUCE,
} from '../exchanges.ts'

const PLAIN = frameOf(SASL_HANDSHAKE_REQUEST, 1, { mechanism: 'PLAIN' })

/** Appends a record to the topic `t`. @returns its offset, or -1 */
async function append(client: AttackClient): Promise<bigint> {
  const answer = await client.call(PRODUCE, 9, produceTo([{ name: 't', records: batch(100) }]))
  return answer?.responses[0]?.partitionResponses[0]?.baseOffset ?? -1n
}

async function withRecords(port: number): Promise<AttackClient> {
  await createTopics(port, ['t'])
  const client = await AttackClient.connect(port)
  for (let i = 0; i < 100; i++) await append(client)
  return client
}

/** For the next start. */
async function limitConnections(
  client: AttackClient,
  limits: Readonly<Record<string, string>>,
): Promise<void> {
  const configs = Object.entries(limits).map(([name, value]) => ({
    name,
    configOperation: 0,
    value,
  }))
  const resources = [{ resourceType: 4, resourceName: '', configs }]
  const answer = await client.call(INCREMENTAL_ALTER_CONFIGS, 1, { resources, validateOnly: false })
  assert.equal(answer?.responses[0]?.errorCode, 0)
}

/** Attacks by clients that have not logged in, and by files that change under the broker. */
export const ATTACKS_AT_ENTRANCES: readonly Attack[] = [
  {
    name: 'strangers with 5000 wrong passwords, and a producer that needs a flush',
    sasl: true,
    run: async (port) => {
      const client = await AttackClient.connect(port)
      await client.login('secret')
      const configs = [{ name: 'flush.messages', value: '1' }]
      const topics = [
        { name: 't', numPartitions: 1, replicationFactor: 1, assignments: [], configs },
      ]
      await client.call(CREATE_TOPICS, 5, { topics, timeoutMs: 60_000, validateOnly: false })
      const longestOf = async (ms: number): Promise<number> => {
        let longest = 0
        for (const end = Date.now() + ms; Date.now() < end; await sleep(10)) {
          const start = Date.now()
          assert.ok((await append(client)) >= 0n)
          longest = Math.max(longest, Date.now() - start)
        }
        return longest
      }
      const crowd = await connectAll(port, 5000)
      await Promise.all(crowd.map(({ socket }) => answerOf(socket, PLAIN)))
      const before = await longestOf(1000)
      const frames = crowd.map((_, i) =>
        frameOf(SASL_AUTHENTICATE_REQUEST, 2, { authBytes: Buffer.from(`\0u${i}\0wrong`) }),
      )
      for (const [i, { socket }] of crowd.entries()) socket.write(frames[i] ?? '')
      const waited = await longestOf(4000)
      const outcome = `the producer waited ${waited} ms, ${before} before`
      assert.ok(waited < before + 200, outcome)
      return outcome
    },
  },
  {
    name: 'strangers that announce frames of all sizes, and a login that comes in two pieces',
    sasl: true,
    run: async (port) => {
      const isAnswered = async (): Promise<boolean> => {
        const socket = await plainSocket(port)
        socket.write(PLAIN.subarray(0, 4))
        await sleep(50)
        return (await answerOf(socket, PLAIN.subarray(4))).length > 0
      }
      assert.ok(await isAnswered())
      let count = 0
      for (let bytes = 524_288; bytes >= 8;) {
        const socket = await plainSocket(port)
        const size = Buffer.alloc(4)
        size.writeInt32BE(bytes)
        socket.resume().write(size)
        await sleep(30)
        // Small frames are never refused.
        if (socket.destroyed || (++count % 10 === 0 && bytes <= 2048)) bytes /= 2
      }
      assert.ok(await isAnswered(), `${count} strangers keep it out`)
      await sleep(12_000)
      assert.ok(await isAnswered(), `${count} strangers keep it out after 12 s`)
      return 'answered'
    },
  },
  {
    name: 'a changed folder that is copied back slowly',
    run: async (port, root) => {
      const client = await withRecords(port)
      const [dir, away] = [join(root, 't-0'), join(root, '../away')]
      renameSync(dir, away)
      while ((await append(client)) >= 0n) await sleep(10)
      // As `cp -r` begins, or `mv` from another disk.
      mkdirSync(dir)
      let offset = -1n
      for (let i = 0; i < 120 && offset < 0n; i++, await sleep(100)) offset = await append(client)
      cpSync(away, dir, { recursive: true })
      assert.ok(
        offset < 0n,
        `offset ${offset} was acknowledged again, and the copy has overwritten it`,
      )
      return 'refused meanwhile'
    },
  },
  {
    name: 'a changed folder of the metadata that is copied back slowly',
    run: async (port, root) => {
      await createTopics(port, ['t'], 1, { 'max.message.bytes': '100' })
      const client = await AttackClient.connect(port)
      assert.equal(await append(client), -1n)
      const [dir, away] = [join(root, '__cluster_metadata-0'), join(root, '../away')]
      renameSync(dir, away)
      await createTopics(port, ['refused'])
      mkdirSync(dir)
      await sleep(7000)
      const made = readdirSync(dir).length
      cpSync(away, dir, { recursive: true })
      await createTopics(port, ['later'])
      const resources = [
        { resourceType: 2, resourceName: 't', configurationKeys: ['max.message.bytes'] },
      ]
      const answer = await client.call(DESCRIBE_CONFIGS, 4, {
        resources,
        includeSynonyms: false,
        includeDocumentation: false,
      })
      const value = answer?.results[0]?.configs[0]?.value
      assert.ok(value === '100', `${made} files of a new log; a setting of 100 is now ${value}`)
      return 'the setting stays'
    },
  },
  {
    name: 'a changed folder whose active segment is emptied, and a kill',
    beforeKill: async (port, root) => {
      const client = await withRecords(port)
      truncateSync(join(root, 't-0', `${'0'.repeat(20)}.log`))
      await sleep(1000)
      let acknowledged = 0
      for (let i = 0; i < 50; i++) if ((await append(client)) >= 0n) acknowledged++
      writeFileSync(join(root, '../acknowledged'), `${acknowledged}`)
      // A start is refused if it would lose more than it keeps.
      await createTopics(port, ['other'])
      for (let i = 0; i < 500; i++)
        await client.call(PRODUCE, 9, produceTo([{ name: 'other', records: batch(1) }]))
    },
    run: async (port, root) => {
      const acknowledged = BigInt(readFileSync(join(root, '../acknowledged'), 'utf8'))
      const end = await append(await AttackClient.connect(port))
      const outcome = `${acknowledged} later records were acknowledged, the log ends at ${end}`
      assert.ok(end >= acknowledged, outcome)
      return outcome
    },
  },
  {
    name: 'silent strangers before TLS above max.connections.per.ip, and a client of another address',
    tls: true,
    beforeKill: async (port) =>
      limitConnections(await AttackClient.connect(port, true), {
        'max.connections': '500',
        'max.connections.per.ip': '10',
      }),
    run: async (port) => {
      const crowd = range(600).map(() =>
        connect({ port, host: '127.0.0.1', localAddress: '127.0.0.3' })
          .on('error', () => undefined)
          .resume(),
      )
      await sleep(2000)
      const outcome = `one address keeps ${crowd.filter(({ destroyed }) => !destroyed).length} connections`
      await AttackClient.connect(port, true).catch(() => assert.fail(`refused: ${outcome}`))
      return outcome
    },
  },
  {
    name: 'silent strangers that never log in, and a client after 65 s',
    sasl: true,
    beforeKill: async (port) => {
      const client = await AttackClient.connect(port)
      await client.login('secret')
      await limitConnections(client, { 'max.connections': '500' })
    },
    run: async (port) => {
      const crowd = await connectAll(port, 500)
      await sleep(65_000)
      const outcome = `${crowd.filter(({ isClosed }) => !isClosed).length} are open`
      assert.ok(await (await AttackClient.connect(port)).login('secret'), `refused: ${outcome}`)
      return outcome
    },
  },
]

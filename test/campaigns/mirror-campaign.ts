/**
 * Mirrors a real cluster while its brokers and the mirror fail at random, and compares the logs in the end, batch by batch.
 *
 *   node test/campaigns/mirror-campaign.ts [minutes]     5 unless given; SEED=n repeats the order of the faults
 *
 * Two brokers hold all partitions. One of them at a time is killed, stopped or paused, so that leaders change without a loss:
 * a record that the mirror sets aside is a fault. KAFKA_VERSION=4.4.0 takes another release than 4.1.0.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { ZERO_UUID } from '../../src/base/bytes/uuid.ts'
import { Cluster } from '../../src/kafka/client/cluster.ts'
import { METADATA_WITH_IDS } from '../../src/kafka/client/exchanges.ts'
import { randomNumbers } from '../../src/operations/bench/workload.ts'
import { DELETE_RECORDS_REQUEST } from '../../src/kafka/protocol/messages/delete-records-request.ts'
import { DELETE_RECORDS_RESPONSE } from '../../src/kafka/protocol/messages/delete-records-response.ts'
import { KafkaCluster } from '../support/kafka/cluster.ts'
import { KafkaOracle } from '../support/kafka/oracle.ts'
import { logDifference } from '../support/dirs/log-difference.ts'

const seed = Number(process.env['SEED'] ?? Math.floor(Math.random() * 1e9))

/** A number from 0 to below 1, the same ones for the same seed. */
const random = randomNumbers(seed)

const pick = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)] as T

const SETTLE_MS = 120_000

/** Waits until every partition of `topics` has `count` replicas in sync. @returns what is wrong if that takes too long */
async function settled(
  bootstrap: string,
  topics: readonly string[],
  count: number,
): Promise<string | undefined> {
  let seen = ''
  for (const end = Date.now() + SETTLE_MS; Date.now() < end; await sleep(500)) {
    const client = await Cluster.connect({ bootstrap })
    const answer = await client.sendToAny(METADATA_WITH_IDS, {
      topics: topics.map((name) => ({ topicId: ZERO_UUID, name })),
      allowAutoTopicCreation: false,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    })
    await client.close()
    const partitions = answer.topics.flatMap((topic) => topic.partitions)
    seen = partitions
      .map(({ leaderId, isrNodes }) => `${leaderId} of ${isrNodes.join()}`)
      .join('; ')
    const isSettled = partitions.every(
      ({ isrNodes, leaderId }) => isrNodes.length === count && leaderId > 0,
    )
    if (isSettled) return undefined
  }
  return `the replicas are not in sync after ${SETTLE_MS / 1000} s: ${seen}`
}

const KAFKATS = fileURLToPath(new URL('../../bin/dev.js', import.meta.url))
const DELETE_RECORDS = {
  request: DELETE_RECORDS_REQUEST,
  response: DELETE_RECORDS_RESPONSE,
  lastVersion: 2,
}
const SMALL_SEGMENTS = { 'segment.bytes': '1048576' }
/** Name, settings, and whether it is written in transactions. */
const TOPICS = [
  ['plain', {}, false],
  ['rolling', SMALL_SEGMENTS, false],
  ['transactions', SMALL_SEGMENTS, true],
  ['trimmed', SMALL_SEGMENTS, false],
] as const
const COMPRESSIONS = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const

const minutes = Number(process.argv[2] ?? 5)
console.log(`SEED=${seed}, ${minutes} minutes`)

const dir = mkdtempSync(join(tmpdir(), 'kafkats-campaign-'))
const logDir = join(dir, 'mirror')
const said: string[] = []

/** Runs `kafkats mirror` on the directory. */
function startMirror(bootstrap: string, ...flags: readonly string[]): ChildProcess {
  const argv = [KAFKATS, 'mirror', logDir, '--keep=0', '--bootstrap-server', bootstrap, ...flags]
  const child = spawn(process.execPath, argv, { stdio: ['ignore', 'ignore', 'pipe'] })
  child.stderr.setEncoding('utf8').on('data', (text: string) => said.push(text))
  return child
}

async function ended(child: ChildProcess): Promise<number | null> {
  if (child.exitCode === null && child.signalCode === null) await once(child, 'exit')
  return child.exitCode
}

const cluster = await KafkaCluster.start(dir)
const clients = await KafkaOracle.start('KafkaClients')
const counts: Record<string, number> = {}
const problems: string[] = []
let mirror: ChildProcess | undefined
let isWriting = true

async function write(): Promise<void> {
  const generations = new Map<string, number>()
  for (let n = 0; isWriting; n++) {
    const [topic, , isTransactional] = TOPICS[n % TOPICS.length] ?? TOPICS[0]
    const compression = pick(COMPRESSIONS)
    const id = `${topic}/${compression}`
    const size = 10 + Math.floor(random() * 3000)
    const records = Array.from({ length: 1 + Math.floor(random() * 20) }, (_, i) => ({
      key: null,
      value: Buffer.from(`${n}.${i} `.repeat(Math.ceil(size / 6))).toString('base64'),
    }))
    const answer = await clients.call({
      cmd: 'send',
      bootstrap: cluster.bootstrap,
      producer: `${id}/${generations.get(id) ?? 0}`,
      topic,
      compression,
      records,
      ...(isTransactional && { transactionalId: id, outcome: random() < 0.7 ? 'COMMIT' : 'ABORT' }),
    })
    counts[answer.ok ? 'sent' : 'refused'] = (counts[answer.ok ? 'sent' : 'refused'] ?? 0) + 1
    // A producer that has failed may be of no use any more.
    if (!answer.ok) generations.set(id, (generations.get(id) ?? 0) + 1)
  }
}

async function trim(): Promise<void> {
  const client = await Cluster.connect({ bootstrap: cluster.bootstrap })
  try {
    const leader = (await client.leadersOf('trimmed')).partitions[0]?.leader ?? -1
    // −1 is the high watermark.
    const topics = [{ name: 'trimmed', partitions: [{ partitionIndex: 0, offset: -1n }] }]
    await client.send(leader, DELETE_RECORDS, { topics, timeoutMs: 5000 })
  } finally {
    await client.close()
  }
}

/** Makes something fail, and work again. */
const FAULTS: Readonly<Record<string, () => Promise<void>>> = {
  'kill a broker': async () => {
    const node = cluster.broker(pick([1, 2]))
    await node.kill()
    await sleep(random() * 4000)
    await node.start()
  },
  'stop a broker': async () => {
    const node = cluster.broker(pick([1, 2]))
    await node.stop()
    await node.start()
  },
  'pause a broker': async () => {
    const node = cluster.broker(pick([1, 2]))
    node.pause()
    await sleep(random() * 10_000)
    node.resume()
  },
  'kill the mirror': async () => {
    mirror?.kill('SIGKILL')
    if (mirror !== undefined) await ended(mirror)
    mirror = startMirror(cluster.bootstrap)
  },
  'delete records': trim,
}

try {
  for (const [name, configs] of TOPICS) await cluster.createTopic(name, [[1, 2]], configs)
  mirror = startMirror(cluster.bootstrap)
  const writing = write()
  for (const end = Date.now() + minutes * 60_000; Date.now() < end;) {
    const name = pick(Object.keys(FAULTS))
    counts[name] = (counts[name] ?? 0) + 1
    await FAULTS[name]?.().catch((error: unknown) => console.log(`${name}: ${String(error)}`))
    await sleep(random() * 3000)
    if (mirror.exitCode !== null) {
      problems.push(`the mirror ended with status ${mirror.exitCode}`)
      mirror = startMirror(cluster.bootstrap)
    }
  }
  isWriting = false
  await writing
  if (counts['sent'] === undefined) problems.push('the cluster has accepted no record')
  const unsettled = await settled(
    cluster.bootstrap,
    TOPICS.map(([name]) => name),
    2,
  )
  if (unsettled !== undefined) problems.push(unsettled)
  mirror.kill('SIGTERM')
  const statuses = [await ended(mirror), await ended(startMirror(cluster.bootstrap, '--once'))]
  if (statuses.some((status) => status !== 0)) problems.push(`exit statuses ${statuses.join()}`)
  const client = await Cluster.connect({ bootstrap: cluster.bootstrap })
  for (const [topic] of TOPICS) {
    const leader = (await client.leadersOf(topic)).partitions[0]?.leader ?? -1
    const name = `${topic}-0`
    const found = logDifference(join(logDir, name), join(cluster.broker(leader).root, name))
    if (found !== undefined) problems.push(`${name} differs from its leader ${leader}: ${found}`)
  }
  await client.close()
  const notes = said
    .join('')
    .split('\n')
    .filter((line) => line !== '')
  problems.push(...notes.filter((line) => line.includes('has lost')))
  console.log(JSON.stringify(counts))
  for (const note of new Set(notes)) console.log(`mirror: ${note}`)
} finally {
  isWriting = false
  mirror?.kill('SIGKILL')
  await clients.close()
  await cluster.kill()
  if (problems.length === 0) rmSync(dir, { recursive: true, force: true })
}
for (const problem of problems) console.log(`PROBLEM ${problem}`)
console.log(problems.length === 0 ? 'the mirror has what the leaders have' : `see ${dir}`)
process.exitCode = problems.length === 0 ? 0 : 1

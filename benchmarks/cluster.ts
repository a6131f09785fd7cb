/**
 * Replicas of kafkats beside those of Kafka, in a cluster with Kafka's controllers: how fast a new replica gets what the leader has, and
 * how long nobody takes records after a leader was killed.
 *
 *   node benchmarks/cluster.ts [GIB] [ROUNDS]       partitions of 2 GiB and 3 rounds unless given
 *
 * Needs what `npm run test:interop` needs, and disk space for four such partitions.
 */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { loadavg, tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  ObservedMetadata,
  partitionStatesOf,
} from '../src/server/cluster-broker/observed-metadata.ts'
import { electPreferred, reassign } from '../test/interop/cluster/admin.ts'
import { KafkaCluster } from '../test/support/kafka/cluster.ts'
import { Member } from '../test/support/kafka/member.ts'
import { classPath, KafkaOracle } from '../test/support/kafka/oracle.ts'
import { spreadOf, threeDigits } from './peers/statistics.ts'
import { cpuSecondsOf } from './serve/brokers.ts'
import { KafkaTools } from './serve/tools.ts'

const RECORD_BYTES = 10_000
/** Two Kafka brokers and one of kafkats. */
const [KAFKA, OTHER_KAFKA, KAFKATS] = [1, 2, 3]
const PAIRS = [
  { name: 'Kafka follows Kafka', leader: KAFKA, follower: OTHER_KAFKA },
  { name: 'kafkats follows Kafka', leader: KAFKA, follower: KAFKATS },
  { name: 'Kafka follows kafkats', leader: KAFKATS, follower: OTHER_KAFKA },
] as const
/** What kafka-server-start.sh gives a broker. */
const JAVA = ['-Xmx1G', '-Xms1G', '-server', '-XX:+UseG1GC', '-XX:MaxGCPauseMillis=20']

const [gib = 2, rounds = 3] = process.argv.slice(2).map(Number)
const bytes = gib * 2 ** 30
const dir = mkdtempSync(join(tmpdir(), 'kafkats-bench-cluster-'))
const before = loadavg()[0] ?? 0
const cluster = await KafkaCluster.start(dir, { java: JAVA })
const member = await Member.start(cluster, KAFKATS, join(dir, String(KAFKATS)))
const tools = new KafkaTools(await classPath())
const clients = await KafkaOracle.start('KafkaClients')
const metadata = await ObservedMetadata.open({
  controllers: cluster.controllers.map(({ address }) => {
    const [host = '', port] = address.split(':')
    return { host, port: Number(port) }
  }),
  nodeId: -1,
  onFailure: (error) => console.error(error),
})
metadata.follow()

const processOf = (id: number): Pick<Member, 'kill' | 'pid' | 'start'> =>
  id === KAFKATS ? member : cluster.broker(id)
const cpuOf = (id: number): number =>
  cpuSecondsOf(readFileSync(`/proc/${processOf(id).pid}/stat`, 'latin1'))

/** Until exactly these replicas are in sync, and the first one leads. */
async function inSync(topic: string, replicas: readonly number[]): Promise<void> {
  const isReached = (): boolean => {
    const [state] = partitionStatesOf(metadata.now, topic)
    const isr = [...(state?.isr ?? [])].sort()
    return state?.leader === replicas[0] && isr.join() === [...replicas].sort().join()
  }
  while (!isReached()) await sleep(10)
}

async function place(topic: string, replicas: readonly number[]): Promise<void> {
  const answer = await reassign(cluster.bootstrap, topic, 0, replicas)
  if (answer !== 'NONE') throw new Error(`${topic} was not reassigned: ${answer}`)
  await inSync(topic, replicas)
}

const figures = new Map<string, number[]>()
const add = (name: string, value: number): void => {
  figures.set(name, [...(figures.get(name) ?? []), value])
}

async function measureCopies(): Promise<void> {
  for (const leader of [KAFKA, KAFKATS]) {
    const topic = `on-${leader}`
    await cluster.createTopic(topic, [[leader]], { 'file.delete.delay.ms': '1000' })
    const run = { topic, records: Math.ceil(bytes / RECORD_BYTES), recordBytes: RECORD_BYTES }
    await tools.produce(`${cluster.bootstrap},${member.address}`, { ...run, acks: '1' })
  }
  for (let round = 0; round < rounds; round++) {
    for (const { name, leader, follower } of PAIRS) {
      const topic = `on-${leader}`
      const [from, cpu] = [performance.now(), [leader, follower].map(cpuOf)]
      await place(topic, [leader, follower])
      const seconds = (performance.now() - from) / 1000
      add(`${name}, MiB/s`, bytes / 2 ** 20 / seconds)
      for (const [i, id] of [leader, follower].entries()) {
        add(
          `${name}, CPU s/GiB of ${i === 0 ? 'leader' : 'follower'}`,
          (cpuOf(id) - (cpu[i] ?? 0)) / gib,
        )
      }
      await place(topic, [leader])
      await sleep(3000)
    }
  }
}

/** From the crash of the leader to the next record that is acknowledged by the other replica. */
async function measureFailovers(): Promise<void> {
  const send = async (topic: string): Promise<void> => {
    const answer = await clients.call({
      ...{
        cmd: 'send',
        bootstrap: `${cluster.bootstrap},${member.address}`,
        producer: topic,
        topic,
      },
      compression: 'none',
      records: [{ key: null, value: '' }],
    })
    if (!answer.ok) throw new Error(`${topic}: ${String(answer.error)}`)
  }
  for (const { leader, follower } of PAIRS) {
    await cluster.createTopic(`failover-${leader}-${follower}`, [[leader, follower]])
  }
  for (let round = 0; round < rounds; round++) {
    for (const { name, leader, follower } of PAIRS) {
      const topic = `failover-${leader}-${follower}`
      await inSync(topic, [leader, follower])
      await send(topic)
      await processOf(leader).kill()
      const from = performance.now()
      await send(topic)
      add(`${name}, s without a leader`, (performance.now() - from) / 1000)
      await processOf(leader).start()
      while (partitionStatesOf(metadata.now, topic)[0]?.isr.length !== 2) await sleep(50)
      await electPreferred(cluster.bootstrap)
    }
  }
}

try {
  await measureCopies()
  await measureFailovers()
} finally {
  metadata.close()
  await clients.close()
  await member.kill()
  await cluster.kill()
  rmSync(dir, { recursive: true, force: true })
}
console.log(`partitions of ${gib} GiB; load average ${before} before, ${loadavg()[0]} after`)
for (const [name, values] of figures) {
  const { median, lowest, highest } = spreadOf(values)
  console.log(`${name}: ${threeDigits(median)} [${threeDigits(lowest)} to ${threeDigits(highest)}]`)
}

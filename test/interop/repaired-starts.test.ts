import { copyFileSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import Erase from '../../src/commands/erase.ts'
import Read from '../../src/commands/read.ts'
import Recover from '../../src/commands/recover.ts'
import { isBackupPointer } from '../../src/storage/index.ts'
import { copyFixture } from '../support/fixtures.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { KafkaCluster } from '../support/kafka/cluster.ts'
import { KafkaOracle } from '../support/kafka/oracle.ts'
import { succeeds } from '../support/succeeds.ts'

let cluster: KafkaCluster
let clients: KafkaOracle

async function consume(): Promise<number[]> {
  const bootstrap = cluster.brokers[0]?.address
  const { records } = await clients.ask({ cmd: 'consume', bootstrap, topic: 'trimmed' })
  return (records as { offset: number }[]).map(({ offset }) => offset)
}

beforeAll(async () => {
  cluster = await KafkaCluster.start(temporaryDir(), { brokers: 1 })
  clients = await KafkaOracle.start('KafkaClients')
}, 400_000)

afterAll(async () => {
  await clients.close()
  await cluster.kill()
})

test('Kafka serves a salvage from its log start, and keeps the pointer to a backup', async () => {
  const kafka = cluster.broker(1)
  await cluster.createTopic('trimmed', [[1]], { 'retention.ms': '-1' })
  expect(await consume()).toEqual([])
  await kafka.stop()
  const [source, dir] = [copyFixture('broker-4.1.0'), kafka.root].map((it) =>
    join(it, 'trimmed-0'),
  ) as [string, string]
  const offsets = (await succeeds(Read, source, '--template=%o\n')).trim().split('\n').map(Number)
  copyFileSync(join(dir, 'partition.metadata'), join(source, 'partition.metadata'))
  const saved = join(temporaryDir(), 'trimmed-0')
  await succeeds(Recover, source, '--salvage', saved)
  rmSync(dir, { recursive: true })
  renameSync(saved, dir)
  await succeeds(Recover, dir)
  await succeeds(Erase, dir, '--offset=200', `--backup-dir=${temporaryDir()}`)
  await kafka.start()
  expect(offsets[0]).toBe(137)
  expect(await consume()).toEqual(offsets.filter((offset) => offset !== 200))
  expect(readdirSync(dir).filter(isBackupPointer)).toHaveLength(1)
}, 400_000)

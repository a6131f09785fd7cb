import { readdirSync } from 'node:fs'
import { expect, test } from 'vitest'
import { startBroker, startCluster } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { kafkaOf, senderOf } from '../../support/kafka/test-cluster.ts'
import { processWarnings } from '../../support/process-warnings.ts'
import { served } from '../../support/server/served.ts'

test.each([startBroker, startCluster])(
  '%o warns of what the directory overrides',
  async (start) => {
    const [dir, warnings] = [temporaryDir(), processWarnings()]
    const startWith = async (n: number): Promise<void> => {
      const config = { 'min.insync.replicas': `${n}`, 'retention.bytes': `${n}` }
      const topics = { orders: { partitions: n, config: { 'retention.ms': `${n}` } } }
      await (await start({ dir, config, topics })).close()
    }
    await startWith(2)
    await startWith(2)
    expect(warnings).toEqual([])
    await startWith(1)
    expect(warnings).toEqual([
      'min.insync.replicas stays 2 instead of 1, because the directory has it as a dynamic config',
      'the partition count of orders stays 2 instead of 1, because the topic exists already',
      'retention.ms of orders stays 2 instead of 1, because the topic exists already',
    ])
  },
)

test('a single broker accepts acks=all whatever min.insync.replicas it has stored', async () => {
  const broker = await served({ config: { 'min.insync.replicas': '2' }, topics: { orders: {} } })
  const send = await senderOf(kafkaOf(broker))
  expect(await send('pear')).toMatchObject([{ errorCode: 0 }])
})

test("startBroker refuses a cluster's directory and those of its nodes, and changes nothing", async () => {
  const dir = temporaryDir()
  await (await startCluster({ dir, brokers: 1, topics: { orders: {} } })).close()
  const before = readdirSync(dir, { recursive: true })
  await expect(served({ dir })).rejects.toThrow('is the directory of a test cluster')
  for (const node of ['broker1', 'controller'])
    await expect.soft(served({ dir: `${dir}/${node}` }).then(() => node)).rejects.toThrow()
  expect(readdirSync(dir, { recursive: true })).toEqual(before)
})

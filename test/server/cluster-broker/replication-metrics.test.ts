import { expect, test } from 'vitest'
import { NO_BYTES } from '../../../src/kafka/protocol/reader.ts'
import { fakeController } from '../../support/kafka/fake-controller.ts'
import { followerOf, recordAt, started } from '../../support/kafka/mini-cluster.ts'
import { MiniController } from '../../support/kafka/mini-controller.ts'

test('metrics tell of replicas that lag behind', async () => {
  const port = await fakeController({
    fetch: ({ fetchOffset }) => ({
      records: fetchOffset === 0n ? recordAt(0n) : NO_BYTES,
      highWatermark: 8n,
    }),
  })
  const controller = await MiniController.start()
  const broker = await started(controller)
  controller.addBroker(3, port)
  const topicId = controller.createTopic('led', [2, 3])
  controller.createTopic('followed', [3, 2])
  const address = await broker.serveMetrics({ host: '127.0.0.1', port: 0 })
  const metrics = async (): Promise<ReadonlyMap<string, string>> => {
    const text = await (await fetch(`http://127.0.0.1:${address.port}/metrics`)).text()
    const lines = text.split('\n').filter((line) => /^kafka_server_(replica|fetcherlag)/.test(line))
    return new Map(lines.map((line) => line.split(' ') as [string, string]))
  }
  const of = async (...names: readonly string[]): Promise<readonly (string | undefined)[]> => {
    const found = await metrics()
    return names.map((name) => found.get(`kafka_server_replicamanager_${name}`))
  }
  const names = ['leadercount', 'underreplicatedpartitions', 'isrshrinks_total', 'isrexpands_total']
  // The follower does not ask, and leaves the in-sync replicas.
  await expect.poll(() => of(...names)).toEqual(['1', '1', '1', '0'])
  expect(await of('underminisrpartitioncount', 'atminisrpartitioncount')).toEqual(['0', '1'])
  const ask = await followerOf(broker, topicId)
  await ask(0n)
  await expect.poll(() => of(...names)).toEqual(['1', '0', '1', '1'])
  const lag = 'kafka_server_fetcherlagmetrics_consumerlag{topic="followed",partition="0"}'
  await expect.poll(async () => (await metrics()).get(lag)).toBe('7')
  expect((await metrics()).get('kafka_server_replicafetchermanager_maxlag')).toBe('7')
})

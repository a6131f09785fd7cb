import { expect, test } from 'vitest'
import { messageOf } from '../../src/system-errors.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'
import { NODE, started, startedAlone } from '../support/kafka/mini-cluster.ts'
import { MiniController } from '../support/kafka/mini-controller.ts'

const [TOPIC, BROKER] = [2, 4]

function set(
  controller: MiniController,
  resourceType: number,
  resourceName: string,
  values: Record<string, string>,
): void {
  controller.write(
    ...Object.entries(values).map(([name, value]) => {
      return { type: 'ConfigRecord', value: { resourceType, resourceName, name, value } } as const
    }),
  )
}

test('invalid and static settings of brokers are ignored, and reported once', async () => {
  const controller = await MiniController.start()
  set(controller, BROKER, '', {
    'min.insync.replicas': 'abc',
    'super.users': 'User:eve',
    'log.retention.ms': '-2',
  })
  const said: string[] = []
  const { logs, services } = await started(controller, {
    onTaskFailure: (_, error) => said.push(messageOf(error)),
  })
  expect(services.config.get('min.insync.replicas')).toBe('1')
  expect(services.config.get('super.users')).toBe('')
  set(controller, BROKER, String(NODE), { 'log.retention.ms': '7d' })
  for (const topic of ['first', 'second']) {
    controller.createTopic(topic, [NODE])
    await expect.poll(() => logs.logs.get(`${topic}-0`)?.log.config.retentionMs).toBe(-1n)
  }
  expect(said.map((line) => line.split(':')[0])).toEqual([
    'min.insync.replicas of all brokers is ignored',
    'super.users of all brokers is ignored',
    'log.retention.ms of broker 2 is ignored',
  ])
})

test("a topic's value that cannot be read stops no other setting, and no start", async () => {
  const controller = await MiniController.start()
  for (const topic of ['odd', 'other']) controller.createTopic(topic, [NODE])
  const dir = temporaryFolder()
  const said: string[] = []
  const first = await startedAlone(controller, { dir, onTaskFailure: (task) => said.push(task) })
  const expected = { retentionMs: -1n, maxMessageBytes: 500 }
  try {
    set(controller, TOPIC, 'odd', { 'retention.ms': '1y', 'max.message.bytes': '500' })
    set(controller, TOPIC, 'other', { 'retention.ms': '5' })
    await expect.poll(() => first.logs.logs.get('other-0')?.log.config.retentionMs).toBe(5n)
    expect(first.logs.logs.get('odd-0')?.log.config).toMatchObject(expected)
    expect(said).toEqual(['odd'])
  } finally {
    await first.close()
  }
  const { logs } = await started(controller, { dir })
  expect(logs.logs.get('odd-0')?.log.config).toMatchObject(expected)
})

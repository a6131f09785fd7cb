import { expect, test } from 'vitest'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { messageOf } from '../../../src/base/platform/system-errors.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { NODE, started, startedAlone } from '../../support/kafka/mini-cluster.ts'
import { MiniController } from '../../support/kafka/mini-controller.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { BROKER_ALTERATIONS } from '../../support/kafka/broker-alterations.ts'
import { connected } from '../../support/server/served.ts'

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
  const dir = temporaryDir()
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

test('only what Kafka takes for brokers is passed on, whatever the cluster has already', async () => {
  const controller = await MiniController.start()
  set(controller, BROKER, '', { 'log.roll.ms': '7d', 'offsets.retention.minutes': '0' })
  const client = await connected(await started(controller))
  const long = [0, 'log.roll.ms', 'x'.repeat(0x7fff), 'INVALID_REQUEST'] as const
  for (const [configOperation, name, value, error] of [...BROKER_ALTERATIONS, long]) {
    const configs = [{ name, configOperation, value }]
    const request = {
      resources: [{ resourceType: BROKER, resourceName: '', configs }],
      validateOnly: true,
    }
    const answer = await callJson(client, 'IncrementalAlterConfigs', 1, request)
    expect(answer, name).toMatchObject({ responses: [{ errorCode: ERROR_CODES[error] }] })
    expect(controller.alterations.splice(0)).toEqual(error === 'NONE' ? [request] : [])
  }
})

test.each(['AlterConfigs', 'IncrementalAlterConfigs'] as const)(
  '%s answers in the order of the request',
  async (api) => {
    const controller = await MiniController.start()
    const client = await connected(await started(controller))
    const { NONE, INVALID_REQUEST, UNKNOWN_TOPIC_OR_PARTITION } = ERROR_CODES
    const rows = [
      [TOPIC, 'missing', UNKNOWN_TOPIC_OR_PARTITION],
      [TOPIC, 'twice', INVALID_REQUEST],
      [BROKER, '', INVALID_REQUEST],
      [BROKER, String(NODE), NONE],
      [BROKER, '3', INVALID_REQUEST],
      [TOPIC, 'twice', INVALID_REQUEST],
    ] as const
    const configs = [{ name: 'listeners', value: 'PLAINTEXT://:9092' }]
    const resources = rows.map(([resourceType, resourceName]) => ({
      resourceType,
      resourceName,
      configs,
    }))
    const responses = rows.map(([, resourceName, errorCode]) => ({ resourceName, errorCode }))
    expect(await callJson(client, api, 0, { resources })).toMatchObject({ responses })
    expect(controller.alterations).toMatchObject([{ resources: [resources[0], resources[3]] }])
  },
)

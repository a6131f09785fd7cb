import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { observersOf } from '../../../src/cli/serve/start.ts'
import { LogLines } from '../../../src/cli/log-lines.ts'
import { refusal } from '../../../src/kafka/client/refusal.ts'
import type { ClusterBrokerOptions } from '../../../src/server/cluster-broker/options.ts'
import { startClusterBroker } from '../../../src/server/cluster-broker/start.ts'
import type { Controller } from '../../../src/server/controller/controller.ts'
import { BrokerUnreachableError, StorageIoError } from '../../../src/base/errors.ts'
import type { Broker } from '../../../src/server/broker.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { embeddedController } from '../../support/kafka/embedded-controller.ts'
import { freePort } from '../../support/kafka/free-port.ts'
import { kafkaOf, senderOf } from '../../support/kafka/test-cluster.ts'

/** Starts broker 1, unless the options name another, and collects what it tells its operator. */
function started(
  port: number,
  options: Partial<ClusterBrokerOptions> = {},
): { starting: Promise<Broker>; lines: string[] } {
  const lines: string[] = []
  const starting = startClusterBroker({
    ...{ dir: temporaryDir(), port: 0, nodeId: 1, controllers: [{ host: '127.0.0.1', port }] },
    brokerConfig: { 'broker.heartbeat.interval.ms': '20', 'replica.fetch.backoff.ms': '20' },
    onNotice: (text, level) => lines.push(`${level}: ${text}`),
    onPartitionChange: (text) => lines.push(text),
    ...options,
  })
  atEndOfTest(() =>
    starting.then(
      (broker) => broker.halt('clean'),
      () => undefined,
    ),
  )
  return { starting, lines }
}

test('a start waits for a controller that comes later, and says so', async () => {
  const port = await freePort()
  const { starting, lines } = started(port)
  const waiting = `info: waiting up to 60 s for an active controller at 127.0.0.1:${port}`
  await expect.poll(() => lines).toEqual([waiting])
  await embeddedController({ port })
  expect((await starting).address.port).toBeGreaterThan(0)
})

test('a start gives up after initial.broker.registration.timeout.ms', async () => {
  const brokerConfig = { 'initial.broker.registration.timeout.ms': '100' }
  await expect(started(await freePort(), { brokerConfig }).starting).rejects.toMatchObject({
    code: 'KAFKATS_BROKER_UNREACHABLE',
    message: expect.stringContaining('no controller responded within 0.1 s') as unknown,
  })
})

test('a lost controller is reported once, and so is its return', async () => {
  const [dir, port] = [temporaryDir(), await freePort()]
  const first = await embeddedController({ dir, port })
  const { starting, lines } = started(port)
  await starting
  await first.close()
  await expect
    .poll(() => lines)
    .toEqual([expect.stringMatching(/^warn: lost the active controller/)])
  await embeddedController({ dir, port })
  await expect
    .poll(() => lines.slice(1))
    .toEqual([`info: controller 100 at 127.0.0.1:${port} is the active controller`])
})

test('changes of leader and ISR are reported', async () => {
  const controller = await embeddedController()
  const [first, second] = [1, 2].map((nodeId) => started(controller.address.port, { nodeId }))
  const [leader, follower] = await Promise.all([first?.starting, second?.starting])
  controller.topics.create('orders', 1, new Map(), 2)
  await expect.poll(() => follower?.logs.logs.size).toBe(1)
  await leader?.close()
  expect(second?.lines).toContain('orders-0: leader 1 -> 2 (epoch 1), ISR [1,2] -> [2]')
})

test('what a failover causes is a warning in the log of serve, and anything else an error', () => {
  const write = vi.fn<(line: string) => void>()
  const lines = new LogLines(write)
  lines.format = 'text'
  const { onTaskFailure } = observersOf(lines)
  onTaskFailure?.('orders-0', new BrokerUnreachableError('no connection'))
  onTaskFailure?.('orders-0', refusal('NOT_LEADER_OR_FOLLOWER', 'no records'))
  onTaskFailure?.('orders-0', refusal('TOPIC_AUTHORIZATION_FAILED', 'no records'))
  onTaskFailure?.('orders-0', new StorageIoError('no disk'))
  expect(write.mock.calls.map(([line]) => line.split(' ')[1])).toEqual([
    'WARN',
    'WARN',
    'ERROR',
    'ERROR',
  ])
})

test('share groups get a warning when the feature is raised, and at each start', async () => {
  const controller = await embeddedController()
  const running = started(controller.address.port)
  await running.starting
  expect(running.lines).toEqual([])
  controller.log.write([
    { type: 'FeatureLevelRecord', value: { name: 'share.version', featureLevel: 1 } },
  ])
  const later = started(controller.address.port, { nodeId: 2 })
  await later.starting
  for (const { lines } of [running, later]) {
    await expect
      .poll(() => lines.filter((line) => line.startsWith('warn: the cluster has share.version 1')))
      .toHaveLength(1)
  }
})

/** Leaves three records in `orders-0` of broker 1, of which the second is damaged, as after a crash. */
async function damagedReplica(controller: Controller): Promise<{ dir: string; before: Buffer }> {
  const dir = temporaryDir()
  const broker = await started(controller.address.port, { dir }).starting
  controller.topics.create('orders', 1, new Map())
  const send = await senderOf(kafkaOf(broker))
  for (const value of ['one', 'two', 'six']) await send(value)
  await broker.close()
  for (const name of ['.kafka_cleanshutdown', 'recovery-point-offset-checkpoint'])
    rmSync(join(dir, name))
  const segment = join(dir, 'orders-0', '00000000000000000000.log')
  const before = readFileSync(segment)
  before.write('x', before.indexOf('two'))
  writeFileSync(segment, before)
  return { dir, before }
}

test.each([true, false])('what recovery truncates is reported; it is kept: %s', async (backup) => {
  const controller = await embeddedController()
  const { dir, before } = await damagedReplica(controller)
  const { losses } = await started(controller.address.port, { dir, backup }).starting
  expect(losses).toEqual([
    expect.stringContaining('orders-0 lost offsets 1 to 2, among them 1 intact record'),
  ])
  const copies = readdirSync(join(dir, 'orders-0'), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && entry.parentPath.includes('kafkats-cut-'))
    .map((entry) => readFileSync(join(entry.parentPath, entry.name)))
  expect(copies.some((bytes) => bytes.includes(before.subarray(before.length / 3)))).toBe(backup)
  expect(losses.join().includes('a backup is in')).toBe(backup)
})

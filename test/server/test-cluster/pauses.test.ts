import assert from 'node:assert/strict'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { expect, test, vi } from 'vitest'
import { waitUntil } from '../../../src/server/testing/wait-until.ts'
import { ClusterControl } from '../../../src/server/controller/cluster-control.ts'
import { setTimerSource } from '../../../src/base/platform/timers.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { clusterOf, connectedTo, kafkaOf, senderOf } from '../../support/kafka/test-cluster.ts'

const topics = { orders: { partitions: 3 } }
const HOUR_MS = 3_600_000

test('a follower that runs stays in the ISR, however late its fetches are', async () => {
  const lines: string[] = []
  const brokerConfig = { 'replica.lag.time.max.ms': '1' }
  const cluster = await clusterOf({ topics, brokerConfig, onLog: (line) => lines.push(line) })
  const send = await senderOf(kafkaOf(cluster), 1)
  for (let i = 0; i < 20; i++) {
    await send('one')
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5)
  }
  await cluster.settled()
  expect(lines.filter((line) => line.includes('->'))).toEqual([])
})

test('a killed follower leaves the ISR by its lag, and the wait for its fencing has a limit', async () => {
  const brokerConfig = {
    'replica.lag.time.max.ms': '20',
    'broker.session.timeout.ms': String(HOUR_MS),
  }
  const cluster = await clusterOf({ topics, brokerConfig })
  const send = await senderOf(kafkaOf(cluster.broker(1)))
  await cluster.broker(3).halt('crash')
  await send('one')
  expect(cluster.isrOf('orders', 0)).toEqual([1, 2])
  await expect(cluster.settled({ timeoutMs: 10 })).rejects.toThrow('after 10 ms, broker')
  // With a short session, the wait for a broker's start could end first on a busy machine.
  await expect(clusterOf({ topics, brokerConfig, timeoutMs: 0 })).rejects.toThrow(
    'after 0 ms, broker',
  )
})

test.each(['kill', 'isolate'] as const)('a queued heartbeat does not undo %s', async (end) => {
  const spy = vi.spyOn(ClusterControl.prototype, 'heartbeat')
  atEndOfTest(() => spy.mockRestore())
  const cluster = await clusterOf({ topics })
  await cluster[end](2)
  const control = spy.mock.contexts[0] as ClusterControl
  const [, request] = spy.mock.calls.findLast(([{ brokerId }]) => brokerId === 2) ?? assert.fail()
  const staysFenced = (): boolean =>
    control.heartbeat(control.registrationOf(request) ?? assert.fail(), request).isFenced
  expect(staysFenced()).toBe(true)
  const started = cluster.start(2)
  await Promise.resolve()
  expect(staysFenced()).toBe(true)
  await started
})

test('a pause does not use up the time of a wait', async () => {
  let nowMs = 0
  setTimerSource({ ...globalThis, Date, performance: { now: () => nowMs } })
  atEndOfTest(() => setTimerSource())
  const pending = (): string | undefined => ((nowMs += HOUR_MS) < 3 * HOUR_MS ? 'busy' : undefined)
  await expect(waitUntil(pending, 1000)).resolves.toBeUndefined()
})

test('no operation waits for the heartbeats and fetches of an idle cluster', async () => {
  const never = String(HOUR_MS)
  const brokerConfig = { 'broker.heartbeat.interval.ms': never, 'replica.fetch.wait.max.ms': never }
  const cluster = await clusterOf({ topics: { other: { partitions: 3 } }, brokerConfig })
  const admin = await connectedTo(kafkaOf(cluster).admin())
  await admin.createTopics({ topics: [{ topic: 'orders' }] })
  const send = await senderOf(kafkaOf(cluster))
  await send('one')
  await admin.fetchTopicOffsets('orders')
  await admin.deleteTopicRecords({ topic: 'orders', partitions: [{ partition: 0, offset: '1' }] })
  await cluster.moveLeader('orders', 0)
  await send('two')
  for (const operation of ['isolate', 'reconnect', 'stop', 'start', 'kill', 'start'] as const) {
    await cluster[operation](1)
    await cluster.settled()
    await cluster.electPreferredLeaders()
  }
  expect(cluster.isrOf('orders', 0)).toEqual([1, 2, 3])
})

test.each([false, true])('only a kept directory is synced (kept: %s)', async (isKept) => {
  const fsync = vi.spyOn(fs, 'fsyncSync')
  syncBuiltinESMExports()
  atEndOfTest(() => {
    fsync.mockRestore()
    syncBuiltinESMExports()
  })
  const cluster = await clusterOf({ topics, dir: isKept ? temporaryDir() : undefined })
  const send = await senderOf(kafkaOf(cluster))
  await send('one')
  await cluster.kill(1)
  await cluster.start(1)
  await cluster.close()
  expect(fsync.mock.calls.length > 0).toBe(isKept)
})

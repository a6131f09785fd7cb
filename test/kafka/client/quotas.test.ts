import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { metadataRequest } from '../../../src/kafka/client/cluster.ts'
import { METADATA, PRODUCE } from '../../../src/kafka/client/exchanges.ts'
import { NodeConnection } from '../../../src/kafka/client/node-connection.ts'
import Append from '../../../src/commands/append.ts'
import type { ProduceRequest } from '../../../src/kafka/protocol/messages/produce-request.ts'
import { useFakeTimers } from '../../support/fake-timers.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { ManualClock } from '../../support/manual-clock.ts'
import { addressOf } from '../../support/mirrored.ts'
import { runCommand } from '../../support/run-command.ts'
import { produceOf } from '../../support/server/byte-requests.ts'
import { served } from '../../support/server/served.ts'

const TIMEOUT_MS = 30_000

/** A connection whose quota is 1,000 bytes a second, to a broker whose time stands still. */
async function limited() {
  const clock = new ManualClock()
  const broker = await served({ clock, topics: { orders: {} } })
  const entity = new Map([['client-id', 'kafkats']])
  const values = new Map([['producer_byte_rate', 1000]])
  broker.services.metadata.apply([{ kind: 'set-client-quotas', entity, values }])
  const node = await NodeConnection.open(broker.address, {}, TIMEOUT_MS)
  onTestFinished(() => node.close())
  return { clock, node }
}

test('a request in flight has its whole time after the delay of a quota', async () => {
  const { node } = await limited()
  node.maxInFlight = 2
  useFakeTimers()
  const produced = node.send(PRODUCE, produceOf(200_000))
  const next = node.send(METADATA, metadataRequest([])).catch((error: unknown) => error)
  const { throttleTimeMs = 0 } = await produced
  expect(throttleTimeMs).toBeGreaterThan(5 * TIMEOUT_MS)
  vi.advanceTimersByTime(throttleTimeMs + TIMEOUT_MS - 1)
  expect(node.isClosed).toBe(false)
  vi.advanceTimersByTime(1)
  expect(String(await next)).toContain('silent for 30 s')
})

test('no request is sent during the delay, and closing ends the wait', async () => {
  const { clock, node } = await limited()
  const { throttleTimeMs = 0 } = await node.send(PRODUCE, produceOf(200_000))
  clock.advance(throttleTimeMs)
  const next = node.send(METADATA, metadataRequest([])).catch((error: unknown) => error)
  // The broker would answer, and this exchange with another one gives it the time.
  await (await limited()).node.send(METADATA, metadataRequest([]))
  await node.close()
  expect(String(await next)).toContain('the connection is closed')
})

test.each([true, false])('batches have 16 KiB under a quota; idempotence: %s', async (isOn) => {
  const broker = await served({ topics: { orders: {} } })
  const sizes: number[] = []
  const send = Reflect.get(NodeConnection.prototype, 'send')
  const spy = vi.spyOn(NodeConnection.prototype, 'send').mockImplementation(async function (
    this: NodeConnection,
    ...request
  ) {
    if (request[0] !== PRODUCE) return send.apply(this, request)
    const { topicData } = request[1] as ProduceRequest
    sizes.push((topicData[0]?.partitionData[0]?.records as Buffer).length)
    return { ...((await send.apply(this, request)) as object), throttleTimeMs: 1 }
  })
  onTestFinished(() => spy.mockRestore())
  const lines = Array.from({ length: 15_000 }, (_, index) => String(index).padEnd(99, '.'))
  const [file, config] = [join(temporaryDir(), 'lines'), join(temporaryDir(), 'client')]
  writeFileSync(file, `${lines.join('\n')}\n`)
  writeFileSync(config, `enable.idempotence=${isOn}\n`)
  const to = ['-b', addressOf(broker), '--topic', 'orders', `--command-config=${config}`]
  expect((await runCommand(Append, [file, ...to])).exitStatus).toBe(0)
  expect(Math.max(...sizes.slice(1))).toBeLessThanOrEqual(16_384)
  expect((await broker.records('orders')).map(({ value }) => String(value))).toEqual(lines)
})

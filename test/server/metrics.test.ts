import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { Kafka, logLevel } from 'kafkajs'
import { expect, it, vi } from 'vitest'
import { ZERO_UUID } from '../../src/base/bytes/uuid.ts'
import { OFFSET_COMMIT_REQUEST } from '../../src/kafka/protocol/messages/offset-commit-request.ts'
import { OFFSET_COMMIT_RESPONSE } from '../../src/kafka/protocol/messages/offset-commit-response.ts'
import { MetricsEndpoint } from '../../src/server/metrics/endpoint.ts'
import { metricLines, type Sample } from '../../src/server/metrics/text.ts'
import { startBroker } from '../../src/server/index.ts'
import { RawClient } from '../support/server/raw-client.ts'

it('has values and labels that Prometheus can read', () => {
  const samples = [{ labels: { topic: 'a"\\\n' }, value: 3n }, { value: 0.5 }]
  const lines = metricLines([{ name: 'x_total', help: 'Some.', type: 'counter', samples }])
  expect([...lines].join('')).toBe(
    '# HELP x_total Some.\n# TYPE x_total counter\nx_total{topic="a\\"\\\\\\n"} 3\nx_total 0.5\n',
  )
})

it.each([
  ['further requests', 'GET /health HTTP/1.1\r\nhost: x\r\n\r\n'.repeat(3)],
  ['a body', 'GET /health HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\nno chunk'],
  ['nothing, in HTTP 1.0', 'GET /health HTTP/1.0\r\n\r\n'],
])('a connection gets one answer, if its first head is followed by %s', async (_, sent) => {
  const endpoint = await MetricsEndpoint.open({ host: '127.0.0.1', port: 0 }, () =>
    Promise.resolve([]),
  )
  const socket = connect(endpoint.address)
  socket.write(sent)
  expect((await text(socket)).match(/^(HTTP|ok).*/gm)).toEqual(['HTTP/1.1 200 OK', 'ok'])
  await endpoint.close()
})

it('are sent while they are made', async () => {
  const endless = function* (): Generator<Sample> {
    for (;;) yield { value: 1 }
  }
  const endpoint = await MetricsEndpoint.open({ host: '127.0.0.1', port: 0 }, () =>
    Promise.resolve([{ name: 'x', help: 'Some.', type: 'gauge', samples: endless() }]),
  )
  const socket = connect(endpoint.address)
  socket.write('GET /metrics HTTP/1.1\r\nhost: x\r\n\r\n')
  await once(socket, 'data')
  socket.destroy()
  await endpoint.close()
})

const OFFSET_COMMIT = { request: OFFSET_COMMIT_REQUEST, response: OFFSET_COMMIT_RESPONSE }
const COMMITTED = {
  partitionIndex: 0,
  committedOffset: 1n,
  committedLeaderEpoch: -1,
  committedMetadata: null,
}

it('a broker counts requests, records and lag', async () => {
  await using broker = await startBroker({ topics: { orders: { partitions: 1 } } })
  const { host, port } = await broker.serveMetrics({ host: '127.0.0.1', port: 0 })
  const get = (path: string): Promise<Response> => fetch(`http://${host}:${port}${path}`)
  const kafka = new Kafka({
    brokers: [`127.0.0.1:${broker.address.port}`],
    logLevel: logLevel.NOTHING,
  })
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic: 'orders', messages: [{ value: 'a' }, { value: 'b' }] })
  const admin = kafka.admin()
  await admin.connect()
  await admin.fetchOffsets({ groupId: 'shop', topics: ['orders'] }) // finds the coordinator
  await admin.disconnect()
  const client = await RawClient.connect(broker.address.port)
  await client.call(OFFSET_COMMIT, 8, {
    groupId: 'shop',
    generationIdOrMemberEpoch: -1,
    memberId: '',
    groupInstanceId: null,
    retentionTimeMs: -1n,
    topics: [{ name: 'orders', topicId: ZERO_UUID, partitions: [COMMITTED] }],
  })
  const metrics = await (await get('/metrics')).text()
  const value = (metric: string): number =>
    Number(
      metrics
        .split('\n')
        .find((line) => line.startsWith(`${metric} `))
        ?.slice(metric.length),
    )
  expect(value('kafka_network_requestmetrics_requests_total{request="Produce"}')).toBe(1)
  expect(value('kafka_server_brokertopicmetrics_messagesin_total{topic="orders"}')).toBe(2)
  expect(value('kafka_log_log_logendoffset{topic="orders",partition="0"}')).toBe(2)
  expect(value('kafka_server_socket_server_metrics_connection_count')).toBeGreaterThan(0)
  expect(value('kafka_consumergroup_lag{consumergroup="shop",topic="orders",partition="0"}')).toBe(
    1,
  )
  expect(value('process_resident_memory_bytes')).toBeGreaterThan(1e6)
  expect(await (await get('/health')).text()).toBe('ok\n')
  expect((await get('/other')).status).toBe(404)
  client.close()
  await producer.disconnect()
})

it('keeps few connections, and none that sends more than 16 KiB', async () => {
  const endpoint = await MetricsEndpoint.open({ host: '127.0.0.1', port: 0 }, () =>
    Promise.resolve([]),
  )
  const sockets: Socket[] = []
  for (let i = 0; i < 17; i++) {
    const socket = connect(endpoint.address).on('error', () => undefined)
    sockets.push(socket.resume())
    await once(socket, 'connect')
  }
  sockets[16]?.write('GET /metrics HTTP/1.1\r\nHost: a\r\n\r\n'.repeat(500))
  await expect
    .poll(() => sockets.flatMap(({ destroyed }, i) => (destroyed ? [i] : [])))
    .toEqual([0, 16])
  expect(sockets[16]?.bytesRead).toBe(0)
  await endpoint.close()
})

it('makes few answers at a time, also for clients that have left', async () => {
  let begun = 0
  let goOn = (): void => undefined
  const held = new Promise<void>((resolve) => (goOn = resolve))
  const endpoint = await MetricsEndpoint.open({ host: '127.0.0.1', port: 0 }, async () => {
    begun++
    await held
    return []
  })
  for (let i = 1; i <= 32; i++) {
    const socket = connect(endpoint.address)
    socket.write('GET /metrics HTTP/1.0\r\n\r\n')
    await expect.poll(() => begun, { interval: 1 }).toBe(i)
    socket.resetAndDestroy()
  }
  const statusOf = async (path: string): Promise<number> =>
    (await fetch(`http://127.0.0.1:${endpoint.address.port}${path}`)).status
  expect([await statusOf('/metrics'), await statusOf('/health'), begun]).toEqual([503, 200, 32])
  goOn()
  await expect.poll(() => statusOf('/metrics')).toBe(200)
  await endpoint.close()
})

it('clients that leave during their answers leave room for others', async () => {
  const endless = function* (): Generator<Sample> {
    for (;;) yield { value: 1 }
  }
  const endpoint = await MetricsEndpoint.open({ host: '127.0.0.1', port: 0 }, () =>
    Promise.resolve([{ name: 'x', help: 'Some.', type: 'gauge', samples: endless() }]),
  )
  for (let i = 0; i < 50; i++) {
    const socket = connect(endpoint.address)
    socket.write('GET /metrics HTTP/1.1\r\nhost: x\r\n\r\n')
    expect(String((await once(socket, 'data'))[0])).toMatch(/^HTTP\/1.1 200/)
    socket.destroy()
  }
  await endpoint.close()
})

it('a new scrape ends the slow ones but two', async () => {
  const collect = vi.fn(() => new Promise<never>(() => undefined))
  const endpoint = await MetricsEndpoint.open({ host: '127.0.0.1', port: 0 }, collect)
  using now = vi.spyOn(performance, 'now')
  const sockets: Socket[] = []
  for (const ms of [0, 0, 0, 0, 10_001]) {
    now.mockReturnValue(ms)
    const socket = connect(endpoint.address).resume()
    socket.write('GET /metrics HTTP/1.1\r\nhost: x\r\n\r\n')
    await expect.poll(() => collect.mock.calls.length).toBe(sockets.push(socket))
  }
  await expect
    .poll(() => sockets.map(({ closed }) => closed))
    .toEqual([true, true, false, false, false])
  await endpoint.close()
})

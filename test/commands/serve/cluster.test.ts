import { readdirSync, readFileSync } from 'node:fs'
import { request } from 'node:http'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Diff from '../../../src/commands/diff.ts'
import Serve from '../../../src/commands/serve.ts'
import { ControlEndpoint } from '../../../src/server/test-cluster/control-endpoint.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { clusterOf, kafkaOf, senderOf } from '../../support/kafka/test-cluster.ts'
import { runCommand } from '../../support/run-command.ts'

test('a command gets a cluster that it can control, and the log shows the failover', async () => {
  const [dir, seen] = [temporaryDir(), join(temporaryDir(), 'seen')]
  const script = `fetch(process.env.KAFKATS_CONTROL_URL + '/brokers/1/kill', { method: 'POST' })
    .then(() => { fs.writeFileSync(process.argv[1], process.env.KAFKA_BOOTSTRAP_SERVERS); process.exit(7) })`
  const flags = [
    '--brokers',
    '3',
    '--topic',
    'orders',
    '--control',
    '127.0.0.1:0',
    '--log-format',
    'text',
  ]
  const { stderr, exitStatus } = await runCommand(Serve, [
    dir,
    ...flags,
    '--',
    process.execPath,
    '-e',
    script,
    seen,
  ])
  expect(exitStatus).toBe(7)
  expect(readFileSync(seen, 'utf8')).toMatch(/^(127\.0\.0\.1:\d+,?){3}$/)
  expect(stderr).toContain('INFO  orders-0: leader 1 -> 2 (epoch 1), ISR [1,2,3] -> [2,3]')
  expect(stderr).not.toMatch(/ERROR|WARN/)
  const replicas = ['broker2', 'broker3'].map((name) => join(dir, name, 'orders-0'))
  expect(await runCommand(Diff, replicas)).toMatchObject({ exitStatus: 0 })
})

test('a single broker has a control endpoint too, whose URL is in a file', async () => {
  const [dir, files] = [temporaryDir(), temporaryDir()]
  const script = `process.chdir(process.argv[1])
    const url = fs.readFileSync('url', 'utf8').trim()
    const call = (method, path) => fetch(url + path, { method }).then((each) => each.json())
    Promise.all([
      url === process.env.KAFKATS_CONTROL_URL,
      call('GET', '/settled'),
      call('POST', '/brokers/1/faults?api=Produce&action=close'),
      call('POST', '/brokers/1/kill'),
    ]).then((seen) => fs.writeFileSync('seen', JSON.stringify(seen)))`
  const flags = ['--topic=orders', '--control=127.0.0.1:0', '--control-file', join(files, 'url')]
  await runCommand(Serve, [dir, ...flags, '--', process.execPath, '-e', script, files])
  expect(JSON.parse(readFileSync(join(files, 'seen'), 'utf8'))).toMatchObject([
    true,
    { brokers: [{ id: 1, dir }], partitions: [{ topic: 'orders', leader: 1, isr: [1] }] },
    { api: 'Produce' },
    { hint: 'serve a new directory with --brokers 1 or more' },
  ])
  expect(readdirSync(files)).toEqual(['seen'])
  expect(readdirSync(dir)).toContain('orders-0')
})

test.each([
  [['--brokers', '3', '--listen', '0.0.0.0:0'], 'without authentication'],
  [['--brokers', '3', '--listen', '0.0.0.0:0', '--allow-anonymous'], '--advertise'],
  [['--brokers', '3', '--control', '0.0.0.0:0'], 'the control endpoint listens on loopback only'],
  [['--brokers', '3', '--read-only'], '--read-only'],
  [['--control-file', 'url'], '--control'],
  [['--control=127.0.0.1:0', '--control-file=url', '--ready-file=./url'], 'the same file'],
])('%j is refused', async (flags, message) => {
  const { stderr, exitStatus } = await runCommand(Serve, [temporaryDir(), ...flags])
  expect([exitStatus, stderr]).toEqual([2, expect.stringContaining(message)])
})

test('the control endpoint has the operations of the handle, and refuses web pages', async () => {
  const cluster = await clusterOf({ topics: { orders: {} } })
  const endpoint = await ControlEndpoint.open(cluster, { host: '127.0.0.1', port: 0 })
  atEndOfTest(() => endpoint.close())
  const call = async (method: string, path: string, body?: string): Promise<[number, unknown]> => {
    const response = await fetch(endpoint.url + path, { method, ...(body && { body }) })
    return [response.status, await response.json()]
  }
  expect(await call('POST', '/topics/orders/0/move-leader', '{"to":3}')).toMatchObject([
    200,
    { leader: 3 },
  ])
  expect(await call('POST', '/brokers/2/isolate')).toMatchObject([
    200,
    { brokers: [{}, { state: 'isolated' }, {}] },
  ])
  for (const path of ['/brokers/2/reconnect', '/brokers/3/stop', '/brokers/3/start'])
    await call('POST', path)
  await call('GET', '/settled')
  await call('POST', '/elect-preferred-leaders')
  expect(await call('GET', '/topics/orders/0')).toMatchObject([200, { leader: 1, isr: [1, 2, 3] }])

  const send = await senderOf(kafkaOf(cluster))
  await call('POST', '/brokers/1/faults?api=Produce&error=INVALID_RECORD&times=1')
  await expect(send('one')).rejects.toMatchObject({ type: 'INVALID_RECORD' })
  await send('two')
  await call('POST', '/brokers/1/faults', 'api=Produce&error=INVALID_RECORD&delayMs=1')
  await expect(send('three')).rejects.toMatchObject({ type: 'INVALID_RECORD' })
  await call('DELETE', '/brokers/1/faults')
  await send('four')

  const mistakes = [
    ['POST', '/brokers/9/kill', 400, 'there is no broker 9'],
    ['GET', '/brokers/1/kill', 405, 'there is no GET /brokers/1/kill'],
    ['GET', '/kill', 404, 'there is no GET /kill'],
    ['POST', '/brokers/1/faults?api=Produce&error=OOPS', 400, 'Kafka has no error OOPS'],
    [
      'POST',
      '/brokers/1/faults?api=Produce&count=1',
      400,
      '/brokers/ID/faults has no parameter count',
    ],
  ] as const
  for (const [method, path, status, error] of mistakes) {
    expect(await call(method, path)).toMatchObject([status, { error }])
  }
  for (const headers of [
    { origin: 'http://localhost:3000' },
    { 'sec-fetch-site': 'cross-site' },
    { host: 'page.example' },
  ]) {
    const status = await new Promise((done) => {
      const options = { method: 'POST', headers }
      request(`${endpoint.url}/brokers/1/kill`, options, (response) =>
        done(response.resume().statusCode),
      ).end()
    })
    expect(status).toBe(403)
  }
  expect(cluster.brokers[0]?.state).toBe('running')
})

test('the command gets the advertised addresses of a cluster', async () => {
  const flags = ['--brokers=2', '--advertise=kafka.invalid:19092']
  const script = `assert.equal(process.env.KAFKA_BROKERS, 'kafka.invalid:19092,kafka.invalid:19093')`
  const args = [temporaryDir(), ...flags, '--', process.execPath, '-e', script]
  expect(await runCommand(Serve, args)).toMatchObject({ exitStatus: 0 })
})

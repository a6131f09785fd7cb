import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import Diff from '../../../src/commands/diff.ts'
import Info from '../../../src/commands/info.ts'
import Mirror from '../../../src/commands/mirror.ts'
import Read from '../../../src/commands/read.ts'
import Restore from '../../../src/commands/restore.ts'
import Topics from '../../../src/commands/topics.ts'
import Verify from '../../../src/commands/verify.ts'
import { bootstrapNodesOf, parseConnectTo } from '../../../src/base/text/connect-to.ts'
import type { ClusterOptions } from '../../../src/server/index.ts'
import { commandClasses } from '../../support/command-classes.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { clusterOf } from '../../support/kafka/test-cluster.ts'
import { addressOf, source } from '../../support/mirrored.ts'
import { runCommand } from '../../support/run-command.ts'
import { makeCertificate } from '../../support/server/certificate.ts'
import { listenForTest } from '../../support/server/listening.ts'
import { tcpProxy } from '../../support/server/tcp-proxy.ts'
import { succeeds } from '../../support/succeeds.ts'

const COMMANDS = await commandClasses()
const TOPIC = '--topic=orders'
const topics = { orders: { partitions: 3 } }
/** The certificate has no name of loopback, so only an advertised name can match it. */
const { cert, key, certFile } = makeCertificate(temporaryDir(), 'ec', 'DNS:kafka.test,IP:192.0.2.1')
const tls = { cert, key }
const TLS = `--tls-ca=${certFile}`

/** Starts three brokers that advertise `host`, and returns a route to each. */
async function hidden(host: string, options: ClusterOptions = {}) {
  const cluster = await clusterOf({ topics, advertised: { host, port: 0 }, ...options })
  const ports = [1, 2, 3].map((id) => cluster.broker(id).address.port)
  const advertised = ports.map((port) => `${host.includes(':') ? `[${host}]` : host}:${port}`)
  const local = ports.map((port) => `127.0.0.1:${port}`)
  const routesTo = (order: readonly number[], flag = 'connect-to') =>
    order.map((to, index) => `--${flag}=${advertised[index]}=${local[to]}`)
  const [first = ''] = local
  return { advertised, local, first, routesTo, at: ['-b', first, ...routesTo([0, 1, 2])] }
}

const VALUES = ['--partitioner=round-robin', '--value=a', '--value=b', '--value=c']

test('every command that takes a cluster takes routes', () => {
  const flagsOf = [...COMMANDS.values()].map(({ flags = {} }) => flags)
  const connecting = flagsOf.filter((flags) => 'bootstrap-server' in flags)
  expect(connecting.length).toBeGreaterThan(10)
  expect(connecting.filter((flags) => !('connect-to' in flags))).toEqual([])
})

test('a cluster with TLS is written, read, mirrored, verified and restored', async () => {
  const { at } = await hidden('kafka.test', { tls })
  const backup = temporaryDir()
  await succeeds(Append, ...at, TLS, TOPIC, ...VALUES)
  expect(await succeeds(Read, ...at, TLS, TOPIC, '--count')).toBe('3\n')
  await succeeds(Mirror, backup, ...at, TLS, '--once', '--keep=0')
  await succeeds(Diff, backup, ...at, TLS)
  await succeeds(Verify, ...at, TLS, '--deep')
  await succeeds(Restore, backup, ...at, TLS, '--rename=orders=again')
  expect(await succeeds(Read, ...at, TLS, '--topic=again', '--count')).toBe('3\n')
  expect(await succeeds(Info, ...at, TLS)).toContain(at.at(-1)?.replace('=', ' '))
})

test.each([
  ['KAFKA.test', 0],
  ['192.0.2.1', 0],
  ['other.test', 1],
  ['192.0.2.2', 1],
  ['2001:db8::1', 1],
])('the certificate is checked against the advertised %s', async (host, status) => {
  const broker = await source({ topics, tls, advertised: { host, port: 9093 } })
  const advertised = `${host.includes(':') ? `[${host}]` : host}:9093`
  const route = `--connect-to=${advertised.toLowerCase()}=127.0.0.1:${broker.address.port}`
  for (const bootstrap of [advertised, `localhost:${broker.address.port}`]) {
    const run = await runCommand(Read, ['-b', bootstrap, route, TLS, TOPIC])
    expect([run.exitStatus, run.stderr.includes('for another name')]).toEqual([status, status > 0])
  }
})

test('the advertised name is sent in the handshake', async () => {
  const broker = await source({ topics, tls, advertised: { host: 'kafka.test', port: 9093 } })
  const hellos: Promise<unknown[]>[] = []
  const port = await listenForTest(
    createServer((client) => {
      hellos.push(once(client, 'data'))
      const server = connect(broker.address.port, '127.0.0.1').on('error', () => client.destroy())
      client.pipe(server).pipe(client)
    }),
  )
  const end = `127.0.0.1:${port}`
  await succeeds(Topics, '-b', end, `--connect-to=kafka.test:9093=${end}`, TLS)
  expect(String(await hellos[0])).toContain('kafka.test')
})

test('a listener with TLS is recognized through its route', async () => {
  const { at } = await hidden('kafka.test', { tls })
  expect((await runCommand(Topics, at)).stderr).toContain('expects TLS')
})

test.each([
  ['are swapped', [0, 2, 1]],
  ['all lead to one broker', [0, 0, 0]],
])('tunnels that %s are refused', async (_, order) => {
  const { first, routesTo } = await hidden('kafka.test')
  const run = await runCommand(Verify, ['-b', first, ...routesTo(order), '--deep'])
  expect(run.exitStatus).toBe(1)
  expect(run.stderr).toMatch(/leads to broker \d, but kafka\.test:\d+ is broker \d/)
  const [, right] = /this one is "(.*)"/.exec(run.stderr) ?? []
  expect(routesTo([0, 1, 2])).toContain(right?.replace(' ', '='))
})

test('the error names the brokers without a route, and a note the route without a broker', async () => {
  // The brokers listen only on IPv4, so they are not reached at the address that they advertise.
  const { first, advertised, routesTo } = await hidden('::1')
  const flags = [...routesTo([0, 1]), '--connect-to=typo.test:1=127.0.0.1:1', '--retry-timeout=0']
  const { exitStatus, stderr } = await runCommand(Read, ['-b', first, ...flags, TOPIC])
  expect(exitStatus).toBe(1)
  expect(stderr).toContain(`add "--connect-to ${advertised[2]}=localhost:PORT"`)
  expect(stderr.match(/--connect-to names typo\.test:1, but/g)).toHaveLength(1)
})

test('the flag in the error about another cluster leads to the right one', async () => {
  const other = await source({ topics })
  const wanted = await source({ topics, advertised: other.address })
  const argv = ['-b', addressOf(wanted), TOPIC]
  const { stderr } = await runCommand(Append, [...argv, ...VALUES])
  const route = /add "(.*)"/.exec(stderr)?.[1]?.split(' ') ?? []
  await succeeds(Append, ...argv, ...VALUES, ...route)
  expect(await succeeds(Read, ...argv, ...route, '--count')).toBe('3\n')
  expect(await succeeds(Read, '-b', addressOf(other), TOPIC, '--count')).toBe('0\n')
})

test('a tunnel that has broken is named', async () => {
  const port = await listenForTest(createServer((client) => client.destroy()))
  const route = `kafka.test:9092=127.0.0.1:${port}`
  const { stderr } = await runCommand(Topics, ['-b', 'kafka.test:9092', '--connect-to', route])
  expect(stderr).toContain(`kafka.test:9092 (through 127.0.0.1:${port}) does not answer`)
  expect(stderr).toContain(`check the tunnel of --connect-to ${route}`)
})

test('copy has routes for each of two clusters that advertise the same address', async () => {
  const closed = await tcpProxy(() => 0)
  const advertised = { host: '::1', port: closed.port }
  const start = async () => addressOf(await source({ topics, advertised }))
  const [from, to, name] = [await start(), await start(), `[::1]:${closed.port}`]
  const at = (end: string) => ['-b', end, `--connect-to=${name}=${end}`, TOPIC]
  await succeeds(Append, ...at(from), ...VALUES)
  const argv = [...at(to), '--from-topic=orders', `--from-bootstrap-server=${from}`]
  const { stderr } = await runCommand(Copy, [...argv, '--retry-timeout=0'])
  expect(stderr).toContain(`"--from-connect-to ${name}=${from}"`)
  await succeeds(Copy, ...argv, `--from-connect-to=${name}=${from}`)
  expect(await succeeds(Read, ...at(to), '--count')).toBe('3\n')
})

test('the address in a file has its route', async () => {
  const { advertised, routesTo } = await hidden('kafka.test')
  const file = join(temporaryDir(), 'kcat.conf')
  writeFileSync(file, `bootstrap.servers=${advertised.join()}`)
  expect(await succeeds(Topics, '-F', file, ...routesTo([0, 1, 2]))).toContain('orders')
})

test.each([
  ['a:1'],
  ['a=b:1'],
  ['a:1=2'],
  ['a:1:b:2'],
  [''],
  ['a:1=b:99999'],
  ['a:1=b:1', 'A:1=b:2'],
])('the route "%s" is refused', (...texts) =>
  expect(() => parseConnectTo('--connect-to', texts)).toThrow(/takes|two|not an/),
)

test('an advertised address stays itself, even if it is the end of another route', () => {
  const routes = parseConnectTo('--connect-to', ['[::1]:1=[::1]:2', '[::1]:2=[::1]:3'])
  expect(bootstrapNodesOf('[::1]:2,[::1]:3,[::1]:4', routes).map(({ port }) => port)).toEqual([
    2, 2, 4,
  ])
})

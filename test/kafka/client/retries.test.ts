import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { Cluster } from '../../../src/kafka/client/cluster.ts'
import Append from '../../../src/commands/append.ts'
import Export from '../../../src/commands/export.ts'
import Mirror from '../../../src/commands/mirror.ts'
import Read from '../../../src/commands/read.ts'
import { type Broker, failNext, startBroker } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { adminOf } from '../../support/follower.ts'
import { freePort } from '../../support/kafka/free-port.ts'
import { runCommand } from '../../support/run-command.ts'

const LINES = 'a\nb\nc\n'

async function start(dir = temporaryDir(), port?: number): Promise<[Broker, string[]]> {
  const broker = await startBroker({ dir, port: port ?? (await freePort()) })
  onTestFinished(() => broker.close())
  return [broker, ['--bootstrap-server', `127.0.0.1:${broker.address.port}`, '--topic', 't']]
}

const append = (argv: string[], stdin = LINES): ReturnType<typeof runCommand> =>
  runCommand(Append, [...argv, '--batch-size', '1'], { stdin })
const values = async (argv: string[]): Promise<string> =>
  (await runCommand(Read, [...argv, '--template', '%s\\n'])).output

/** An interceptor that does something to the nth request. */
function at<T>(nth: number, what: T): () => T | 'pass' {
  let count = 0
  return () => (++count === nth ? what : 'pass')
}

it.each([
  ['Metadata', 1],
  ['Metadata', 2],
  ['ListOffsets', 1],
  ['Fetch', 1],
] as const)('read goes on when the connection ends at %s number %i', async (api, nth) => {
  const [broker, argv] = await start()
  await append(argv)
  const interception = broker.intercept(api, at(nth, 'close' as const))
  expect(await values(argv)).toBe(LINES)
  expect(interception.calls).toBeGreaterThan(nth)
})

it('export has every record once although the broker is restarted', async () => {
  const dir = temporaryDir()
  const [broker, argv] = await start(dir)
  const lines = Array.from({ length: 12 }, (_, i) => `${i} ${'x'.repeat(700_000)}`)
  await append(argv, lines.join('\n'))
  let [fetches, restarted] = [0, Promise.resolve<unknown>(undefined)]
  broker.intercept('Fetch', () => {
    if (++fetches === 2) restarted = broker.close().then(() => start(dir, broker.address.port))
    return fetches < 2 ? 'pass' : 'close'
  })
  const file = join(temporaryDir(), 'out.ndjson')
  expect((await runCommand(Export, [...argv, '-o', file])).exitStatus).toBe(0)
  expect(await restarted).toBeDefined()
  const found = readFileSync(file, 'utf8').matchAll(/"value":"(\d+) /g)
  expect(Array.from(found, ([, number]) => Number(number))).toEqual([...lines.keys()])
})

it.each(['ListOffsets', 'Fetch'] as const)(
  'the first SIGINT ends an export that repeats %s, and it can be resumed',
  async (api) => {
    const [broker, argv] = await start()
    await append(argv)
    let [requests, isDown] = [0, true]
    broker.intercept(api, () => {
      if (++requests === 2) process.emit('SIGINT')
      return isDown ? 'close' : 'pass'
    })
    const file = join(temporaryDir(), 'out.ndjson')
    const run = await runCommand(Export, [...argv, '-o', file, '--retry-timeout', '3600'])
    expect(run).toMatchObject({ exitStatus: 1, output: 'Interrupted after 0 records\n' })
    isDown = false
    const resumed = await runCommand(Export, [...argv, '-o', file, '--resume'])
    expect(resumed.output).toMatch(/^3 records/)
  },
)

it.each([
  'close',
  'close-after',
  { error: 'NOT_ENOUGH_REPLICAS' },
  { error: 'REQUEST_TIMED_OUT' },
  { error: 'NOT_LEADER_OR_FOLLOWER' },
] as const)('append writes and counts each record once after %j', async (fault) => {
  const [broker, argv] = await start()
  broker.intercept('Produce', at(2, fault))
  expect((await append(argv)).output).toMatch(
    /^t-0: 3 records in 3 batches .* offsets 0 to 2\nCreated the topic t with 1 partition\.\n$/,
  )
  expect(await values(argv)).toBe(LINES)
})

it('without a producer id, append does not repeat a batch that may have arrived', async () => {
  const [broker, argv] = await start()
  const file = join(temporaryDir(), 'client.properties')
  writeFileSync(file, 'enable.idempotence=false\n')
  broker.intercept('Produce', at(2, 'close-after' as const))
  broker.intercept('Produce', failNext(1, 'NOT_ENOUGH_REPLICAS'))
  const run = await append([...argv, '--command-config', file])
  expect(run.exitStatus).toBe(1)
  expect(run.stderr).toContain('the last batch may be in t-0')
  expect(await values(argv)).toBe('a\nb\n')
})

it('gives up at the deadline, and names it', async () => {
  const [broker, argv] = await start()
  broker.intercept('Produce', failNext(Infinity, 'NOT_ENOUGH_REPLICAS'))
  const run = await append([...argv, '--retry-timeout', '0'])
  expect(run.exitStatus).toBe(1)
  expect(run.stderr).toMatch(/NOT_ENOUGH_REPLICAS[^]*--retry-timeout/)
})

it.each([
  ['Metadata', Read],
  ['Fetch', Read],
  ['Produce', Append],
] as const)('says that the user is not authorized for %s', async (api, command) => {
  const [broker, argv] = await start()
  await append(argv)
  broker.intercept(api, failNext(Infinity, 'TOPIC_AUTHORIZATION_FAILED'))
  const run = await runCommand(command, argv, { stdin: LINES })
  expect(run.exitStatus).toBe(1)
  expect(run.stderr).toContain('the user is not authorized [TOPIC_AUTHORIZATION_FAILED]')
})

it('mirror does not call a topic missing that the user may not see', async () => {
  const [broker, argv] = await start()
  broker.intercept('Metadata', ({ body }) =>
    body.topics?.length === 1 ? { error: 'TOPIC_AUTHORIZATION_FAILED' } : 'pass',
  )
  const run = await runCommand(Mirror, [temporaryDir(), ...argv, '--once', '--keep=0'])
  expect(run.stderr).toContain('the user is not authorized')
})

it('mirror names the one broker that is down, and not the addresses that it was given', async () => {
  const broker = await startBroker({ advertised: { host: '127.0.0.1', port: 1 } })
  onTestFinished(() => broker.close())
  const argv = ['--bootstrap-server', `127.0.0.1:${broker.address.port}`, '--retry-timeout', '0']
  const run = await runCommand(Mirror, [temporaryDir(), ...argv, '--once', '--keep=0'])
  expect(run.exitStatus).toBe(1)
  expect(run.stderr).toMatch(
    /^Note: .*no topics.*\nNote: .*all groups.*\nError: broker 1 at 127.0.0.1:1 does not answer: .*\nHint: .*advertised.listeners; through a tunnel, add "--connect-to 127.0.0.1:1=127.0.0.1:\d+"\n$/,
  )
})

it('does not continue in a topic that was created again', async () => {
  const [, argv] = await start()
  await append(argv)
  const cluster = await Cluster.connect({ bootstrap: argv[1] ?? '' })
  onTestFinished(() => cluster.close())
  await cluster.leadersOf('t')
  await (await adminOf(argv[1] ?? '')).deleteTopics({ topics: ['t'] })
  await append(argv)
  await expect(cluster.leadersOf('t')).rejects.toThrow('was deleted and created again')
})

it('a signal ends an append that a broker stalls, with what was acknowledged', async () => {
  const [broker, argv] = await start()
  let requests = 0
  broker.intercept('Produce', () => {
    if (++requests === 2) process.emit('SIGINT')
    return requests === 1 ? 'pass' : { error: 'NOT_ENOUGH_REPLICAS' }
  })
  const run = await append([...argv, '--retry-timeout', '3600', '--json'])
  expect(JSON.parse(run.stdout)).toMatchObject({
    error: { code: 'KAFKATS_INTERRUPTED' },
    result: [{ records: 1 }],
  })
  expect([run.exitStatus, run.stderr]).toEqual([130, expect.stringContaining('not acknowledged')])
})

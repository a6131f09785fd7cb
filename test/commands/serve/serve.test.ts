import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, existsSync, readFileSync, rmSync, unlinkSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import Serve from '../../../src/commands/serve.ts'
import { METADATA_REQUEST } from '../../../src/kafka/protocol/messages/metadata-request.ts'
import { METADATA_RESPONSE } from '../../../src/kafka/protocol/messages/metadata-response.ts'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { startBroker } from '../../../src/server/index.ts'
import { Log } from '../../../src/storage/index.ts'
import { RawClient } from '../../support/server/raw-client.ts'
import { BIN, runBin } from '../../support/run-bin.ts'
import { runCommand, type CommandRun } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { needLinux } from '../../support/linux.ts'

const METADATA = { request: METADATA_REQUEST, response: METADATA_RESPONSE }

/** Runs the command in this process; calls `work` with the port when it is ready, then stops it. */
async function served(
  argv: readonly string[],
  work: (port: number) => Promise<void> | void = () => undefined,
): Promise<CommandRun> {
  const ready = join(temporaryDir(), 'ready')
  const running = runCommand(Serve, [...argv, '--listen', '127.0.0.1:0', '--ready-file', ready])
  try {
    const ended = running.then(({ stderr }) => Promise.reject(new Error(stderr)))
    await Promise.race([
      vi.waitUntil(() => existsSync(ready), { timeout: 60_000, interval: 5 }),
      ended,
    ])
    ended.catch(() => undefined)
    await work(Number(readFileSync(ready, 'utf8').trim().split(':').at(-1)))
  } finally {
    process.emit('SIGTERM')
  }
  const run = await running
  expect(existsSync(ready)).toBe(false)
  return run
}

async function topicsOf(port: number): Promise<string[]> {
  const client = await RawClient.connect(port)
  const { topics } = await client.call(METADATA, 12, {
    topics: null,
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  })
  client.close()
  return topics.map(({ name }) => name ?? '')
}

/** The least that a Kafka needs. */
const SINGLE_NODE = `process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:9093
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://:9093
`

describe('kafkats serve', () => {
  it('prints its address, serves, and stops on request', async () => {
    const dir = join(temporaryDir(), 'new', 'root')
    const run = await served(
      [dir, '--broker-config', 'num.partitions=3', '--config', 'segment.bytes=1048576'],
      async (port) => {
        const client = await RawClient.connect(port)
        const ask = (): Promise<{ topics: readonly { partitions: readonly unknown[] }[] }> =>
          client.call(METADATA, 12, {
            topics: [{ name: 'orders', topicId: ZERO_UUID }],
            allowAutoTopicCreation: true,
            includeClusterAuthorizedOperations: false,
            includeTopicAuthorizedOperations: false,
          })
        await ask()
        expect((await ask()).topics[0]?.partitions).toHaveLength(3)
        client.close()
      },
    )
    expect(run.exitStatus).toBe(0)
    expect(run.stdout).toMatch(/^listening on 127\.0\.0\.1:\d+\n$/)
    expect(run.stderr).toMatch(/^\/[^:\n]+: 0 topics, 0 partitions; opened in [^\n]+\n$/)
    const again = await served([dir], async (port) => {
      expect(await topicsOf(port)).toEqual(['orders'])
    })
    expect(again.stderr).toMatch(/: 1 topic, 3 partitions; opened in /)
  })

  it("takes SIGUSR1, which would open Node's debugger", async () => {
    await served([temporaryDir()], () => expect(process.listenerCount('SIGUSR1')).toBe(1))
  })

  it('shows what clients did wrong, one line each', async () => {
    const run = await served([temporaryDir()], async (port) => {
      const client = await RawClient.connect(port)
      client.socket.write(Buffer.from('0000000a03e70000000000010000', 'hex'))
      expect(await client.receive()).toBeUndefined()
    })
    expect(run.stderr).toMatch(/^127\.0\.0\.1:\d+: there is no API with key 999$/m)
  })

  it('reports which logs are offline, and serves the others', async () => {
    const dir = temporaryDir()
    const broker = await startBroker({ dir, topics: { sound: {}, harmed: {} } })
    await broker.close()
    writeFileSync(join(dir, 'harmed-0', 'partition.metadata'), 'nonsense')
    const run = await served([dir], async (port) => {
      expect((await topicsOf(port)).sort()).toEqual(['harmed', 'sound'])
    })
    expect(run.exitStatus).toBe(0)
    expect(run.stderr).toMatch(/: 2 topics, 1 partition; /)
    expect(run.stderr).toMatch(/^harmed-0 is offline: .*partition\.metadata/m)
  })

  it('reports a recovery', async () => {
    const dir = temporaryDir()
    const broker = await startBroker({ dir, topics: { orders: {} } })
    await broker.close()
    unlinkSync(join(dir, '.kafka_cleanshutdown'))
    expect((await served([dir])).stderr).toMatch(
      /1 partition; not shut down cleanly, recovered in /,
    )
  })

  it('serves a log up to its high watermark, unless it is known to be the only replica', async () => {
    const dir = temporaryDir()
    const broker = await startBroker({ dir, topics: { orders: {} } })
    await broker.close()
    writeFileSync(join(dir, 'replication-offset-checkpoint'), '0\n1\norders 0 1\n')
    const log = Log.open(join(dir, 'orders-0'))
    for (let i = 0; i < 3; i++) {
      const builder = new BatchBuilder()
      builder.append(BigInt(Date.now()), { key: null, value: Buffer.from(`${i}`) })
      const batch = builder.build()
      if (batch !== undefined) log.appendAsLeader(batch)
    }
    log.close()
    expect((await served([dir, '--read-only'])).stderr).not.toContain('watermark')
    rmSync(join(dir, '__cluster_metadata-0'), { recursive: true })
    const run = await served([dir, '--read-only'])
    expect(run.stderr).toMatch(/1 partition; read-only, opened in /)
    expect(run.stderr).toContain('2 offsets of 1 partition are after the high watermark')
    expect((await served([dir, '--read-only', '--to-end'])).stderr).not.toContain('watermark')
  })

  it('takes the settings of a server.properties, and those of the command line first', async () => {
    const directory = temporaryDir()
    const [file, dir] = [join(directory, 'server.properties'), join(directory, 'data')]
    const lines = [
      ...['process.roles=broker,controller', 'node.id=7', `log.dirs=${dir}`, 'num.io.threads=8'],
      ...['controller.quorum.bootstrap.servers=localhost:9093', 'num.partitions=3'],
      ...['listeners=PLAINTEXT://:9092,CONTROLLER://:9093', 'controller.listener.names=CONTROLLER'],
    ]
    writeFileSync(file, lines.join('\n'))
    const run = await served(['--config-file', file, '--topic', 'orders'], async (port) => {
      expect(await topicsOf(port)).toEqual(['orders'])
    })
    expect(run.stderr).toContain(
      `${file}: these configs have no effect in kafkats: num.io.threads\n`,
    )
    expect(run.stderr).toContain(`${dir}: 1 topic, 3 partitions; `)
    expect(readFileSync(join(dir, 'meta.properties'), 'latin1')).toContain('node.id=7\n')
    const other = await runCommand(Serve, [
      '--config-file',
      file,
      '--node-id',
      '8',
      '--listen',
      '127.0.0.1:0',
    ])
    expect(other).toMatchObject({ exitStatus: 2 })
    expect(other.stderr).toContain('belongs to node 7, not to node 8')
    writeFileSync(file, lines.join('\n').replace(',controller', ''))
    const member = await runCommand(Serve, ['--config-file', file, '--read-only'])
    expect(member.stderr).toContain('--read-only cannot be used for a broker in a cluster')
    const controllers = ['--bootstrap-controller', '127.0.0.1:1', '--controller-protocol', 'SSL']
    const secured = await runCommand(Serve, ['--config-file', file, ...controllers])
    expect(secured.stderr).toContain('SSL needs --tls-ca')
    expect((await runCommand(Serve, [])).stderr).toContain('there is no directory to serve')
  })

  it.each([
    ['users', '--sasl-users', 'alice:secret\n', true],
    ['settings and a password', '--config-file', 'ssl.key.password=secret\n', true],
    ['settings', '--config-file', 'num.partitions=3\n', false],
  ])('warns of a file of %s that others can read', async (_, flag, text, warns) => {
    needLinux()
    const file = join(temporaryDir(), 'file')
    writeFileSync(file, flag === '--config-file' ? `${SINGLE_NODE}${text}` : text)
    chmodSync(file, 0o644)
    const { stderr } = await served([temporaryDir(), flag, file])
    expect(stderr.includes(`can read ${file} (chmod 600)`)).toBe(warns)
  })
})

describe('kafkats serve DIR -- COMMAND', () => {
  const run = (argv: readonly string[], script: string): Promise<CommandRun> =>
    runCommand(Serve, [temporaryDir(), ...argv, '--', process.execPath, '-e', script])

  it('gives the command the address and the topics, and returns its status', async () => {
    const seen = join(temporaryDir(), 'seen')
    const script = `const { KAFKA_BOOTSTRAP_SERVERS: a, KAFKA_BROKERS: b } = process.env
      const [host, port] = a.split(':')
      require('net').connect(port, host, () => {
        require('fs').writeFileSync(${JSON.stringify(seen)}, String(a === b))
        process.exit(7)
      })`
    const { stdout, stderr, exitStatus } = await run(
      ['--topic', 'orders:3', '--topic', 'b'],
      script,
    )
    expect({ stdout, exitStatus }).toEqual({ stdout: '', exitStatus: 7 })
    expect(stderr).toMatch(/: 2 topics, 4 partitions; opened in /)
    expect(readFileSync(seen, 'utf8')).toBe('true')
  })

  it('passes signals on, and reports them as a shell does', async () => {
    const ready = join(temporaryDir(), 'ready')
    const script = `require('fs').writeFileSync(${JSON.stringify(ready)}, ''); setInterval(() => 0, 1000)`
    const running = run([], script)
    await vi.waitUntil(() => existsSync(ready), { timeout: 60_000, interval: 5 })
    process.emit('SIGTERM')
    expect((await running).exitStatus).toBe(128 + 15)
  })

  it('reports a command that is not there', async () => {
    const { stderr, exitStatus } = await runCommand(Serve, [
      ...[temporaryDir(), '--log-format', 'json'],
      ...['--', 'no-such-command'],
    ])
    expect(exitStatus).toBe(127)
    const lines = stderr.trimEnd().split('\n')
    expect(lines.map((line) => (JSON.parse(line) as { level: string }).level)).toEqual([
      'info',
      'error',
    ])
  })
})

describe('kafkats serve refuses', () => {
  it('with the same status in the bundle, where the broker is loaded later than the command', async () => {
    const flags = ['--listen', '127.0.0.1:0', '--broker-config', 'num.partitions=many']
    const { stderr, exitStatus } = await runBin(['serve', temporaryDir(), ...flags])
    expect(stderr).not.toContain('unexpected')
    expect(exitStatus).toBe(2)
  })

  const logDir = temporaryDir()
  const users = join(logDir, 'users')
  writeFileSync(users, 'alice\n')
  const partition = join(logDir, 'orders-0')
  Log.open(partition).close()
  const fresh = join(logDir, 'fresh')
  it.each([
    [
      'an address that others can reach, without users',
      ['--listen', '0.0.0.0:0'],
      'without authentication',
    ],
    ['a name that may be any machine', ['--listen', 'kafka.example:0'], 'without authentication'],
    [
      'every address without one to tell clients',
      ['--listen', '[::]:0', '--allow-anonymous'],
      'clients cannot connect to ::',
    ],
    ['what is no address', ['--listen', '9092'], 'is not an address: give HOST:PORT'],
    [
      'a setting that no broker has',
      ['--broker-config', 'nope=1'],
      'does not know the broker config nope',
    ],
    ['a setting that no topic has', ['--config', 'nope=1'], 'nope is not a Kafka topic config'],
    ['a key without a certificate', ['--tls-key', users], '--tls-cert'],
    [
      'a certificate that is none',
      ['--tls-key', users, '--tls-cert', users],
      'the certificate and its key cannot be used',
    ],
    ['the same, with a hint', ['--tls-key', users, '--tls-cert', users], 'both as PEM'],
    ['users that it cannot read', ['--sasl-users', users], 'line 1: a name and a password'],
    ['--to-end where all is served', ['--to-end'], '--read-only'],
  ])('%s', async (_, argv, message) => {
    const run = await runCommand(Serve, [fresh, ...argv])
    expect(run.stderr).toContain(message)
    expect(run.exitStatus).toBe(2)
    expect(run.stdout).toBe('')
    expect(existsSync(fresh)).toBe(false)
  })

  it('a partition directory', async () => {
    const run = await runCommand(Serve, [partition])
    expect(run.stderr).toContain('is a partition directory, a log directory is needed')
    expect(run.exitStatus).toBe(2)
  })

  it('a missing directory that it may not create', async () => {
    const run = await runCommand(Serve, [fresh, '--read-only', '--listen', '127.0.0.1:0'])
    expect(run.exitStatus).toBe(1)
    expect(existsSync(fresh)).toBe(false)
  })

  it('an address and a directory in use; a new directory is not even created', async () => {
    needLinux()
    const held = temporaryDir()
    await using broker = await startBroker({ dir: held })
    const { host, port } = broker.address
    const locked = await runCommand(Serve, [held, '--listen', '127.0.0.1:0'])
    expect(locked.stderr).toContain('a broker is running')
    expect(locked.exitStatus).toBe(1)
    const taken = await runCommand(Serve, [fresh, '--listen', `${host}:${port}`])
    expect(taken.stderr).toContain(`cannot listen on ${host}:${port}`)
    expect(taken.exitStatus).toBe(1)
    expect(existsSync(fresh)).toBe(false)
  })
})

it('ends with status 0 at a signal, and at once at the second one', async () => {
  needLinux()
  const start = async (): Promise<{
    readonly child: ReturnType<typeof spawn>
    readonly port: number
    readonly dir: string
  }> => {
    const dir = temporaryDir()
    const child = spawn(process.execPath, [BIN, 'serve', dir, '--listen', '127.0.0.1:0'], {
      stdio: ['ignore', 'pipe', 'inherit'],
      env: { ...process.env, NODE_ENV: 'production' },
    })
    const [line] = (await once(child.stdout, 'data')) as [Buffer]
    return { child, dir, port: Number(line.toString().trim().split(':').at(-1)) }
  }
  for (const signal of ['SIGINT', 'SIGHUP'] as const) {
    const first = await start()
    first.child.kill(signal)
    expect(await once(first.child, 'exit')).toEqual([0, null])
    expect(existsSync(join(first.dir, '.kafka_cleanshutdown'))).toBe(true)
  }

  const second = await start()
  // A client that does not end its side keeps a stop waiting.
  const client = connect({ port: second.port, allowHalfOpen: true })
  await once(client, 'connect')
  second.child.kill('SIGTERM')
  client.resume()
  await once(client, 'end')
  second.child.kill('SIGTERM')
  expect(await once(second.child, 'exit')).toEqual([null, 'SIGTERM'])
  client.destroy()
  expect(existsSync(join(second.dir, '.kafka_cleanshutdown'))).toBe(false)
})

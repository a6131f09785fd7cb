import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { MiniController } from '../../../support/kafka/mini-controller.ts'
import { makeCertificate } from '../../../support/server/certificate.ts'
import { type Installation, RunningBroker } from '../../../../benchmarks/serve/brokers.ts'
import { AttackClient } from '../client.ts'
import { FIND_COORDINATOR } from '../exchanges.ts'
import type { Scenario } from '../scenario.ts'

const LOADING_MS = 2000
const METER = new URL('meter.js', import.meta.url).href

/** The longest turn of the event loop. */
export interface LoopReport {
  /** A delay without the time in which the loop's thread waited for a core. Its waits for the disk count. */
  readonly turnMs: number
  readonly delayMs: number
  /** What the longest turns did, as lines. */
  readonly profile?: readonly string[]
}

/** A broker to attack. */
export interface Target {
  readonly port: number
  readonly httpPort?: number | undefined
  readonly pid: number
  /** Since the last call; undefined for a Kafka. */
  readonly report: () => Promise<LoopReport | undefined>
  readonly kill: () => Promise<void>
}

/** Starts a broker that keeps its files in `work`. */
export type Start = (scenario: Scenario, work: string) => Promise<Target>

/** `kafkats serve` as a user starts it. @param build a folder after `npm run build` */
export function kafkats(build: string, options: { readonly profile: boolean }): Start {
  return async (scenario, work) => {
    const { sasl, tls, metrics, registry, readOnly, cluster, retentionCheckMs } = scenario
    const httpPort = metrics === true || registry === true ? await freePort() : undefined
    const flags = ['--listen', '127.0.0.1:0', '--broker-config', 'log.cleaner.backoff.ms=500']
    if (readOnly === true) flags.push('--read-only', '--to-end')
    if (retentionCheckMs !== undefined)
      flags.push('--broker-config', `log.retention.check.interval.ms=${retentionCheckMs}`)
    if (metrics === true) flags.push('--metrics', `127.0.0.1:${httpPort}`)
    if (registry === true) flags.push('--schema-registry-port', `${httpPort}`)
    if (sasl === true) {
      writeFileSync(join(work, 'users'), 'alice:secret\n', { mode: 0o600 })
      flags.push('--sasl-users', join(work, 'users'), '--allow-cleartext-passwords')
    }
    if (tls === true) {
      // With an RSA key, whose signatures take longest.
      const { certFile, keyFile } = makeCertificate(work, 'rsa')
      flags.push('--tls-cert', certFile, '--tls-key', keyFile)
    }
    let closeController = (): void => undefined
    if (cluster !== undefined) {
      const controller = await MiniController.start((close) => (closeController = close))
      cluster(controller, work)
      flags.push('--bootstrap-controller', `127.0.0.1:${controller.address.port}`, '--node-id', '2')
    }
    const command = [join(build, 'bin/run.js'), 'serve', join(work, 'root'), ...flags]
    const env = { ...process.env, KAFKATS_ATTACK_PROFILE: options.profile ? '1' : '0' }
    const child = spawn(process.execPath, ['--import', METER, ...command], { env })
    const ended = once(child, 'exit')
    let said = ''
    child.stderr.on('data', (chunk: Buffer) => (said = `${said}${String(chunk)}`.slice(-2000)))
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
    const nextLine = async (): Promise<string> => {
      const line = await lines.next()
      if (line.done === true) throw new Error(`serve has ended:\n${said}`)
      return line.value
    }
    return {
      port: Number((await nextLine()).split(':').at(-1)),
      httpPort,
      pid: child.pid ?? 0,
      report: async () => {
        child.kill('SIGUSR2')
        return JSON.parse(await nextLine()) as LoopReport
      },
      kill: async () => {
        child.kill('SIGKILL')
        await ended
        closeController()
      },
    }
  }
}

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  await once(server.close(), 'close')
  return port
}

export function kafka(installation: Installation): Start {
  return async (_, work) => {
    const dir = join(work, 'root')
    if (!existsSync(dir)) installation.prepare(dir)
    const broker = await RunningBroker.start(installation, dir)
    await untilCoordinating(broker.port)
    return {
      port: broker.port,
      pid: broker.pid ?? 0,
      report: () => Promise.resolve(undefined),
      kill: () => broker.end('SIGKILL'),
    }
  }
}

/** A Kafka makes the topics of its coordinators after the first question, and loads them some time later. */
async function untilCoordinating(port: number): Promise<void> {
  const client = await AttackClient.connect(port)
  for (const keyType of [0, 1]) {
    const query = { key: '', keyType, coordinatorKeys: ['g'] }
    while (!client.isClosed) {
      const answer = await client.call(FIND_COORDINATOR, 4, query)
      if (answer?.coordinators[0]?.errorCode === 0) break
      await sleep(100)
    }
  }
  client.close()
  await sleep(LOADING_MS)
}

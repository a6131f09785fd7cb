/**
 * Attacks on a broker that one client could make on purpose, and a crowd by accident: how long the event loop stood
 * still, how much memory it took, and how long a light client waited meanwhile. Run by `npm run attack`.
 */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs, type ParseArgsConfig } from 'node:util'
import { messageOf } from '../../src/platform/system-errors.ts'
import { classPath } from '../../test/support/kafka/oracle.ts'
import { kafkaInstallation, memoryOf } from '../serve/brokers.ts'
import { ALL_ATTACKS } from './all.ts'
import type { AttackEnd } from './processes/attacker.ts'
import type { Attack } from './attacks.ts'
import type { LightReport } from './processes/light.ts'
import { kafka, kafkats, type LoopReport, type Start } from './processes/targets.ts'

const HELP = `npm run attack -- [OPTIONS]

  --only TEXT   only attacks whose name contains it; may be repeated
  --list        print their names
  --build DIR   attack the kafkats that was built in DIR instead of the sources
  --profile     print what the longest turns did, which makes them longer
  --kafka       attack a Kafka 4.1 instead, without logins and TLS; needs what
                \`npm run test:interop\` needs

It prints a table in Markdown. All ${ALL_ATTACKS.length} attacks take about two hours and some GB
of memory; --only 'million tagged fields' takes seconds.

The exit status is 1 if kafkats misses a limit; such figures are bold: 50 ms for
a turn, 100 ms for a delay or a light request, 418 MB of memory. A turn is a
delay of the event loop without the time in which it had no core.
`
const ATTACKER = fileURLToPath(new URL('processes/attacker.ts', import.meta.url))
const LIGHT = fileURLToPath(new URL('processes/light.ts', import.meta.url))
/** Some attacks keep a Kafka busy for minutes. */
const MAX_MS = 90_000
const HANG_MS = 30_000
const MAX_TURN_MS = 50
const MAX_STALL_MS = 100
/** `queued.max.request.bytes` and 150 MB. */
const MAX_RESIDENT_MB = 268 + 150
const HEAD = `| attack | longest turn of the loop | longest delay of the loop | light client, longest wait | 99th percentile | most resident | outcome |
| --- | ---: | ---: | ---: | ---: | ---: | --- |`

interface Result {
  readonly loop: LoopReport | undefined
  readonly light: LightReport
  readonly residentBytes: number | undefined
  readonly outcome: string
  readonly hasFailed: boolean
}

const OPTIONS = {
  only: { type: 'string', multiple: true, default: [''] },
  build: { type: 'string' },
  profile: { type: 'boolean', default: false },
  kafka: { type: 'boolean', default: false },
  list: { type: 'boolean', default: false },
  help: { type: 'boolean', default: false },
} satisfies ParseArgsConfig['options']
const { values } = (() => {
  try {
    return parseArgs({ options: OPTIONS })
  } catch (error) {
    return refuse(`${messageOf(error)}; --help lists the options`)
  }
})()
const attacks = ALL_ATTACKS.filter(({ name }) => values.only.some((text) => name.includes(text)))
if (values.help) {
  process.stdout.write(HELP)
} else if (values.list) {
  for (const { name } of attacks) console.log(name)
} else if (attacks.length === 0) {
  refuse('no attack has such a name; --list prints them')
} else if (values.build !== undefined && !existsSync(join(values.build, 'dist'))) {
  refuse(`kafkats is not built in ${values.build}`)
} else if (values.kafka) {
  await inFolder(async (work) => {
    const settings = { 'log.cleaner.backoff.ms': '500' }
    const plain = attacks.filter(
      ({ sasl, tls, metrics, diskMb, readOnly, cluster, retentionCheckMs }) =>
        ![sasl, tls, metrics, diskMb, readOnly, cluster, retentionCheckMs].some(Boolean),
    )
    await measureAll(plain, kafka(await kafkaInstallation(await classPath(), work, { settings })))
  })
} else {
  const script = new URL('../../scripts/dev-bundle.js', import.meta.url)
  const { devBundle } = (await import(script.href)) as { readonly devBundle: () => string }
  await measureAll(attacks, kafkats(values.build ?? devBundle(), values))
}
// The timers of time limits still run.
process.exit()

function refuse(message: string): never {
  console.error(message)
  process.exit(2)
}

async function inFolder<T>(work: (folder: string) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), 'kafkats-attack-'))
  try {
    return await work(folder)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

async function measureAll(chosen: readonly Attack[], start: Start): Promise<void> {
  console.log(HEAD)
  for (const attack of chosen) {
    const cells = await inFolder((work) => measure(attack, start, work)).then(
      (result) => {
        for (const line of result.loop?.profile ?? []) console.error(line)
        return cellsOf(result)
      },
      (error: unknown) => [...'–'.repeat(5), judged(`not begun: ${messageOf(error)}`, true)],
    )
    console.log(`| ${[attack.name, ...cells].join(' | ')} |`)
  }
}

async function measure(attack: Attack, start: Start, work: string): Promise<Result> {
  if (attack.beforeKill !== undefined) {
    const earlier = await start({ ...attack, readOnly: false }, work)
    await attack.beforeKill(earlier.port, join(work, 'root')).finally(earlier.kill)
  }
  const { port, pid, report, kill } = await start(attack, work)
  const flags = (['sasl', 'tls', 'readOnly'] as const)
    .filter((name) => attack[name])
    .map((name) => `--${name}`)
  const client = fork(LIGHT, [String(port), ...flags], { execArgv: ['--import', 'tsx'] })
  // As the broker sees it, which may have a disk of its own.
  const root = join(`/proc/${pid}/root`, work, 'root')
  const attacker = fork(ATTACKER, [attack.name, root], { execArgv: ['--import', 'tsx'] })
  try {
    const signal = AbortSignal.timeout(MAX_MS)
    await Promise.all([client, attacker].map((child) => once(child, 'message', { signal })))
    await report()
    attacker.send(port)
    const end = await Promise.race([
      once(attacker, 'message').then(([sent]) => sent as AttackEnd),
      sleep(MAX_MS, { outcome: `not over after ${MAX_MS / 1000} s`, hasFailed: true }),
    ])
    // Clients that leave are work, too.
    await sleep(300)
    client.send('report')
    const [reported] = (await once(client, 'message')) as [LightReport]
    // A full disk refuses its records, too.
    const mayFail = attack.diskMb !== undefined || attack.removesRoot === true
    const light = mayFail ? { ...reported, failures: 0 } : reported
    const residentBytes = mostResidentBytes(pid)
    try {
      const hangs = sleep(HANG_MS).then(() => Promise.reject(new Error('serve hangs')))
      return { ...end, light, residentBytes, loop: await Promise.race([report(), hangs]) }
    } catch (error) {
      const [outcome = ''] = messageOf(error).split(':')
      return { outcome, hasFailed: true, light, residentBytes, loop: undefined }
    }
  } finally {
    client.kill()
    attacker.kill()
    await kill()
  }
}

/** Undefined if the process has ended. */
function mostResidentBytes(pid: number): number | undefined {
  try {
    return memoryOf(readFileSync(`/proc/${pid}/status`, 'latin1'), 'VmHWM')
  } catch {
    return undefined
  }
}

function cellsOf({ loop, light, residentBytes, outcome, hasFailed }: Result): string[] {
  const figure = (value: number | undefined, unit: string, limit = Infinity): string =>
    value === undefined ? '–' : judged(`${value.toFixed(0)} ${unit}`, Math.round(value) > limit)
  const failures = light.failures > 0 ? `; ${light.failures} light requests failed` : ''
  return [
    figure(loop?.turnMs, 'ms', MAX_TURN_MS),
    figure(loop?.delayMs, 'ms', MAX_STALL_MS),
    figure(light.longestMs, 'ms', MAX_STALL_MS),
    figure(light.p99Ms, 'ms'),
    figure(residentBytes && residentBytes / 1e6, 'MB', MAX_RESIDENT_MB),
    judged(outcome.replace(/\s+/g, ' ') + failures, hasFailed || failures !== ''),
  ]
}

function judged(text: string, isMissed: boolean): string {
  if (!isMissed || values.kafka) return text
  process.exitCode = 1
  return `**${text}**`
}

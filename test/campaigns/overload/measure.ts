import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { messageOf } from '../../../src/base/platform/system-errors.ts'
import { memoryOf } from '../../../benchmarks/serve/brokers.ts'
import type { ScenarioEnd } from './processes/attacker.ts'
import type { LightReport } from './processes/light.ts'
import type { LoopReport, Start } from './processes/targets.ts'
import type { Scenario } from './scenario.ts'

const ATTACKER = fileURLToPath(new URL('processes/attacker.ts', import.meta.url))
const LIGHT = fileURLToPath(new URL('processes/light.ts', import.meta.url))
const MAX_SCENARIO_MS = 90_000
const MAX_SILENCE_MS = 30_000

/** A figure is absent if the broker ended or hung before it was taken. */
export interface Measurement extends ScenarioEnd {
  readonly loop?: LoopReport | undefined
  readonly light?: LightReport
  readonly residentBytes?: number | undefined
}

export interface Setup {
  /** The module whose `SCENARIOS` have the scenario. */
  readonly catalogue: URL
  readonly start: Start
  /** The scenario then has a low priority, because real clients do not take the broker's cores. On a busy machine it starves. */
  readonly judgesTimes: boolean
}

export async function inTemporaryDirectory<T>(work: (dir: string) => Promise<T>): Promise<T> {
  const dir = mkdtempSync(join(tmpdir(), 'kafkats-attack-'))
  try {
    return await work(dir)
  } finally {
    rmSync(dir, { recursive: true, force: true })
  }
}

/**
 * Starts a broker, and runs a scenario and a light client against it, each in its own process.
 */
export function measure(scenario: Scenario, setup: Setup): Promise<Measurement> {
  return inTemporaryDirectory((work) => measureIn(work, scenario, setup)).catch(
    (error: unknown) => ({ outcome: messageOf(error), hasFailed: true }),
  )
}

async function measureIn(
  work: string,
  scenario: Scenario,
  { catalogue, start, judgesTimes }: Setup,
): Promise<Measurement> {
  if (scenario.beforeKill !== undefined) {
    const earlier = await start({ ...scenario, readOnly: false }, work)
    await scenario.beforeKill(earlier.port, join(work, 'root')).finally(earlier.kill)
  }
  const { port, httpPort = 0, pid, report, kill } = await start(scenario, work)
  const flags = (['sasl', 'tls', 'readOnly'] as const)
    .filter((name) => scenario[name])
    .map((name) => `--${name}`)
  const client = fork(LIGHT, [String(port), ...flags])
  const logDir = join(`/proc/${pid}/root`, work, 'root')
  const priority = judgesTimes ? ['--low-priority'] : []
  const attacker = fork(ATTACKER, [catalogue.href, scenario.name, logDir, ...priority])
  try {
    const signal = AbortSignal.timeout(MAX_SCENARIO_MS)
    await Promise.all([client, attacker].map((child) => once(child, 'message', { signal })))
    await report()
    attacker.send([port, httpPort])
    const late = { outcome: `not over after ${MAX_SCENARIO_MS / 1000} s`, hasFailed: true }
    const end = await Promise.race([
      once(attacker, 'message').then(([sent]) => sent as ScenarioEnd),
      sleep(MAX_SCENARIO_MS, late, { ref: false }),
    ])
    // Clients that leave are work, too.
    await sleep(300)
    client.send('report')
    const [light] = (await once(client, 'message')) as [LightReport]
    const residentBytes = memoryOf(readFileSync(`/proc/${pid}/status`, 'latin1'), 'VmHWM')
    const hangs = sleep(MAX_SILENCE_MS, undefined, { ref: false }).then(() =>
      Promise.reject(new Error('serve hangs')),
    )
    return { ...end, light, residentBytes, loop: await Promise.race([report(), hangs]) }
  } finally {
    client.kill()
    attacker.kill()
    await kill()
  }
}

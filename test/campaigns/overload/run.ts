/**
 * Overloads a broker in one way after the other, and measures how long its event loop was busy, how long a light client
 * waited meanwhile, and how much memory it took. Run by `npm run attack`.
 */
import { existsSync, writeFileSync } from 'node:fs'
import { availableParallelism, cpus } from 'node:os'
import { join } from 'node:path'
import { parseArgs, type ParseArgsConfig } from 'node:util'
import { devBundle } from '../../../scripts/dev-bundle.js'
import { messageOf } from '../../../src/base/platform/system-errors.ts'
import { classPath } from '../../support/kafka/oracle.ts'
import { kafkaInstallation } from '../../../benchmarks/serve/brokers.ts'
import { SCENARIOS } from './catalogue.ts'
import { inTemporaryDirectory, measure, type Measurement } from './measure.ts'
import { kafka, kafkats, type Start } from './processes/targets.ts'
import type { Attack } from './scenario.ts'

const MAX_TURN_MS = 50
const MAX_WAIT_MS = 100
/** `queued.max.request.bytes` and 150 MB. */
const MAX_RESIDENT_MB = 268 + 150

const LEGEND = `turn: the longest turn of the event loop in ms, without waits for a core
wait: the longest wait of the light client in ms
MB:   the broker's peak memory
*     above the limit of ${MAX_TURN_MS} ms, ${MAX_WAIT_MS} ms or ${MAX_RESIDENT_MB} MB`

const HELP = `npm run attack -- [OPTIONS]

  --only TEXT    Run the scenarios whose name contains TEXT; may be repeated.
  --list         Print each scenario with its load and its guard.
  --build DIR    Load the kafkats that was built in DIR, not the sources.
  --before DIR   Run each scenario against the build in DIR first, to compare.
  --kafka        Compare with Kafka 4.1 instead, where a scenario suits it.
  --ignore-times Let no turn or wait decide the exit status, for a noisy machine.
  --verbose      Print the outcome of each scenario.
  --profile      Print what the longest turns did, which makes them longer.
  --record       Write the table to test/campaigns/overload/results.txt.

Each of the ${SCENARIOS.length} scenarios starts its own broker on 127.0.0.1. It needs Linux.
The exit status is 1 if a scenario fails or a figure is above its limit.

${LEGEND}
`
const CATALOGUE = new URL('catalogue.ts', import.meta.url)
const NAME_COLUMNS = 34

const OPTIONS = {
  only: { type: 'string', multiple: true, default: [''] },
  build: { type: 'string' },
  before: { type: 'string' },
  kafka: { type: 'boolean', default: false },
  'ignore-times': { type: 'boolean', default: false },
  verbose: { type: 'boolean', default: false },
  profile: { type: 'boolean', default: false },
  record: { type: 'boolean', default: false },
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
const chosen = SCENARIOS.filter(({ name }) => values.only.some((text) => name.includes(text)))
const unknown = values.only.find((text) => !chosen.some(({ name }) => name.includes(text)))
if (values.help) {
  process.stdout.write(HELP)
} else if (unknown !== undefined) {
  refuse(`no scenario has "${unknown}" in its name; --list prints them`)
} else if (values.list) {
  for (const { name, load, guard } of chosen) console.log(`${name}\n  ${load}\n  guard: ${guard}`)
} else if (values.record && (chosen.length < SCENARIOS.length || values['ignore-times'])) {
  refuse('--record needs a run of all scenarios, without --ignore-times')
} else if (values.kafka) {
  await inTemporaryDirectory(async (work) => {
    const settings = { 'log.cleaner.backoff.ms': '500' }
    const plain = chosen.filter(
      ({ sasl, tls, metrics, registry, readOnly, cluster }) =>
        ![sasl, tls, metrics, registry, readOnly, cluster].some(Boolean),
    )
    const start = kafka(await kafkaInstallation(await classPath(), work, { settings }))
    await measureAll(plain, { title: 'Kafka', start })
  })
} else {
  const { before } = values
  await measureAll(
    chosen,
    before === undefined ? undefined : { title: 'before', start: built(before) },
  )
}

function refuse(message: string): never {
  console.error(message)
  process.exit(2)
}

function built(dir: string): Start {
  if (!existsSync(join(dir, 'dist'))) refuse(`kafkats is not built in ${dir}`)
  return kafkats(dir, values)
}

async function measureAll(
  attacks: readonly Attack[],
  peer: { readonly title: string; readonly start: Start } | undefined,
): Promise<void> {
  const starts = [...(peer === undefined ? [] : [peer.start]), built(values.build ?? devBundle())]
  const judgesTimes = !values['ignore-times']
  const lines: string[] = []
  const print = (line: string): void => {
    lines.push(line.trimEnd())
    console.log(line.trimEnd())
  }
  print(
    `${availableParallelism()} cores, ${cpus()[0]?.model.trim() ?? ''}, Node ${process.version}\n`,
  )
  if (peer !== undefined) print(`${' '.repeat(NAME_COLUMNS + 4)}${peer.title.padEnd(22)}kafkats`)
  print('scenario'.padEnd(NAME_COLUMNS) + '    turn   wait     MB'.repeat(starts.length))
  for (const attack of attacks) {
    const results: Measurement[] = []
    for (const start of starts)
      results.push(await measure(attack, { catalogue: CATALOGUE, start, judgesTimes }))
    const cells = results.map(cellsOf)
    print(attack.name.padEnd(NAME_COLUMNS) + cells.map((each) => ` ${each}`).join(''))
    for (const result of results) {
      const failure = failureOf(result)
      if (failure !== undefined)
        print(`  FAILED${result === results.at(-1) ? '' : ` ${peer?.title}`}: ${failure}`)
      else if (values.verbose) console.log(`  ${result.outcome}`)
      for (const line of result.loop?.profile ?? []) console.error(line)
    }
    if (results.slice(-1).some(isFinding)) process.exitCode = 1
  }
  print(`\n${LEGEND}`)
  if (values.record) writeFileSync(new URL('results.txt', import.meta.url), `${lines.join('\n')}\n`)
}

function failureOf({ outcome, hasFailed, light }: Measurement): string | undefined {
  if (hasFailed) return outcome.replace(/\s+/g, ' ')
  return (light?.failures ?? 0) > 0 ? `${light?.failures} light requests failed` : undefined
}

function isFinding(result: Measurement): boolean {
  const judged = values['ignore-times'] ? memoryCellOf(result) : cellsOf(result)
  return judged.includes('*') || failureOf(result) !== undefined
}

function cellsOf(result: Measurement): string {
  const { loop, light } = result
  return (
    cell(loop?.turnMs, MAX_TURN_MS) + cell(light?.longestMs, MAX_WAIT_MS) + memoryCellOf(result)
  )
}

function memoryCellOf({ residentBytes }: Measurement): string {
  return cell(residentBytes === undefined ? undefined : residentBytes / 1e6, MAX_RESIDENT_MB)
}

function cell(value: number | undefined, limit: number): string {
  if (value === undefined) return '      -'
  return `${Math.round(value) > limit ? '*' : ''}${value.toFixed(0)}`.padStart(7)
}

/**
 * A Kafka cluster with brokers of Kafka and of kafkats, which fail under load, one scenario after the other.
 *
 *   npm run test:cluster -- [--scenario NAME]... [--seed N] [--rounds N] [--minutes N]
 *
 * Without a name it plays all scenarios; with minutes it begins again with the next seed until they are over. A scenario makes the
 * same choices with the same seed, alone too. `--controllers`, `--kafka` and `--kafkats` say how many nodes there are, and
 * KAFKA_VERSION=4.4.0 takes another release than 4.1.0. LIBFAKETIME names the library for one more scenario, see clock.ts.
 * `--embedded` takes the controller of `startCluster` and three brokers of kafkats, and leaves out the scenarios that need Kafka.
 * docs/testing.md has what is checked.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { randomNumbers } from '../../../src/operations/bench/workload.ts'
import type { Program } from './broker.ts'
import { play, verifyDirs } from './play.ts'
import { SCENARIOS } from './scenarios.ts'
import { Stage } from './stage.ts'

const { values } = parseArgs({
  options: {
    scenario: { type: 'string', multiple: true },
    seed: { type: 'string' },
    rounds: { type: 'string', default: '5' },
    minutes: { type: 'string', default: '0' },
    controllers: { type: 'string', default: '3' },
    kafka: { type: 'string', default: '2' },
    kafkats: { type: 'string', default: '1' },
    embedded: { type: 'boolean', default: false },
    help: { type: 'boolean', short: 'h' },
  },
})
const names =
  values.scenario ??
  Object.keys(SCENARIOS).filter((name) => !(values.embedded && SCENARIOS[name]?.needsKafka))
const unknown = names.filter((name) => SCENARIOS[name] === undefined)
if (values.help === true || unknown.length > 0) {
  for (const name of unknown) console.log(`no scenario ${name}; there are:`)
  for (const [name, { about }] of Object.entries(SCENARIOS)) {
    console.log(`${name.padEnd(14)} ${about}`)
  }
  process.exit(unknown.length > 0 ? 2 : 0)
}
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.once(signal, () => process.exit(1))
}

const firstSeed = Number(values.seed ?? Math.floor(Math.random() * 1e6))
const rounds = Number(values.rounds)
const dir = mkdtempSync(join(tmpdir(), 'kafkats-cluster-'))
const programs = [
  ...Array.from({ length: values.embedded ? 0 : Number(values.kafka) }, (): Program => 'kafka'),
  ...Array.from({ length: values.embedded ? 3 : Number(values.kafkats) }, (): Program => 'kafkats'),
]
const problems: string[] = []
const totals = new Map<string, number>()
let random = randomNumbers(firstSeed)
console.log(`Kafka ${process.env['KAFKA_VERSION'] ?? '4.1.0'}, seed ${firstSeed}, ${dir}`)

const stage = await Stage.start({
  ...{
    folder: dir,
    programs,
    controllers: values.embedded ? 'embedded' : Number(values.controllers),
  },
  random: () => random(),
  tell: (line) => console.log(line),
})
const began = Date.now()
const end = began + Number(values.minutes) * 60_000
try {
  let number = 0
  for (let seed = firstSeed; ; seed++) {
    for (const name of names) {
      console.log(`--scenario ${name} --seed ${seed} --rounds ${rounds}`)
      random = randomNumbers(seed)
      const played = await play(stage, name, { rounds, number: number++ })
      for (const problem of played.problems) console.log(`PROBLEM ${problem}`)
      // What clients hear of a fault is no problem by itself, but worth a look.
      const met = [...played.counts].filter(([what]) => what.includes(' met '))
      for (const [what, count] of met) console.log(`          ${count} times ${what}`)
      problems.push(...played.problems)
      for (const [what, count] of played.counts) totals.set(what, (totals.get(what) ?? 0) + count)
      if (values.minutes !== '0' && Date.now() > end) break
    }
    if (Date.now() > end) break
  }
  if (problems.length === 0) problems.push(...(await verifyDirs(stage)))
} catch (error) {
  problems.push(error instanceof Error ? (error.stack ?? error.message) : String(error))
} finally {
  await stage.close()
}
const minutes = ((Date.now() - began) / 60_000).toFixed(1)
console.log(
  `${stage.faults} faults in ${minutes} minutes, ${stage.watch.answers} answers of leaders`,
)
for (const [what, count] of totals) console.log(`  ${count} ${what}`)
if (problems.length === 0) rmSync(dir, { recursive: true })
else {
  for (const broker of stage.brokers)
    console.log(`${broker.name} said: ${broker.said.slice(-3000)}`)
  for (const problem of problems) console.log(`PROBLEM ${problem}`)
  console.log(`the directories are in ${dir}`)
}
process.exit(problems.length === 0 ? 0 : 1)

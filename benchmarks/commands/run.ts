/**
 * Whole commands beside kcat with a real Kafka, DuckDB on one thread and kafka-dump-log.sh, in turn within each round. It needs GNU
 * time; and, for the rows that have these peers, kcat, Java and Python.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { cpus, tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { kafkaClassPath } from '../peers/machine.ts'
import { writeJson } from '../peers/measure.ts'
import { fillPage, markdown, text } from '../peers/tables.ts'
import { kafkaInstallation, RunningBroker } from '../serve/brokers.ts'
import { createTopic } from '../serve/probe.ts'
import { Inputs } from './inputs.ts'
import { cellsOf, originOf, type CommandResults, type RowResult, type Run } from './results.ts'
import { COMMAND_ROWS, producing, type CommandRow, type Topics } from './rows.ts'

const HELP = `npm run build && npm run bench:commands -- [OPTIONS]

  --only NAME,NAME  only these rows: ${COMMAND_ROWS.map(({ id }) => id).join(', ')}
  --rows N          rows of the input [1000000]
  --runs N          rounds [3]
  --no-peers        run kafkats alone
  --kafkats FILE    the program to measure [bin/run.js]
  --dir DIR         where the inputs are made and kept [in the directory for temporary files]
  --record          write benchmarks/commands/results.json and the table of docs/performance.md;
                    rows that --only leaves out stay as they were recorded
  --render          measure nothing, and write the table from the recorded results
`

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const RECORDED = join(ROOT, 'benchmarks/commands/results.json')
const PAGE = join(ROOT, 'docs/performance.md')
/** Kafka's JVM compiles its hot paths during the first runs of a producer, so these are not measured. */
const WARM_UP_RUNS = 3

const { values } = parseArgs({
  options: {
    only: { type: 'string' },
    rows: { type: 'string', default: '1000000' },
    runs: { type: 'string', default: '3' },
    'no-peers': { type: 'boolean', default: false },
    kafkats: { type: 'string', default: join(ROOT, 'bin/run.js') },
    dir: { type: 'string', default: join(tmpdir(), 'kafkats-commands') },
    record: { type: 'boolean', default: false },
    render: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

/** Runs a command whose output goes nowhere. Throws if it fails. */
function timed(command: readonly string[]): Run {
  const from = performance.now()
  const { status, stderr, error } = spawnSync('time', ['-f', '\n%U %S %M', ...command], {
    stdio: ['ignore', 'ignore', 'pipe'],
    encoding: 'utf8',
  })
  const wall = Math.round(performance.now() - from) / 1000
  if (status !== 0) throw new Error(`${command.join(' ')} failed:\n${error?.message ?? stderr}`)
  const lastLine = stderr.trimEnd().split('\n').at(-1) ?? ''
  const [user = NaN, system = NaN, kibibytes = NaN] = lastLine.split(' ').map(Number)
  const CPU = Math.round((user + system) * 100) / 100
  return { wall, CPU, megabytes: Math.round((kibibytes * 1024) / 1e6) }
}

/** A Kafka on loopback, started when a row first asks for a topic. */
function kafkaIn(dir: string, inputs: Inputs): Topics & { readonly stop: () => Promise<void> } {
  let broker: RunningBroker | undefined
  let filled: string[] = []
  let topics = 0
  const newTopic = async (running: RunningBroker): Promise<string[]> => {
    const name = `orders-${topics++}`
    await createTopic(running, name)
    return ['-b', running.bootstrap, '-t', name]
  }
  const started = async (): Promise<RunningBroker> => {
    if (broker !== undefined) return broker
    const installation = await kafkaInstallation(kafkaClassPath(), dir)
    installation.prepare(join(dir, 'data'))
    broker = await RunningBroker.start(installation, join(dir, 'data'))
    for (let run = 0; run < WARM_UP_RUNS; run++) {
      filled = await newTopic(broker)
      timed(producing(filled, inputs))
    }
    timed(['kcat', '-C', '-q', '-e', ...filled])
    return broker
  }
  return {
    empty: async () => newTopic(await started()),
    filled: () => started().then(() => filled),
    stop: async () => broker?.end('SIGKILL'),
  }
}

async function measure(chosen: readonly CommandRow[]): Promise<CommandResults> {
  const dir = resolve(values.dir)
  mkdirSync(dir, { recursive: true })
  const inputs = new Inputs({ dir, rows: Number(values.rows), kafkats: resolve(values.kafkats) })
  const work = mkdtempSync(join(dir, 'run-'))
  const kafka = kafkaIn(join(work, 'kafka'), inputs)
  const place = { inputs, output: join(work, 'output') }
  const run = (command: readonly string[]): Run => {
    rmSync(place.output, { recursive: true, force: true })
    mkdirSync(place.output)
    return timed(command)
  }
  const results: Record<string, RowResult> = {}
  try {
    for (const { id, args, peer } of chosen) {
      const result = { rows: inputs.rows, kafkats: [] as Run[], peer: [] as Run[] }
      for (let round = 0; round < Number(values.runs); round++) {
        const other = values['no-peers'] ? undefined : await peer?.command(place, kafka)
        result.kafkats.push(run(inputs.kafkats(args(place))))
        if (other !== undefined) result.peer.push(run(other))
      }
      console.error(id, JSON.stringify(result))
      results[id] = result
    }
  } finally {
    await kafka.stop()
    rmSync(work, { recursive: true, force: true })
  }
  const fileSystem = execFileSync('stat', ['-f', '-c', '%T', dir], { encoding: 'utf8' }).trim()
  const machine = `${cpus().length} cores (${cpus()[0]?.model ?? 'unknown'}), files on ${fileSystem}, Node ${process.version}`
  return { machine, takenAt: new Date().toISOString(), results }
}

function recorded(): CommandResults | undefined {
  if (!existsSync(RECORDED)) return undefined
  return JSON.parse(readFileSync(RECORDED, 'utf8')) as CommandResults
}

async function writePage(results: CommandResults): Promise<void> {
  const table = `${markdown(cellsOf(results))}\n\n${originOf(results)}`
  writeFileSync(PAGE, await fillPage(readFileSync(PAGE, 'utf8'), 'bench:commands', { table }))
}

function rowNamed(name: string): CommandRow {
  const row = COMMAND_ROWS.find(({ id }) => id === name)
  if (row === undefined) throw new Error(`there is no row "${name}"`)
  return row
}

if (values.help) {
  process.stdout.write(HELP)
} else if (values.render) {
  const results = recorded()
  if (results === undefined) throw new Error('nothing is recorded')
  await writePage(results)
} else {
  const measured = await measure(values.only?.split(',').map(rowNamed) ?? COMMAND_ROWS)
  console.log(
    text(cellsOf(measured, { withTargets: true }), Math.max(140, process.stdout.columns || 0)),
  )
  if (values.record) {
    const all = { ...measured, results: { ...recorded()?.results, ...measured.results } }
    await writeJson(RECORDED, all)
    await writePage(all)
  }
}

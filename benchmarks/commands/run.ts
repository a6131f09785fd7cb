/**
 * Whole commands beside kcat with a real Kafka, DuckDB and kafka-dump-log.sh, in turn within each round. It needs GNU
 * time; and, for the rows that have these peers, kcat, Java and Python.
 */
import { spawnSync } from 'node:child_process'
import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { cpus, devNull, tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { fileSystemOf } from '../peers/machine.ts'
import { writeJson } from '../peers/measure.ts'
import { machineText, text } from '../peers/tables.ts'
import { Inputs } from './inputs.ts'
import { Kafka } from './kafka.ts'
import {
  cellsOf,
  COMMAND_PAGES,
  renderCommandsPage,
  type CommandResults,
  type RowResult,
} from './results.ts'
import type { CommandRow, Run } from './row.ts'
import { COMMAND_ROWS } from './rows.ts'

const HELP = `npm run build && npm run bench:commands -- [OPTIONS]

  --only NAME,NAME  only these rows: ${COMMAND_ROWS.map(({ id }) => id).join(', ')}
  --rows N          rows of the input [1000000]
  --runs N          rounds [3]
  --no-peers        measure only kafkats
  --kafkats FILE    the program to measure [bin/run.js]
  --dir DIR         where the inputs are made and kept [in the directory for temporary files]
  --record          write benchmarks/commands/results.json, and the tables of docs/performance.md and
                    benchmarks/README.md; it needs all rows, so that a table comes from one run
  --render          measure nothing, and write the tables from the recorded results
`

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const RECORDED = join(ROOT, 'benchmarks/commands/results.json')
const SERIAL_SHARE = new URL('serial-share.js', import.meta.url).href
const INTO_PIPE = ['bash', '-o', 'pipefail', '-c', '"$@" | cat', 'bash']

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

/** Runs one of the two commands of a row, and returns the last line of its stderr. Throws if it fails. */
function lastLineOf(command: readonly string[], row: CommandRow, inputs: Inputs): string {
  const [program = '', ...args] = [...(row.isPiped === true ? INTO_PIPE : []), ...command]
  const stdin = openSync(row.stdin?.(inputs) ?? devNull, 'r')
  const { status, stderr, error } = spawnSync(program, args, {
    stdio: [stdin, 'ignore', 'pipe'],
    encoding: 'utf8',
    // Node reads these certificates at every start, which would hide the start of kafkats.
    env: { ...process.env, NODE_EXTRA_CA_CERTS: undefined },
  })
  closeSync(stdin)
  if (status !== 0) throw new Error(`${command.join(' ')} failed:\n${error?.message ?? stderr}`)
  return stderr.trimEnd().split('\n').at(-1) ?? ''
}

function timed(command: readonly string[], row: CommandRow, inputs: Inputs): Run {
  // The first use of an input makes it.
  row.stdin?.(inputs)
  const from = performance.now()
  const lastLine = lastLineOf(['time', '-f', '\n%U %S %M', ...command], row, inputs)
  const wall = Math.round(performance.now() - from) / 1000
  const [user = NaN, system = NaN, kibibytes = NaN] = lastLine.split(' ').map(Number)
  const CPU = Math.round((user + system) * 100) / 100
  return { wall, CPU, megabytes: Math.round((kibibytes * 1024) / 1e6) }
}

async function measure(chosen: readonly CommandRow[]): Promise<CommandResults> {
  const dir = resolve(values.dir)
  mkdirSync(dir, { recursive: true })
  const inputs = new Inputs({ dir, rows: Number(values.rows), kafkats: resolve(values.kafkats) })
  const work = mkdtempSync(join(dir, 'run-'))
  const kafka = new Kafka(join(work, 'kafka'), inputs)
  const output = join(work, 'output')
  const emptyOutput = (): void => {
    rmSync(output, { recursive: true, force: true })
    mkdirSync(output)
  }
  const results: Record<string, RowResult> = {}
  try {
    for (const row of chosen) {
      const { id, args, peer, times = 1, warmUps = 0, scale } = row
      const place = { inputs: inputs.times(scale ?? 1), kafka, output }
      const run = (command: readonly string[]): Run | Promise<Run> => {
        emptyOutput()
        return row.measure?.(command, place) ?? timed(command, row, inputs)
      }
      const result = { rows: place.inputs.rows, kafkats: [] as Run[], peer: [] as Run[] }
      for (let round = -warmUps; round < Number(values.runs) * times; round++) {
        const other = values['no-peers'] ? undefined : await peer?.command(place)
        result.kafkats.push(await run(inputs.kafkats(await args(place))))
        if (other !== undefined) result.peer.push(await run(other))
      }
      for (const runs of [result.kafkats, result.peer]) runs.splice(0, warmUps)
      results[id] = result
      if (scale !== undefined && !values['no-peers']) {
        emptyOutput()
        const command = inputs
          .kafkats([...(await args(place)), '--threads', '2'])
          .toSpliced(1, 0, '--import', SERIAL_SHARE)
        results[id] = { ...result, serialShare: Number(lastLineOf(command, row, inputs)) }
      }
      console.error(id, JSON.stringify(results[id]))
    }
  } finally {
    await kafka.stop()
    rmSync(work, { recursive: true, force: true })
  }
  const processor = cpus()[0]?.model ?? 'unknown'
  const machine = machineText({ cores: cpus().length, processor, node: process.version })
  return { machine, fileSystem: fileSystemOf(dir), takenAt: new Date().toISOString(), results }
}

async function writePages(results: CommandResults): Promise<void> {
  for (const path of COMMAND_PAGES.map((page) => join(ROOT, page)))
    writeFileSync(path, await renderCommandsPage(readFileSync(path, 'utf8'), results))
}

function rowNamed(name: string): CommandRow {
  const row = COMMAND_ROWS.find(({ id }) => id === name)
  if (row === undefined) throw new Error(`there is no row "${name}"`)
  return row
}

if (values.help) {
  process.stdout.write(HELP)
} else if (values.render) {
  await writePages(JSON.parse(readFileSync(RECORDED, 'utf8')) as CommandResults)
} else {
  if (values.record && values.only !== undefined) throw new Error('--record needs all rows')
  const measured = await measure(values.only?.split(',').map(rowNamed) ?? COMMAND_ROWS)
  console.log(
    text(cellsOf(measured, { withTargets: true }), Math.max(140, process.stdout.columns || 0)),
  )
  if (values.record) {
    await writeJson(RECORDED, measured)
    await writePages(measured)
  }
}

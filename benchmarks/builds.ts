/**
 * Two builds of kafkats side by side: CPU seconds of whole commands on the same data, the builds in turn within each
 * round. Ends with status 1 if the second build takes over 10 % more for a row, both by the lowest of each and by the
 * median of the rounds' ratios: one lucky run of a virtual machine moves the lowest, other work moves the median. Run by
 * `npm run bench:builds -- BEFORE AFTER`, two directories after `npm run build`. The rows of `bench:commands` are among
 * its rows; some need Python, or kcat and Java, because DuckDB or Kafka writes their input.
 */
import { spawnSync } from 'node:child_process'
import {
  closeSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  rmSync,
} from 'node:fs'
import { devNull, tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { parseSize } from '../src/cli/flags/parse.ts'
import { Inputs } from './commands/inputs.ts'
import { Kafka } from './commands/kafka.ts'
import { COMMAND_ROWS } from './commands/rows.ts'
import { makePartition } from './peers/data.ts'
import { median, threeDigits } from './peers/statistics.ts'

const HELP = `npm run bench:builds -- BEFORE AFTER [--runs 7] [--size 512MiB] [--rows 200000] [--only NAME,NAME]`
/** Most that a row may grow. */
const TOLERANCE = 1.1
/** Runs inside the command's process, and prints the CPU time of all its threads as the last line of stderr. */
const METER = `data:text/javascript,process.on('exit',()=>{const{userCPUTime:u,systemCPUTime:s}=process.resourceUsage();process.stderr.write('\\n'+(u+s)/1e6+'\\n')})`

interface Row {
  readonly name: string
  /** Prepares what one run needs, and returns its arguments. */
  readonly args: () => readonly string[] | Promise<readonly string[]>
  /** The file that the command gets as its stdin. */
  readonly stdin?: () => string | undefined
}

function emptied(dir: string): string {
  rmSync(dir, { recursive: true, force: true })
  mkdirSync(dir)
  return dir
}

/** A new copy of a partition without its indexes, for a command that changes it. */
function copyOfLogs(partition: string, copy: string): string {
  emptied(copy)
  for (const name of readdirSync(partition).filter((name) => name.endsWith('.log'))) {
    cpSync(join(partition, name), join(copy, name))
  }
  return copy
}

function rowsFor(partition: string, copy: string, size: string): readonly Row[] {
  const records = ['--record-size', '100', '--records-per-batch', '160', '--json']
  return [
    { name: 'verify', args: () => ['verify', partition] },
    { name: 'verify-deep', args: () => ['verify', '--deep', partition] },
    { name: 'read', args: () => ['read', '--format', 'ndjson', partition] },
    {
      name: 'dump',
      args: () => ['dump', '--format', 'kafka', '--deep-iteration', '--print-data-log', partition],
    },
    { name: 'recover', args: () => ['recover', '--no-backup', copyOfLogs(partition, copy)] },
    {
      name: 'write-batches',
      args: () => ['bench', 'write', '--from', 'batches', '--size', size, '--json'],
    },
    {
      name: 'write-records',
      args: () => ['bench', 'write', '--from', 'records', '--size', size, ...records],
    },
    { name: 'read-records', args: () => ['bench', 'read', '--size', size, ...records] },
  ]
}

/** CPU seconds of the command, whose output goes nowhere. Throws if it fails. */
function cpuOf(build: string, args: readonly string[], input = devNull): number {
  const stdin = openSync(input, 'r')
  const program = join(build, 'bin/run.js')
  const { status, stderr } = spawnSync(process.execPath, ['--import', METER, program, ...args], {
    stdio: [stdin, 'ignore', 'pipe'],
    encoding: 'utf8',
  })
  closeSync(stdin)
  const seconds = Number(stderr.trimEnd().split('\n').at(-1))
  if (status !== 0 || !(seconds > 0)) {
    throw new Error(`${program} ${args.join(' ')} ended with status ${status}:\n${stderr}`)
  }
  return seconds
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    runs: { type: 'string', default: '7' },
    size: { type: 'string', default: '512MiB' },
    rows: { type: 'string', default: '200000' },
    only: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
})
const builds = positionals.map((path) => resolve(path))
const [before, after] = builds
if (values.help || before === undefined || after === undefined || builds.length > 2) {
  console.error(HELP)
  process.exit(values.help ? 0 : 2)
}
for (const build of builds) {
  if (!existsSync(join(build, 'dist')))
    throw new Error(`${build} has no dist: run "npm run build" there first`)
}
const dir = mkdtempSync(join(tmpdir(), 'kafkats-builds-'))
const kafkats = join(before, 'bin/run.js')
const inputs = new Inputs({ dir, rows: Number(values.rows), kafkats })
const kafka = new Kafka(join(dir, 'kafka'), inputs)
let slower = 0
try {
  const partition = makePartition(join(dir, 'bench-0'), Number(parseSize(values.size)))
  const copy = join(dir, 'copy-0')
  const only = values.only?.split(',')
  console.log(
    `${'row'.padEnd(16)} ${'before'.padStart(8)} ${'after'.padStart(8)}   ratio  median   (CPU seconds, lowest of ${values.runs}; median ratio)`,
  )
  // The command of a row with its own measure does not end. The rows for several cores spend CPU time to save waiting.
  const ending = COMMAND_ROWS.filter(({ measure, scale }) => (measure ?? scale) === undefined)
  const commands = ending.map(({ id, args, stdin }) => ({
    name: id,
    stdin: () => stdin?.(inputs),
    args: () => args({ inputs, kafka, output: emptied(join(dir, 'output')) }),
  }))
  for (const row of [...rowsFor(partition, copy, values.size), ...commands]) {
    if (only?.includes(row.name) === false) continue
    const rounds: [number, number][] = []
    for (let run = 0; run < Number(values.runs); run++) {
      const round: [number, number] = [Number.NaN, Number.NaN]
      for (const i of run % 2 === 0 ? ([0, 1] as const) : ([1, 0] as const)) {
        round[i] = cpuOf(i === 0 ? before : after, await row.args(), row.stdin?.())
      }
      rounds.push(round)
    }
    const [was, is] = [0, 1].map((i) => Math.min(...rounds.map((round) => round[i] ?? Infinity)))
    if (was === undefined || is === undefined) throw new TypeError('no run')
    const ratio = is / was
    const typical = median(rounds.map(([first, second]) => second / first))
    const isSlower = Math.min(ratio, typical) > TOLERANCE
    if (isSlower) slower++
    console.log(
      `${row.name.padEnd(16)} ${threeDigits(was).padStart(8)} ${threeDigits(is).padStart(8)}  ${ratio.toFixed(2).padStart(6)}  ${typical.toFixed(2).padStart(6)}${isSlower ? '  slower' : ''}`,
    )
  }
} finally {
  await kafka.stop()
  rmSync(dir, { recursive: true, force: true })
}
process.exitCode = slower > 0 ? 1 : 0

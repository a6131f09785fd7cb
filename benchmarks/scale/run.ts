/**
 * Speed from small to large, beside Kafka: the engine by the size of records and of a partition, `serve` by connections, partitions,
 * records, codecs, acks and TLS, and commands on a whole log directory. Run by `npm run build && npm run bench:scale`; needs what
 * `bench:peers` needs, openssl and a C compiler.
 */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { describeMachine, makePeers } from '../peers/machine.ts'
import { measureAll, writeJson } from '../peers/measure.ts'
import { inOrderOf } from '../peers/results.ts'
import { origin } from '../peers/tables.ts'
import { killRunning } from '../serve/brokers.ts'
import { GROUPS } from './groups.ts'
import { scalePlots } from './plots.ts'
import type { ScaleResults } from './results.ts'
import { renderScalePage, renderScaleText } from './tables.ts'

const HELP = `npm run bench:scale -- [OPTIONS]

  --only NAME,NAME  only these: ${GROUPS.map(({ id }) => id).join(', ')};
                    "directory" names all that begin with it
  --runs N          runs of each, in turns, after one that warms up [1; with --record 3];
                    the short runs of the engine and of consumers come five times as often
  --dir DIR         where the data is made, and removed at the end [in the folder for temporary files]
  --log-directory DIR
                    the directory of a killed broker, which is only copied [one is made: 64 MiB, with --record 3 GiB]
  --baseline BUILD  run the commands on the log directory with that build too; the page does not show it
  --record          measure longer, with the largest steps too, and write benchmarks/scale/results.json, and the tables and plots of
                    docs/performance.md from it; what --only leaves out stays as it was recorded
  --render          measure nothing: tables and plots from benchmarks/scale/results.json
`

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const RECORDED = join(ROOT, 'benchmarks/scale/results.json')
const PLOTS = join(ROOT, 'docs/scale')
/** Where holes in files cost nothing to read: elsewhere the system fills its cache with zeros. */
const MEMORY = '/dev/shm'

/** Paths of one machine are not recorded. */
const PATH_OPTIONS = ['dir', 'log-directory', 'baseline']

const TRY = { seconds: 0.2, bytes: 16 * 2 ** 20, directoryBytes: 2 ** 26, isWhole: false, runs: 1 }
const RECORDING = {
  seconds: 0.7,
  bytes: 128 * 2 ** 20,
  directoryBytes: 3 * 2 ** 30,
  isWhole: true,
  runs: 3,
}

const { values, tokens } = parseArgs({
  tokens: true,
  options: {
    only: { type: 'string' },
    runs: { type: 'string' },
    dir: { type: 'string', default: tmpdir() },
    'log-directory': { type: 'string' },
    baseline: { type: 'string' },
    record: { type: 'boolean', default: false },
    render: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

const dirs: string[] = []

function dirIn(parent: string): string {
  const dir = mkdtempSync(join(parent, 'kafkats-bench-scale-'))
  dirs.push(dir)
  return dir
}

function clear(): void {
  killRunning()
  // A process that was killed may write for a moment.
  for (const dir of dirs) rmSync(dir, { recursive: true, force: true, maxRetries: 20 })
}

function recorded(): ScaleResults | undefined {
  return existsSync(RECORDED)
    ? (JSON.parse(readFileSync(RECORDED, 'utf8')) as ScaleResults)
    : undefined
}

async function writePage(results: ScaleResults | undefined): Promise<void> {
  const page = join(ROOT, 'docs/performance.md')
  writeFileSync(page, await renderScalePage(readFileSync(page, 'utf8'), results))
  if (results === undefined) return
  mkdirSync(PLOTS, { recursive: true })
  for (const [name, svg] of Object.entries(scalePlots(results)))
    writeFileSync(join(PLOTS, name), svg)
}

function groupsOf(only: string | undefined): typeof GROUPS {
  const wanted = only?.split(',') ?? GROUPS.map(({ id }) => id)
  const unknown = wanted.find((name) => !GROUPS.some(({ id }) => isNamed(id, name)))
  if (unknown !== undefined) throw new Error(`there is nothing named "${unknown}": see --help`)
  return GROUPS.filter(({ id }) => wanted.some((name) => isNamed(id, name)))
}

function isNamed(id: string, name: string): boolean {
  return id === name || id.startsWith(`${name}-`)
}

async function measureScale(): Promise<ScaleResults> {
  const { runs: usual, ...extent } = values.record ? RECORDING : TRY
  const runs = Number(values.runs ?? usual)
  if (!Number.isInteger(runs) || runs < 1) throw new Error(`--runs ${values.runs} is not a number`)
  const groups = groupsOf(values.only)
  const dir = dirIn(resolve(values.dir))
  const memory = existsSync(MEMORY) ? dirIn(MEMORY) : dir
  const peers = makePeers(join(dir, 'build'))
  const { 'log-directory': logDirectory, baseline } = values
  const given = { ...extent, peers, dir, memory, logDirectory, baseline }
  const measured = await measureAll(groups, given, runs)
  const args = tokens
    .filter((token) => token.kind === 'option')
    .filter(({ name }) => !PATH_OPTIONS.includes(name))
    .flatMap(({ rawName, value }) => (value === undefined ? [rawName] : [rawName, value]))
  return {
    command: ['npm run build && npm run bench:scale --', ...args].join(' ').replace(/ --$/, ''),
    machine: describeMachine(dir, peers),
    groups: measured,
  }
}

/** With what was recorded before of what this run has left out. */
function merged(results: ScaleResults): ScaleResults {
  const before = recorded() ?? results
  const isSameMachine = origin(before) === origin(results)
  const kept = Object.entries(before.groups).map(
    ([id, group]) => [id, isSameMachine ? group : { machine: before.machine, ...group }] as const,
  )
  return {
    ...results,
    groups: inOrderOf(GROUPS, { ...Object.fromEntries(kept), ...results.groups }),
  }
}

async function main(): Promise<void> {
  if (values.help) {
    process.stdout.write(HELP)
    return
  }
  const results = values.render ? recorded() : await measureScale()
  if (results !== undefined)
    console.log(renderScaleText(results, Math.max(100, process.stdout.columns ?? 200)))
  if (values.record && results !== undefined) await writeJson(RECORDED, merged(results))
  if (values.record || values.render) await writePage(recorded())
}

for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.once(signal, () => {
    clear()
    process.exit(1)
  })
}

try {
  await main()
} catch (error) {
  console.error(error instanceof Error ? error.message : error)
  process.exitCode = 1
} finally {
  clear()
}

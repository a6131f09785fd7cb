/**
 * Kafka's own engine and tools, and C programs, beside kafkats on the same data. Run by `npm run build && npm run bench:peers`; needs a
 * JDK 25, gcc (or Python, see limits.py), and Maven if Kafka's jars are not there yet. docs/performance.md explains how to read what it prints.
 */
import { mkdirSync, readFileSync, statfsSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { parseSize } from '../../src/cli/flags/parse.ts'
import { logFiles, makePartition, roomNeeded } from './data.ts'
import { GROUPS, type PeersGroup } from './groups.ts'
import { describeMachine, makePeers } from './machine.ts'
import { measureAll, writeJson } from './measure.ts'
import { plotsOf } from './plots.ts'
import { inOrderOf, type Results } from './results.ts'
import { ROWS } from './rows.ts'
import { renderPage, renderText } from './tables.ts'

const HELP = `npm run bench:peers -- [OPTIONS]

  --only NAME,NAME  only these rows or groups (below)
  --runs N          runs of each, after those that warm up [5]
  --size SIZE       bytes of log that each works on, at most 1GiB [1GiB]
  --big SIZE        memory with so much data, too, such as 10GiB; takes minutes
  --dir DIR         where the data is made, and kept for the next time [in the folder for temporary files]
  --json FILE       write all figures there
  --record          write benchmarks/peers/results.json, and the tables and plots of docs/performance.md from it; what --only
                    leaves out stays as it was recorded
  --render          measure nothing: tables and plots from benchmarks/peers/results.json
`

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const RECORDED = join(ROOT, 'benchmarks/peers/results.json')
const PAGE = join(ROOT, 'docs/performance.md')
const PLOTS = join(ROOT, 'docs/performance')

function groupsOf(only: string | undefined, isBig: boolean): readonly PeersGroup[] {
  if (only === undefined) return GROUPS.filter((group) => group.isBig !== true || isBig)
  const wanted = new Set<string>()
  for (const name of only.split(',')) {
    const group = ROWS.find(({ id }) => id === name)?.group ?? name
    if (!GROUPS.some(({ id }) => id === group))
      throw new Error(`there is no row or group "${name}"`)
    wanted.add(group)
  }
  return GROUPS.filter(({ id }) => wanted.has(id))
}

function names(): string {
  const lines = GROUPS.map(({ id, title }) => {
    const rows = ROWS.filter(({ group }) => group === id).map((row) => row.id)
    return `  ${id.padEnd(16)}${title}${rows.length > 0 ? `: ${rows.join(', ')}` : ''}`
  })
  return `\nGroups, and the rows of the table that come from them:\n\n${lines.join('\n')}\n`
}

async function writePage(results: Results): Promise<void> {
  writeFileSync(PAGE, await renderPage(readFileSync(PAGE, 'utf8'), results))
  mkdirSync(PLOTS, { recursive: true })
  for (const [name, svg] of Object.entries(plotsOf(results))) {
    writeFileSync(join(PLOTS, name), svg)
  }
}

function recorded(): Results {
  return JSON.parse(readFileSync(RECORDED, 'utf8')) as Results
}

const { values } = parseArgs({
  options: {
    only: { type: 'string' },
    runs: { type: 'string', default: '5' },
    size: { type: 'string', default: '1GiB' },
    big: { type: 'string', default: '0' },
    dir: { type: 'string', default: join(tmpdir(), 'kafkats-peers') },
    json: { type: 'string' },
    record: { type: 'boolean', default: false },
    render: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

async function main(): Promise<void> {
  if (values.help) {
    process.stdout.write(HELP + names())
    return
  }
  const width = Math.max(100, process.stdout.columns ?? 200)
  if (values.render) {
    await writePage(recorded())
    console.log(renderText(recorded(), width))
    return
  }
  const bytes = Math.min(parseSize(values.size), 2 ** 30)
  const bigBytes = parseSize(values.big)
  const runs = Number(values.runs)
  if (!Number.isInteger(runs) || runs < 1)
    throw new Error(`--runs ${values.runs} is not a number of runs`)
  const groups = groupsOf(values.only, bigBytes > 0)
  if (groups.some(({ isBig }) => isBig) && bigBytes === 0) throw new Error('--big SIZE is missing')
  const dir = resolve(values.dir)
  mkdirSync(dir, { recursive: true })
  const { bavail, bsize } = statfsSync(dir)
  const room = roomNeeded(bytes, bigBytes)
  if (bavail * bsize < room) throw new Error(`${dir} has no room for ${room} bytes`)
  const peers = makePeers(join(dir, 'build'))
  const data = makePartition(join(dir, 'orders-0'), bytes)
  const [source = ''] = logFiles(data)
  const bench = { peers, dir, bytes, bigBytes, source, data }

  const measured = await measureAll(groups, bench, runs)
  const args = process.argv.slice(2).filter((arg) => !arg.startsWith('--dir') && arg !== values.dir)
  const results: Results = {
    command: `npm run build && npm run bench:peers${args.length > 0 ? ` -- ${args.join(' ')}` : ''}`,
    machine: describeMachine(dir, peers),
    data: { bytes, batchBytes: 16_000, recordBytes: 1000, bigBytes },
    groups: measured,
  }
  console.log(`\n${renderText(results, width)}`)
  if (values.json !== undefined) await writeJson(values.json, results)
  if (values.record) {
    const whole = values.only === undefined ? results : merged(results)
    await writeJson(RECORDED, whole)
    await writePage(whole)
  }
}

/** What was recorded before, with the groups of this run in their places. */
function merged(results: Results): Results {
  const before = recorded()
  const bigBytes = results.data.bigBytes || before.data.bigBytes
  const { machine } = results
  const added = Object.entries(results.groups).map(
    ([id, group]) => [id, { machine, ...group }] as const,
  )
  const groups = inOrderOf(GROUPS, { ...before.groups, ...Object.fromEntries(added) })
  return { ...before, data: { ...before.data, bigBytes }, groups }
}

try {
  await main()
} catch (error) {
  console.error(error instanceof Error ? error.message : error)
  process.exitCode = 1
}

/**
 * How long `serve` takes to start and to stop over a data root with many partitions, each with one small batch: builds of
 * kafkats in turns, each on a copy of its own.
 *
 *   npm run build && node benchmarks/large-root.ts BUILD … [--partitions 5000] [--runs 5] [--topics 10] [--killed]
 *
 * A BUILD is a folder after `npm run build`. --root DIR takes copies of a data root instead of making one. With --killed each start follows a `kill -9` instead of a clean stop.
 */
import { strict as assert } from 'node:assert'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { loadavg, tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { parseArgs } from 'node:util'
import { BatchBuilder } from '../src/records/batch-builder.ts'
import { startBroker } from '../src/server/index.ts'
import { AttackClient } from '../test/campaigns/overload/client.ts'
import { FETCH } from '../test/campaigns/overload/exchanges.ts'
import { fetchOf } from '../test/campaigns/overload/support/requests.ts'
import { spreadOf, threeDigits } from './peers/statistics.ts'
import { cpuSecondsOf } from './serve/brokers.ts'

const { values, positionals: builds } = parseArgs({
  allowPositionals: true,
  options: {
    partitions: { type: 'string', default: '5000' },
    topics: { type: 'string', default: '10' },
    runs: { type: 'string', default: '5' },
    root: { type: 'string' },
    killed: { type: 'boolean', default: false },
  },
})
const LISTEN = ['--listen', '127.0.0.1:0', '--metrics', '127.0.0.1:0']
const COLUMNS = [
  'listening, s',
  'CPU, s',
  'records of the last partition, s',
  'all partitions open, s',
  'CPU, s',
  'longest turn after listening, ms',
  values.killed ? 'killed, s' : 'stop, s',
]

/** A root that was closed cleanly, with a batch in each partition. */
async function makeRoot(dir: string): Promise<void> {
  const topics = Number(values.topics)
  const partitions = Math.ceil(Number(values.partitions) / topics)
  const names = Array.from({ length: topics }, (_, i) => [`topic-${i}`, { partitions }] as const)
  const broker = await startBroker({ dir, topics: Object.fromEntries(names) })
  for (const { log } of broker.logs.logs.values()) {
    const builder = new BatchBuilder({})
    builder.append(BigInt(Date.now()), { key: null, value: Buffer.from('a small record') })
    log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
  }
  await broker.close()
}

/** The value of one of Prometheus' metrics without labels. */
function metric(text: string, name: string): number {
  return Number(new RegExp(`^${name} (.*)$`, 'm').exec(text)?.[1])
}

/** What the first line that matches has in the pattern's group. */
async function found(stream: Readable, pattern: RegExp): Promise<string> {
  for await (const line of createInterface({ input: stream })) {
    const group = pattern.exec(String(line))?.[1]
    if (group !== undefined) return group
  }
  throw new Error(`no line matches ${String(pattern)}`)
}

async function readFrom(port: number, dir: string): Promise<void> {
  const [, topic = '', partition] = /^(.*)-(\d+)$/.exec(dir) ?? []
  const client = await AttackClient.connect(port)
  const answer = await client.call(FETCH, 12, fetchOf(topic, [Number(partition)]))
  client.socket.destroy()
  const records = answer?.responses[0]?.partitions[0]?.records
  assert(records instanceof Uint8Array && records.length > 0, `no records of ${dir}`)
}

/** One start and its end, as {@link COLUMNS} name the values. */
async function measure(build: string, root: string): Promise<readonly number[]> {
  const last = readdirSync(root).findLast((name) => /-\d+$/.test(name)) ?? ''
  const started = performance.now()
  const seconds = (): number => (performance.now() - started) / 1000
  const child = spawn(process.execPath, [join(build, 'bin/run.js'), 'serve', root, ...LISTEN], {
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const metrics = found(child.stderr, /metrics on (\S+)/)
  const port = Number(await found(child.stdout, /listening on \S+:(\d+)/))
  const listening = seconds()
  const cpu = cpuSecondsOf(readFileSync(`/proc/${child.pid}/stat`, 'latin1'))
  await readFrom(port, last)
  const read = seconds()
  // It is answered when all logs are open.
  const text = await (await fetch(await metrics)).text()
  const open = seconds()
  const ended = once(child, 'exit')
  child.kill(values.killed ? 'SIGKILL' : 'SIGTERM')
  await ended
  return [
    listening,
    cpu,
    read,
    open,
    metric(text, 'process_cpu_seconds_total'),
    metric(text, 'nodejs_eventloop_lag_max_seconds') * 1000,
    seconds() - open,
  ]
}

const dir = mkdtempSync(join(tmpdir(), 'kafkats-large-root-'))
try {
  const first = values.root ?? join(dir, 'root')
  if (values.root === undefined) await makeRoot(first)
  const roots = builds.map((build, i) => {
    const root = join(dir, `root-${i}`)
    cpSync(first, root, { recursive: true, preserveTimestamps: true })
    return { build: resolve(build), root, runs: [] as (readonly number[])[] }
  })
  // The first run of each brings the files into the page cache; with --killed it leaves a root that was not closed.
  for (const { build, root } of roots) await measure(build, root)
  for (let run = 0; run < Number(values.runs); run++) {
    for (const { build, root, runs } of roots) runs.push(await measure(build, root))
  }
  console.log(`Node ${process.version}, load average ${loadavg()[0]?.toFixed(1) ?? '?'}`)
  console.log(`${values.runs} runs: median [lowest to highest]\n`)
  console.log(`| build | ${COLUMNS.join(' | ')} |\n| --- |${' ---: |'.repeat(COLUMNS.length)}`)
  for (const { build, runs } of roots) {
    const cells = COLUMNS.map((_, i) => {
      const { median, lowest, highest } = spreadOf(runs.map((each) => each[i] ?? Number.NaN))
      return `${threeDigits(median)} [${threeDigits(lowest)} to ${threeDigits(highest)}]`
    })
    console.log(`| ${build} | ${cells.join(' | ')} |`)
  }
} finally {
  rmSync(dir, { recursive: true, force: true })
}

import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import type * as Threads from 'node:worker_threads'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { OptionalWorkers } from '../../../src/base/platform/optional-workers.ts'
import { THREAD_JOBS, type ThreadJob } from '../../../src/base/platform/thread-budget.ts'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import { WORK_PER_WORKER } from '../../../src/operations/repair/plans-ahead.ts'
import { StatsSums } from '../../../src/operations/stats/sums.ts'
import { codecPool } from '../../../src/records/codec-pool.ts'
import { openCodecPool } from '../../../src/records/codec-threads.ts'
import { THREADS_FROM_BYTES } from '../../../src/sources/parallel/chunks.ts'
import { pieceSize } from '../../../src/read/pieces/piece-cut.ts'
import { JobSize } from '../../../src/read/pieces/job-size.ts'
import { PiecePool } from '../../../src/read/pieces/pool.ts'
import { writeNumberedLog } from '../../support/dirs/numbered-log.ts'
import { seededTopic } from '../../support/dirs/seeded-topic.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { useHost } from '../../support/host.ts'
import { runLine } from '../../support/readers.ts'
import { replaceProperty } from '../../support/run-command.ts'
import { useWorkerCode } from '../../support/worker-code.ts'

const threads = createRequire(import.meta.url)('node:worker_threads') as typeof Threads
const logDir = seededTopic(1, { valueAt: (n) => Buffer.from(`${n} `.repeat(400)) })
const numbered = writeNumberedLog(join(temporaryDir(), 't-0'), [[{ at: 0, times: [1, 2] }]])

afterEach(() => vi.restoreAllMocks())

/** Makes every job seem large, and lists the jobs of the workers that are asked for. None starts. */
function refuseWorkers(): ThreadJob[] {
  const jobs: ThreadJob[] = []
  function Worker(_: URL, { name }: { name: ThreadJob }): never {
    jobs.push(name)
    throw Object.assign(new Error('restricted'), { code: 'ERR_ACCESS_DENIED' })
  }
  onTestFinished(replaceProperty(threads, 'Worker', Worker))
  onTestFinished(replaceProperty(THREADS_FROM_BYTES, 'plain', 0))
  onTestFinished(replaceProperty(WORK_PER_WORKER, 'partitions', 1))
  onTestFinished(replaceProperty(pieceSize, 'bytes', 16_000))
  vi.spyOn(JobSize.prototype, 'addFinished').mockReturnValue(1e12)
  return jobs
}

async function run(line: string) {
  const out = temporaryDir()
  const words = line
    .replace('ROOT', shellQuoted(logDir))
    .replace('NUMBERED', shellQuoted(numbered))
    .replace('ONE', shellQuoted(join(logDir, 't-0')))
  const { stdout, exitStatus } = await runLine(
    words.replace(/OUT(\S*)/, (_, end) => shellQuoted(join(out, `o${end}`))),
  )
  return { stdout: stdout.replaceAll(out, '').replace(/ in [\d.]+ m?s/, ''), exitStatus }
}

const LINES: [line: string, job: ThreadJob][] = [
  ['verify ROOT', 'verify'],
  ['verify ONE', 'verify'],
  ['report ONE -o OUT.html', 'verify'],
  ['stats ROOT --threads 3', 'stats'],
  ['recover NUMBERED --dry-run', 'repair'],
  ['reindex ROOT --dry-run', 'repair'],
  ['reindex ROOT --dry-run', 'plan'],
  ['read ROOT', 'piece'],
  ['export ROOT -o OUT.parquet', 'parquet'],
  ['copy ROOT OUT --compression gzip', 'codec'],
]

test('each kind of worker has a command here', () => {
  expect(new Set(LINES.map(([, job]) => job))).toEqual(new Set(Object.keys(THREAD_JOBS)))
})

test.each(LINES)('%s does the work itself without memory or threads', async (line, job) => {
  const jobs = refuseWorkers()
  onTestFinished(replaceProperty(process, 'platform', 'linux'))
  useHost({ freeBytes: 50e6 })
  const alone = await run(line.replace(' --threads 3', ''))
  expect([alone.exitStatus, jobs]).toEqual([0, []])
  useHost()
  expect(await run(line.includes('copy') ? `${line} --threads 3` : line)).toEqual(alone)
  expect(jobs).toContain(job)
})

test('the threads of the codecs make way for the workers of pieces', () => {
  onTestFinished(replaceProperty(process, 'platform', 'linux'))
  useHost({ freeBytes: 400e6 })
  const start = vi.spyOn(OptionalWorkers.prototype, 'start')
  const pool = new PiecePool({})
  onTestFinished(() => pool.close())
  const codecs = openCodecPool()
  onTestFinished(() => codecs.close())
  codecPool.compress({ codec: 'gzip' }, Buffer.alloc(3_000_000), () => undefined)
  pool.growFor(1e12)
  expect(start.mock.calls).toEqual([[3], [2]])
})

/** Partitions with two segments, of which the first is damaged in every second one. */
function manyPartitions(): string {
  const dir = temporaryDir()
  const batches = [0, 2].map((at) => [{ at, times: [1, 2] }])
  const first = writeNumberedLog(join(dir, 't-0'), batches)
  for (let n = 1; n < 60; n++) {
    cpSync(first, join(dir, `t-${n}`), { recursive: true })
    const log = join(dir, `t-${n}/00000000000000000000.log`)
    if (n % 2 === 1) writeFileSync(log, readFileSync(log).fill(7, 70, 71))
  }
  return shellQuoted(dir)
}

test('stats keeps the keys of few partitions at a time, also of damaged ones', async () => {
  const line = `stats ${manyPartitions()} --json`
  const open = new Set<unknown>()
  let most = 0
  for (const name of ['merge', 'addKey', 'result'] as const) {
    const method = Reflect.get(StatsSums.prototype, name) as (...args: unknown[]) => unknown
    vi.spyOn(StatsSums.prototype, name).mockImplementation(function (
      this: StatsSums,
      ...args: unknown[]
    ) {
      if (name === 'result') open.delete(this)
      else most = Math.max(most, open.add(this).size)
      return method.apply(this, args)
    })
  }
  const alone = await runLine(`${line} --threads 1`)
  expect([alone.exitStatus, most]).toEqual([3, 1])
  expect(await runLine(`${line} --threads 2`)).toEqual(alone)
  expect(most).toBeLessThan(15)
})

test.each(['process.exit(1)', 'throw new Error()'])(
  'stats reads the logs of workers that end by %s',
  async (end) => {
    const expected = await run('stats ROOT')
    useWorkerCode(`port.on('message', () => { ${end} })`)
    expect(await run('stats ROOT --threads 2')).toEqual(expected)
  },
)

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { busyKafka, KEY_COUNT } from '../support/kafka/busy-kafka.ts'
import { BIN, runBin } from '../support/run-bin.ts'

const LINES = [
  ...['verify', 'read', 'read --last 3', 'read --topic compact --latest-per-key', 'export'],
  ...['stats', 'segments', 'topics', 'offsets', 'info', 'dump', 'dump-index', 'report --html OUT'],
]

const EXPORT_COUNT = 50
/** Longer than the topic `short` keeps a record, and than the cleaner needs for a pass. */
const PAUSE_MS = 6000

test('read-only commands are right while Kafka rolls, deletes and compacts segments', async () => {
  const { folder: dir } = await busyKafka()
  const run = (line: string) => {
    const [command = '', ...flags] = line
      .split(' ')
      .map((word) => (word === 'OUT' ? join(dir, 'report.html') : word))
    return runBin([command, join(dir, 'data'), ...flags])
  }
  for (const line of LINES) {
    const { exitStatus, stderr } = await run(line)
    expect.soft(exitStatus, `${line}: ${stderr}`).toBe(0)
    expect.soft(stderr, line).not.toMatch(/\b(are|is) (lost|damaged|corrupt)\b/)
  }
  const offsets = (await run('read --topic kept --template %o,')).stdout.split(',').slice(0, -1)
  expect(offsets.length).toBeGreaterThan(0)
  expect(offsets).toEqual(offsets.map((_, n) => String(n)))
}, 600_000)

interface Row {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly key: string
}

/** The reader takes one piece, and then lets the export wait at a full pipe while the broker works. */
async function slowExport(dir: string, pauseMs: number) {
  const child = spawn(process.execPath, [BIN, 'export', dir], { stdio: ['ignore', 'pipe', 'pipe'] })
  const [stderr, closed] = [text(child.stderr), once(child, 'close')]
  await once(child.stdout, 'readable')
  await sleep(pauseMs)
  const lines = (await text(child.stdout)).split('\n').slice(0, -1)
  const [exitStatus] = (await closed) as [number]
  return { exitStatus, stderr: await stderr, rows: lines.map((line) => JSON.parse(line) as Row) }
}

test(`${EXPORT_COUNT} slow exports of the directory are whole`, async () => {
  const dir = join((await busyKafka()).folder, 'data')
  const exports = []
  for (let n = 0; n < EXPORT_COUNT; n++) {
    exports.push(slowExport(dir, PAUSE_MS))
    await sleep(PAUSE_MS / 5)
  }
  for (const { exitStatus, stderr, rows } of await Promise.all(exports)) {
    expect([exitStatus, stderr]).toEqual([0, ''])
    const of = (topic: string): Row[] => rows.filter((row) => row.topic === topic)
    for (const topic of ['compact', 'both'])
      expect(new Set(of(topic).map(({ key }) => key)).size, topic).toBe(KEY_COUNT)
    expect(of('kept')[0]?.offset).toBe(0)
    const uncompacted = Map.groupBy(
      [...of('kept'), ...of('short')],
      (it) => it.topic + it.partition,
    )
    expect(uncompacted.size).toBe(4)
    for (const [name, each] of uncompacted) {
      const offsets = each.map(({ offset }) => offset)
      expect(offsets, name).toEqual(offsets.map((_, n) => (offsets[0] ?? 0) + n))
    }
  }
}, 600_000)

import { EventEmitter } from 'node:events'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import Stats from '../../../src/commands/stats.ts'
import { StatsThreads } from '../../../src/operations/summary/stats-threads.ts'
import { segmentSums, StatsSums } from '../../../src/operations/summary/stats.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { resultOf } from '../../../src/sources/operation.ts'
import { diskFileSystem, Log } from '../../../src/storage/index.ts'
import { temporaryFolder } from '../../support/folders/temporary.ts'
import { useHost } from '../../support/host.ts'
import { replaceProperty, runCommand } from '../../support/run-command.ts'

const threads = createRequire(import.meta.url)('node:worker_threads') as object

/** Replaces the workers by some that answer only when the test lets them. */
function heldWorkers(onTask: () => void = () => undefined): Map<string, EventEmitter> {
  const busy = new Map<string, EventEmitter>()
  class Worker extends EventEmitter {
    postMessage({ path }: { path: string }): void {
      busy.set(path, this)
      onTask()
    }
    terminate(): void {
      this.emit('exit')
    }
  }
  onTestFinished(replaceProperty(threads, 'Worker', Worker))
  return busy
}

function answerOf(path: string) {
  const sums = new StatsSums(true)
  const damage = resultOf(segmentSums(diskFileSystem, path, sums))
  return damage === undefined ? { kind: 'done', state: sums.state() } : { kind: 'failed' }
}

/** Three segments with too many keys to count exactly, each with another skew. */
function skewedPartition(): { dir: string; logs: string[] } {
  const dir = join(temporaryFolder(), 't-0')
  const log = Log.open(dir)
  for (const [segment, keyCount] of [2100, 2600, 4500].entries()) {
    if (segment > 0) log.roll()
    const keys = Array.from({ length: keyCount }, (_, n) => `${segment} ${n}`)
    for (const batch of [
      keys,
      keys.slice(0, 700 * (3 - segment)),
      Array<string>(50).fill('often'),
    ]) {
      const builder = new BatchBuilder()
      for (const key of batch) builder.append(1n, { key: Buffer.from(key), value: null })
      log.appendAsLeader(builder.build() ?? Buffer.alloc(0), { leaderEpoch: 0 })
    }
  }
  log.close()
  const names = readdirSync(dir).filter((name) => name.endsWith('.log'))
  return { dir, logs: names.sort().map((name) => join(dir, name)) }
}

const ORDERS = ['012', '021', '102', '120', '201', '210']

test.each(['intact', 'damaged'])(
  'the stats of a log, %s, are the same in whatever order workers end or fail',
  async (state) => {
    useHost()
    const { dir, logs } = skewedPartition()
    if (state === 'damaged') {
      const [first = ''] = logs
      const bytes = readFileSync(first)
      writeFileSync(first, bytes.fill(7, bytes.length - 1))
    }
    const stats = async (count: number) => {
      const { stdout, exitStatus } = await runCommand(Stats, [dir, '--json', `--threads=${count}`])
      return { stdout, exitStatus }
    }
    const alone = await stats(1)
    expect(alone.exitStatus).toBe(state === 'damaged' ? 3 : 0)
    expect(alone.stdout).toContain('"often"')
    expect(await stats(2)).toEqual(alone)

    const answers = logs.map(answerOf)
    let end = (): void => undefined
    const busy = heldWorkers(() => busy.size === logs.length && setImmediate(end))
    for (const order of ORDERS) {
      for (const dying of ['none', ...order]) {
        let hasEnded = false
        end = () => {
          for (const n of order) {
            const worker = busy.get(logs[Number(n)] ?? '')
            if (n === dying) worker?.emit('exit')
            else worker?.emit('message', answers[Number(n)])
          }
          busy.clear()
          hasEnded = true
        }
        expect(await stats(3), `order ${order}, dying ${dying}`).toEqual(alone)
        expect(hasEnded).toBe(true)
      }
    }
  },
)

test('workers stop while many keys wait for a slow log, and go on when it is passed', async () => {
  const busy = heldWorkers()
  const sums = new StatsSums(true)
  for (let n = 0; n < 40_000; n++) sums.keys.add(Buffer.from(`${n}`))
  const state = sums.state()
  const paths = Array.from({ length: 100 }, (_, n) => `${n}.log`)
  const ahead = new StatsThreads(paths, { threads: 2, countsKeys: true })
  for (const [path, worker] of busy) {
    if (path !== '0.log') worker.emit('message', { kind: 'done', state })
  }
  expect(busy.size).toBeLessThan(30)
  expect(ahead.take('0.log')).toBe('pending')
  expect(ahead.take('10.log')).toBe(state)
  expect(ahead.take('90.log')).toBe('pending')
  busy.get('0.log')?.emit('message', { kind: 'done', state })
  busy.get('90.log')?.emit('message', { kind: 'done', state })
  expect([ahead.take('0.log'), ahead.take('90.log')]).toEqual([undefined, state])
  await ahead.close()
})

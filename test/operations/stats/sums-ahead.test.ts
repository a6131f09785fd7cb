import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { type TaskMessage, runTasks } from '../../../src/base/platform/work-ahead.ts'
import Stats from '../../../src/commands/stats.ts'
import { logSummer, SumsAhead } from '../../../src/operations/stats/sums-ahead.ts'
import type { StatsState } from '../../../src/operations/stats/sums.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { Log } from '../../../src/storage/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { type HeldWorker, heldWorkers } from '../../support/manual-workers.ts'
import { useHost } from '../../support/host.ts'
import { partOfRow } from '../../support/part.ts'
import { runCommand } from '../../support/run-command.ts'

/** Three segments with too many keys to count exactly, each with another skew. */
function skewedPartition(): { dir: string; logs: string[] } {
  const dir = join(temporaryDir(), 't-0')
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

    const sum = logSummer({ logs, countsKeys: true })
    const answers = logs.map((_, index) => sum(index))
    let end = (): void => undefined
    const busy: HeldWorker[] = heldWorkers(() => busy.length === logs.length && setImmediate(end))
    for (const [row, order] of ORDERS.entries()) {
      for (const dying of partOfRow(row, ['none', ...order], 4)) {
        let hasEnded = false
        end = () => {
          for (const n of order) {
            const worker = busy[Number(n)]
            if (n === dying) worker?.emit('exit', 1)
            else worker?.answer(Number(n), answers[Number(n)] ?? expect.fail())
          }
          busy.length = 0
          hasEnded = true
        }
        expect(await stats(3), `order ${order}, dying ${dying}`).toEqual(alone)
        expect(hasEnded).toBe(true)
      }
    }
  },
)

test('workers stop while the command is busy, or about a million keys wait for a slow log', async () => {
  heldWorkers()
  const [log = ''] = skewedPartition().logs
  const job = { logs: Array<string>(1000).fill(log), countsKeys: true }
  const ahead = new SumsAhead(job, 1)
  const wait = vi.spyOn(Atomics, 'wait').mockImplementation(() => expect.unreachable('waits'))
  onTestFinished(() => wait.mockRestore())
  // The log has 2,101 keys, and its frequent keys count again.
  const done = logSummer(job)(0)
  const postMessage = vi.fn<(answer: TaskMessage<StatsState>) => void>()
  const work = (): Promise<void> => runTasks(ahead.tasks.spec, () => done, { postMessage })
  await expect(work()).rejects.toThrow('waits')
  expect(postMessage).toHaveBeenCalledOnce()

  ahead.tasks.accept(postMessage.mock.lastCall?.[0] ?? expect.fail())
  postMessage.mockImplementation((answer) => ahead.tasks.accept(answer))
  await expect(work()).rejects.toThrow('waits')
  expect(postMessage.mock.calls.length).toBeGreaterThan(200)
  expect(postMessage.mock.calls.length).toBeLessThan(480)
  await ahead.close()
})

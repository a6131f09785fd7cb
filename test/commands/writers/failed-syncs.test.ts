// Each sync fails in turn, under every writer. The writer goes on or is run again, and then the power is cut.
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { CorruptBatchError, KafkatsError } from '../../../src/base/errors.ts'
import Append from '../../../src/commands/append.ts'
import { openLog } from '../../../src/index.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { type Broker, startBroker } from '../../../src/server/index.ts'
import { Log } from '../../../src/storage/index.ts'
import { atEndOfTest, endTest } from '../../support/cleanup.ts'
import { failing, onFailingDisk, type PowerCut } from '../../support/durability/failing-disk.ts'
import { attempt, DATA, LINES, prepared, run, serve } from '../../support/durability/writers.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { ManualClock } from '../../support/manual-clock.ts'
import { addressOf, produce, source } from '../../support/mirrored.ts'
import { part } from '../../support/part.ts'
import { runCommand } from '../../support/run-command.ts'

/** The disk of one run. */
interface Disk {
  /** Runs the writer, and cuts the power at its end. */
  readonly run: (dir: string, work: () => Promise<unknown>) => Promise<PowerCut>
  /** Repeats something until it succeeds. The disk works again after the first failure. */
  readonly insist: <T>(work: () => T | Promise<T>) => Promise<T>
  readonly mend: () => void
  readonly keepsFailing: boolean
  /** Which sync has failed, for messages. */
  what: string
}

/**
 * Runs a case on a sound disk, and then for each of its syncs on a disk that fails there: once, and also for every
 * file until the writer has reported a failure.
 * @param taken how many failures of segments a run takes without EXHAUSTIVE, and how many of other files
 */
async function failEachSync(taken: number, test: (disk: Disk) => Promise<void>): Promise<void> {
  async function syncsOf(failed: number, keepsFailing: boolean): Promise<string[]> {
    const paths: string[] = []
    let isBroken = false
    const isFailing = (path: string, isWholeDisk: boolean): boolean => {
      if (paths.push(path) - 1 !== failed)
        return isBroken && (isWholeDisk || statSync(path).isFile())
      disk.what = `sync ${failed}, of ${basename(path)}${keepsFailing ? ', and the next ones' : ''}`
      isBroken = keepsFailing
      return true
    }
    const disk: Disk = {
      what: 'no failure',
      keepsFailing,
      run: (dir, work) => onFailingDisk(dir, isFailing, work),
      mend: () => void (isBroken = false),
      async insist(work) {
        try {
          return await work()
        } catch (error) {
          if (!(error instanceof KafkatsError) || paths.length <= failed) throw error
          disk.mend()
          return work()
        }
      },
    }
    try {
      await test(disk)
    } catch (error) {
      throw Object.assign(error as Error, { message: `${disk.what}: ${(error as Error).message}` })
    } finally {
      await endTest()
    }
    return paths
  }
  const paths = await syncsOf(-1, false)
  const failures = [false, true].flatMap((keeps) => paths.map((path, n) => ({ path, n, keeps })))
  expect(failures).not.toEqual([])
  // Few syncs are those of segments, but they matter most.
  const kinds = Map.groupBy(failures, ({ path }) => /(?<!metadata-0)\/\d+\.log$/.test(path))
  for (const kind of kinds.values())
    for (const { n, keeps } of part(kind, Math.ceil(kind.length / taken))) await syncsOf(n, keeps)
}

/** Reading throws at a wrong checksum. */
function recordsOf(dir: string): string[] {
  const log = Log.load(dir, { readOnly: true })
  try {
    return [...log.batches()]
      .flatMap((batch) => [...batch.records()])
      .map(({ offset, key, value }) => `${offset} ${String(key)} ${String(value)}`)
  } finally {
    log.close()
  }
}

const VALUES = Array.from({ length: 6 }, (_, n) => `${n}`.repeat(300))
const valuesIn = (dir: string): string[] => recordsOf(dir).map((line) => line.split(' ')[2] ?? '')

/** What is no part of a writer's result: locks, drafts, backups, and what is being deleted. */
const ASIDE =
  /\.lock|\.tmp$|\.deleted$|\.partial$|kafkats-(cut|unfinished)|-delete\b|^(backup|undo)\//

/** These records hold ids and times that differ in each run. */
const INTERNAL = /^__/

/** The records of each log below a directory, and the bytes of each export. */
function resultIn(logDir: string): Record<string, unknown> {
  const paths = readdirSync(logDir, { recursive: true, encoding: 'utf8' }).filter(
    (path) => !ASIDE.test(path),
  )
  const logs = new Set(
    paths.filter((path) => /\/\d{20}\.log$/.test(path)).map((path) => dirname(path)),
  )
  const result: Record<string, unknown> = {}
  for (const dir of logs) {
    try {
      const records = recordsOf(join(logDir, dir))
      result[dir] = INTERNAL.test(basename(dir)) ? 'readable' : records
    } catch (error) {
      // The source of a salvage stays damaged.
      if (!(error instanceof CorruptBatchError)) throw error
      result[dir] = error.message
    }
  }
  for (const path of paths)
    if (/^out\./.test(path)) result[path] = readFileSync(join(logDir, path), 'hex')
  return result
}

/** Work whose last sync has failed may be complete. A second run then finds nothing left of what it names. */
const IS_DONE = /is not a backup|has records of \S+ already|has no records of the topic/

/** An output that is in the way needs the flag that the hint names. */
function secondRunOf(line: string): string {
  if (/--force|--resume/.test(line)) return line
  return line.replace(/^export .*/, '$& --resume').replace(/^report .*/, '$& --force')
}

// After the failure, the second run and the power cut, the disk has all that one run on a sound disk leaves.
it.each(part(LINES, 9).map(([line, ...steps]) => [line, steps] as const))(
  '%s',
  async (line, steps) => {
    let expected: Record<string, unknown> | undefined
    await failEachSync(2, async (disk) => {
      const dir = await prepared(steps)
      let hasReported = false
      const cut = await disk.run(dir, async () => {
        const { exitStatus, output, stdout } = await attempt(dir, line)
        disk.mend()
        if (exitStatus === 0) return
        expect(exitStatus, output).toBe(1)
        // `append` needs a disk that works to remove its records, and otherwise reports them.
        hasReported = disk.keepsFailing && line.startsWith('append') && /offsets? \d/.test(stdout)
        const again = await attempt(dir, secondRunOf(line))
        if (!IS_DONE.test(again.stderr)) expect(again.exitStatus, again.output).toBe(0)
      })
      expect(cut.unsynced.filter((path) => !ASIDE.test(path))).toEqual([])
      expect(resultIn(cut.dir)).toEqual(hasReported ? resultIn(dir) : (expected ??= resultIn(dir)))
    })
  },
)

it.each([
  ['has synced them', '--fsync=batch', 1],
  ['has not', '--fsync=end', 0],
])('append keeps and reports the records of a pipe if it %s', async (_, fsync, records) => {
  const dir = temporaryDir()
  const log = join(dir, 't-0')
  const isFirst = failing(/\.log$/)
  const isFailing = (path: string): boolean => statSync(path).size > 600 && isFirst(path)
  const cut = await onFailingDisk(dir, isFailing, async () => {
    const stdin = VALUES.slice(0, 2).join('\n')
    const run = await runCommand(Append, [log, fsync, '--batch-size=400', '--json'], { stdin })
    expect(run.exitStatus).toBe(1)
    expect(JSON.parse(run.stdout)).toMatchObject({ result: { records, batches: records } })
  })
  expect(valuesIn(join(cut.dir, 't-0'))).toEqual(VALUES.slice(0, records))
})

it('mirror', async () => {
  await failEachSync(2, async (disk) => {
    const broker = await source({ dir: join(await prepared([DATA]), 'data') })
    const line = `mirror @/copy --once --keep=0 --bootstrap-server=${addressOf(broker)}`
    const dir = temporaryDir()
    const cut = await disk.run(dir, async () => {
      for (const batches of [0, 2]) {
        produce(broker, 'payments', batches)
        const { exitStatus } = await attempt(dir, line)
        disk.mend()
        if (exitStatus !== 0) await run(dir, line)
      }
    })
    const { log } = broker.services.replicas.partition('payments', 0) as { log: Log }
    expect(recordsOf(join(cut.dir, 'copy/payments-0'))).toEqual(recordsOf(log.dir))
    expect(cut.unsynced.filter((path) => !ASIDE.test(path))).toEqual([])
  })
})

describe.each([
  ['alone', 't-0', []],
  ['in a log directory', 'data/payments-0', [DATA]],
] as const)('a program with a log %s', (_, name, steps) => {
  const config = { 'segment.bytes': '1000' }

  /** @param write must end with each of the values on the disk once */
  function expectEachOnce(write: (dir: string, disk: Disk) => Promise<unknown>): Promise<void> {
    return failEachSync(2, async (disk) => {
      const dir = await prepared(steps)
      const cut = await disk.run(dir, () => write(join(dir, name), disk))
      const values = valuesIn(join(cut.dir, name))
      expect(values.filter((value) => VALUES.includes(value))).toEqual(VALUES)
    })
  }

  it('openLog repeats each append that was rejected', () =>
    expectEachOnce(async (dir, disk) => {
      let log = await disk.insist(() => openLog(dir, { config }))
      for (const value of VALUES) {
        await log.append({ value }).catch(async () => {
          disk.mend()
          await log.close()
          log = await openLog(dir, { config })
          await log.append({ value })
        })
      }
      await log.close().catch(() => undefined)
    }))

  it('openLog without syncs appends what the log lacks, and flushes', () =>
    expectEachOnce(async (dir, disk) => {
      for (const count of [2, 4, 6]) {
        await disk.insist(async () => {
          const log = await openLog(dir, { config, sync: false })
          try {
            for (const value of VALUES.slice(0, count))
              if (!valuesIn(dir).includes(value)) await log.append({ value })
            await log.flush()
          } finally {
            await log.close().catch(() => undefined)
          }
        })
      }
    }))
})

it('a Log with flush.messages=1 repeats each append that has thrown', () =>
  failEachSync(2, async (disk) => {
    const dir = temporaryDir()
    const config = { 'segment.bytes': '1000', 'flush.messages': '1' }
    let log: Log | undefined
    const cut = await disk.run(dir, async () => {
      for (const value of VALUES) {
        await disk.insist(() => {
          if (log?.isOpen !== true) {
            log?.close()
            log = Log.open(join(dir, 't-0'), { config })
          }
          const builder = new BatchBuilder()
          builder.append(1n, { value: Buffer.from(value) })
          log.appendAsLeader(builder.build() ?? Buffer.of())
        })
      }
    })
    log?.close()
    expect(valuesIn(join(cut.dir, 't-0'))).toEqual(VALUES)
  }))

it.each(['goes on', 'is restarted'])('a broker with flush.messages=1 %s', (how) =>
  failEachSync(2, async (disk) => {
    const dir = temporaryDir()
    const clock = new ManualClock(Date.now())
    const config = { 'flush.messages': '1', 'segment.ms': '15' }
    const start = async (): Promise<Broker> => {
      const broker = await startBroker({ dir, port: 0, clock, topics: { t: { config } } })
      atEndOfTest(() => broker.close().catch(() => undefined))
      return broker
    }
    const cut = await disk.run(dir, async () => {
      let broker = await disk.insist(start)
      for (const [n, value] of VALUES.entries()) {
        const send = () => broker.seed('t', [{ value, timestamp: BigInt(clock.now() + 10 * n) }])
        await send().catch(async () => {
          disk.mend()
          if (how === 'goes on')
            return vi.waitFor(() => (clock.advance(1000), send()), { timeout: 60_000, interval: 1 })
          await broker.close().catch(() => undefined)
          broker = await start()
          return send()
        })
      }
    })
    disk.mend()
    await serve(cut.dir, '@')
    expect(valuesIn(join(cut.dir, 't-0'))).toEqual(VALUES)
  }),
)

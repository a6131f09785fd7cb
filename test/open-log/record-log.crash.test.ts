import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { expect, it } from 'vitest'
import { KafkatsError, type OpenLogOptions } from '../../src/index.ts'
import { FaultFileSystem, type PowerLoss, seededRandom } from '../support/fault-file-system.ts'
import { bundledScript } from '../support/dirs/bundled-script.ts'
import { isTaken, runs, SEED } from '../support/part.ts'
import { errorsOf, newDir, offsetsOf, opened, valuesOf } from './opened.ts'

const DIR = '/kafkats-test/new/events-0'
const config = { 'segment.bytes': 400, 'index.interval.bytes': 100, 'segment.index.bytes': 240 }
/** A run tries one of so many operations. */
const STEP = 7

/** What a program has appended, in calls of two records, and how many of those records are certain. */
class History {
  values: string[] = []
  certain = 0

  async run(fs: FaultFileSystem) {
    for (const opening of [0, 1]) {
      const { log } = await opened(DIR, { config }, fs)
      const append = async (name: string) => {
        const values = [`${opening}${name}1`, `${opening}${name}2`]
        const end = this.values.push(...values)
        // The times decide the writes of the time index, which must be the same in every run.
        await log.append(values.map((value) => ({ value, timestamp: end })))
        this.certain = end
      }
      for (const names of ['a', 'bcdefghijkl', 'm']) await Promise.all([...names].map(append))
      await log.truncate({ toOffset: (this.certain -= 10) })
      this.values.length = this.certain
      await Promise.all([...'no'].map(append))
      await log.close()
    }
  }
}

/** The process of the lock has died with the machine. */
function afterPowerCut(fs: FaultFileSystem, loss: PowerLoss) {
  const after = fs.powerLoss(loss)
  if (!after.exists(`${DIR}/.lock`)) return after
  const lock = after.open(`${DIR}/.lock`, 'read-write')
  lock.truncate(0)
  lock.close()
  return after
}

async function expectKept(
  fs: FaultFileSystem,
  { values, certain }: Omit<History, 'run'>,
  what: string,
  options: OpenLogOptions = {},
) {
  const { log, notes } = await opened(DIR, { config, ...options }, fs).catch((cause: unknown) => {
    throw new Error(what, { cause })
  })
  const found = await valuesOf(log.read())
  expect(found, what).toEqual(values.slice(0, Math.max(certain, found.length)))
  expect(found.length % 2, what).toBe(0)
  // An index may name the records of appends that have not resolved. They follow the last intact
  // batch, which lies beyond the new log end if recovery has removed batches behind a hole.
  const isOfUnresolved = (text: string) => {
    const first = Number(/^offsets? (\d+) .*possibly lost.*an index names/.exec(text)?.[1])
    const hasHole = notes.some((each) => each.includes('valid records after it'))
    return hasHole ? first >= found.length && first < values.length : first === found.length
  }
  expect(
    notes.filter((text) => !text.startsWith('recovery has removed') && !isOfUnresolved(text)),
    what,
  ).toEqual([])
  return { log, found }
}

const LOSSES = [
  ['none', 'none'],
  ['none', 'all'],
  ['all', 'none'],
  ['all', 'all'],
  ['prefix', 'prefix'],
  ['subset', 'prefix'],
  ['none', 'removals'],
] as const

it.each(LOSSES)(
  'a power cut before any operation loses no resolved append: data %s, names %s',
  async (data, names) => {
    const fs = new FaultFileSystem()
    const history = new History()
    const cuts: [FaultFileSystem, Omit<History, 'run'>, string][] = []
    // In a sample, each operation gets one kind of loss.
    const row = LOSSES.findIndex((loss) => loss[0] === data && loss[1] === names)
    fs.onOperation = (operation, n, path) => {
      if (isTaken(n + row, LOSSES.length))
        cuts.push([
          afterPowerCut(fs, { data, names, seed: SEED + n }),
          structuredClone(history),
          `${n}: ${operation} ${path}`,
        ])
    }
    await history.run(fs)
    expect(fs.operations).toBeGreaterThan(100)
    // A disk that writes out of order can leave unfinished appends intact behind a hole.
    for (const cut of cuts) await expectKept(...cut, { acceptLoss: data === 'subset' })
  },
)

it.each([{ 'retention.bytes': 400 }, { 'cleanup.policy': 'compact' }])(
  'a power cut during %j leaves the latest records, and no false loss',
  async (cleanup) => {
    const fs = new FaultFileSystem()
    const options = { config: { ...config, ...cleanup } }
    const resolved: string[] = []
    const cuts: [FaultFileSystem, string[]][] = []
    fs.onOperation = (_, n) => {
      if (isTaken(n, STEP))
        cuts.push([
          afterPowerCut(fs, { data: 'prefix', names: 'prefix', seed: SEED + n }),
          resolved.slice(-2),
        ])
    }
    const { log } = await opened(DIR, options, fs)
    for (let n = 0; n < 17; n++) {
      await log.append({ key: `${n % 3}`, value: `${n}` })
      resolved.push(`${n}`)
    }
    expect(await valuesOf(log.read())).not.toContain('0')
    for (const [after, latest] of cuts) {
      const again = await opened(DIR, options, after)
      expect(await valuesOf(again.log.read())).toEqual(expect.arrayContaining(latest))
    }
  },
)

it.each([
  ['none', 'none', undefined],
  ['none', 'all', 1],
  ['all', 'all', undefined],
  ['prefix', 'prefix', 1],
] as const)(
  'a power cut brings no deleted record back, and hides no other: data %s, names %s, timer %s',
  async (data, names, cleanupIntervalMs) => {
    const fs = new FaultFileSystem()
    const compacts = {
      ...config,
      'cleanup.policy': 'compact,delete',
      'min.cleanable.dirty.ratio': 0,
    }
    const known = { starts: [0], end: 0 }
    const cuts: [FaultFileSystem, typeof known, string][] = []
    fs.onOperation = (operation, n, path) => {
      if (isTaken(n, STEP))
        cuts.push([
          afterPowerCut(fs, { data, names, seed: SEED + n }),
          { ...known },
          `${n}: ${operation} ${path}`,
        ])
    }
    const { log } = await opened(DIR, { config: compacts, cleanupIntervalMs }, fs)
    for (let n = 0; n < 24; n += 2) {
      // The cleaner removes each even offset, and so moves every batch.
      await log.append([
        { key: 'same', value: 'x' },
        { key: `${n}`, value: 'y' },
      ])
      known.end = n + 2
      if (n % 8 !== 6) continue
      known.starts = [...known.starts, n - 3]
      await log.deleteRecords({ beforeOffset: n - 3 })
      known.starts = [n - 3]
    }
    await log.append([
      { key: 'same', value: 'x' },
      { key: 'last', value: 'y' },
    ])
    await expect.poll(() => log.get(20)).toBeUndefined()
    await log.truncate({ toOffset: (known.end = 19) })
    await log.close()
    for (const [after, { starts, end }, what] of cuts) {
      const again = await opened(DIR, { config }, after)
      const start = Number(again.log.logStartOffset)
      expect(starts, what).toContain(start)
      const isKept = (offset: number) => offset % 2 === 1 && offset < end
      expect((await offsetsOf(again.log.read())).filter(isKept), what).toEqual(
        [...Array(end).keys()].slice(start).filter(isKept),
      )
      expect(
        again.notes.filter((text) => /(is|are|have) lost/.test(text)),
        what,
      ).toEqual([])
    }
  },
)

it.each([
  ['none', 'none'],
  ['all', 'all'],
  ['prefix', 'prefix'],
] as const)(
  'a power cut in compact() keeps the log start and the latest records: data %s, names %s',
  async (data, names) => {
    const fs = new FaultFileSystem()
    const compacts = { ...config, 'cleanup.policy': 'compact,delete' }
    const lazy = { config: { ...compacts, 'min.cleanable.dirty.ratio': 1 } }
    const { log } = await opened(DIR, lazy, fs)
    for (let n = 0; n < 16; n += 2)
      await log.append([
        { key: `${n}`, value: 'y' },
        { key: 'same', value: 'x' },
      ])
    await log.deleteRecords({ beforeOffset: 3 })
    const cuts: [FaultFileSystem, string][] = []
    const cut = (n: number) => afterPowerCut(fs, { data, names, seed: SEED + n })
    fs.onOperation = (operation, n, path) => {
      if (isTaken(n, STEP)) cuts.push([cut(n), `${n}: ${operation} ${path}`])
    }
    await log.compact()
    fs.onOperation = undefined
    const latest = [4, 6, 8, 10, 12, 14, 15]
    expect(await offsetsOf((await opened(DIR, { config }, cut(0))).log.read())).toEqual(latest)
    for (const [after, what] of cuts) {
      const plain = await opened(DIR, { config }, after)
      expect([plain.log.logStartOffset, plain.log.logEndOffset], what).toEqual([3n, 16n])
      expect(await offsetsOf(plain.log.read()), what).toEqual(expect.arrayContaining(latest))
      await plain.log.close()
      const again = await opened(DIR, lazy, after)
      await again.log.compact()
      expect(await offsetsOf(again.log.read()), what).toEqual(latest)
      expect([...plain.notes, ...again.notes], what).toEqual([])
    }
  },
)

it('compact() keeps its process alive while a thread unpacks a batch', async () => {
  const program = await bundledScript('test/open-log/compacting-program.ts')
  const options = { timeout: 120_000, encoding: 'utf8' } as const
  expect(execFileSync(process.execPath, [program, newDir()], options)).toBe('compacted\n')
})

it('a failure of any operation loses no resolved append, also in a later power cut', async () => {
  const sound = new FaultFileSystem()
  await new History().run(sound)
  for (let failing = 1; failing <= sound.operations; failing++) {
    if (!isTaken(failing, STEP)) continue
    const fs = new FaultFileSystem()
    const history = new History()
    let what = ''
    fs.failWhen(
      (operation, n, path) => n === failing && Boolean((what = `${n}: ${operation} ${path}`)),
    )
    await history
      .run(fs)
      .catch((error: unknown) => expect(error, what).toBeInstanceOf(KafkatsError))
    expect(fs.openFiles, what).toEqual([])
    const { log, found } = await expectKept(fs, history, what)
    await log.append([{ value: 'y' }, { value: 'z' }])
    const values = [...found, 'y', 'z']
    await expectKept(
      afterPowerCut(fs, { data: 'none', names: 'none', seed: 0 }),
      { values, certain: values.length },
      what,
    )
  }
})

it(`${runs(5)} kills lose no resolved append, and an idle log lets its process end`, async () => {
  const program = await bundledScript('test/open-log/appending-program.ts')
  const random = seededRandom(SEED)
  const dir = newDir()
  const resolved: string[] = []
  for (let run = 0; run < runs(5); run++) {
    const child = spawn(process.execPath, [program, dir, `${run}`], {
      stdio: ['ignore', 'pipe', 'ignore'],
    })
    const exit = once(child, 'exit')
    let left = 1 + Math.floor(random() * 300)
    for await (const line of createInterface({ input: child.stdout })) {
      resolved.push(line)
      if (--left === 0) child.kill('SIGKILL')
    }
    expect(await exit).toEqual([null, 'SIGKILL'])
  }
  execFileSync(process.execPath, [program, dir, 'once'], { timeout: 120_000 })
  const { log } = await opened(dir)
  const found = new Set((await valuesOf(log.read())).map((value, offset) => `${offset} ${value}`))
  expect(resolved.filter((line) => !found.has(line))).toEqual([])
  await log.close()
  expect(errorsOf(dir)).toEqual([])
})

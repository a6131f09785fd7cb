// Every command that brings records into a directory all or nothing, killed at every file operation.
import { cpSync, existsSync, readdirSync, renameSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { openLog } from '../../../src/index.ts'
import { startBroker } from '../../../src/server/index.ts'
import { diskFileSystem, Log, LogManager, storageIoError } from '../../../src/storage/index.ts'
import { commandClasses } from '../../support/command-classes.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { watchDisk } from '../../support/dirs/watched-disk.ts'
import { logsOf, nth, storedBatches } from '../../support/dirs/written-replicas.ts'
import { isTaken } from '../../support/part.ts'
import { type CommandRun, runCommand, shellWords } from '../../support/run-command.ts'

const COMMANDS = await commandClasses()
const SMALL = '--config segment.index.bytes=1024'
const ROLLING = `${SMALL} --config segment.bytes=400 --batch-size 150`
const HOLDER = 'kafkats-unfinished'

const INPUTS = temporaryDir()
const rows = Array.from({ length: 40 }, (_, n) => `k${n},row-${n}\n`).join('')
for (const name of ['rows.csv', 'other.csv'])
  writeFileSync(join(INPUTS, name), `key,value\n${rows}`)

/** Runs a line in which `@` stands for a directory, `IN` for that of the inputs, and `KAFKA` for one of a real broker. */
function run(dir: string, line: string): Promise<CommandRun> {
  const [id = '', ...argv] = shellWords(line).map((word) =>
    word.replace(
      /^(@|IN|KAFKA)/,
      (found) => ({ '@': dir, IN: INPUTS })[found] ?? join(FIXTURES, 'broker-4.1.0'),
    ),
  )
  return runCommand(COMMANDS.get(id) ?? expect.unreachable(), argv)
}

async function succeed(dir: string, ...lines: readonly string[]): Promise<void> {
  for (const line of lines) {
    const { exitStatus, output } = await run(dir, line)
    expect(exitStatus, `${line}: ${output}`).toBe(0)
  }
}

await succeed(
  INPUTS,
  'import @/source IN/rows.csv --topic t --partitions 2',
  'export @/source --output @/export.ndjson',
)

function copyOf(dir: string): string {
  const copy = temporaryDir()
  cpSync(dir, copy, { recursive: true })
  return copy
}

/** The keys and values below `data`, or what a reader says instead. */
async function recordsIn(dir: string): Promise<string[] | 'unfinished'> {
  const { exitStatus, stdout, stderr } = await run(dir, 'read @/data --format ndjson')
  if (exitStatus !== 0) {
    expect(stdout).toBe('')
    if (/is unfinished/.test(stderr.replaceAll(/\s+/g, ' '))) return 'unfinished'
    expect(stderr.replaceAll(/\s+/g, ' ')).toMatch(
      /no such file|only an unfinished copy|holds no (segment|partition)|no records of a user/,
    )
  }
  const records = stdout.match(/.+/g)?.map((line) => JSON.parse(line) as Record<string, string>)
  const ofUsers = (records ?? []).filter(({ topic }) => !topic?.startsWith('__'))
  return ofUsers.map(({ topic, key, value }) => JSON.stringify([topic, key, value])).sort()
}

const USED = `append @/data --topic t --partitions 2 --value old ${SMALL}`
const IN_ROOT = [USED.replace('data', 'first'), `adopt @/first --into @/data ${SMALL}`]

/** A command line, and the lines that prepare its directory. */
const IMPORTS: Record<string, readonly [line: string, ...before: string[]]> = {
  'import into a new topic': [`import @/data IN/rows.csv --topic t --partitions 2 ${ROLLING}`],
  'import into a used topic': [`import @/data IN/rows.csv --topic t ${ROLLING}`, USED],
  'import into a log directory': [`import @/data IN/export.ndjson ${ROLLING}`, ...IN_ROOT],
  'import into a new log': [`import @/data IN/rows.csv ${ROLLING}`],
  'import into a used partition': [`import @/data/t-0 IN/rows.csv ${ROLLING}`, USED],
  'import into a partition of a log directory': [
    `import @/data IN/rows.csv --topic t --partition 1 ${ROLLING}`,
    ...IN_ROOT,
  ],
  'copy into a new topic': [`copy IN/source @/data --topic u --partitions 2 ${ROLLING}`, USED],
  'copy into a used topic': [`copy IN/source @/data --topic t ${ROLLING}`, USED],
  'copy of a topic into itself': [
    `copy @/data @/data --from-topic t --topic t ${ROLLING}`,
    ...IN_ROOT,
    `import @/data IN/rows.csv --topic t ${SMALL}`,
  ],
  'adopt into a new log directory': [
    `adopt KAFKA/keyed-0 KAFKA/__consumer_offsets-0 --into @/data ${SMALL}`,
  ],
  'adopt of a torn log into a used log directory': [
    `adopt IN/torn/keyed-1 --into @/data ${SMALL}`,
    ...IN_ROOT,
  ],
}

await succeed(INPUTS, `import @/torn/keyed-1 IN/rows.csv ${SMALL} --batch-size 150`)
writeFileSync(nth(logsOf(join(INPUTS, 'torn/keyed-1')), 0), Buffer.alloc(5), { flag: 'a' })

async function prepared(before: readonly string[]): Promise<string> {
  const dir = temporaryDir()
  await succeed(dir, ...before)
  return dir
}

/** Runs a line, and returns what a kill after some of its file operations would have left. */
async function killed(
  dir: string,
  line: string,
  isWanted: (operation: string, n: number) => boolean,
): Promise<(readonly [operation: string, dir: string])[]> {
  const states: (readonly [string, string])[] = []
  let count = 0
  let isRunning = true
  watchDisk(
    dir,
    (operation) => {
      if (isRunning && isWanted(operation, ++count)) states.push([operation, copyOf(dir)])
    },
    { withDirs: true },
  )
  await succeed(dir, line)
  isRunning = false
  return states
}

describe.each(Object.entries(IMPORTS))('%s', (_, [line, ...before]) => {
  it('leaves no part, and can be repeated or taken back', { timeout: 600_000 }, async () => {
    const dir = await prepared(before)
    const nothing = await recordsIn(dir)
    // A copy is unfinished only for a few operations.
    const states = await killed(
      dir,
      line,
      (operation, n) => isTaken(n, 37) || /^rename \S+\.json\.tmp$/.test(operation),
    )
    const whole = await recordsIn(dir)
    expect(whole.length).toBeGreaterThan(nothing.length)
    expect(readdirSync(dir, { recursive: true }).join()).not.toContain(HOLDER)
    let unfinishedCount = 0
    for (const [operation, state] of states) {
      const found = await recordsIn(state)
      expect([nothing, 'unfinished', whole], operation).toContainEqual(found)
      if (found === 'unfinished') unfinishedCount++
      else if (found.length === whole.length) continue
      if (existsSync(join(state, 'data'))) {
        const other = copyOf(state)
        // Without a list this is a plain repair, which does not trust the lock of a killed writer.
        const flag = found === 'unfinished' ? '' : '--broker-is-stopped'
        await succeed(other, `recover @/data --take-back ${flag}`)
        expect(await recordsIn(other), operation).toEqual(nothing)
        expect(
          readdirSync(join(other, existsSync(join(other, 'data')) ? 'data' : '.'), {
            recursive: true,
          }).join(),
          operation,
        ).not.toContain(HOLDER)
        if (nothing.length > 0) await succeed(other, 'verify @/data --deep')
      }
      await succeed(state, line, 'verify @/data --deep')
      expect(await recordsIn(state), operation).toEqual(whole)
      expect(readdirSync(state, { recursive: true }).join(), operation).not.toContain(HOLDER)
    }
    expect(unfinishedCount).toBeGreaterThan(0)
  })
})

/** An import that was killed after it had rolled a segment in each partition. */
async function halfImport(name: string): Promise<{ dir: string; line: string }> {
  const [line, ...before] = IMPORTS[name] ?? expect.unreachable()
  const isLate = (operation: string): boolean => /^write \S+t-1\/0+[1-9]\d*\.log$/.test(operation)
  const [, dir] = nth(await killed(await prepared(before), line, isLate), 0)
  return { dir, line }
}

describe.each(['import into a used topic', 'import into a log directory'])(
  'a killed %s',
  (name) => {
    it('is refused by every other reader and writer, which changes nothing', async () => {
      const { dir } = await halfImport(name)
      const [logDir, partition] = [join(dir, 'data'), join(dir, 'data/t-1')]
      const before = dirState(logDir)
      for (const line of [
        'read @/data/t-1',
        'read @/data/t-1/00000000000000000000.log',
        'export @/data --output @/out.csv',
        'verify @/data',
        'info @/data/t-0',
        'copy @/data @/out',
        'copy IN/source/t-1 @/data/t-1',
        'adopt @/data --into @/out',
        'adopt KAFKA/keyed-0 --into @/data',
        'serve @/data --listen 127.0.0.1:0',
        'serve @/data --listen 127.0.0.1:0 --read-only',
        'append @/data/t-1 --value v',
        'append @/data --topic t --value v',
        'import @/data IN/other.csv --topic t',
        'import @/data/t-1 IN/other.csv',
        'recover @/data',
        'reindex @/data/t-1',
        'truncate @/data/t-1 --to-offset 1 --yes',
      ]) {
        const { exitStatus, output } = await run(dir, line)
        expect([exitStatus === 0, output], line).toEqual([
          false,
          expect.stringContaining('--take-back'),
        ])
      }
      expect(() => Log.open(partition)).toThrow('is unfinished')
      expect(() => Log.open(partition, { readOnly: true })).toThrow('is unfinished')
      expect(() => LogManager.open(logDir, { configOf: () => ({}) })).toThrow('is unfinished')
      await expect(openLog(partition)).rejects.toThrow('is unfinished')
      await expect(startBroker({ dir: logDir, port: 0 })).rejects.toThrow('is unfinished')
      expect(dirState(logDir)).toEqual(before)
    })

    it.each([
      ['after its records', () => undefined],
      [
        'in the place of records that it had listed and lost',
        (partition: string) => {
          const { path, position } = nth(storedBatches(partition), -1)
          truncateSync(path, position)
        },
      ],
    ])('keeps what a writer that knows no list has added %s', async (_, harm) => {
      const { dir, line } = await halfImport(name)
      harm(join(dir, 'data/t-1'))
      renameSync(join(dir, 'data', HOLDER), join(dir, 'away'))
      await succeed(dir, `append @/data/t-1 --value foreign --accept-loss ${SMALL}`)
      renameSync(join(dir, 'away'), join(dir, 'data', HOLDER))
      const before = ['t-0', 't-1'].map((each) => dirState(join(dir, 'data', each)))
      for (const each of [line, 'recover @/data --take-back']) {
        const { exitStatus, stderr } = await run(dir, each)
        expect([exitStatus, stderr], each).toEqual([
          2,
          expect.stringMatching(/t-1\s+has\s+changed/),
        ])
      }
      expect(['t-0', 't-1'].map((each) => dirState(join(dir, 'data', each)))).toEqual(before)
    })

    it('can be killed again while it is repeated', { timeout: 600_000 }, async () => {
      const { dir, line } = await halfImport(name)
      let isTakingBack = true
      const states = await killed(dir, line, (operation, n) => {
        if (operation === `removeDirectory /data/${HOLDER}`) isTakingBack = false
        return isTakingBack && isTaken(n, 5)
      })
      const whole = await recordsIn(dir)
      expect(states.length).toBeGreaterThan(2)
      for (const [operation, state] of states) {
        await succeed(state, line, 'verify @/data --deep')
        expect(await recordsIn(state), operation).toEqual(whole)
      }
    })
  },
)

it('the same import does not take back one that still runs', async () => {
  const dir = await prepared([USED])
  const line = 'import @/data IN/rows.csv --topic t --throughput 40'
  const first = run(dir, line)
  await vi.waitUntil(() => readdirSync(dir, { recursive: true }).join().includes('.ndjson'))
  expect((await run(dir, line)).exitStatus).not.toBe(0)
  expect((await first).exitStatus).toBe(0)
  expect(await recordsIn(dir)).toHaveLength(41)
})

describe.each([
  'import into a new topic',
  'import into a log directory',
  'import into a used partition',
  'copy into a used topic',
])('%s', (name) => {
  const [line, ...before] = IMPORTS[name] ?? expect.unreachable()

  it('leaves all or nothing if an operation fails', { timeout: 600_000 }, async () => {
    const start = await prepared(before)
    const [nothing, counted] = [await recordsIn(start), copyOf(start)]
    const operations: string[] = []
    await killed(counted, line, (operation) => operations.push(operation) < 0)
    const whole = await recordsIn(counted)
    for (const [n, operation] of operations.entries()) {
      if (!isTaken(n, 29)) continue
      const dir = copyOf(start)
      let count = 0
      watchDisk(
        dir,
        () => {
          if (count++ === n) throw storageIoError('write to', dir, { code: 'EIO' })
        },
        { withDirs: true },
      )
      const { exitStatus, output } = await run(dir, line)
      const found = await recordsIn(dir)
      if (exitStatus === 0) expect(found, operation).toEqual(whole)
      else {
        expect([nothing, 'unfinished'], `${operation}: ${output}`).toContainEqual(found)
        await succeed(dir, line)
        expect(await recordsIn(dir), operation).toEqual(whole)
      }
    }
  })

  it('is taken back after a signal', async () => {
    const dir = await prepared(before)
    const nothing = await recordsIn(dir)
    watchDisk(dir, (operation) => {
      if (operation.endsWith('.ndjson.tmp')) process.emit('SIGTERM', 'SIGTERM')
    })
    expect((await run(dir, `${line} --throughput 200`)).exitStatus).toBe(143)
    expect(await recordsIn(dir)).toEqual(nothing)
  })
})

it('an import whose list cannot be removed durably is taken back', async () => {
  const dir = await prepared(IN_ROOT)
  const nothing = await recordsIn(dir)
  const sync = diskFileSystem.syncDirectory.bind(diskFileSystem)
  let count = 0
  using spy = vi.spyOn(diskFileSystem, 'syncDirectory')
  spy.mockImplementation((path) => {
    const isLast = existsSync(join(path, 'partitions.ndjson.tmp'))
    if (isLast && count++ === 0) throw storageIoError('sync', path, { code: 'EIO' })
    sync(path)
  })
  expect((await run(dir, 'import @/data IN/export.ndjson')).exitStatus).toBe(1)
  expect(await recordsIn(dir)).toEqual(nothing)
  await succeed(dir, 'verify @/data --deep')
})

it('an adoption replaces what a killed one of release 0.7.0 has staged', async () => {
  const dir = await prepared(IN_ROOT)
  const left = join(dir, 'data', 'keyed-0.8b10c1c30582736a0afd3d9f5adb7f55-stray')
  cpSync(join(FIXTURES, 'broker-4.1.0/keyed-0'), left, { recursive: true })
  await succeed(dir, 'adopt KAFKA/keyed-0 --into @/data')
  expect(existsSync(left)).toBe(false)
})

it('another topic can be read and written beside a killed import', async () => {
  const { dir } = await halfImport('import into a used topic')
  await succeed(
    dir,
    'import @/data IN/other.csv --topic other --partitions 1',
    'export @/data --topic other --output @/out.csv',
    'copy @/data @/out --topic replay --from-topic other --partitions 1',
    'verify @/data --topic other',
  )
  expect((await run(dir, 'read @/data --topic other --count')).output).toBe('40\n')
  for (const topics of ['t', 'other,t', "'.*'"])
    expect((await run(dir, `read @/data --topic ${topics}`)).stderr).toMatch(/is\s+unfinished/)
})

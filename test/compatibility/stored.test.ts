import { Kafka, logLevel } from 'kafkajs'
import { execFileSync } from 'node:child_process'
import { cpSync, readdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { basename, join } from 'node:path'
import { beforeEach, describe, expect, test, vi } from 'vitest'
import {
  BENCH_LEVELS,
  CODECS,
  COMMITTED,
  COMPACTED,
  FIRST_LOG,
  FORMULAS,
  JSON_VALUES,
  KILLED_COPY,
  NOW,
  OWN_CONFIGS,
  RECORDS,
  SCHEMAS,
  USER,
} from '../../scripts/stored-data.ts'
import Adopt from '../../src/commands/adopt.ts'
import Append from '../../src/commands/append.ts'
import Bench from '../../src/commands/bench/index.ts'
import BenchWrite from '../../src/commands/bench/write.ts'
import Copy from '../../src/commands/copy.ts'
import Erase from '../../src/commands/erase.ts'
import Export from '../../src/commands/export.ts'
import Import from '../../src/commands/import.ts'
import Mirror from '../../src/commands/mirror.ts'
import Read from '../../src/commands/read.ts'
import Recover from '../../src/commands/recover.ts'
import Restore from '../../src/commands/restore.ts'
import Verify from '../../src/commands/verify.ts'
import { openLog } from '../../src/index.ts'
import { readLeases, writeLease } from '../../src/kafka/internal-topics/placement/mirror-leases.ts'
import { readMirrorState } from '../../src/kafka/internal-topics/placement/mirror-state.ts'
import { startBroker } from '../../src/server/index.ts'
import { parseUsers } from '../../src/server/security/users.ts'
import { readConfirmedOffsets } from '../../src/storage/checkpoints/confirmed-offsets.ts'
import { diskFileSystem } from '../../src/storage/index.ts'
import { FIXTURES } from '../support/fixtures.ts'
import { dirBytes } from '../support/dirs/repaired.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { addressOf, once } from '../support/mirrored.ts'
import { skipUnlessTaken } from '../support/part.ts'
import { newStateDirectory, newTarget } from '../support/restore.ts'
import { runCommand } from '../support/run-command.ts'
import { avro, servedRegistry } from '../support/server/registry.ts'

const STORED = join(FIXTURES, 'stored')
const ARCHIVES = readdirSync(STORED)
/** These releases could neither erase records nor reset offsets. */
const BEFORE_ERASE = ['77d0761.tar.gz', '605c7d6.tar.gz']
const BEFORE_JOURNAL = [...BEFORE_ERASE, 'b8503c2.tar.gz', '56cfe75.tar.gz']
const BEFORE_REGISTRY = [...BEFORE_JOURNAL, 'ceb0cac.tar.gz']
const BEFORE_OPEN_LOG = [...BEFORE_REGISTRY, '924ce6d.tar.gz']
const BEFORE_CHECKPOINT = [...BEFORE_OPEN_LOG, '0.3.0.tar.gz']
const BEFORE_LEVELS = BEFORE_CHECKPOINT
/** These releases escaped no formulas by default, listed no unfinished copy, and recorded no replicas in a mirror. */
const BEFORE_FORMAT_9 = [...BEFORE_CHECKPOINT, '0.4.0.tar.gz', '0.5.0.tar.gz', '0.6.0.tar.gz']
/** These releases listed no unfinished import or adoption, left no pointer to a backup, and marked no decoded export. */
const BEFORE_FORMAT_10 = [...BEFORE_FORMAT_9, '0.7.0.tar.gz']
const BEFORE_REGISTRY_BACKUP = [...BEFORE_FORMAT_10, '0.8.0.tar.gz']
/** Above the highest process id that Linux gives. */
const DEAD_PID = 2 ** 22 + 1

async function stdoutOf(...parameters: Parameters<typeof runCommand>): Promise<string> {
  const { stdout, stderr, exitStatus } = await runCommand(...parameters)
  expect(exitStatus, stderr).toBe(0)
  return stdout
}

function parsedLines(text: string): Record<string, unknown>[] {
  return text
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as Record<string, unknown>)
}

async function read(dir: string, ...flags: string[]): Promise<Record<string, unknown>[]> {
  return parsedLines(await stdoutOf(Read, [dir, '--format', 'ndjson', ...flags]))
}

/** The locks of a killed writer name its host and pid namespace, and a lock from elsewhere may not be taken over. */
function moveLocksHere(dir: string): void {
  for (const name of readdirSync(dir, { recursive: true, encoding: 'utf8' })) {
    if (!name.endsWith('.lock') || statSync(join(dir, name)).size === 0) continue
    const owner = JSON.parse(readFileSync(join(dir, name), 'utf8')) as object
    const text = JSON.stringify({
      ...owner,
      host: hostname(),
      pid: DEAD_PID,
      pidNamespace: undefined,
    })
    writeFileSync(join(dir, name), `${text}\n`)
  }
}

/** Unpacks the data of a release, and returns a function that gives the paths in it. */
function unpacked(archive: string): (...path: string[]) => string {
  const dir = temporaryDir()
  execFileSync('tar', ['-xzf', join(STORED, archive), '-C', dir])
  moveLocksHere(join(dir, 'killed'))
  return (...path) => join(dir, ...path)
}

test.each(ARCHIVES)('the partitions in %s have their records and transactions', async (archive) => {
  const at = unpacked(archive)
  for (const codec of CODECS) expect(await read(at(`plain/${codec}-0`))).toMatchObject(RECORDS)
  const committed = await read(at('plain/txn-0'), '--isolation', 'read_committed')
  expect(committed.map(({ value }) => value)).toEqual(['a', 'b', 'd'])
  await stdoutOf(Verify, [at('plain'), '--deep', '--fail-on', 'warning'])
})

test('a mirror of 0.6.0, which has no replicas, restores and continues', async () => {
  newStateDirectory()
  const at = unpacked('0.6.0.tar.gz')
  const [logDir, dir] = [at('mirror'), at('stopped')]
  const orders = () =>
    readMirrorState(diskFileSystem, logDir)?.topics.find(({ topic }) => topic === 'orders')
  const restoredCount = async () => {
    const target = await newTarget()
    expect((await target.restore(logDir)).exitStatus).toBe(0)
    return (await target.values('orders')).length
  }
  const before = orders()
  expect([before?.records, before?.replicationFactor]).toEqual(['complete', undefined])
  expect(await restoredCount()).toBe(30)
  const source = await newTarget({ dir })
  await source.broker.seed('orders', [{ value: 'later' }])
  await once(source.broker, logDir)
  expect(orders()).toMatchObject({
    startTimestamp: before?.startTimestamp,
    replicationFactor: 1,
  })
  expect(await restoredCount()).toBe(31)
})

describe.each(ARCHIVES)('what the release in %s stored', (archive) => {
  const hasErase = !BEFORE_ERASE.includes(archive)
  const at = unpacked(archive)
  const backupIn = (dir: string): string =>
    join(dir, readdirSync(dir).find((name) => name.startsWith('kafkats-cut-')) ?? '')

  // A release with the present format has every kind of data, and takes all tests. The earlier ones share them.
  if (BEFORE_FORMAT_10.includes(archive)) beforeEach(() => skipUnlessTaken(4))

  test('exports can be imported', async () => {
    const names = readdirSync(at('exports')).filter((name) => name.startsWith('bytes.'))
    expect(names.length).toBeGreaterThanOrEqual(3)
    for (const name of names) {
      await stdoutOf(Import, [at('imported', `${name}-0`), at('exports', name), ...NOW])
      const records = await read(at('imported', `${name}-0`))
      expect(records.slice(0, RECORDS.length), name).toMatchObject(RECORDS)
    }
  })

  test.each([
    ['one', 'plain/none-0', 40],
    ['all', 'plain', 205],
  ])('the unfinished export %s continues in its layout', async (name, path, count) => {
    const file = at('exports', `${name}.ndjson`)
    await stdoutOf(Export, [at(path), '--output', file, '--resume', '--isolation=read_uncommitted'])
    const lines = parsedLines(readFileSync(file, 'utf8'))
    const places = lines.map(({ topic, partition, offset }) => [topic, partition, offset].join())
    expect([lines.length, new Set(places).size]).toEqual([count, count])
    expect(new Set(lines.map(({ partition }) => typeof partition)).size).toBe(1)
  })

  test.each([
    ['recover', 30],
    ['truncate', 0],
    ...(hasErase ? [['erase', 0] as const] : []),
  ] as const)(
    'the backup of %s is restored, unless records were appended',
    async (command, tornBytes) => {
      const dir = at('repaired', `${command}-0`)
      for (const flags of [[], ['--config', 'segment.ms=1']]) {
        const written = join(temporaryDir(), `${command}-0`)
        cpSync(dir, written, { recursive: true })
        await stdoutOf(Append, [written, ...flags, ...NOW], { stdin: 'new\n' })
        const before = dirBytes(written)
        const refused = await runCommand(Restore, [backupIn(written)])
        expect([refused.exitStatus, dirBytes(written)]).toEqual([1, before])
        expect(refused.stderr).toContain('was written to after')
      }
      await stdoutOf(Restore, [backupIn(dir)])
      const whole = readFileSync(at('plain/none-0', FIRST_LOG))
      expect(readFileSync(join(dir, FIRST_LOG))).toEqual(
        whole.subarray(0, whole.length - tornBytes),
      )
    },
  )

  test.skipIf(BEFORE_JOURNAL.includes(archive))('an interrupted restore continues', async () => {
    newStateDirectory(at('state'))
    const target = await newTarget({ dir: at('restoring') })
    // The journal has the topic's own retention, which is turned on again as long as the records are young enough.
    const now = vi.spyOn(Date, 'now').mockReturnValue(Number(RECORDS[0]?.timestamp))
    await target.restore(at('plain/none-0')).finally(() => now.mockRestore())
    expect(await target.configs('none')).toEqual(OWN_CONFIGS)
    expect(await target.records('none')).toMatchObject(RECORDS)
  })

  test.skipIf(BEFORE_JOURNAL.includes(archive))('a mirror waits for its restore', async () => {
    newStateDirectory(at('state'))
    const logDir = at('held')
    // A hold that is as old as the archive has lapsed.
    for (const hold of readLeases(logDir).leases)
      writeLease({ ...hold, owner: { ...hold.owner, pid: DEAD_PID } })
    const target = await newTarget({ dir: at('purged') })
    await expect(once(target.broker, logDir)).rejects.toThrow('until the restore has finished')
    await target.restore(logDir)
    await once(target.broker, logDir)
    expect(await read(logDir, '--topic', 't')).toMatchObject([
      { offset: 2, value: 'a' },
      { offset: 3, value: 'b' },
    ])
  })

  describe.skipIf(BEFORE_FORMAT_9.includes(archive))('format 9', () => {
    test('an import takes the escapes of formulas away', async () => {
      const file = at('exports/formulas.csv')
      expect(readFileSync(file, 'utf8')).toContain('escaped')
      await stdoutOf(Import, [at('imported/formulas-0'), file, ...NOW])
      expect((await read(at('imported/formulas-0'))).map(({ value }) => value)).toEqual(FORMULAS)
    })

    test('a killed copy is refused until the same command has replaced it', async () => {
      const refused = await runCommand(Read, [at('half-copied')])
      expect([refused.exitStatus, refused.stdout]).toEqual([1, ''])
      expect(refused.stderr).toContain('unfinished')
      const args = KILLED_COPY.split(' ').map((word, i) => (i < 2 ? at(word) : word))
      await stdoutOf(Copy, args)
      const times = (await read(at('half-copied'))).map(({ timestamp }) => timestamp)
      expect(times.toSorted()).toEqual(RECORDS.map(({ timestamp }) => timestamp))
    })

    test('a mirror knows the number of replicas', () => {
      expect(readMirrorState(diskFileSystem, at('mirror'))?.topics).toContainEqual(
        expect.objectContaining({ topic: 'orders', replicationFactor: 1 }),
      )
    })
  })

  describe.skipIf(BEFORE_FORMAT_10.includes(archive))('format 10', () => {
    async function expectUnfinished(dir: string): Promise<void> {
      moveLocksHere(dir)
      const refused = await runCommand(Read, [dir])
      expect([refused.exitStatus, refused.stdout]).toEqual([1, ''])
      expect(refused.stderr).toContain('unfinished')
    }

    test('a killed import is refused until it is taken back', async () => {
      const dir = at('half-imported')
      await expectUnfinished(dir)
      await stdoutOf(Recover, [dir, '--take-back'])
      expect(await read(dir)).toMatchObject(RECORDS)
    })

    test('a killed adoption is refused until it has run again', async () => {
      const dir = at('half-adopted')
      await expectUnfinished(dir)
      await stdoutOf(Adopt, [at('torn/t-0'), '--into', dir])
      expect(await read(dir)).toMatchObject(RECORDS)
    })

    test.each(['json.ndjson', 'json.parquet'])('%s keeps a null and a tombstone', async (name) => {
      const dir = at('imported', `${name}-0`)
      const columns = name.endsWith('.ndjson') ? ['--value-column=value'] : []
      await stdoutOf(Import, [dir, at('exports', name), ...columns, ...NOW])
      expect((await read(dir)).map(({ value }) => value)).toEqual(JSON_VALUES)
    })

    test.each(['avro.csv', 'avro.ndjson', 'avro.parquet'])('%s needs its schema', async (name) => {
      const dir = at('imported', `${name}-0`)
      const args = [dir, at('exports', name), ...NOW]
      expect((await runCommand(Import, args)).exitStatus).toBe(1)
      const schema = ['--value-schema', at('registry/_schemas-0'), '--value-subject', 'avro']
      await stdoutOf(Import, [...args, ...schema])
      expect(await read(dir, '--encoding=hex')).toMatchObject([{ value: '00000000010e' }])
    })

    test('a pointer leads erase to a backup elsewhere', async () => {
      const dir = at('repaired/pointer-0')
      const pointer = join(dir, readdirSync(dir).find((name) => name.includes('-backup-')) ?? '')
      const moved = readFileSync(pointer, 'utf8').replace(/^.*\/elsewhere/, () => at('elsewhere'))
      writeFileSync(pointer, moved)
      const { exitStatus, output } = await runCommand(Erase, [
        dir,
        '--key=key-1',
        '--no-backup',
        '--yes',
      ])
      expect(exitStatus).toBe(1)
      expect(output).toContain(basename(moved.trim()))
    })

    test('a mirror keeps a gap that it has not reported, and the keys that it has to compare', async () => {
      const { broker } = await newTarget({ dir: at('ahead') })
      const stateOf = (name: string) =>
        readMirrorState(diskFileSystem, at(name))?.topics.find(({ topic }) => topic === 'keys')
      const run = async (name: string, topic: string) => {
        moveLocksHere(at(name))
        const flags = ['--topic', topic, '--once', '--keep=forever', '-b', addressOf(broker)]
        return (await runCommand(Mirror, [at(name), ...flags])).exitStatus
      }
      expect([await run('unreported', 'gap'), await run('unreported', 'gap')]).toEqual([3, 0])
      expect(stateOf('unchecked')).toMatchObject({ uncheckedPartitions: [0] })
      const checked = { mayLackTombstones: false, wasCompacted: true }
      expect(stateOf('checked')).toMatchObject(checked)
      expect(await run('unchecked', 'keys')).toBe(0)
      expect(stateOf('unchecked')).toMatchObject(checked)
    })
  })

  test.skipIf(BEFORE_REGISTRY.includes(archive))('schemas keep their texts and ids', async () => {
    const { ask } = await servedRegistry({ dir: at('registry') })
    const text = readFileSync(at('schemas.json'), 'utf8')
    const served = JSON.parse(text) as Record<string, { id: number }>
    expect(await ask('GET /subjects')).toEqual(Object.keys(SCHEMAS).sort())
    for (const [subject, schema] of Object.entries(SCHEMAS)) {
      const stored = served[subject] ?? expect.unreachable()
      expect(await ask(`POST /subjects/${subject}/versions`, schema)).toMatchObject({
        id: stored.id,
      })
      expect(await ask(`GET /subjects/${subject}/versions/latest`)).toMatchObject(stored)
    }
    expect(await ask('GET /config/avro')).toMatchObject({ compatibilityLevel: 'FULL' })
    expect(await ask('GET /schemas/ids/5')).toMatchObject({ schema: '"long"' })
    expect(await ask('POST /subjects/new/versions', avro('New'))).toMatchObject({ id: 6 })
  })

  test.skipIf(BEFORE_REGISTRY_BACKUP.includes(archive))(
    "a registry's backup continues",
    async () => {
      newStateDirectory()
      const dir = at('registry-backup')
      const [source, target] = [
        await servedRegistry({ dir: at('registry') }),
        await servedRegistry(),
      ]
      const flagOf = ({ broker }: typeof source) => `--schema-registry=${broker.schemaRegistryUrl}`
      expect(await read(dir, '--topic=t', '--value-decoder=schema')).toMatchObject([
        { value: { id: 7 } },
      ])
      const count = (await read(dir, '--topic=_schemas')).length
      await source.ask('POST /subjects/new/versions', avro('New'))
      const { flags } = await newTarget({ dir: at('managed') })
      await stdoutOf(Mirror, [dir, ...flags, '--once', flagOf(source)])
      expect(await read(dir, '--topic=_schemas')).toHaveLength(count + 1)
      expect((await (await newTarget()).restore(dir, flagOf(target))).exitStatus).toBe(0)
      for (const request of ['GET /schemas?deleted=true', 'GET /config/avro'])
        expect(await target.ask(request)).toEqual(await source.ask(request))
    },
  )

  test.skipIf(BEFORE_OPEN_LOG.includes(archive))('a log of openLog continues', async () => {
    const dir = at('library/events-0')
    const log = await openLog(dir)
    await log.append({ value: 'f' })
    const found: string[] = []
    for await (const { offset, value } of log.read()) found.push(`${offset}${String(value)}`)
    await log.close()
    expect(found).toEqual(['0a', '1b', '2c', '3e', '4f'])
    await stdoutOf(Verify, [dir, '--deep', '--fail-on', 'warning'])
  })

  describe.skipIf(BEFORE_CHECKPOINT.includes(archive))('kafkats-checkpoint', () => {
    test('explains the gaps of a compacted log', async () => {
      const dir = at('library/state')
      expect(readConfirmedOffsets(diskFileSystem, dir)).toMatchObject({
        cleanerOffset: 5n,
        compactedBelow: 5n,
      })
      expect((await read(dir)).map(({ offset }) => offset)).toEqual([0, 3, 4, 5])
      const log = await openLog(dir, { config: COMPACTED })
      expect(await log.append({ key: 'e', value: 'v' })).toMatchObject({ firstOffset: 6n })
      await log.close()
      await stdoutOf(Verify, [dir, '--deep', '--fail-on', 'warning'])
    })

    test('keeps the log start and the recovery point of a log that was not closed', async () => {
      const dir = at('library/outbox')
      moveLocksHere(dir)
      expect(readConfirmedOffsets(diskFileSystem, dir).stored?.recoveryPoint).toMatchObject({
        batch: { lastOffset: 20n },
        indexes: { offsetEntries: 16 },
      })
      expect(await read(dir, '-n', '1')).toMatchObject([{ offset: 2, value: 'c' }])
      const log = await openLog(dir)
      await log.append({ value: 'e' })
      expect([log.logStartOffset, log.logEndOffset]).toEqual([2n, 25n])
      await log.close()
      await stdoutOf(Verify, [dir, '--deep', '--fail-on', 'warning'])
    })
  })

  test('results of bench can be compared', async () => {
    const file = at('bench.json')
    expect(await stdoutOf(Bench, ['--compare', file, file])).toContain('MiB/s')
    const today = at('bench-today.json')
    writeFileSync(today, await stdoutOf(BenchWrite, ['--size=256KiB', '--rounds=1', '--json']))
    const pairs: unknown = JSON.parse(await stdoutOf(Bench, ['--compare', file, today, '--json']))
    expect(pairs).toMatchObject([{ differences: [] }])
  })

  test.skipIf(BEFORE_LEVELS.includes(archive))('results of bench keep their levels', async () => {
    const today = at('bench-levels-today.json')
    writeFileSync(today, await stdoutOf(BenchWrite, BENCH_LEVELS.split(' ')))
    const pairs = await stdoutOf(Bench, ['--compare', at('bench-levels.json'), today, '--json'])
    expect(JSON.parse(pairs)).toMatchObject([{ differences: [] }, { differences: [] }])
  })

  test('log directories are intact, and served to the stored user', async () => {
    const dirs = readdirSync(at()).filter((name) =>
      /^(stopped|killed|mirror|rich|reset)$/.test(name),
    )
    expect(dirs).toEqual(expect.arrayContaining(['killed', 'stopped']))
    expect(dirs.includes('reset')).toBe(hasErase)
    for (const name of dirs) {
      await stdoutOf(Verify, [at(name), '--deep'])
      const broker = await startBroker({
        dir: at(name),
        readOnly: name === 'mirror',
        sasl: { users: parseUsers(readFileSync(at('users'), 'utf8'), 'users') },
        brokerConfig: { 'offsets.retention.minutes': '2147483647' },
      })
      const brokers = [`127.0.0.1:${broker.address.port}`]
      const timeouts = { connectionTimeout: 60_000, authenticationTimeout: 60_000 }
      const admin = new Kafka({
        brokers,
        sasl: USER,
        logLevel: logLevel.NOTHING,
        ...timeouts,
      }).admin()
      try {
        await admin.connect()
        const offsetsOf = async (groupId: string): Promise<unknown> =>
          (await admin.fetchOffsets({ groupId }))[0]?.partitions.toSorted(
            (a, b) => a.partition - b.partition,
          )
        if (name === 'reset')
          expect(await offsetsOf('in-txn')).toMatchObject(Array(3).fill({ offset: '2' }))
        if (name === 'rich') {
          // It has transactions, and a group of the consumer protocol.
          expect(await offsetsOf('in-txn')).toMatchObject([{ offset: '3' }])
          expect(await offsetsOf('kip848')).toMatchObject([{ offset: '1' }])
        } else {
          expect(await offsetsOf('billing'), name).toMatchObject(COMMITTED)
          const ends = (await admin.fetchTopicOffsets('orders')).map(({ high }) => high)
          expect(ends, name).toEqual(['10', '10', '10'])
        }
      } finally {
        await admin.disconnect()
        await broker.close()
      }
    }
  })
})

test.each(['ndjson', 'csv'])(
  'an unfinished %s export of the first release keeps its order of partitions',
  async (format) => {
    const dir = temporaryDir()
    const names = ['a-0', 'a-10', 'a-2']
    for (const name of names) await stdoutOf(Append, [join(dir, 'data', name)], { stdin: 'x\ny\n' })
    const file = join(dir, `all.${format}`)
    await stdoutOf(Export, [join(dir, 'data'), '--output', file])
    const lines = readFileSync(file, 'utf8')
      .replace('topic,partition', 'partition')
      .replaceAll(/^a,(\d+)/gm, 'a-$1')
      .replaceAll(/"topic":"a","partition":(\d+)/g, '"partition":"a-$1"')
      .split(/(?<=\n)/)
    const header = format === 'csv' ? lines.splice(0, 1) : []
    const whole = [...header, ...lines.toSorted()].join('')
    writeFileSync(file, whole.slice(0, whole.lastIndexOf('a-10') + 6))
    renameSync(file, `${file}.partial`)
    await stdoutOf(Export, [join(dir, 'data'), '--output', file, '--resume'])
    expect(readFileSync(file, 'utf8')).toBe(whole)
  },
)

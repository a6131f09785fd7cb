import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { basename, join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { PartitionLockedError } from '../../../src/base/errors.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { Log } from '../../../src/storage/index.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import { storageIoError } from '../../../src/storage/files/io-errors.ts'
import type { FileSystem } from '../../../src/storage/files/file-system.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { LogManager, type LogManagerOptions } from '../../../src/storage/log-dir/log-manager.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { IS_LINUX } from '../../linux-tests.ts'

const NOW = BigInt(Date.now())
const TOPIC_ID = 'AAECAwQFBgcICQoLDA0ODw'

function open(logDir: string, options: Partial<LogManagerOptions> = {}): LogManager {
  return LogManager.open(logDir, { configOf: () => ({}), ...options })
}

function append(log: Log, ...values: string[]): void {
  const builder = new BatchBuilder({})
  for (const value of values) {
    builder.append(NOW, { key: Buffer.from('key'), value: Buffer.from(value) })
  }
  log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
}

function logOf(manager: LogManager, name: string): Log {
  const managed = manager.logs.get(name)
  if (managed === undefined) throw new Error(`no ${name}`)
  return managed.log
}

function valuesOf(log: Log): string[] {
  const values: string[] = []
  for (const batch of log.batches()) {
    for (const { value } of batch.records()) values.push(value?.toString() ?? '')
  }
  return values
}

/** How many descriptors of this process are those of files in the directory; 0 on systems that do not list them. */
function openFilesIn(logDir: string): number {
  if (!IS_LINUX) return 0
  return readdirSync('/proc/self/fd').filter((fd) => {
    try {
      return readlinkSync(`/proc/self/fd/${fd}`).startsWith(logDir)
    } catch {
      return false // the one that listed them
    }
  }).length
}

function filesOf(logDir: string): string[] {
  return readdirSync(logDir, { recursive: true, encoding: 'utf8' })
    .sort()
    .map((name) => {
      const stat = statSync(join(logDir, name))
      return stat.isFile()
        ? `${name} ${stat.size} ${stat.mtimeMs} ${readFileSync(join(logDir, name)).toString('hex').slice(0, 200)}`
        : name
    })
}

it('makes partitions, closes them cleanly and finds them again', () => {
  const logDir = join(temporaryDir(), 'data')
  const manager = open(logDir)
  const { log, topicId } = manager.create({ topic: 'orders', partition: 0 }, TOPIC_ID)
  expect(topicId).toBe(TOPIC_ID)
  append(log, 'a', 'b')
  manager.close()
  expect(readdirSync(logDir).sort()).toEqual([
    '.kafka_cleanshutdown',
    'log-start-offset-checkpoint',
    'orders-0',
    'recovery-point-offset-checkpoint',
    'replication-offset-checkpoint',
  ])
  expect(readFileSync(join(logDir, 'recovery-point-offset-checkpoint'), 'utf8')).toBe(
    '0\n1\norders 0 2\n',
  )
  expect(readFileSync(join(logDir, 'replication-offset-checkpoint'), 'utf8')).toBe(
    '0\n1\norders 0 2\n',
  )
  const again = open(logDir)
  expect(again.wasClosedCleanly).toBe(true)
  expect(existsSync(join(logDir, '.kafka_cleanshutdown'))).toBe(false)
  expect(again.logs.get('orders-0')).toMatchObject({
    topic: 'orders',
    partition: 0,
    topicId: TOPIC_ID,
  })
  expect(valuesOf(logOf(again, 'orders-0'))).toEqual(['a', 'b'])
  again.close()
})

it('recovers what was not closed, and reports it', () => {
  const logDir = temporaryDir()
  const manager = open(logDir)
  append(manager.create({ topic: 'orders', partition: 0 }, TOPIC_ID).log, 'a')
  manager.abandon()
  const path = join(logDir, 'orders-0', '00000000000000000000.log')
  writeFileSync(path, Buffer.concat([readFileSync(path), Buffer.from('torn')]))
  const again = open(logDir)
  expect(again.wasClosedCleanly).toBe(false)
  expect(valuesOf(logOf(again, 'orders-0'))).toEqual(['a'])
  append(logOf(again, 'orders-0'), 'b')
  expect(valuesOf(logOf(again, 'orders-0'))).toEqual(['a', 'b'])
  again.close()
})

it('serves more partitions than it may have files open, after a crash too', () => {
  const logDir = temporaryDir()
  const manager = open(logDir, { maxOpenFiles: 5 })
  const names = Array.from({ length: 6 }, (_, partition) => {
    append(manager.create({ topic: 'orders', partition }, TOPIC_ID).log, 'a')
    return `orders-${partition}`
  })
  for (const name of names) append(logOf(manager, name), 'b')
  expect(openFilesIn(logDir)).toBeLessThanOrEqual(6)
  manager.abandon()
  const again = open(logDir, { maxOpenFiles: 5 })
  for (const name of names) append(logOf(again, name), 'c')
  for (const name of names) expect(valuesOf(logOf(again, name))).toEqual(['a', 'b', 'c'])
  again.close()
  expect(existsSync(join(logDir, '.kafka_cleanshutdown'))).toBe(true)
})

it('holds the log directory against another writer', () => {
  const logDir = temporaryDir()
  const manager = open(logDir)
  expect(() => open(logDir)).toThrow(PartitionLockedError)
  manager.close()
  open(logDir).close()
})

it('a log that cannot be opened is offline, and keeps the marker of a clean stop away', () => {
  const logDir = temporaryDir()
  const manager = open(logDir)
  manager.create({ topic: 'orders', partition: 0 }, TOPIC_ID)
  manager.create({ topic: 'orders', partition: 1 }, TOPIC_ID)
  manager.close()
  writeFileSync(join(logDir, 'orders-1', 'partition.metadata'), 'nonsense')
  const again = open(logDir)
  expect([...again.logs.keys()]).toEqual(['orders-0'])
  expect(again.offline.get('orders-1')).toMatchObject({ topic: 'orders', partition: 1 })
  again.close()
  expect(existsSync(join(logDir, '.kafka_cleanshutdown'))).toBe(false)
})

it('deletes by a rename, and the files when their time has come, after a crash too', () => {
  const logDir = temporaryDir()
  let now = NOW
  const options = { now: () => now, configOf: () => ({ 'file.delete.delay.ms': '60000' }) }
  const manager = open(logDir, options)
  const long = 'x'.repeat(249)
  append(manager.create({ topic: long, partition: 0 }, TOPIC_ID).log, 'a')
  manager.create({ topic: 'orders', partition: 0 }, TOPIC_ID)
  manager.delete([{ topic: long, partition: 0 }])
  manager.delete([{ topic: 'orders', partition: 0 }])
  manager.delete([{ topic: 'nowhere', partition: 0 }])
  const aside = (): string[] => readdirSync(logDir).filter((name) => name.endsWith('-delete'))
  expect(aside().map((name) => name.replace(/[0-9a-f]{32}/, '*').length)).toEqual([17, 224])
  expect(aside()[0]).toMatch(/^orders-0\.[0-9a-f]{32}-delete$/)
  // A new topic of that name starts from nothing.
  expect(manager.create({ topic: 'orders', partition: 0 }, TOPIC_ID).log.logEndOffset).toBe(0n)
  runToCompletion(manager.removeDeletedInSteps())
  expect(aside()).toHaveLength(2)
  now += 60_000n
  const steps = manager.removeDeletedInSteps()
  steps.next()
  steps.next()
  expect(aside()).toHaveLength(2)
  // On a full disk another removal passes it.
  runToCompletion(manager.removeAllDeletedInSteps())
  runToCompletion(steps)
  expect(aside()).toEqual([])
  manager.delete([{ topic: 'orders', partition: 0 }])
  manager.abandon()
  const again = open(logDir, options)
  expect(again.logs.size).toBe(0)
  runToCompletion(again.removeDeletedInSteps())
  expect(aside()).toEqual([])
  again.close()
})

it('flushes after flush.ms, and counts from the first change', () => {
  const logDir = temporaryDir()
  let now = NOW
  const manager = open(logDir, { now: () => now, configOf: () => ({ 'flush.ms': '1000' }) })
  const { log } = manager.create({ topic: 'orders', partition: 0 }, TOPIC_ID)
  runToCompletion(manager.flushDirtyInSteps())
  append(log, 'a')
  runToCompletion(manager.flushDirtyInSteps())
  expect(log.recoveryPoint).toBe(0n)
  now += 1000n
  runToCompletion(manager.flushDirtyInSteps())
  expect(log.recoveryPoint).toBe(1n)
  manager.close()
})

it('deletes old segments and compacts by the settings of each topic', async () => {
  const logDir = temporaryDir()
  let now = NOW
  const manager = open(logDir, {
    now: () => now,
    dedupeBufferBytes: 1_048_576,
    configOf: (topic) =>
      topic === 'state'
        ? { 'cleanup.policy': 'compact', 'segment.bytes': '200', 'min.cleanable.dirty.ratio': '0' }
        : { 'retention.ms': '1000', 'segment.bytes': '200' },
  })
  const state = manager.create({ topic: 'state', partition: 0 }, TOPIC_ID).log
  const orders = manager.create({ topic: 'orders', partition: 0 }, TOPIC_ID).log
  for (let i = 0; i < 20; i++) {
    append(state, `value ${i}`)
    append(orders, `value ${i}`)
  }
  expect(runToCompletion(manager.deleteOldSegmentsInSteps())).toBe(0)
  const last = valuesOf(state).length
  expect(runToCompletion(manager.cleanDirtyInSteps())).toEqual(['state-0'])
  expect(valuesOf(state).length).toBeLessThan(last)
  expect(valuesOf(state).at(-1)).toBe('value 19')
  expect(runToCompletion(manager.cleanDirtyInSteps())).toEqual([])
  expect(readFileSync(join(logDir, 'cleaner-offset-checkpoint'), 'utf8')).toMatch(
    /^0\n1\nstate 0 \d+\n$/,
  )
  now += 100_000n
  expect(runToCompletion(manager.deleteOldSegmentsInSteps())).toBeGreaterThan(5)
  await manager.checkpointAsync()
  expect(orders.logStartOffset).toBeGreaterThan(5n)
  manager.close()
})

it('compacts all logs that need it, also while others are deleted', () => {
  const config = {
    'cleanup.policy': 'compact',
    'segment.bytes': '200',
    'min.cleanable.dirty.ratio': '0',
  }
  const manager = open(temporaryDir(), { configOf: () => config })
  const fill = (partition: number): void => {
    const { log } = manager.create({ topic: 'state', partition }, TOPIC_ID)
    for (let i = 0; i < 20; i++) append(log, `value ${i}`)
  }
  for (const partition of [0, 1, 2]) fill(partition)
  const steps = manager.cleanDirtyInSteps()
  expect(steps.next().done).toBe(false)
  manager.delete([{ topic: 'state', partition: 2 }])
  expect(runToCompletion(steps)).toEqual(['state-0', 'state-1'])
  fill(2)
  expect(runToCompletion(manager.cleanDirtyInSteps())).toEqual(['state-2'])
  manager.close()
})

it('opens the time indexes of few segments in a step of compaction', () => {
  const logDir = temporaryDir()
  const config = { 'cleanup.policy': 'compact', 'min.compaction.lag.ms': '1' }
  const before = open(logDir)
  const { log } = before.create({ topic: 'state', partition: 0 }, TOPIC_ID)
  for (let i = 0; i < 120; i++) {
    append(log, `value ${i}`)
    log.roll()
  }
  before.close()
  let opened = 0
  const fs: FileSystem = {
    ...diskFileSystem,
    open: (path, mode) => {
      if (path.endsWith('.timeindex')) opened++
      return diskFileSystem.open(path, mode)
    },
  }
  const manager = open(logDir, { fs, configOf: () => config, now: () => NOW + 10n })
  const steps = manager.cleanDirtyInSteps()
  const counts: number[] = []
  for (let isDone = false; !isDone; counts.push(opened)) {
    opened = 0
    isDone = steps.next().done === true
  }
  expect(valuesOf(logOf(manager, 'state-0'))).toEqual(['value 119'])
  expect(Math.max(...counts)).toBe(50)
  manager.close()
})

it('does not compact a log whose transaction index ends in very many zeros', () => {
  const logDir = temporaryDir()
  const before = open(logDir)
  const { log } = before.create({ topic: 'state', partition: 0 }, TOPIC_ID)
  append(log, 'a', 'b')
  log.roll()
  before.close()
  writeFileSync(join(log.dir, `${'0'.repeat(20)}.txnindex`), Buffer.alloc(400_000))
  const manager = open(logDir, { configOf: () => ({ 'cleanup.policy': 'compact' }) })
  expect(() => runToCompletion(manager.cleanDirtyInSteps())).toThrow('do not rise')
  expect(valuesOf(logOf(manager, 'state-0'))).toEqual(['a', 'b'])
  manager.close()
})

it('takes a MiB for the keys of a small log, whatever is allowed, and frees it', () => {
  const config = { 'segment.bytes': '200', 'cleanup.policy': 'compact' }
  const manager = open(temporaryDir(), { configOf: () => config, dedupeBufferBytes: 2 ** 40 })
  const { log } = manager.create({ topic: 'orders', partition: 0 }, TOPIC_ID)
  for (let i = 0; i < 20; i++) append(log, `value ${i}`)
  const alloc = vi.spyOn(Buffer, 'alloc')
  onTestFinished(() => alloc.mockRestore())
  expect(runToCompletion(manager.cleanDirtyInSteps())).toEqual(['orders-0'])
  const sizes = alloc.mock.calls.map(([size]) => size)
  expect(Math.max(...sizes)).toBeLessThanOrEqual(2 ** 20)
  expect(alloc.mock.results[sizes.indexOf(Math.max(...sizes))]?.value).toHaveLength(0)
  manager.close()
})

it('does not compact a log whose policy has changed while it waited for its turn', () => {
  const config = { 'segment.bytes': '200', 'min.cleanable.dirty.ratio': '0' }
  const configOf = (): Record<string, string> => ({ ...config, 'cleanup.policy': 'compact' })
  const manager = open(temporaryDir(), { configOf })
  for (const topic of ['first', 'second']) {
    const { log } = manager.create({ topic, partition: 0 }, TOPIC_ID)
    for (let i = 0; i < 20; i++) append(log, `value ${i}`)
  }
  const steps = manager.cleanDirtyInSteps()
  for (let i = 0; i < 5; i++) steps.next()
  manager.updateConfig('second', { ...config, 'cleanup.policy': 'delete' })
  const second = logOf(manager, 'second-0')
  for (let i = 0; i < 20; i++) append(second, `later ${i}`)
  const cleaned = runToCompletion(steps)
  expect([valuesOf(second).length, cleaned]).toEqual([40, ['first-0']])
  manager.close()
})

describe('a log directory of a broker', () => {
  const broker = join(FIXTURES, 'broker-4.1.0')

  it('is opened read-only without a change', () => {
    const logDir = join(temporaryDir(), 'copy')
    cpSync(broker, logDir, { recursive: true })
    mkdirSync(join(logDir, 'to-go-0.0123456789abcdef0123456789abcdef-delete'))
    const before = filesOf(logDir)
    const manager = open(logDir, { readOnly: true })
    expect(manager.logs.size).toBeGreaterThan(5)
    expect(manager.offline.size).toBe(0)
    expect(manager.logs.has('__cluster_metadata-0')).toBe(false)
    expect(valuesOf(logOf(manager, 'orders-none-0')).length).toBeGreaterThan(0)
    manager.close()
    expect(filesOf(logDir)).toEqual(before)
  })

  it('is opened to be written, and closed as a broker closes it', () => {
    const logDir = join(temporaryDir(), 'copy')
    cpSync(broker, logDir, { recursive: true })
    const manager = open(logDir)
    const { log } = manager.logs.get('orders-none-0') ?? expect.fail('no orders-none-0')
    const end = log.logEndOffset
    append(log, 'more')
    manager.close()
    expect(existsSync(join(logDir, '.kafka_cleanshutdown'))).toBe(true)
    const again = open(logDir)
    expect(logOf(again, 'orders-none-0').logEndOffset).toBe(end + 1n)
    again.close()
  })
})

describe('settings that are altered while logs are open', () => {
  it('take effect at once, in the topic that was named alone', () => {
    const manager = open(join(temporaryDir(), 'data'))
    for (const topic of ['orders', 'orders-2']) {
      for (const partition of [0, 1]) manager.create({ topic, partition }, TOPIC_ID)
    }
    const [first, second, other] = ['orders-0', 'orders-1', 'orders-2-0'].map((name) =>
      logOf(manager, name),
    )
    if (first === undefined || second === undefined || other === undefined) throw new Error('no')
    for (const log of [first, other]) append(log, 'a')
    manager.updateConfig('orders', { 'segment.bytes': '100', 'max.message.bytes': '120' })
    for (const log of [first, second]) expect(log.config.segmentBytes).toBe(100)
    expect(other.config.segmentBytes).toBe(1_073_741_824)
    for (const log of [first, other]) append(log, 'b')
    expect(first.segments.map(({ baseOffset }) => baseOffset)).toEqual([0n, 1n])
    expect(other.segments).toHaveLength(1)
    expect(() => append(first, 'x'.repeat(200))).toThrow('max.message.bytes')
    append(other, 'x'.repeat(200))
    manager.updateConfig('orders', { 'retention.bytes': '0' })
    expect(runToCompletion(manager.deleteOldSegmentsInSteps())).toBe(2)
    manager.close()
  })

  it('change without a look at other topics, or at deleted logs', () => {
    const manager = open(join(temporaryDir(), 'data'))
    const kept = manager.create({ topic: 'orders', partition: 0 }, TOPIC_ID)
    const deleted = manager.create({ topic: 'orders', partition: 1 }, TOPIC_ID)
    const other = manager.create({ topic: 'other', partition: 0 }, TOPIC_ID)
    manager.delete([deleted])
    const get = vi.fn(() => 'other')
    Object.defineProperty(other, 'topic', { get })
    manager.updateConfig('orders', { 'retention.bytes': '5' })
    expect(get).not.toHaveBeenCalled()
    expect([kept, deleted].map(({ log }) => log.config.retentionBytes)).toEqual([5n, -1n])
    manager.close()
  })

  it('stay unchanged if the new ones are invalid', () => {
    const manager = open(join(temporaryDir(), 'data'))
    const { log } = manager.create({ topic: 'orders', partition: 0 }, TOPIC_ID)
    expect(() => manager.updateConfig('orders', { 'segment.bytes': 'x' })).toThrow('segment.bytes')
    expect(log.config.segmentBytes).toBe(1_073_741_824)
    manager.close()
  })
})

it('a new log has nothing from one of its name that was deleted', () => {
  const logDir = temporaryDir()
  const first = open(logDir)
  const { log } = first.create({ topic: 'a', partition: 0 }, TOPIC_ID)
  append(log, '0', '1', '2')
  log.incrementLogStartOffset(2n)
  first.close()
  const second = open(logDir)
  expect(logOf(second, 'a-0').logStartOffset).toBe(2n)
  second.delete([{ topic: 'a', partition: 0 }])
  const again = second.create({ topic: 'a', partition: 0 }, 'EAECAwQFBgcICQoLDA0ODw').log
  expect([again.logStartOffset, again.logEndOffset]).toEqual([0n, 0n])
  append(again, 'new')
  second.abandon()
  const third = open(logDir)
  expect(valuesOf(logOf(third, 'a-0'))).toEqual(['new'])
  expect(logOf(third, 'a-0').logStartOffset).toBe(0n)
  third.close()
})

it('a close with a flush leaves what a flush and a close leave, and syncs each file once', () => {
  const left = (close: (log: Log) => void): unknown[] => {
    const dir = join(temporaryDir(), 'payments-0')
    cpSync(join(FIXTURES, 'broker-4.1.0/payments-0'), dir, { recursive: true })
    const synced: string[] = []
    const fs: FileSystem = {
      ...diskFileSystem,
      open: (path, mode) => {
        const file = diskFileSystem.open(path, mode)
        const sync = file.sync.bind(file)
        file.sync = () => {
          synced.push(basename(path))
          sync()
        }
        return file
      },
    }
    const log = Log.open(dir, { fs, now: () => NOW })
    append(log, 'a', 'b')
    synced.length = 0
    close(log)
    const bytes = readdirSync(dir).map((name) => [name, readFileSync(join(dir, name), 'hex')])
    return [bytes, log.recoveryPoint, synced.sort()]
  }
  const [bytes, recoveryPoint, synced] = left((log) => log.close({ flush: true }))
  const twice = left((log) => {
    log.flush()
    log.close()
  })
  expect([bytes, recoveryPoint]).toEqual(twice.slice(0, 2))
  expect(synced).toEqual([...new Set(twice[2] as string[])])
})

describe('a log that fails', () => {
  /** Refuses what changes files in one directory. */
  function failing(): { fs: FileSystem; broken: { folder: string | undefined } } {
    const broken: { folder: string | undefined } = { folder: undefined }
    const refuse = (path: string): void => {
      if (broken.folder === undefined || !path.includes(broken.folder)) return
      const cause = Object.assign(new Error('no space'), { code: 'ENOSPC' })
      throw storageIoError('write to', path, cause)
    }
    const fs: FileSystem = {
      ...diskFileSystem,
      open: (path, mode) => {
        if (mode !== 'read') refuse(path)
        const file = diskFileSystem.open(path, mode)
        const sync = file.sync.bind(file)
        file.sync = () => {
          refuse(path)
          sync()
        }
        return file
      },
      rename: (from, to) => {
        refuse(from)
        diskFileSystem.rename(from, to)
      },
    }
    return { fs, broken }
  }

  it('keeps the others from nothing: flushes, retention, compaction', () => {
    const { fs, broken } = failing()
    const logDir = temporaryDir()
    let now = NOW
    const manager = open(logDir, {
      fs,
      now: () => now,
      configOf: () => ({
        'cleanup.policy': 'compact,delete',
        'min.cleanable.dirty.ratio': '0.01',
        'retention.bytes': '-1',
        'retention.ms': '1000',
        'flush.ms': '10',
        'segment.bytes': '1048576',
      }),
    })
    const bad = manager.create({ topic: 'bad', partition: 0 }, TOPIC_ID).log
    const good = manager.create({ topic: 'good', partition: 0 }, TOPIC_ID).log
    for (const log of [bad, good]) append(log, 'a', 'b')
    broken.folder = 'bad-0'
    runToCompletion(manager.flushDirtyInSteps())
    now += 100n
    expect(() => runToCompletion(manager.flushDirtyInSteps())).toThrow('the disk is full')
    expect(good.recoveryPoint).toBe(2n)
    good.roll()
    append(good, 'c')
    expect(runToCompletion(manager.cleanDirtyInSteps())).toEqual(['good-0'])
    now += 10_000n
    expect(runToCompletion(manager.deleteOldSegmentsInSteps())).toBeGreaterThan(0)
    broken.folder = undefined
    manager.abandon()
  })

  it('is served as before if only the compaction cannot read it', () => {
    const logDir = temporaryDir()
    const config = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0' }
    const manager = open(logDir, { configOf: () => config })
    const { log } = manager.create({ topic: 'state', partition: 0 }, TOPIC_ID)
    append(log, 'a')
    log.roll()
    append(log, 'b')
    const path = join(logDir, 'state-0', `${'0'.repeat(20)}.log`)
    const bytes = readFileSync(path)
    bytes[bytes.length - 1] = 0xff
    writeFileSync(path, bytes)
    expect(() => runToCompletion(manager.cleanDirtyInSteps())).toThrow('crc differs')
    append(log, 'c')
    expect(log.logEndOffset).toBe(3n)
    manager.abandon()
  })

  it('is a replica that others can lead if the disk has no space to open it', () => {
    const { fs, broken } = failing()
    const logDir = temporaryDir()
    const first = open(logDir)
    append(first.create({ topic: 'orders', partition: 0 }, TOPIC_ID).log, 'a')
    first.abandon()
    broken.folder = 'orders-0'
    const manager = open(logDir, { fs, areReplicas: true })
    expect([...manager.offline.keys()]).toEqual(['orders-0'])
    manager.abandon()
  })

  it('leaves no directory of a partition that could not be created', () => {
    const { fs, broken } = failing()
    const logDir = temporaryDir()
    const manager = open(logDir, { fs })
    broken.folder = 'new-0'
    expect(() => manager.create({ topic: 'new', partition: 0 }, TOPIC_ID)).toThrow('full')
    expect(readdirSync(logDir)).not.toContain('new-0')
    broken.folder = undefined
    append(manager.create({ topic: 'new', partition: 0 }, TOPIC_ID).log, 'a')
    manager.close()
  })
})

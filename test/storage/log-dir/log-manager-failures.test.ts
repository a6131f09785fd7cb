import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it, vi } from 'vitest'
import {
  CompressionFailedError,
  ResourceUnavailableError,
  StorageIoError,
} from '../../../src/base/errors.ts'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import type { Log } from '../../../src/storage/index.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import { ForwardingFile, ForwardingFileSystem } from '../../../src/storage/files/forwarding.ts'
import { storageIoError } from '../../../src/storage/files/io-errors.ts'
import type { OpenFile, OpenMode } from '../../../src/storage/files/file-system.ts'
import { ReopenSchedule } from '../../../src/storage/log-dir/reopen-failed.ts'
import { LogManager } from '../../../src/storage/log-dir/log-manager.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { abortedTxnsOf } from '../../support/aborted-txns.ts'

const TOPIC_ID = 'AAECAwQFBgcICQoLDA0ODw'
const ORDERS = { topic: 'orders', partition: 0 }
const NOW = BigInt(Date.now())

/** A disk that can be full: then every write fails, and everything else works. */
class SmallDisk extends ForwardingFileSystem {
  isFull = false

  constructor() {
    super(diskFileSystem)
  }

  override open(path: string, mode: OpenMode): OpenFile {
    const refuse = (): void => {
      if (!this.isFull) return
      throw storageIoError('write to', path, Object.assign(new Error('full'), { code: 'ENOSPC' }))
    }
    const file = super.open(path, mode)
    return new (class extends ForwardingFile {
      override write(bytes: Uint8Array, position: number): void {
        refuse()
        super.write(bytes, position)
      }

      override writev(buffers: readonly Uint8Array[], position: number): void {
        refuse()
        super.writev(buffers, position)
      }
    })(file)
  }
}

interface Session {
  readonly disk: SmallDisk
  readonly logDir: string
  readonly clock: { now: bigint }
  readonly open: () => LogManager
}

function session(): Session {
  const disk = new SmallDisk()
  const logDir = temporaryDir()
  const clock = { now: NOW }
  const open = (): LogManager =>
    LogManager.open(logDir, {
      fs: disk,
      now: () => clock.now,
      configOf: () => ({ 'segment.bytes': '1000' }),
    })
  return { disk, logDir, clock, open }
}

function append(log: Log, value: string, key = 'key'): void {
  const builder = new BatchBuilder({})
  builder.append(NOW, { key: Buffer.from(key), value: Buffer.alloc(300, value) })
  log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
}

function orders(manager: LogManager): Log {
  return manager.logs.get('orders-0')?.log ?? expect.fail('no orders-0')
}

function reopened(manager: LogManager): string[] {
  const names: string[] = []
  runToCompletion(manager.reopenFailedInSteps((name) => names.push(name)))
  return names
}

describe('a full disk', () => {
  it('a log that failed on it is read meanwhile, and written again when there is space', () => {
    const { disk, clock, open } = session()
    const manager = open()
    manager.create(ORDERS, TOPIC_ID)
    append(orders(manager), 'a')
    append(orders(manager), 'b')
    disk.isFull = true
    // The third record needs a new segment, whose snapshot cannot be written.
    expect(() => append(orders(manager), 'c')).toThrow(StorageIoError)
    expect(orders(manager).isOpen).toBe(false)
    expect(reopened(manager)).toEqual([])
    expect(orders(manager).isOpen).toBe(true)
    expect(orders(manager).logEndOffset).toBe(2n)
    expect(manager.logs.get('orders-0')?.writeFailure).toBeInstanceOf(StorageIoError)
    disk.isFull = false
    clock.now += 60_000n
    expect(reopened(manager)).toEqual(['orders-0'])
    append(orders(manager), 'c')
    expect(orders(manager).logEndOffset).toBe(3n)
    manager.close()
  })

  it('a log that is only read has whole indexes, though its recovery has emptied them', () => {
    const { disk, open } = session()
    const manager = open()
    manager.create(ORDERS, TOPIC_ID)
    const producer = { producerId: 7n, producerEpoch: 0 }
    const builder = new BatchBuilder({ ...producer, baseSequence: 0, isTransactional: true })
    builder.append(NOW, { key: null, value: null })
    orders(manager).appendAsLeader(builder.build() ?? Buffer.alloc(0))
    const marker = { type: 'ABORT', coordinatorEpoch: 0 } as const
    const abort = buildEndTransactionMarker(marker, { ...producer, timestamp: NOW })
    orders(manager).appendAsLeader(abort, { origin: 'coordinator' })
    orders(manager).abandon()
    disk.isFull = true
    expect(reopened(manager)).toEqual([])
    const log = orders(manager)
    expect(abortedTxnsOf(log, 0n, 2n)).toMatchObject([{ producerId: 7n }])
    // The 10 MB of zeros in its file would send every search to the start of the segment.
    expect(log.segments[0]?.offsetIndex.entries).toBe(0)
    expect(log.segments[0]?.file.fd).toBeGreaterThan(0)
    manager.abandon()
  })

  it('does not keep a root from starting, nor records from being trimmed', () => {
    const { disk, open } = session()
    const before = open()
    before.create(ORDERS, TOPIC_ID)
    for (const value of 'abcdefg') append(orders(before), value)
    before.abandon()
    disk.isFull = true
    const manager = open()
    expect(manager.logs.get('orders-0')?.writeFailure).toBeInstanceOf(StorageIoError)
    expect(orders(manager).logEndOffset).toBe(7n)
    const segments = orders(manager).segments.length
    const trimming = manager.makeSpaceInSteps(ORDERS, 5n)
    expect(trimming.next().done).toBe(false)
    // Nobody else opens it meanwhile.
    const closed = orders(manager)
    expect([reopened(manager), runToCompletion(manager.makeSpaceInSteps(ORDERS, 6n))]).toEqual([
      [],
      false,
    ])
    expect(orders(manager)).toBe(closed)
    expect(runToCompletion(trimming)).toBe(false)
    expect(orders(manager).logStartOffset).toBe(5n)
    expect(orders(manager).segments.length).toBeLessThan(segments)
    manager.abandon()
    disk.isFull = false
    const again = open()
    expect(orders(again).logEndOffset).toBe(7n)
    again.close()
  })
})

it('a mount of a root that was not closed finds offsets by the index', () => {
  const logDir = temporaryDir()
  const configOf = () => ({ 'index.interval.bytes': '1' })
  const before = LogManager.open(logDir, { configOf })
  before.create(ORDERS, TOPIC_ID)
  for (const value of 'abcde') append(orders(before), value)
  orders(before).flush()
  before.abandon()
  const mount = LogManager.open(logDir, { configOf, readOnly: true, toEnd: () => true })
  const positions = [0n, 2n, 4n].map((offset) => orders(mount).segments[0]?.indexedPosition(offset))
  const size = orders(mount).sizeInBytes / 5
  expect(positions).toEqual([0, 2 * size, 4 * size])
  mount.close()
})

describe('a partition directory', () => {
  it('that is gone is noticed at the next append, and opened again when it is back', () => {
    const { logDir, clock, open } = session()
    const manager = open()
    manager.create(ORDERS, TOPIC_ID)
    append(orders(manager), 'a')
    orders(manager).ensureInPlace()
    renameSync(join(logDir, 'orders-0'), join(logDir, 'elsewhere'))
    append(orders(manager), 'b')
    expect(() => orders(manager).ensureInPlace()).toThrow('was removed, moved or replaced')
    expect(reopened(manager)).toEqual([])
    // An empty log in its place would make the loss final.
    expect(existsSync(join(logDir, 'orders-0'))).toBe(false)
    expect([...manager.offline.keys()]).toEqual(['orders-0'])
    renameSync(join(logDir, 'elsewhere'), join(logDir, 'orders-0'))
    clock.now += 60_000n
    expect(reopened(manager)).toEqual(['orders-0'])
    expect(orders(manager).logEndOffset).toBe(2n)
    manager.close()
  })

  it.each(['first', 'last'])('that is copied back, its %s segment last, waits for all', (late) => {
    const { logDir, clock, open } = session()
    const manager = open()
    const { log } = manager.create(ORDERS, TOPIC_ID)
    for (const value of 'abc') append(log, value)
    const { logPath } = log.segments.at(late === 'first' ? 0 : -1) ?? expect.fail('no segment')
    const away = join(logDir, 'elsewhere')
    renameSync(log.dir, away)
    expect(() => log.ensureInPlace()).toThrow(StorageIoError)
    mkdirSync(log.dir)
    expect([reopened(manager), readdirSync(log.dir)]).toEqual([[], []])
    cpSync(away, log.dir, { recursive: true })
    truncateSync(logPath, 100)
    clock.now += 60_000n
    expect(reopened(manager)).toEqual([])
    for (const lacksIndex of [true, false]) {
      cpSync(away, log.dir, { recursive: true })
      if (lacksIndex) rmSync(logPath.replace(/log$/, 'index'))
      clock.now += 60_000n
      expect(reopened(manager)).toEqual([])
    }
    clock.now += 60_000n
    expect([reopened(manager), orders(manager).logEndOffset]).toEqual([['orders-0'], 3n])
    manager.close()
  })

  it.each([
    ['by somebody else', []],
    ['with a failure of the disk', ['orders-0']],
  ])('whose last segment was cut %s opens %j again', (cause, names) => {
    const manager = session().open()
    atEndOfTest(() => manager.abandon())
    const { log } = manager.create(ORDERS, TOPIC_ID)
    append(log, 'a')
    if (cause !== 'by somebody else') log.abandon()
    truncateSync(log.segments[0]?.logPath ?? '')
    expect(() => log.ensureInPlace()).toThrow(StorageIoError)
    expect(reopened(manager)).toEqual(names)
  })

  it('that is moved at any step of a compaction is opened again when it is back', () => {
    for (let moment = 0; ; moment++) {
      const { logDir, clock, open } = session()
      const manager = open()
      atEndOfTest(() => manager.abandon())
      const { log } = manager.create(ORDERS, TOPIC_ID)
      for (const key of 'ab') {
        append(log, 'v', key)
        log.roll()
      }
      const steps = log.cleanInSteps({ firstDirtyOffset: 0n, firstUncleanableOffset: 2n })
      for (let i = 0; i < moment; i++)
        if (steps.next().done === true) return expect(moment).toBeGreaterThan(5)
      renameSync(log.dir, join(logDir, 'elsewhere'))
      expect(() => [runToCompletion(steps), log.ensureInPlace()]).toThrow(StorageIoError)
      expect(reopened(manager)).toEqual([])
      renameSync(join(logDir, 'elsewhere'), log.dir)
      clock.now += 60_000n
      expect(reopened(manager)).toEqual(['orders-0'])
      expect([...orders(manager).batches()]).toHaveLength(2)
    }
  })

  it('that is a symbolic link is offline, and the others are served', () => {
    const { logDir, open } = session()
    const before = open()
    before.create(ORDERS, TOPIC_ID)
    before.close()
    mkdirSync(join(logDir, 'kept'))
    writeFileSync(join(logDir, 'kept', 'file'), 'of somebody else')
    symlinkSync(join(logDir, 'kept'), join(logDir, 'orders-1'))
    const manager = open()
    expect([...manager.logs.keys()]).toEqual(['orders-0'])
    expect(manager.offline.get('orders-1')?.error).toMatchObject({
      message: expect.stringContaining('is a symbolic link') as string,
    })
    // Who only reads follows it, as a broker does.
    cpSync(join(logDir, 'orders-0'), join(logDir, 'kept'), { recursive: true })
    const mount = LogManager.open(logDir, { configOf: () => ({}), readOnly: true })
    expect([...mount.logs.keys()]).toEqual(['orders-0', 'orders-1'])
    mount.close()
    for (const name of readdirSync(join(logDir, 'orders-0'))) rmSync(join(logDir, 'kept', name))
    // Deleting the topic takes the link away, not what it leads to.
    manager.delete([{ topic: 'orders', partition: 1 }])
    runToCompletion(manager.removeAllDeletedInSteps())
    expect(readdirSync(logDir).filter((name) => name.startsWith('orders'))).toEqual(['orders-0'])
    expect(readdirSync(join(logDir, 'kept'))).toEqual(['file'])
    manager.close()
  })
})

describe('a failed log that is opened again in steps', () => {
  /** Stops at each pause in turn, does something, and goes on. */
  function atEachPause(
    meanwhile: (manager: LogManager, logDir: string) => () => void,
    { isFull = false } = {},
  ): void {
    for (let pauses = 1; ; pauses++) {
      const { disk, open, logDir } = session()
      const manager = open()
      manager.create(ORDERS, TOPIC_ID)
      for (const value of 'abcde') append(orders(manager), value)
      orders(manager).abandon()
      disk.isFull = isFull
      const steps = manager.reopenFailedInSteps(() => undefined)
      const isOver = Array.from({ length: pauses }, () => steps.next().done).includes(true)
      const check = isOver ? () => expect(pauses).toBeGreaterThan(4) : meanwhile(manager, logDir)
      runToCompletion(steps)
      check()
      manager.abandon()
      if (isOver) return
    }
  }

  it('leaves a new partition of its name alone', () => {
    atEachPause((manager, logDir) => {
      manager.delete([ORDERS])
      const { log } = manager.create(ORDERS, TOPIC_ID)
      const names = readdirSync(join(logDir, 'orders-0'))
      return () => {
        expect(orders(manager)).toBe(log)
        expect(readdirSync(join(logDir, 'orders-0'))).toEqual(names)
      }
    })
  })

  it('is forgotten if it is deleted on a full disk', () => {
    const deleting = (manager: LogManager): (() => void) => {
      manager.delete([ORDERS])
      return () => expect([...manager.logs.keys(), ...manager.offline.keys()]).toEqual([])
    }
    atEachPause(deleting, { isFull: true })
  })

  it('stays closed after a stop', () => {
    atEachPause((manager) => {
      manager.abandon()
      return () => expect(orders(manager).isOpen).toBe(false)
    })
  })
})

it('a log that has failed for hours is tried again within a minute', () => {
  const retries = new ReopenSchedule()
  for (let i = 0; i < 20; i++) retries.begin('orders-0', 0n)
  expect([59_999n, 60_000n].map((now) => retries.isDue('orders-0', now))).toEqual([false, true])
})

describe('a directory in the place of one that is open', () => {
  const filesOf = (dir: string): unknown[] =>
    readdirSync(dir, { recursive: true, withFileTypes: true }).map((entry) => {
      const path = join(entry.parentPath, entry.name)
      return [path, entry.isFile() && readFileSync(path).subarray(0, 2000).toString('hex')]
    })
  const retain = (manager: LogManager): unknown =>
    runToCompletion(manager.deleteOldSegmentsInSteps())

  it.each<[string, string, (manager: LogManager) => unknown]>([
    ['orders-0', 'retention', retain],
    ['.', 'retention', retain],
    ['.', 'a creation', (manager) => manager.create({ ...ORDERS, partition: 1 }, TOPIC_ID)],
    ['.', 'a deletion', (manager) => manager.delete([ORDERS])],
    ['.', 'a checkpoint', (manager) => manager.checkpointAsync()],
    ['.', 'a stop', (manager) => manager.close()],
  ])('%s is not changed by %s', async (name, _, change) => {
    const { logDir, clock, open } = session()
    const manager = open()
    atEndOfTest(() => manager.abandon())
    manager.create(ORDERS, TOPIC_ID)
    for (const value of 'abc') append(orders(manager), value)
    const [dir, away] = [join(logDir, name), join(temporaryDir(), 'away')]
    renameSync(dir, away)
    cpSync(away, dir, { recursive: true, filter: (path) => !path.endsWith('.lock') })
    const before = filesOf(dir)
    clock.now += 30n * 86_400_000n
    await sleep(20)
    await expect(Promise.resolve(manager).then(change)).rejects.toThrow('moved or replaced')
    expect(filesOf(dir)).toEqual(before)
  })
})

it('a log that was offline opens again without a change to the segments that its checkpoint trusts', async () => {
  const { logDir, clock, open } = session()
  const manager = open()
  const { log } = manager.create(ORDERS, TOPIC_ID)
  for (const value of 'abcde') append(log, value)
  await manager.checkpointAsync()
  const index = join(log.dir, '00000000000000000000.timeindex')
  utimesSync(index, 1, 1)
  log.abandon()
  renameSync(log.dir, join(logDir, 'away'))
  expect([reopened(manager), manager.offline.size]).toEqual([[], 1])
  renameSync(join(logDir, 'away'), log.dir)
  clock.now += 60_000n
  expect(reopened(manager)).toEqual(['orders-0'])
  expect(statSync(index).mtimeMs).toBe(1000)
  manager.close()
})

it.each([false, true])(
  'a deletion whose rename has failed is finished later (created again: %s)',
  (isAgain) => {
    const { disk, logDir, open } = session()
    const manager = open()
    append(manager.create(ORDERS, TOPIC_ID).log, 'a')
    vi.spyOn(disk, 'rename').mockImplementationOnce(() => {
      throw new StorageIoError('full')
    })
    expect(() => manager.delete([ORDERS])).toThrow('full')
    if (isAgain) expect(manager.create(ORDERS, TOPIC_ID).log.logEndOffset).toBe(0n)
    runToCompletion(manager.removeAllDeletedInSteps())
    expect(readdirSync(logDir).filter((name) => name.startsWith('orders'))).toEqual(
      isAgain ? ['orders-0'] : [],
    )
    manager.close()
  },
)

it.each([
  { error: new ResourceUnavailableError('no thread'), next: ['orders-0'] },
  { error: new CompressionFailedError('damage'), next: [] },
])('after $error.message the next compaction takes $next', async ({ error, next }) => {
  const manager = LogManager.open(temporaryDir(), {
    configOf: () => ({ 'cleanup.policy': 'compact' }),
  })
  const { log } = manager.create(ORDERS, TOPIC_ID)
  const builder = new BatchBuilder({ compressionType: 'gzip' })
  builder.append(NOW, { key: Buffer.of(1), value: Buffer.alloc(5e6) })
  log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  log.roll()
  const fail = (): Promise<Buffer> => Promise.reject(error)
  await expect(async () => {
    for (const step of manager.cleanDirtyInSteps({ compress: fail, decompress: fail })) await step
  }).rejects.toBe(error)
  expect(runToCompletion(manager.cleanDirtyInSteps())).toEqual(next)
  manager.close()
})

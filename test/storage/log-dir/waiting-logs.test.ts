import { appendFileSync, cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import {
  diskFileSystem,
  Log,
  LogManager,
  type LogManagerOptions,
  BeforeLockFileSystem,
} from '../../../src/storage/index.ts'
import {
  encodeSnapshotEntries,
  writeSnapshotFile,
} from '../../../src/storage/producers/snapshot.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const TOPIC_ID = 'AAECAwQFBgcICQoLDA0ODw'
const STEM = '00000000000000000000'
const NAMES = ['orders-0', 'orders-1', 'orders-2']
const CHECKPOINTS = ['recovery-point-offset-checkpoint', 'replication-offset-checkpoint']

let closed: string
beforeAll(() => {
  closed = mkdtempSync(join(tmpdir(), 'kafkats-closed-'))
  const manager = LogManager.open(closed, { configOf: () => ({}) })
  for (const partition of NAMES.keys()) {
    const { log } = manager.create({ topic: 'orders', partition }, TOPIC_ID)
    for (let i = 0; i <= partition; i++) append(log)
  }
  manager.close()
})
afterAll(() => rmSync(closed, { recursive: true }))

function append(log: { appendAsLeader: (bytes: Buffer) => unknown }): void {
  const builder = new BatchBuilder({})
  builder.append(1n, { key: null, value: Buffer.from('value') })
  log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
}

function copy(): string {
  const logDir = join(temporaryDir(), 'root')
  cpSync(closed, logDir, { recursive: true })
  return logDir
}

/** Opens a root that was closed cleanly as if it were a large one. */
function open(logDir: string, options: Partial<LogManagerOptions> = {}): LogManager {
  const fs = new BeforeLockFileSystem(diskFileSystem)
  const manager = LogManager.openBeforeLock(logDir, { configOf: () => ({}), ...options, fs }, 0)
  if (manager === undefined) throw new Error('a log has something to repair')
  manager.begin(() => undefined)
  return manager
}

const openedIn = (manager: LogManager): string[] => [...manager.opened.keys()]
const linesOf = (logDir: string, name: string): string[] =>
  readFileSync(join(logDir, name), 'utf8').split('\n').sort()

describe('the logs of a large root that was closed cleanly', () => {
  it('are opened when somebody looks at them', () => {
    const manager = open(copy())
    expect(manager.logs.size).toBe(3)
    expect([...manager.logs.keys()]).toEqual(NAMES)
    expect(manager.logs.has('orders-1')).toBe(true)
    expect(manager.partitions.map(({ topicId }) => topicId)).toEqual(NAMES.map(() => TOPIC_ID))
    expect(openedIn(manager)).toEqual([])

    expect(manager.logs.get('orders-1')?.log.logEndOffset).toBe(2n)
    expect(openedIn(manager)).toEqual(['orders-1'])
    expect(manager.openNext()).toBe(true)
    expect(openedIn(manager)).toEqual(['orders-1', 'orders-0'])
    expect([...manager.logs.values()].map(({ log }) => log.logEndOffset).sort()).toEqual([
      1n,
      2n,
      3n,
    ])
    expect(manager.waitingCount).toBe(0)
    expect(manager.openNext()).toBe(false)
    manager.close()
  })

  it('keep their place in the checkpoints when a stop finds them waiting', () => {
    const logDir = copy()
    const before = CHECKPOINTS.map((name) => linesOf(logDir, name))
    open(logDir).close()
    expect(CHECKPOINTS.map((name) => linesOf(logDir, name))).toEqual(before)

    const manager = open(logDir)
    append(manager.logs.get('orders-0')?.log ?? expect.fail('no log'))
    manager.close()
    const after = before.map((lines) => lines.map((l) => l.replace('orders 0 1', 'orders 0 2')))
    expect(CHECKPOINTS.map((name) => linesOf(logDir, name))).toEqual(after)
    const next = open(logDir)
    expect(next.logs.get('orders-0')?.log.logEndOffset).toBe(2n)
    next.close()
  })

  it('are not opened any more once a stop has begun', () => {
    const manager = open(copy())
    manager.openNext()
    expect(manager.closeNext()).toBe(true)
    expect(manager.closeNext()).toBe(false)
    expect(manager.openNext()).toBe(false)
    expect([...manager.logs.values()]).toHaveLength(1)
    manager.close()
    expect(manager.logs.size).toBe(1)
  })

  it('can be deleted, and created again', () => {
    const logDir = copy()
    const manager = open(logDir)
    manager.delete([{ topic: 'orders', partition: 1 }])
    expect(openedIn(manager)).toEqual([])
    expect([...manager.logs.keys()].sort()).toEqual(['orders-0', 'orders-2'])
    const { log } = manager.create({ topic: 'orders', partition: 1 }, TOPIC_ID)
    expect(log.logEndOffset).toBe(0n)
    manager.close()
    expect(linesOf(logDir, 'recovery-point-offset-checkpoint')).toContain('orders 1 0')
  })

  it('are offline, and reported, if they turn out to be damaged', () => {
    const logDir = copy()
    writeFileSync(join(logDir, 'orders-1', 'leader-epoch-checkpoint'), 'damaged')
    const failures: [string, unknown][] = []
    const manager = open(logDir, { onLateFailure: (...failure) => failures.push(failure) })
    expect(manager.logs.get('orders-1')).toBeUndefined()
    const { error } = manager.offline.get('orders-1') ?? expect.fail('it is not offline')
    expect(failures).toEqual([['orders-1', error]])
    expect(manager.logs.get('orders-0')?.log.logEndOffset).toBe(1n)
    manager.close()
    // It still needs its recovery.
    expect(diskFileSystem.exists(join(logDir, '.kafka_cleanshutdown'))).toBe(false)
  })

  it.each<[string, (dir: string) => void]>([
    ['a missing index', (dir) => rmSync(join(dir, `${STEM}.index`))],
    [
      'an index without a log',
      (dir) => writeFileSync(join(dir, `${'1'.padStart(20, '0')}.index`), ''),
    ],
    [
      'an empty index of a long segment',
      (dir) =>
        appendFileSync(
          join(dir, `${STEM}.log`),
          Buffer.concat(Array<Buffer>(20_000).fill(readFileSync(join(dir, `${STEM}.log`)))),
        ),
    ],
    ['aborted transactions', (dir) => writeFileSync(join(dir, `${STEM}.txnindex`), '')],
    ['a deleted segment', (dir) => writeFileSync(join(dir, `${STEM}.log.deleted`), '')],
    ['a foreign file', (dir) => writeFileSync(join(dir, 'copy.index'), '')],
    [
      'a recovery point below its snapshot',
      (dir) =>
        writeFileSync(
          join(dir, '../recovery-point-offset-checkpoint'),
          '0\n3\norders 0 1\norders 1 1\norders 2 3\n',
        ),
    ],
    ['no topic id', (dir) => rmSync(join(dir, 'partition.metadata'))],
    ['a topic id that cannot be read', (dir) => writeFileSync(join(dir, 'partition.metadata'), '')],
    [
      'a log start in the checkpoint',
      (dir) => writeFileSync(join(dir, '../log-start-offset-checkpoint'), '0\n1\norders 1 1\n'),
    ],
  ])('do not wait if there may be something to repair: %s', (_, harm) => {
    const logDir = copy()
    harm(join(logDir, 'orders-1'))
    const fs = new BeforeLockFileSystem(diskFileSystem)
    const manager = LogManager.openBeforeLock(logDir, { configOf: () => ({}), fs }, 0)
    // Either it was opened at once, or that had something to repair.
    if (manager !== undefined) {
      expect(openedIn(manager).length + manager.offline.size).toBe(1)
      expect(manager.waitingCount).toBe(2)
      manager.abandon()
    } else expect(fs.hasRefused).toBe(true)
  })
})

describe('the logs of a large root that was not closed', () => {
  const LOG = `${STEM}.log`
  /** More than are opened at once. */
  const OTHERS = 110

  function killed(): string {
    const logDir = copy()
    rmSync(join(logDir, '.kafka_cleanshutdown'))
    for (let i = 0; i < OTHERS; i++)
      cpSync(join(logDir, 'orders-0'), join(logDir, `more-${i}`), { recursive: true })
    return logDir
  }

  const openKilled = (logDir: string, options: Partial<LogManagerOptions> = {}): LogManager =>
    LogManager.open(logDir, { configOf: () => ({}), ahead: diskFileSystem, ...options })

  it('wait if they are intact, and are recovered when somebody looks at them', () => {
    const logDir = killed()
    appendFileSync(join(logDir, 'orders-1', LOG), 'half a batch')
    const log = readFileSync(join(logDir, 'orders-2', LOG))
    log.writeUInt8(0xff, log.length - 1)
    writeFileSync(join(logDir, 'orders-2', LOG), log)
    const manager = openKilled(logDir, { acceptLoss: true })
    expect(openedIn(manager).sort()).toEqual(['orders-1', 'orders-2'])
    expect(manager.logs.get('orders-1')?.log.loadFindings).toHaveLength(1)
    expect(manager.logs.get('orders-0')?.log.logEndOffset).toBe(1n)
    expect(manager.waitingCount).toBe(OTHERS)
    manager.close()
    expect(diskFileSystem.exists(join(logDir, '.kafka_cleanshutdown'))).toBe(false)

    const next = openKilled(logDir)
    while (next.openNext());
    next.close()
    expect(diskFileSystem.exists(join(logDir, '.kafka_cleanshutdown'))).toBe(true)
  })

  it('do not wait with thousands of leader epochs', () => {
    const logDir = killed()
    const lines = Array.from({ length: 5000 }, (_, epoch) => `${epoch} ${epoch}\n`)
    writeFileSync(join(logDir, 'orders-1', 'leader-epoch-checkpoint'), `0\n5000\n${lines.join('')}`)
    const manager = openKilled(logDir)
    expect(openedIn(manager)).toEqual(['orders-1'])
    manager.close()
  })

  it('do not wait if their recovery reads large snapshots, which are small one by one', () => {
    const logDir = killed()
    for (const offset of ['3', '4'])
      writeFileSync(
        join(logDir, 'orders-1', `${offset.padStart(20, '0')}.snapshot`),
        Buffer.alloc(3e5),
      )
    const manager = openKilled(logDir)
    expect(openedIn(manager)).toEqual(['orders-1'])
    manager.close()
  })

  it.each<[string, (path: string) => void, string[]]>([
    ['is there', () => undefined, []],
    ['is missing', (path) => rmSync(path), ['orders-1']],
    ['is empty', (path) => writeFileSync(path, ''), ['orders-1']],
    ['is damaged', (path) => appendFileSync(path, 'x'), ['orders-1']],
  ])('wait only with the snapshot that their recovery begins with: it %s', (_, harm, opened) => {
    const logDir = killed()
    const log = Log.open(join(logDir, 'orders-1'))
    log.roll()
    append(log)
    log.close()
    harm(join(logDir, 'orders-1', `${'2'.padStart(20, '0')}.snapshot`))
    const manager = openKilled(logDir)
    expect(openedIn(manager)).toEqual(opened)
    manager.close()
  })

  it('do not wait with a large snapshot at the base of the segment that has the recovery point', () => {
    const logDir = killed()
    const log = Log.open(join(logDir, 'orders-1'))
    log.roll()
    append(log)
    log.close()
    writeFileSync(join(logDir, 'recovery-point-offset-checkpoint'), '0\n1\norders 1 3\n')
    const expired = Array.from({ length: 12_000 }, (_, id) => ({
      ...{ producerId: BigInt(id), producerEpoch: 0, lastSequence: 0, lastOffset: 0n },
      ...{ offsetDelta: 0, timestamp: 5n, coordinatorEpoch: -1, currentTxnFirstOffset: -1n },
    }))
    const path = join(log.dir, `${'2'.padStart(20, '0')}.snapshot`)
    writeSnapshotFile(diskFileSystem, path, [encodeSnapshotEntries(expired)], { sync: false })
    const manager = openKilled(logDir)
    expect(openedIn(manager)).toEqual(['orders-1'])
    manager.close()
  })

  it('are not cut if they were damaged after that was checked', () => {
    const logDir = killed()
    const manager = openKilled(logDir)
    appendFileSync(join(logDir, 'orders-1', LOG), 'half a batch')
    const before = readFileSync(join(logDir, 'orders-1', LOG))
    expect(manager.logs.get('orders-1')).toBeUndefined()
    expect(manager.offline.get('orders-1')?.error).toMatchObject({
      code: 'KAFKATS_LOSS_NOT_ACCEPTED',
    })
    manager.close()
    expect(readFileSync(join(logDir, 'orders-1', LOG))).toEqual(before)
  })
})

it('a new log does not find the recovery point of a namesake that waited while checkpoints were written', () => {
  const logDir = copy()
  const manager = open(logDir)
  for (const partition of [0, 1]) {
    manager.delete([{ topic: 'orders', partition }])
    manager.create({ topic: 'orders', partition }, TOPIC_ID)
  }
  expect(linesOf(logDir, 'recovery-point-offset-checkpoint')).not.toContain('orders 1 2')
  manager.close()
})

it.each<[string, (path: string) => void, string[]]>([
  ['is there', () => undefined, []],
  ['is missing, and an older one is there', (path) => rmSync(path), ['orders-1']],
  ['is damaged', (path) => appendFileSync(path, 'x'), ['orders-1']],
])(
  'a closed log of several segments waits only with its last snapshot: it %s',
  (_, harm, opened) => {
    const logDir = copy()
    const before = LogManager.open(logDir, { configOf: () => ({}) })
    const { log } = before.logs.get('orders-1') ?? expect.fail('no log')
    log.roll()
    append(log)
    before.close()
    harm(join(logDir, 'orders-1', `${'3'.padStart(20, '0')}.snapshot`))
    const disk = new BeforeLockFileSystem(diskFileSystem)
    const manager = LogManager.openBeforeLock(logDir, { configOf: () => ({}), fs: disk }, 0)
    // Without a manager, that log was opened and had something to repair.
    expect(manager === undefined ? ['orders-1'] : [...manager.opened.keys()]).toEqual(opened)
    manager?.abandon()
  },
)

import { mkdirSync, readdirSync, readFileSync, rmdirSync } from 'node:fs'
import { basename, join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { DescriptorPool } from '../../../src/storage/files/descriptor-pool.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import type { OpenFile, OpenMode } from '../../../src/storage/files/file-system.ts'
import { ForwardingFileSystem } from '../../../src/storage/files/forwarding.ts'
import type { ConfigProperties, Log } from '../../../src/storage/index.ts'
import { runToCompletion, type Steps } from '../../../src/base/concurrency/steps.ts'
import { Checkpoints } from '../../../src/storage/log-dir/checkpoints.ts'
import { LogCleanerManager } from '../../../src/storage/log-dir/log-cleaner-manager.ts'
import { LogManager } from '../../../src/storage/log-dir/log-manager.ts'
import { StartupState } from '../../../src/storage/log-dir/startup-state.ts'
import { WaitingLogs } from '../../../src/storage/log-dir/waiting-logs.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const TOPIC_ID = 'AAECAwQFBgcICQoLDA0ODw'
const RECOVERY = 'recovery-point-offset-checkpoint'
const WATERMARKS = 'replication-offset-checkpoint'

/** Counts the syncs for which the event loop stands still. */
class CountedSyncs extends ForwardingFileSystem {
  count = 0
  /** Files that another thread has synced first. */
  readonly ahead = new Set<string>()
  onAhead: ((name: string) => void) | undefined

  override open(path: string, mode: OpenMode): OpenFile {
    const file = super.open(path, mode)
    const sync = file.sync.bind(file)
    const syncAhead = file.syncAhead?.bind(file)
    return Object.assign(file, {
      sync: () => {
        this.count++
        sync()
      },
      syncAhead: async () => {
        this.ahead.add(basename(path))
        this.onAhead?.(basename(path))
        await syncAhead?.()
      },
    })
  }

  override syncDirectory(dir: string): void {
    this.count++
    super.syncDirectory(dir)
  }
}

function opened(config: ConfigProperties = {}): {
  logDir: string
  logs: LogManager
  fs: CountedSyncs
} {
  const logDir = temporaryDir()
  const fs = new CountedSyncs(diskFileSystem)
  return { logDir, fs, logs: LogManager.open(logDir, { fs, configOf: () => config }) }
}

function append(log: Log): void {
  const builder = new BatchBuilder()
  builder.append(1n, { key: Buffer.from('key'), value: null })
  log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
}

const orders = { topic: 'orders', partition: 0 }

it('checkpoints that are written from time to time wait for the disk in other threads', async () => {
  const { logDir, logs, fs } = opened()
  const { log } = logs.create(orders, TOPIC_ID)
  append(log)
  log.flush()
  const before = fs.count
  await Promise.all([logs.checkpointAsync(), logs.checkpointHighWatermarksAsync()])
  expect(fs.count).toBe(before)
  for (const name of [RECOVERY, WATERMARKS]) {
    expect(readFileSync(join(logDir, name), 'utf8')).toBe('0\n1\norders 0 1\n')
  }
  logs.close()
})

it('what is written at once takes the place of a checkpoint that waits for the disk', async () => {
  const { logDir, logs } = opened()
  append(logs.create(orders, TOPIC_ID).log)
  await logs.checkpointHighWatermarksAsync()
  const written = Promise.all([logs.checkpointAsync(), logs.checkpointHighWatermarksAsync()])
  // So far that the first file is about to be synced.
  await Promise.resolve()
  logs.delete([orders])
  logs.create(orders, TOPIC_ID)
  const expected = '0\n0\n'
  expect(readFileSync(join(logDir, WATERMARKS), 'utf8')).toBe(expected)
  await written
  expect(readFileSync(join(logDir, RECOVERY), 'utf8')).toBe(expected)
  const late = logs.checkpointAsync()
  logs.close()
  const closed = readFileSync(join(logDir, RECOVERY), 'utf8')
  await late
  expect(readFileSync(join(logDir, RECOVERY), 'utf8')).toBe(closed)
  expect(readdirSync(logDir).filter((name) => name.endsWith('.tmp'))).toEqual([])
})

it('a compaction waits for the disk in another thread', async () => {
  const { logs, fs } = opened({ 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0' })
  const { log } = logs.create(orders, TOPIC_ID)
  for (let i = 0; i < 5; i++) append(log)
  log.roll()
  const unused = (): Promise<Buffer> => Promise.reject(new Error('the batches are small'))
  for (const step of logs.cleanDirtyInSteps({ compress: unused, decompress: unused })) await step
  expect([...fs.ahead]).toEqual(['00000000000000000000.log.cleaned'])
  logs.close()
})

it("a compaction may write the cleaner's checkpoint at once while that is written aside", async () => {
  const { logDir, logs, fs } = opened({ 'cleanup.policy': 'compact' })
  const { log } = logs.create(orders, TOPIC_ID)
  for (let i = 0; i < 5; i++) append(log)
  log.roll()
  const name = 'cleaner-offset-checkpoint'
  fs.onAhead = (synced) => {
    if (synced === `${name}.tmp`) runToCompletion(logs.cleanDirtyInSteps())
  }
  await logs.checkpointAsync()
  expect(readFileSync(join(logDir, name), 'utf8')).toBe('0\n1\norders 0 5\n')
  logs.close()
})

it('reads and writes the offsets of many logs in several turns', async () => {
  const logDir = temporaryDir()
  const fs = new DescriptorPool(diskFileSystem, 100)
  let read = 0
  const log = {
    get highWatermark() {
      return BigInt(read++)
    },
  } as Log
  const logs = new Map(Array.from({ length: 2000 }, (_, i) => [`orders-${i}`, { log }]))
  const checkpoints = new Checkpoints({
    ...{ fs, logDir, logs, waiting: new WaitingLogs(), offline: new Map() },
    startup: new StartupState(fs, logDir, { configOf: () => ({}) }),
    cleaner: new LogCleanerManager(
      new Map(),
      new Map(),
      undefined,
      () => [].values() as Steps<void>,
    ),
  })
  const written = checkpoints.writeHighWatermarksInBackground()
  await Promise.resolve()
  expect(read).toBe(500)
  // The file will name it, so another of its name has to wait for the next one.
  logs.delete('orders-0')
  expect(checkpoints.mayName('orders-0')).toBe(true)
  const size = (): number => fs.stat(join(logDir, `${WATERMARKS}.tmp`))?.size ?? 0
  while (size() === 0) await nextTurn()
  const firstSize = size()
  await written
  const lines = Array.from({ length: 2000 }, (_, i) => `orders ${i} ${i}\n`)
  const expected = `0\n2000\n${lines.join('')}`
  expect(readFileSync(join(logDir, WATERMARKS), 'utf8')).toBe(expected)
  expect(firstSize).toBeLessThan(expected.length / 2)
})

it('a compaction pauses between many logs that are not compacted', () => {
  const log = { config: { compact: false } } as Log
  const logs = new Map(Array.from({ length: 2000 }, (_, i) => [`orders-${i}`, { log }]))
  const compaction = new LogCleanerManager(
    new Map(),
    logs,
    undefined,
    () => [].values() as Steps<void>,
  )
  expect([...compaction.cleanDirty(0n)]).toHaveLength(4)
})

it('recovery points are written early when snapshots have had 250,000 producers', async () => {
  const logDir = temporaryDir()
  const logs = LogManager.open(logDir, { configOf: () => ({}), backgroundSync: true })
  const { log } = logs.create(orders, TOPIC_ID)
  for (let producerId = 0n; producerId < 10_000n; producerId++) {
    const builder = new BatchBuilder({ producerId, producerEpoch: 0, baseSequence: 0 })
    builder.append(1n, { key: null, value: null })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
  const noted = new Set<string>()
  for (let i = 0; i < 52; i++) {
    append(log)
    log.roll()
    await log.pending
    // It waits behind the other.
    await logs.checkpointHighWatermarksAsync()
    noted.add(readFileSync(join(logDir, RECOVERY), 'utf8'))
  }
  expect([...noted]).toEqual(['0\n0\n', '0\n1\norders 0 10025\n', '0\n1\norders 0 10050\n'])
  logs.close()
})

it.each([
  { isPrepared: true, isKilled: false },
  { isPrepared: false, isKilled: false },
  { isPrepared: true, isKilled: true },
])('a truncation reaches the recovery points before the next roll: %o', async (how) => {
  const logDir = temporaryDir()
  const fs = new CountedSyncs(diskFileSystem)
  const open = (): LogManager =>
    LogManager.open(logDir, { fs, configOf: () => ({}), backgroundSync: true })
  let logs = open()
  let { log } = logs.create(orders, TOPIC_ID)
  for (let i = 0; i < 5; i++) append(log)
  log.flush()
  await logs.checkpointAsync()
  log.truncateTo(2n)
  await log.pending
  if (how.isKilled) {
    logs.abandon()
    logs = open()
    log = logs.logs.get('orders-0')?.log ?? expect.fail('no log')
  }
  const full = { bytes: log.config.segmentBytes, isWanted: () => true }
  if (how.isPrepared) {
    fs.count = 0
    await log.prepareAppend(full)
    expect(fs.count).toBe(0)
  } else log.roll()
  expect(readFileSync(join(logDir, RECOVERY), 'utf8')).toBe('0\n1\norders 0 2\n')
  expect(log.prepareAppend(full)).toBeUndefined()
  logs.close()
})

it('writes again for a compaction if a write that failed took the place of its own', async () => {
  const logDir = temporaryDir()
  const disk = new CountedSyncs(diskFileSystem)
  const fs = new DescriptorPool(disk, 100)
  const checkpoints = new Checkpoints({
    ...{ fs, logDir, logs: new Map(), waiting: new WaitingLogs(), offline: new Map() },
    startup: new StartupState(fs, logDir, { configOf: () => ({}) }),
    cleaner: new LogCleanerManager(
      new Map(),
      new Map(),
      undefined,
      () => [].values() as Steps<void>,
    ),
  })
  disk.onAhead = () => {
    disk.onAhead = undefined
    mkdirSync(join(logDir, RECOVERY))
    expect(() => checkpoints.write()).toThrow(RECOVERY)
    rmdirSync(join(logDir, RECOVERY))
  }
  for (const step of checkpoints.writeSome('recovery', true)) await step
  expect(readFileSync(join(logDir, RECOVERY), 'utf8')).toBe('0\n0\n')
})

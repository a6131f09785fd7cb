import { setImmediate as nextTurn } from 'node:timers/promises'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { OutOfOrderSequenceError, StorageIoError } from '../../../src/base/errors.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { DescriptorPool } from '../../../src/storage/files/descriptor-pool.ts'
import type { OpenFile, OpenMode } from '../../../src/storage/files/file-system.ts'
import { ForwardingFile, ForwardingFileSystem } from '../../../src/storage/files/forwarding.ts'
import type {
  WriteJob,
  WriteOutcome,
  BackgroundWriter,
} from '../../../src/storage/files/background-writer.ts'
import { Log } from '../../../src/storage/index.ts'
import { FaultFileSystem } from '../../support/fault-file-system.ts'
import { batch, DIR, OPTIONS, produce } from './manual-syncs.ts'

const FILE = `${DIR}/00000000000000000000.log`

/** A disk in memory with a thread that writes when the test says so. */
class HeldWrites extends ForwardingFileSystem implements BackgroundWriter {
  readonly room = undefined
  /** Of `.log` files. */
  writesOnLoop = 0
  isUsed = false
  readonly #files: OpenFile[] = []
  #job: { write: (outcome: WriteOutcome) => void; end: () => void } | undefined

  override open(path: string, mode: OpenMode): OpenFile {
    const file = super.open(path, mode)
    const write = (bytes: Uint8Array, position: number): void => {
      if (path.endsWith('.log')) this.writesOnLoop++
      file.write(bytes, position)
    }
    const own = Object.assign(new ForwardingFile(file), { write, markWritten: () => undefined })
    return Object.defineProperty(own, 'fd', { value: this.#files.push(file) - 1 })
  }

  shouldTake(): boolean {
    return this.isUsed
  }

  noteWrite(): void {
    // The test decides.
  }

  noteSync(): void {
    // The test decides.
  }

  write(...[bytes, position, hold]: Parameters<BackgroundWriter['write']>): WriteJob {
    let outcome: WriteOutcome | undefined
    const write = (wanted: WriteOutcome): void => {
      if (outcome !== undefined) return
      outcome = wanted
      const { fd, release } = hold()
      this.#files[fd]?.write(wanted === 'failed' ? bytes.subarray(0, 30) : bytes, position)
      release()
    }
    const done = new Promise<void>((end) => (this.#job = { write, end }))
    return { done, stop: () => (outcome ??= 'not begun') }
  }

  /** The thread makes the write that waits, and the event loop does not know yet. */
  async make(outcome: WriteOutcome = 'written'): Promise<void> {
    await turns()
    this.#job?.write(outcome)
  }

  /** @returns whether a write has waited */
  async finish(): Promise<boolean> {
    await this.make()
    const job = this.#job
    this.#job = undefined
    job?.end()
    await turns()
    return job !== undefined
  }
}

async function turns(): Promise<void> {
  for (let i = 0; i < 10; i++) await nextTurn()
}

/** With one record, so that its epoch has begun. */
function start() {
  const disk = new FaultFileSystem()
  const thread = new HeldWrites(disk)
  const fs = new DescriptorPool(thread, 4, { writer: thread })
  const backgroundSync = { run: (job: () => Promise<void>) => job(), onFailure: () => undefined }
  const log = Log.open(DIR, {
    ...OPTIONS,
    config: { 'segment.index.bytes': '120' },
    fs,
    backgroundSync,
  })
  log.appendAsLeader(batch(0))
  Object.assign(thread, { isUsed: true, writesOnLoop: 0 })
  return { log, disk, thread }
}

/** Shorter than a {@link batch}, and without a producer. */
function other(): Buffer {
  const builder = new BatchBuilder()
  builder.append(1000n, { key: null, value: null })
  return builder.build() ?? expect.fail('no batch')
}

it('an append counts when another thread has written it, and the event loop writes nothing', async () => {
  const { log, disk, thread } = start()
  const offsets = [produce(log, 1), produce(log, 2), produce(log, 2)]
  await thread.make()
  expect(disk.stat(FILE)?.size).toBe(2 * batch(0).length)
  expect([log.logEndOffset, log.highWatermark, log.sizeInBytes]).toEqual([1n, 1n, batch(0).length])
  while (await thread.finish());
  expect(await Promise.all(offsets)).toEqual([1, 2, 2])
  expect([thread.writesOnLoop, disk.stat(FILE)?.size]).toEqual([0, 3 * batch(0).length])
})

it('a batch that is refused never reaches the file', async () => {
  const { log, thread } = start()
  const offset = produce(log, 5)
  expect(await thread.finish()).toBe(false)
  expect(await offset).toBeInstanceOf(OutOfOrderSequenceError)
})

it('a batch that is refused after its write is taken back', async () => {
  const { log, disk, thread } = start()
  let isLeader = true
  const check = (): void => void (isLeader || expect.fail('not the leader'))
  const appended = Promise.resolve(log.appendAsLeaderAsync(batch(1), {}, check)).catch(String)
  await thread.make()
  isLeader = false
  await thread.finish()
  expect(await appended).toContain('not the leader')
  expect([log.isOpen, log.logEndOffset, disk.stat(FILE)?.size]).toEqual([true, 1n, batch(0).length])
})

it('a write that fails in the thread and on the event loop leaves the log as it was', async () => {
  const { log, disk, thread } = start()
  const offset = produce(log, 1)
  await thread.make('failed')
  disk.failWhen((operation) => operation === 'write')
  await thread.finish()
  expect(await offset).toBeInstanceOf(StorageIoError)
  expect([log.isOpen, log.logEndOffset, disk.stat(FILE)?.size]).toEqual([true, 1n, batch(0).length])
})

it('a log that cannot take a write back is unusable', async () => {
  const { log, disk, thread } = start()
  const offset = produce(log, 1)
  await thread.make('failed')
  disk.failWhen((operation) => operation === 'truncate')
  await thread.finish()
  expect([await offset, log.isOpen]).toEqual([expect.any(StorageIoError), false])
})

it.each<[string, (log: Log) => unknown]>([
  ['is assigned', (log) => log.assignEpochStartOffset(1, log.logEndOffset)],
  ['comes with a batch', (log) => log.appendAsLeader(other(), { leaderEpoch: 1 })],
])('a crash leaves no batch of the old epoch in one that %s during its write', async (_, begin) => {
  const { log, disk, thread } = start()
  void produce(log, 1)
  await thread.make()
  const sizes: unknown[] = []
  disk.failWhen((operation) => {
    if (operation === 'rename') sizes.push(disk.stat(FILE)?.size)
    return false
  })
  begin(log)
  expect(sizes).toEqual([batch(0).length])
})

const DISTURBANCES: Readonly<Record<string, (log: Log) => unknown>> = {
  append: (log) => log.appendAsLeader(other()),
  roll: (log) => log.roll(),
  flush: (log) => log.flush(),
  truncation: (log) => log.truncateTo(log.logEndOffset - 1n),
  'new start': (log) => log.truncateFullyAndStartAt(log.logEndOffset + 5n),
  close: (log) => log.close(),
  abandonment: (log) => log.abandon(),
}

it('whatever happens to a log during a write, its files are those of a log that appends afterwards', async () => {
  const round = fc.record({
    outcome: fc.constantFrom<WriteOutcome | undefined>('written', 'failed', undefined),
    disturbances: fc.array(fc.constantFrom(...Object.keys(DISTURBANCES)), { maxLength: 2 }),
  })
  await fc.assert(
    fc.property(fc.array(round, { minLength: 1, maxLength: 4 }), async (rounds) => {
      const [held, plain] = [start(), start()]
      plain.thread.isUsed = false
      for (const { outcome, disturbances } of rounds) {
        if (!held.log.isOpen) break
        // One after a gap would be refused before anything happens.
        const sequence = (held.log.producerState.producer(7n)?.lastSequence ?? -1) + 1
        const attempt = async (log: Log): Promise<unknown> => produce(log, sequence)
        const offset = attempt(held.log).catch((error: unknown) => error)
        await (outcome === undefined ? turns() : held.thread.make(outcome))
        for (const { log } of [held, plain]) {
          for (const name of disturbances) {
            if (log.isOpen && log.logEndOffset > log.logStartOffset) DISTURBANCES[name]?.(log)
          }
        }
        while (await held.thread.finish());
        const expected = await attempt(plain.log).catch((error: unknown) => error)
        await turns()
        expect(String(await offset)).toBe(String(expected))
        expect(held.disk.contents()).toEqual(plain.disk.contents())
      }
    }),
  )
})

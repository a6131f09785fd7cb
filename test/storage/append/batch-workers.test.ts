import { once } from 'node:events'
import type { Worker } from 'node:worker_threads'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { afterAll, expect, it, vi } from 'vitest'
import { KafkatsError, ResourceUnavailableError } from '../../../src/base/errors.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import type { CompressionType } from '../../../src/records/compression.ts'
import { BatchWorkers } from '../../../src/storage/append/batch-workers.ts'
import { Log } from '../../../src/storage/log/log.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { workerEntry, workerFiles } from '../../../src/base/platform/worker-entry.ts'

const NOW = 1_767_225_600_000n
const thread = new BatchWorkers()
afterAll(() => thread.close())

function openLog(config: Record<string, string> = {}): Log {
  const now = (): bigint => NOW
  return Log.open(join(temporaryDir(), 'orders-0'), { config, now })
}

function batch(
  compressionType: CompressionType,
  values: readonly string[],
  timestamp = NOW,
): Buffer {
  const builder = new BatchBuilder({ compressionType })
  for (const value of values) builder.append(timestamp, { key: null, value: Buffer.from(value) })
  return builder.build() ?? expect.fail('no batch')
}

function bytesOf(log: Log): string {
  return [...log.batches()].map((each) => each.buffer.toString('hex')).join(' ')
}

it('a log holds the same bytes whichever thread unpacks its batches', async () => {
  for (const config of [
    {},
    { 'compression.type': 'lz4' },
    { 'message.timestamp.type': 'LogAppendTime' },
  ]) {
    const [direct, prepared] = [openLog(config), openLog(config)]
    for (const codec of ['gzip', 'snappy', 'lz4', 'zstd', 'none'] as const) {
      const infos = [
        direct.appendAsLeader(batch(codec, ['a', 'b']), { leaderEpoch: 3 }),
        await prepared.appendPrepared(batch(codec, ['a', 'b']), { leaderEpoch: 3 }, thread),
      ]
      expect(infos[1]).toEqual(infos[0])
    }
    expect(bytesOf(prepared)).toBe(bytesOf(direct))
    direct.close()
    prepared.close()
  }
})

it('what comes while a batch is unpacked gets the offsets before it', async () => {
  const log = openLog()
  const slow = log.appendPrepared(batch('gzip', ['slow']), {}, thread)
  expect(log.appendAsLeader(batch('none', ['quick'])).firstOffset).toBe(0n)
  expect((await slow).firstOffset).toBe(1n)
  log.close()
})

it('a refusal is that of the log, with its records', async () => {
  const log = openLog({ 'cleanup.policy': 'compact' })
  const refusalOf = async (work: () => unknown): Promise<KafkatsError> => {
    try {
      await work()
    } catch (error) {
      if (error instanceof KafkatsError) return error
      throw error
    }
    return expect.fail('no refusal')
  }
  const bytes = batch('gzip', ['without a key'])
  const direct = await refusalOf(() => log.appendAsLeader(Buffer.from(bytes)))
  const prepared = await refusalOf(() => log.appendPrepared(bytes, {}, thread))
  const { code, message, kafkaError, rejection } = direct
  expect(prepared).toMatchObject({ code, message, kafkaError, rejection })
  expect(rejection?.records).toHaveLength(1)
  log.close()
})

it('a batch that takes too long is given up, and the next one gets a new thread', async () => {
  const hasty = new BatchWorkers(1)
  const log = openLog()
  const large = batch('gzip', ['x'.repeat(20_000_000)])
  await expect(log.appendPrepared(large, {}, hasty)).rejects.toThrow('took more than 1 ms')
  expect(log.logEndOffset).toBe(0n)
  hasty.close()
  const { firstOffset } = await log.appendPrepared(batch('gzip', ['a']), {}, thread)
  expect(firstOffset).toBe(0n)
  log.close()
})

it('an ordinary batch does not wait for a queue of huge ones', async () => {
  const log = openLog({ 'compression.type': 'zstd' })
  const huge = batch('zstd', ['x'.repeat(9_000_000)])
  // Without time neither kind is ahead.
  const clock = vi.spyOn(performance, 'now').mockReturnValue(performance.now())
  const queue = Array.from({ length: 5 }, () => log.appendPrepared(huge, {}, thread))
  const { firstOffset } = await log.appendPrepared(batch('zstd', ['a']), {}, thread)
  clock.mockRestore()
  await Promise.all(queue)
  expect([firstOffset, log.logEndOffset]).toEqual([0n, 6n])
  log.close()
})

it('a thread that cannot be started costs one batch', async () => {
  const [own, log] = [new BatchWorkers(), openLog()]
  const entry = vi.spyOn(workerFiles, 'locate').mockImplementationOnce(() => {
    throw new Error('EAGAIN')
  })
  const append = (): Promise<unknown> => log.appendPrepared(batch('gzip', ['a']), {}, own)
  await expect(append().finally(() => entry.mockRestore())).rejects.toThrow('no thread')
  await append()
  expect(log.logEndOffset).toBe(1n)
  own.close()
  log.close()
})

/** Begins an append whose thread never answers. */
async function stuck(own: BatchWorkers, log: Log) {
  const silent = new URL('data:text/javascript,setInterval(() => {}, 1000)')
  const entry = vi.spyOn(workerFiles, 'locate').mockReturnValueOnce(silent)
  const end = log.appendPrepared(batch('zstd', ['a']), {}, own).catch(String)
  entry.mockRestore()
  const [worker] = (await once(process, 'worker')) as [Worker]
  return { end, worker }
}

it('a batch that stays as it is does not wait for one that is compressed', async () => {
  const own = new BatchWorkers()
  const [packed, other] = [openLog({ 'compression.type': 'gzip' }), openLog()]
  const { end } = await stuck(own, packed)
  await other.appendPrepared(batch('zstd', ['a']), {}, own)
  for (const each of [own, packed, other]) each.close()
  expect(await end).toContain('the broker stops')
})

it('a batch that waits when the broker stops is not called corrupt', async () => {
  const own = new BatchWorkers()
  const log = openLog()
  await stuck(own, log)
  const waiting = log.appendPrepared(batch('zstd', ['b']), {}, own)
  own.close()
  await expect(waiting).rejects.toMatchObject({ kafkaError: 'REQUEST_TIMED_OUT' })
  log.close()
})

it('the late answer of a thread that was given up is not taken for the next batch', async () => {
  const [own, log] = [new BatchWorkers(), openLog()]
  const { end, worker } = await stuck(own, log)
  const next = log.appendPrepared(batch('gzip', ['a', 'b']), {}, own)
  worker.emit('error', new Error('out of memory'))
  worker.emit('message', { result: undefined })
  await Promise.all([end, next])
  expect(log.logEndOffset).toBe(2n)
  for (const each of [own, log]) each.close()
})

it('topics take turns, and the batches of each keep their order', async () => {
  const log = openLog()
  const appends = ['crowd', 'crowd', 'crowd', 'crowd', 'other'].map((topic) =>
    log.appendPrepared(batch('gzip', [topic]), {}, thread.forClient(undefined, topic)),
  )
  const offsets = (await Promise.all(appends)).map(({ firstOffset }) => firstOffset)
  expect(offsets).toEqual([0n, 1n, 3n, 4n, 2n])
  log.close()
})

it('the time that a thread needs to start does not count for its batch', async () => {
  const [own, log] = [new BatchWorkers(0), openLog()]
  const { end, worker } = await stuck(own, log)
  // Timers fire in order, so one that began with the batch has fired after this.
  await new Promise((resolve) => setTimeout(resolve, 1))
  await worker.terminate()
  expect(await end).toContain(
    'ResourceUnavailableError: no thread can decompress the batch: it ended',
  )
  for (const each of [own, log]) each.close()
})

it('a failure of the machine stays one when it leaves the thread', async () => {
  const own = new BatchWorkers()
  const code = `
    import zlib from 'node:zlib'
    import { syncBuiltinESMExports } from 'node:module'
    zlib.inflateRawSync = () => new ArrayBuffer(2 ** 52)
    syncBuiltinESMExports()
    await import(${JSON.stringify(workerEntry('preparation').href)})`
  const starved = new URL(`data:text/javascript,${encodeURIComponent(code)}`)
  const entry = vi.spyOn(workerFiles, 'locate').mockReturnValueOnce(starved)
  const unpacked = own.decompress('gzip', gzipSync('a'), { place: {}, magic: 2 })
  entry.mockRestore()
  await expect(unpacked.finally(() => own.close())).rejects.toThrow(ResourceUnavailableError)
})

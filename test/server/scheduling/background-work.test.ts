import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, vi } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { startBroker } from '../../../src/server/index.ts'
import { runInBackground } from '../../../src/server/scheduling/background.ts'
import { LogFile } from '../../../src/storage/segments/log-file.ts'
import { BYTES_PER_STEP } from '../../../src/base/concurrency/steps.ts'
import { EXHAUSTIVE } from '../../support/part.ts'
import { served } from '../../support/server/served.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

it('a compaction that takes longer than the pause between two comes to its end', async () => {
  const dir = temporaryDir()
  const config = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0' }
  const broker = await startBroker({
    dir,
    port: 0,
    topics: { keyed: { config } },
    brokerConfig: { 'log.cleaner.backoff.ms': '1' },
  })
  const log = broker.services.logs.logs.get('keyed-0')?.log
  for (let batch = 0; batch < 20; batch++) {
    const builder = new BatchBuilder()
    for (let i = 0; i < 2000; i++) builder.append(1n, { key: Buffer.from(`${i}`), value: null })
    log?.appendAsLeader(builder.build() ?? Buffer.alloc(0))
  }
  log?.roll()
  await expect.poll(() => existsSync(join(dir, 'cleaner-offset-checkpoint'))).toBe(true)
  await broker.close()
})

it('a pass merges few segments at a time, and another thread compresses what it rebuilds', async () => {
  const { services } = await served({
    topics: { keyed: { config: { 'cleanup.policy': 'compact' } } },
  })
  const log = services.logs.logs.get('keyed-0')?.log ?? expect.fail('no log')
  for (let i = 0; i < 45; i++) {
    const builder = new BatchBuilder({ compressionType: 'gzip' })
    const key = Buffer.from(`${i}`)
    builder.append(1n, { key, value: Buffer.alloc(1) })
    builder.append(1n, { key, value: Buffer.alloc(i === 7 ? 20_000 : 1) })
    log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
    log.roll()
  }
  const { codecs } = services.replicas
  const compress = vi.spyOn(codecs, 'compress')
  await runInBackground(services.logs.cleanDirtyInSteps(codecs), () => false)
  expect(log.segments.map(({ baseOffset }) => baseOffset)).toEqual([0n, 40n, 80n, 90n])
  expect(compress).toHaveBeenCalledTimes(1)
})

it('a pass writes a large batch in steps', async () => {
  const config = { 'cleanup.policy': 'compact', 'max.message.bytes': '20000000' }
  const { services } = await served({ topics: { keyed: { config } } })
  const log = services.logs.logs.get('keyed-0')?.log ?? expect.fail('no log')
  const value = randomBytes((EXHAUSTIVE ? 3 : 1.25) * BYTES_PER_STEP)
  const builder = new BatchBuilder({ compressionType: 'lz4' })
  for (const each of [null, value]) builder.append(1n, { key: Buffer.of(1), value: each })
  log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
  log.roll()
  const append = vi.spyOn(LogFile.prototype, 'append')
  await runInBackground(services.logs.cleanDirtyInSteps(services.replicas.codecs), () => false)
  const sizes = append.mock.calls.map(([{ length }]) => length)
  append.mockRestore()
  expect(Math.max(...sizes)).toBe(BYTES_PER_STEP)
  for (const batch of log.batches({ isolation: 'log_end' })) {
    batch.ensureValid()
    expect(Array.from(batch.records(), (record) => record.value?.equals(value))).toEqual([true])
  }
})

import { expect, it } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { type ConfigProperties, Log } from '../../../src/storage/index.ts'
import { segmentLimit } from '../../../src/storage/segments/segment-limit.ts'
import { served } from '../../support/server/served.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

function append(log: Log, count: number, bytes = 0): void {
  for (let i = 0; i < count; i++) {
    const builder = new BatchBuilder()
    builder.append(10n * log.logEndOffset, { key: null, value: Buffer.alloc(bytes) })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
}

it.each<ConfigProperties>([
  { 'segment.ms': '1' },
  { 'segment.bytes': '100' },
  { 'segment.index.bytes': '4', 'index.interval.bytes': '0' },
])('a crowded log begins no small segment, and is recovered: %o', (config) => {
  const dir = `${temporaryDir()}/orders-0`
  const options = { config, hasTooManySegments: (count: number) => count >= 3 }
  const log = Log.open(dir, options)
  append(log, 50)
  expect(log.segments.map(({ baseOffset }) => baseOffset)).toEqual([0n, 1n, 2n])
  log.abandon()
  const again = Log.open(dir, options)
  expect([again.logEndOffset, again.offsetForTimestamp(400n)?.offset]).toEqual([50n, 40n])
  again.close()
})

it('a crowded log begins a segment after 16 MiB', () => {
  const config = { 'segment.ms': '1' }
  const log = Log.open(`${temporaryDir()}/orders-0`, { config, hasTooManySegments: () => true })
  append(log, 17, 1_000_000)
  expect(log.segments.map(({ baseOffset }) => baseOffset)).toEqual([0n, 16n])
  log.abandon()
})

it('a broker opens a log whose segment.index.bytes was lowered below its index', async () => {
  const dir = temporaryDir()
  const config = { 'index.interval.bytes': '0' }
  const first = await served({ dir, topics: { orders: { config } } })
  append(first.logs.logs.get('orders-0')?.log ?? expect.fail('no log'), 20)
  await first.close()
  const { logs } = await served({ dir, config: { 'segment.index.bytes': '4' } })
  const log = logs.logs.get('orders-0')?.log ?? expect.fail('no log')
  expect(log.config.segmentIndexBytes).toBe(4)
  append(log, 1)
  expect(log.segments.map(({ baseOffset }) => baseOffset)).toEqual([0n, 20n])
})

it('each log keeps its share when all together have too many, and the operator hears of it once', () => {
  const of = (length: number) => ({ log: { segments: new Array<never>(length) } })
  const logs = new Map([
    ['a-0', of(9)],
    ['b-0', of(1)],
  ])
  const told: string[] = []
  const tell = ({ message }: Error): void => void told.push(message)
  expect([5, 9, 9].map(segmentLimit(logs, tell, 10)('a-0'))).toEqual([false, true, true])
  expect(told).toEqual([expect.stringMatching(/^a-0 has 9 segments, so new segments grow/)])
  expect([9, 1999, 2000].map(segmentLimit(logs, tell, 11)('a-0'))).toEqual([false, false, true])
})

it('far above the limit a log has no share', () => {
  const logs = new Map([['a-0', { log: { segments: new Array<never>(13) } }]])
  expect([2, 3].map(segmentLimit(logs, () => undefined, 10)('a-0'))).toEqual([false, true])
})

it('a large batch, which might be refused, leaves a crowded log no small segment', () => {
  const config = { 'segment.index.bytes': '4', 'max.message.bytes': '20000000' }
  const log = Log.open(`${temporaryDir()}/orders-0`, { config, hasTooManySegments: () => true })
  append(log, 1)
  append(log, 1, 17_000_000)
  expect(log.segments).toHaveLength(1)
  log.abandon()
})

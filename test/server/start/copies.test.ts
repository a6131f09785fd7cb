// Log directories that were copied while a broker wrote to them, or whose files were moved.
import * as fs from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import type { Broker } from '../../../src/server/broker.ts'
import type { Log } from '../../../src/storage/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { served } from '../../support/server/served.ts'
import { adopt } from '../../support/whole-steps.ts'

const logOf = ({ logs }: Broker): Log => logs.logs.get('orders-0')?.log ?? expect.fail('no log')
const first = (dir: string, suffix: string): string =>
  join(dir, 'orders-0', `${'0'.repeat(20)}.${suffix}`)

function batchAt(offset: bigint, timestamp: bigint, producerId?: bigint): Buffer {
  const builder = new BatchBuilder(
    producerId === undefined ? {} : { producerId, producerEpoch: 0, baseSequence: 0 },
  )
  builder.append(timestamp, { key: null, value: Buffer.from('value') })
  const batch = Buffer.from(builder.build() ?? [])
  batch.writeBigInt64BE(offset, 0)
  return batch
}

async function closedWith(...batches: readonly Buffer[]): Promise<string> {
  const dir = temporaryDir()
  const broker = await served({ dir, topics: { orders: {} } })
  for (const batch of batches) logOf(broker).appendAsLeader(batch)
  await broker.close()
  return dir
}

it.each([
  ['an index that is not trimmed', 'timeindex', Buffer.alloc(1200), 1000n, 1],
  ['a torn batch', 'log', batchAt(1n, 2000n).subarray(0, 65), 1000n, 1],
  ['a newer batch', 'log', batchAt(1n, 2000n), 2000n, 2],
])('%s refutes the marker of a clean stop', async (_, suffix, added, timestamp, count) => {
  const batch = batchAt(0n, 1000n)
  const dir = await closedWith(batch)
  fs.appendFileSync(first(dir, suffix), added)
  const { segments, sizeInBytes } = logOf(await served({ dir }))
  expect([segments[0]?.largestTimestamp, sizeInBytes]).toEqual([timestamp, count * batch.length])
})

it('a link in the place of an old segment leaves the partition offline, and as it is', async () => {
  const dir = await closedWith(batchAt(0n, 1000n), batchAt(0n, 1_000_000_000n))
  const moved = join(temporaryDir(), 'moved')
  fs.renameSync(first(dir, 'log'), moved)
  fs.symlinkSync(moved, first(dir, 'log'))
  const names = fs.readdirSync(join(dir, 'orders-0'))
  const broker = await served({ dir })
  expect(String(broker.logs.offline.get('orders-0')?.error)).toContain('is a symbolic link')
  expect(fs.readdirSync(join(dir, 'orders-0'))).toEqual(names)
  await broker.close()
  fs.renameSync(moved, first(dir, 'log'))
  expect(logOf(await served({ dir })).segments).toHaveLength(2)
})

it('new producers get no ids that the logs have, unless these are far off', async () => {
  const now = BigInt(Date.now())
  const dir = await closedWith(batchAt(0n, now, 1005n), batchAt(0n, now, 2n ** 62n))
  expect((await served({ dir })).services.producerIds.next()).toBe(2000n)
})

/** Three batches, of which the first has a wrong checksum. */
async function damaged(): Promise<string> {
  const dir = await closedWith(...[1n, 2n, 3n].map((timestamp) => batchAt(0n, timestamp)))
  const bytes = fs.readFileSync(first(dir, 'log'))
  fs.writeFileSync(first(dir, 'log'), bytes.fill(0, 68, 70))
  return dir
}

it.each([
  ['a lost index', (dir: string) => fs.rmSync(first(dir, 'index'))],
  ['an untrimmed index', (dir: string) => fs.truncateSync(first(dir, 'timeindex'), 1200)],
])('no recovery for %s cuts valid records without consent', async (_, change) => {
  const dir = await damaged()
  change(dir)
  await expect(served({ dir })).rejects.toThrow('follow damage: 2 of orders-0')
  const into = temporaryDir()
  await (await served({ dir: into })).close()
  expect(() => adopt([join(dir, 'orders-0')], into)).toThrow('valid records')
})

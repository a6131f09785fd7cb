import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { Log } from '../../../src/storage/log/log.ts'
import { VerifiedLogs } from '../../../src/storage/segments/verified-logs.ts'
import { permitForAnyLoss } from '../../../src/storage/opening/consent.ts'
import { copyFixture } from '../../support/fixtures.ts'

const FIRST = '00000000000000000000.log'

function recovered(dir: string, verifiedLogs: VerifiedLogs | undefined): bigint {
  const log = Log.load(dir, { cleanShutdown: false, permit: permitForAnyLoss(), verifiedLogs })
  const { logEndOffset } = log
  log.close()
  return logEndOffset
}

function flip(path: string, at: number): void {
  const bytes = readFileSync(path)
  bytes[at] = (bytes[at] ?? 0) ^ 1
  writeFileSync(path, bytes)
}

it('recovery learns how far a log is intact, and does not compute its checksums again', () => {
  const dir = copyFixture('broker-4.1.0/orders-none-0')
  const path = join(dir, FIRST)
  const { size } = statSync(path)
  const verifiedLogs = new VerifiedLogs()
  const end = recovered(dir, verifiedLogs)
  expect(verifiedLogs.verifiedTo(path, size)).toBe(size)
  expect(verifiedLogs.verifiedTo(path, size - 1)).toBe(0)
  flip(path, 200)
  expect(recovered(dir, verifiedLogs)).toBe(end)
  expect(recovered(dir, undefined)).toBe(0n)
})

it('what was learnt of a log that was cut since is not believed', () => {
  const dir = copyFixture('broker-4.1.0/orders-none-0')
  const path = join(dir, FIRST)
  const verifiedLogs = new VerifiedLogs()
  recovered(dir, verifiedLogs)
  flip(path, 200)
  writeFileSync(path, readFileSync(path).subarray(0, 50_000))
  expect(recovered(dir, verifiedLogs)).toBe(0n)
})

it('after the part that is known, recovery checks every checksum', () => {
  const dir = copyFixture('broker-4.1.0/orders-none-0')
  const path = join(dir, FIRST)
  const bytes = readFileSync(path)
  const second = bytes.readInt32BE(8) + 12
  const verifiedLogs = new VerifiedLogs()
  verifiedLogs.recordVerified(path, bytes.length, second)
  flip(path, second + 100)
  expect(recovered(dir, verifiedLogs)).toBe(bytes.readBigInt64BE(second))
})

it('keeps the headers of a walk, and the next one needs no other bytes', () => {
  const verifiedLogs = new VerifiedLogs()
  const first = batchBytes(0n, 300_000) // larger than all headers kept in one piece
  const { keep } = verifiedLogs.walk('a.log', first.length * 2)
  keep(first, 0)
  keep(batchBytes(7n, 300_000), first.length)
  verifiedLogs.recordVerified('a.log', first.length * 2, first.length)
  for (const size of [first.length * 2, first.length]) {
    const { known } = verifiedLogs.walk('a.log', size)
    expect(known.headerAt(0)).toEqual(first.subarray(0, 61))
    expect(known.headerAt(first.length)?.readBigInt64BE(0)).toBe(7n)
    expect(known.headerAt(first.length * 2)).toBeUndefined()
    expect(verifiedLogs.lastKept('a.log', size)).toBe(first.length)
  }
  expect(verifiedLogs.walk('b.log', first.length).known.headerAt(0)).toBeUndefined()
})

it('keeps no headers after a batch that it cannot keep', () => {
  const verifiedLogs = new VerifiedLogs()
  const legacy = batchBytes(1n, 100)
  legacy[16] = 1
  const { keep } = verifiedLogs.walk('a.log', 300)
  keep(batchBytes(0n, 100), 0)
  keep(legacy, 100)
  keep(batchBytes(2n, 100), 200)
  const { known } = verifiedLogs.walk('a.log', 300)
  expect(known.headerAt(0)).toBeDefined()
  expect(known.headerAt(100)).toBeUndefined()
  expect(known.headerAt(200)).toBeUndefined()
})

it('keeps many headers, up to its memory limit', () => {
  const verifiedLogs = new VerifiedLogs()
  const batches = 300_000
  const { keep } = verifiedLogs.walk('a.log', batches * 100)
  const bytes = batchBytes(0n, 100)
  for (let i = 0; i < batches; i++) keep(bytes, i * 100)
  const { known } = verifiedLogs.walk('a.log', batches * 100)
  let kept = 0
  while (known.headerAt(kept * 100) !== undefined) kept++
  expect(kept).toBe(Math.ceil((16 * 2 ** 20) / 61))
})

/** A batch of format v2 as far as its header shows. */
function batchBytes(baseOffset: bigint, size: number): Buffer {
  const bytes = Buffer.alloc(size)
  bytes.writeBigInt64BE(baseOffset, 0)
  bytes.writeInt32BE(size - 12, 8)
  bytes[16] = 2
  return bytes
}

it('a thousand logs with one batch take little memory', () => {
  const bytes = readFileSync(join(copyFixture('crash/ledger-0'), FIRST))
  const verifiedLogs = new VerifiedLogs()
  const memory = new Set<ArrayBufferLike>()
  for (let i = 0; i < 1000; i++) {
    verifiedLogs.walk(`${i}.log`, bytes.length).keep(bytes, 0)
    const header = verifiedLogs.walk(`${i}.log`, bytes.length).known.headerAt(0)
    memory.add(header?.buffer ?? expect.fail('not kept'))
  }
  expect([...memory].reduce((sum, { byteLength }) => sum + byteLength, 0)).toBeLessThan(500_000)
})

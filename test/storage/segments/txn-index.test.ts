import * as fs from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { beforeEach, describe, expect, test, vi } from 'vitest'
import {
  CorruptIndexError,
  InvalidArgumentError,
  UnsupportedVersionError,
} from '../../../src/base/errors.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import { Log } from '../../../src/storage/log/log.ts'
import {
  ABORTED_TXN_BYTES,
  abortedTxnAt,
  type AbortedTxn,
  TransactionIndex,
  writeAbortedTxn,
} from '../../../src/storage/segments/txn-index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { abortedTxnsOf } from '../../support/aborted-txns.ts'

let path: string
beforeEach(() => {
  path = join(temporaryDir(), '00000000000000000003.txnindex')
})

function open(options: { writable?: boolean; baseOffset?: bigint } = {}): TransactionIndex {
  return TransactionIndex.open(diskFileSystem, path, { baseOffset: 3n, writable: true, ...options })
}

const txn = (producer: bigint, first: bigint, last: bigint, stable: bigint): AbortedTxn => ({
  producerId: producer,
  firstOffset: first,
  lastOffset: last,
  lastStableOffset: stable,
})

/** Producer 7 writes offset 0, 8 writes 1 and 2, 8 aborts at 3, 7 writes 4 and aborts at 5; the segment starts at 3. */
const EXAMPLE = [txn(8n, 1n, 3n, 0n), txn(7n, 0n, 5n, 6n)]
const EXAMPLE_HEX =
  '00000000000000000008000000000000000100000000000000030000000000000000' +
  '00000000000000000007000000000000000000000000000000050000000000000006'

describe('the file', () => {
  test('comes with the first abort and has 34 bytes an entry', () => {
    const index = open()
    expect(index.entries).toBe(0)
    index.flush()
    index.reset()
    expect(index.collectAbortedTxns(0n, 100n, abortedTxnAt)).toEqual({
      abortedTxns: [],
      isComplete: false,
    })
    expect(fs.existsSync(path)).toBe(false)
    for (const entry of EXAMPLE) index.append(entry)
    expect(fs.readFileSync(path).toString('hex')).toBe(EXAMPLE_HEX)
    index.sanityCheck()
    index.close()
    expect([...open().abortedTxns()]).toEqual(EXAMPLE)
  })

  test('a torn entry is ignored, and gone before the next one comes', () => {
    fs.writeFileSync(path, Buffer.from(EXAMPLE_HEX, 'hex').subarray(0, 40))
    const index = open()
    expect([...index.abortedTxns()]).toEqual(EXAMPLE.slice(0, 1))
    index.append(txn(7n, 0n, 5n, 6n))
    expect(fs.readFileSync(path).toString('hex')).toBe(EXAMPLE_HEX)
  })

  test('reading only neither creates nor changes', () => {
    const none = open({ writable: false })
    expect([...none.abortedTxns()]).toEqual([])
    expect(() => none.append(txn(7n, 0n, 5n, 6n))).toThrow('open for reading only')
    expect(fs.existsSync(path)).toBe(false)
    fs.writeFileSync(path, Buffer.from(EXAMPLE_HEX, 'hex'))
    const index = open({ writable: false })
    expect([...index.abortedTxns()]).toEqual(EXAMPLE)
    expect(() => index.truncateTo(0n)).toThrow('open for reading only')
    index.close()
    expect(fs.readFileSync(path).toString('hex')).toBe(EXAMPLE_HEX)
  })
})

describe('errors', () => {
  test('markers must rise among those this process appended', () => {
    const first = open()
    first.append(txn(7n, 4n, 5n, 6n))
    expect(() => first.append(txn(8n, 4n, 5n, 6n))).toThrow(InvalidArgumentError)
    first.close()
    const again = open()
    again.append(txn(8n, 3n, 4n, 6n)) // the contents of the file are not checked, as in Kafka
    expect(again.entries).toBe(2)
    again.truncateTo(5n)
    expect(again.entries).toBe(0)
    again.append(txn(8n, 3n, 3n, 6n))
  })

  test('a version above 0 in the first byte, with its place', () => {
    const bytes = Buffer.from(EXAMPLE_HEX, 'hex')
    bytes.writeInt8(1, 34)
    fs.writeFileSync(path, bytes)
    expect(() => [...open().abortedTxns()]).toThrow(UnsupportedVersionError)
    expect(() => [...open().abortedTxns()]).toThrow(
      expect.objectContaining({ position: 34, file: path }),
    )
    bytes.writeInt8(0, 34)
    bytes.writeInt8(9, 35)
    fs.writeFileSync(path, bytes)
    expect([...open().abortedTxns()]).toEqual(EXAMPLE)
  })

  test('a marker below the segment', () => {
    fs.writeFileSync(path, Buffer.from(EXAMPLE_HEX, 'hex'))
    open({ baseOffset: 3n }).sanityCheck()
    expect(() => open({ baseOffset: 4n }).sanityCheck()).toThrow(CorruptIndexError)
  })

  test('a file that shrinks meanwhile', () => {
    fs.writeFileSync(path, Buffer.from(EXAMPLE_HEX, 'hex'))
    const index = open()
    fs.truncateSync(path, 50)
    expect(() => [...index.abortedTxns()]).toThrow(CorruptIndexError)
  })
})

describe('collecting and truncating', () => {
  const entries = [
    txn(0n, 0n, 10n, 2n),
    txn(1n, 5n, 15n, 16n),
    txn(2n, 18n, 35n, 25n),
    txn(3n, 32n, 50n, 40n),
  ]

  test.each([
    [0n, 100n, [0n, 1n, 2n, 3n], false],
    [0n, 32n, [0n, 1n, 2n], true],
    [0n, 35n, [0n, 1n, 2n, 3n], true],
    [10n, 35n, [0n, 1n, 2n, 3n], true],
    [11n, 35n, [1n, 2n, 3n], true],
    [20n, 41n, [2n, 3n], false],
    [26n, 31n, [2n], true],
    [30n, 31n, [2n], true],
    [2n, 5n, [0n], true],
  ])('from %s below %s', (from, below, producers, isComplete) => {
    const index = open({ baseOffset: 0n })
    for (const entry of entries) index.append(entry)
    const found = index.collectAbortedTxns(from, below, abortedTxnAt)
    expect(found.abortedTxns.map(({ producerId }) => producerId)).toEqual(producers)
    expect(found.isComplete).toBe(isComplete)
  })

  test.each([
    [51n, 4],
    [50n, 3],
    [36n, 3],
    [35n, 2],
    [0n, 0],
  ])('truncated to %s', (offset, left) => {
    const index = open({ baseOffset: 0n })
    for (const entry of entries) index.append(entry)
    index.truncateTo(offset)
    expect([...index.abortedTxns()]).toEqual(entries.slice(0, left))
    expect(fs.statSync(path).size).toBe(left * 34)
    index.append(txn(9n, 51n, 60n, 60n))
    expect(index.entries).toBe(left + 1)
    index.reset()
    expect([index.entries, fs.statSync(path).size]).toEqual([0, 0])
  })

  test('more entries than a call takes arguments', () => {
    const dir = join(temporaryDir(), 'orders-0')
    Log.open(dir).close()
    const count = 200_000
    const bytes = Buffer.alloc(count * ABORTED_TXN_BYTES)
    for (let i = 0; i < count; i++) {
      writeAbortedTxn(bytes, i * ABORTED_TXN_BYTES, txn(1n, BigInt(i), BigInt(i), 0n))
    }
    fs.writeFileSync(join(dir, '00000000000000000000.txnindex'), bytes)
    const log = Log.open(dir, { readOnly: true })
    expect(abortedTxnsOf(log, 0n, BigInt(count))).toHaveLength(count)
    log.close()
  })

  test('more entries than are read at a time', () => {
    const index = open({ baseOffset: 0n })
    const many = Array.from({ length: 1001 }, (_, i) => txn(1n, BigInt(i), BigInt(i), BigInt(i)))
    for (const entry of many) index.append(entry)
    expect([...index.abortedTxns()]).toEqual(many)
    for (const from of [0, 1, 239, 240, 241, 500, 760, 761, 1000, 1001]) {
      const { abortedTxns } = index.collectAbortedTxns(BigInt(from), 2000n, abortedTxnAt)
      expect(abortedTxns).toEqual(many.slice(from))
    }
    index.truncateTo(700n)
    expect([...index.abortedTxns()]).toEqual(many.slice(0, 700))
  })
})

test('after the check of an opening, a search passes over what cannot concern it', () => {
  const bytes = Buffer.alloc(1000 * ABORTED_TXN_BYTES)
  const all = Array.from({ length: 1000 }, (_, i) =>
    txn(7n, BigInt(2 * i + 3), BigInt(2 * i + 4), 0n),
  )
  all.forEach((each, i) => writeAbortedTxn(bytes, i * ABORTED_TXN_BYTES, each))
  fs.writeFileSync(path, bytes)
  const index = open()
  index.sanityCheck()
  // Who reads the second half fails.
  fs.writeFileSync(path, bytes.fill(0x7f, bytes.length / 2))
  expect(index.collectAbortedTxns(3n, 7n, abortedTxnAt)).toEqual({
    abortedTxns: all.slice(0, 2),
    isComplete: false,
  })
  index.close()
})

test('a search lists a page of zeros as Kafka does, and refuses an index that ends in many', () => {
  const collect = (zeros: number): number => {
    fs.writeFileSync(path, Buffer.from(EXAMPLE_HEX, 'hex'))
    fs.truncateSync(path, (EXAMPLE.length + zeros) * ABORTED_TXN_BYTES)
    const index = open({ writable: false })
    try {
      return index.collectAbortedTxns(0n, 100n, abortedTxnAt).abortedTxns.length
    } finally {
      index.close()
    }
  }
  expect(collect(10_000)).toBe(10_002)
  expect(() => collect(10_001)).toThrow(CorruptIndexError)
})

test.each([
  { damage: 'zeros at its end', from: 600, to: 2000, marker: 0n, isChecked: false },
  { damage: 'zeros in its middle', from: 900, to: 1100, marker: 0n, isChecked: false },
  { damage: 'one low marker', from: 1000, to: 1001, marker: 5n, isChecked: true },
])('a search in an index with $damage finds what a walk from its start finds', (damage) => {
  const all = Array.from({ length: 2000 }, (_, i) =>
    i >= damage.from && i < damage.to
      ? txn(0n, 0n, damage.marker, 0n)
      : txn(7n, BigInt(2 * i), BigInt(2 * i + 1), 0n),
  )
  const bytes = Buffer.alloc(all.length * ABORTED_TXN_BYTES)
  all.forEach((each, i) => writeAbortedTxn(bytes, i * ABORTED_TXN_BYTES, each))
  fs.writeFileSync(path, bytes)
  for (let from = 1n; from < 4000n; from += 333n) {
    const index = open({ baseOffset: 0n })
    if (damage.isChecked) index.sanityCheck()
    const { abortedTxns } = index.collectAbortedTxns(from, 5000n, abortedTxnAt)
    index.close()
    expect(abortedTxns).toEqual(all.filter(({ lastOffset }) => lastOffset >= from))
  }
})

describe('a cut of a long index', () => {
  /** Entry n has its marker at 10 + 2n. */
  function written(count: number, strays = new Map<number, bigint>()): AbortedTxn[] {
    const all = Array.from({ length: count }, (_, n) => {
      const marker = strays.get(n) ?? BigInt(10 + 2 * n)
      return txn(1n, marker - 1n, marker, marker + 1n)
    })
    const bytes = Buffer.alloc(count * ABORTED_TXN_BYTES)
    for (const [n, each] of all.entries()) writeAbortedTxn(bytes, n * ABORTED_TXN_BYTES, each)
    fs.writeFileSync(path, bytes)
    return all
  }

  test('reads little of it, and leaves nothing to survey', () => {
    written(20_000)
    const file = diskFileSystem.open(path, 'read-write')
    using opening = vi.spyOn(diskFileSystem, 'open')
    opening.mockReturnValueOnce(file)
    const index = open()
    Array.from(index.summarizeAll())
    const read = vi.spyOn(file, 'read')
    index.truncateTo(40_000n)
    Array.from(index.summarizeAll())
    expect(index.entries).toBe(19_995)
    expect(read.mock.calls.reduce((sum, call) => sum + call[2], 0)).toBeLessThan(100_000)
    index.close()
  })

  test('ends before the first marker at or above it, and searches find what a new opening finds', async () => {
    const offset = fc.bigInt(4n, 4100n)
    const strays = fc.array(fc.tuple(fc.nat(1999), offset), { maxLength: 2 })
    await fc.assert(
      fc.property(strays, offset, offset, offset, (entries, cut, from, to) => {
        const kept = written(2000, new Map(entries)).findIndex((each) => each.lastOffset >= cut)
        const index = open()
        Array.from(index.summarizeAll())
        index.truncateTo(cut)
        expect(index.entries).toBe(kept < 0 ? 2000 : kept)
        const [found, expected] = [index, open()].map((each) => {
          Array.from(each.summarizeAll())
          const collected = each.collectAbortedTxns(from, to, abortedTxnAt)
          each.close()
          return collected
        })
        expect(found).toEqual(expected)
      }),
      { numRuns: 40 },
    )
  })
})

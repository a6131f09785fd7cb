import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { salvagePartition, type SalvageResult } from '../../../src/operations/recover/salvage.ts'
import { ListingReader } from '../../../src/read/partition/listing-reader.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import {
  LOG_OVERHEAD_BYTES,
  PARTITION_LEADER_EPOCH_POSITION,
  SIZE_POSITION,
} from '../../../src/records/layout.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { isTaken } from '../../support/part.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { verified } from '../../support/verified.ts'
import { logPlace } from '../../../src/sources/locate/log-place.ts'

/** The bytes before the checksum's range: base offset, size and leader epoch. */
const UNCOVERED_BITS = 16 * 8
const COUNTS = [
  [25, 25, 1, 3, 25],
  [1, 1, 1, 1],
  [40, 7, 25, 25, 2],
]

interface Place {
  readonly name: string
  readonly position: number
  readonly first: bigint
  readonly last: bigint
  readonly bytes: Buffer
  readonly epoch: number
}

function batch(baseOffset: bigint, count: number, epoch: number): Buffer {
  const builder = new BatchBuilder({ baseOffset })
  for (let i = 0; i < count; i++) builder.append(1n, { key: null, value: Buffer.from('value') })
  const bytes = builder.build() ?? Buffer.alloc(0)
  bytes.writeInt32BE(epoch, PARTITION_LEADER_EPOCH_POSITION)
  return bytes
}

const logName = (base: bigint): string => `${base.toString().padStart(20, '0')}.log`

/** A partition that was closed in order; its leader changed inside a segment. */
function places(): readonly Place[] {
  const all: Place[] = []
  let next = 900n
  for (const counts of COUNTS) {
    const name = logName(next)
    let position = 0
    for (const count of counts) {
      const epoch = next < 982n ? 2 : 3
      const bytes = batch(next, count, epoch)
      all.push({ name, position, first: next, last: next + BigInt(count) - 1n, bytes, epoch })
      next += BigInt(count)
      position += bytes.length
    }
  }
  return all
}

function writePartition(all: readonly Place[]): string {
  const dir = join(temporaryDir(), 'orders-0')
  mkdirSync(dir)
  for (const name of new Set(all.map((place) => place.name))) writeLog(dir, all, name)
  const end = (all.at(-1)?.last ?? 0n) + 1n
  writeFileSync(join(dir, logName(end).replace('.log', '.snapshot')), '')
  const change = all.find(({ epoch }) => epoch === 3)
  writeFileSync(join(dir, 'leader-epoch-checkpoint'), `0\n2\n2 900\n3 ${change?.first}\n`)
  return dir
}

function writeLog(dir: string, all: readonly Place[], name: string): void {
  const batches = all.filter((place) => place.name === name).map(({ bytes }) => bytes)
  writeFileSync(join(dir, name), Buffer.concat(batches))
}

const salvage = (dir: string, dryRun: boolean): SalvageResult =>
  salvagePartition({ dir, displayPath: dir }, join(temporaryDir(), 'orders-0'), {
    fs: diskFileSystem,
    config: {},
    now: 0n,
    dryRun,
    backup: false,
    brokerIsStopped: true,
  })

/** What `read --skip-damaged` prints: the offset of each record. */
function offsetsRead(dir: string): readonly bigint[] {
  const pass = new ListingReader(logPlace({ fs: diskFileSystem, dir })).read({ corrects: true })
  const offsets: bigint[] = []
  try {
    for (let event = pass.next(); event !== undefined; event = pass.next()) {
      if (event.kind === 'tail') break
      if (event.kind === 'batch') for (const { offset } of event.records()) offsets.push(offset)
    }
    return offsets
  } finally {
    pass.close()
  }
}

function flipped(bytes: Buffer, bit: number): Buffer {
  const copy = Buffer.from(bytes)
  copy.writeUInt8(copy.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3)
  return copy
}

it('finds nothing false in partitions that brokers wrote', () => {
  const logDir = join(FIXTURES, 'broker-4.1.0')
  const partitions = readdirSync(logDir).filter((name) => /-\d+$/.test(name))
  expect(partitions.length).toBeGreaterThan(10)
  for (const name of partitions) {
    const dir = join(logDir, name)
    expect({ name, ...salvage(dir, true) }).toMatchObject({
      name,
      lostBytes: [],
      correctedFields: [],
    })
  }
})

it('counts the records of a valid batch that no offset fits', () => {
  const dir = join(FIXTURES, 'cases/first-batch-below-its-segment/t-0')
  expect(salvage(dir, true)).toMatchObject({
    batches: 42,
    unprovenRecords: 1,
    missingOffsets: [{ first: 42n, last: null }],
  })
})

describe('a bit that no checksum covers', () => {
  const all = places()
  const offsets = all.flatMap(({ first, last }) =>
    Array.from({ length: Number(last - first) + 1 }, (_, i) => first + BigInt(i)),
  )

  it.each(all.map((place, index) => ({ index, ...place })))(
    'in the batch at offset $first costs nothing: the batches around it say what it was',
    (place) => {
      const dir = writePartition(all)
      const { index, position, first, bytes, epoch } = place
      const right = {
        baseOffset: first,
        batchLength: BigInt(bytes.length - LOG_OVERHEAD_BYTES),
        partitionLeaderEpoch: BigInt(epoch),
      }
      for (let bit = 0; bit < UNCOVERED_BITS; bit++) {
        if (!isTaken(bit + index, 11)) continue
        writeLog(dir, all.with(index, { ...place, bytes: flipped(bytes, bit) }), place.name)
        const { lostBytes, batches, missingOffsets, correctedFields } = salvage(dir, true)
        const field =
          bit < SIZE_POSITION * 8
            ? 'baseOffset'
            : bit < PARTITION_LEADER_EPOCH_POSITION * 8
              ? 'batchLength'
              : 'partitionLeaderEpoch'
        expect({ bit, batches, lostBytes, missingOffsets }).toEqual({
          bit,
          batches: all.length,
          lostBytes: [],
          missingOffsets: [],
        })
        expect({ bit, read: offsetsRead(dir) }).toEqual({ bit, read: offsets })
        expect({ bit, correctedFields }).toMatchObject({
          bit,
          correctedFields: [{ position, field, after: right[field] }],
        })
      }
    },
  )

  it('does not look like a batch that was written to a wrong place', () => {
    const [stray, replaced] = [all[0], all[4]]
    if (stray === undefined || replaced === undefined) throw new Error('no such batch')
    expect(stray.bytes.length).toBe(replaced.bytes.length)
    const dir = writePartition(all)
    writeLog(dir, all.with(4, { ...replaced, bytes: stray.bytes }), replaced.name)
    expect(salvage(dir, true)).toMatchObject({
      batches: all.length - 1,
      missingOffsets: [{ first: replaced.first, last: replaced.last }],
      correctedFields: [],
    })
  })

  it('does not hide that a batch has changed places with the next one', () => {
    const [first, second] = [all[2], all[3]]
    if (first === undefined || second === undefined) throw new Error('no such batch')
    const dir = writePartition(all)
    writeLog(dir, all.with(2, second).with(3, first), first.name)
    expect(salvage(dir, true)).toMatchObject({
      batches: all.length - 1,
      missingOffsets: [{ first: first.first, last: first.last }],
      correctedFields: [],
    })
  })

  it('leaves a valid copy', () => {
    for (const index of [0, 4, 7, 10, 13]) {
      const dir = writePartition(all)
      const place = all[index]
      if (place === undefined) throw new Error('no such batch')
      const bit = (index * 37 + 3) % UNCOVERED_BITS
      writeLog(dir, all.with(index, { ...place, bytes: flipped(place.bytes, bit) }), place.name)
      const { salvaged } = salvage(dir, false)
      const { findings } = verified([salvaged], { deep: true })
      expect(findings.filter(({ severity }) => severity !== 'info')).toEqual([])
      const logs = readdirSync(salvaged).filter((name) => name.endsWith('.log'))
      const copied = Buffer.concat(logs.map((name) => readFileSync(join(salvaged, name))))
      expect(copied.equals(Buffer.concat(all.map(({ bytes }) => bytes)))).toBe(true)
    }
  })
})

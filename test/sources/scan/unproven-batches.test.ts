import { join } from 'node:path'
import { writeFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { unprovenBatches } from '../../../src/sources/scan/unproven-batches.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { ATTRIBUTES_POSITION, RECORD_BATCH_OVERHEAD } from '../../../src/records/layout.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const VALUES = ['one', 'two two', 'three three three', '', 'five', 'x'.repeat(200), 'seven']
/** Before the batch, so that positions in the file are not those in the batch. */
const BEFORE = 10
const PATH = join(temporaryDir(), 'batch')

function batch(compressionType: 'none' | 'gzip' = 'none', baseOffset = 40n): Buffer {
  const builder = new BatchBuilder({ baseOffset, compressionType })
  for (const value of VALUES) {
    builder.append(1000n, { key: Buffer.from('key'), value: Buffer.from(value) })
  }
  return builder.build() ?? Buffer.alloc(0)
}

/** Offset and value of each record that is found. */
function found(bytes: Buffer): readonly string[] {
  writeFileSync(PATH, Buffer.concat([Buffer.alloc(BEFORE, 1), bytes]))
  const file = diskFileSystem.open(PATH, 'read')
  const batches = [...unprovenBatches(file, { position: BEFORE, end: BEFORE + bytes.length })]
  file.close()
  return batches
    .flatMap((each) => [...each.records()])
    .map(({ offset, value }) => `${offset} ${value?.toString()}`)
}

const ALL = VALUES.map((value, index) => `${40 + index} ${value}`)

describe('the records that still parse', () => {
  it('are all before the end of a torn batch', () => {
    const bytes = batch()
    expect(found(bytes)).toEqual(ALL)
    expect(found(bytes.subarray(0, -1))).toEqual(ALL.slice(0, -1))
    expect(found(bytes.subarray(0, RECORD_BATCH_OVERHEAD + 3))).toEqual([])
    expect(found(bytes.subarray(0, 20))).toEqual([])
  })

  it('are all others, whichever bit of them was turned over', () => {
    const bytes = batch()
    for (let bit = RECORD_BATCH_OVERHEAD * 8; bit < bytes.length * 8; bit++) {
      const damaged = Buffer.from(bytes)
      damaged[bit >> 3] = (damaged[bit >> 3] ?? 0) ^ (1 << (bit & 7))
      const kept = found(damaged).filter((record) => ALL.includes(record))
      expect(kept.length, `bit ${bit}`).toBeGreaterThanOrEqual(ALL.length - 1)
    }
  })

  it('are there if magic, codec, size or count are what is damaged', () => {
    for (const position of [8, 16, ATTRIBUTES_POSITION + 1, 57]) {
      const bytes = batch()
      bytes[position] = (bytes[position] ?? 0) ^ 1
      expect(found(bytes), `byte ${position}`).toEqual(ALL)
    }
  })

  it('have the offsets of their own batch if several are lost together', () => {
    const second = batch('none', 47n)
    const together = Buffer.concat([batch(), second.subarray(0, -1)])
    expect(found(together).slice(7, 9)).toEqual(['47 one', '48 two two'])
    expect(found(together)).toHaveLength(13)
    together.fill(0, 0, 100)
    expect(found(together).slice(-6, -4)).toEqual(['47 one', '48 two two'])
  })

  it('are none in a compressed batch', () => {
    expect(found(batch('gzip'))).toEqual([])
  })
})

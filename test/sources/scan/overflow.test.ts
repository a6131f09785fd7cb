import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { ListingReader } from '../../../src/read/partition/listing-reader.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { OFFSET_POSITION } from '../../../src/records/layout.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { logPlace } from '../../../src/sources/locate/log-place.ts'

function batchAt(baseOffset: bigint): Buffer {
  const builder = new BatchBuilder({ baseOffset })
  builder.append(0n, { key: null, value: Buffer.from(String(baseOffset)) })
  return builder.build() ?? Buffer.alloc(0)
}

/** Segments by their base offset, and what a reader finds in them. */
function read(segments: ReadonlyMap<bigint, readonly Buffer[]>): {
  readonly offsets: readonly bigint[]
  readonly damaged: boolean
} {
  const dir = join(temporaryDir(), 'old-0')
  mkdirSync(dir)
  for (const [base, batches] of segments) {
    writeFileSync(join(dir, `${base.toString().padStart(20, '0')}.log`), Buffer.concat(batches))
  }
  const pass = new ListingReader(logPlace({ fs: diskFileSystem, dir })).read()
  const offsets: bigint[] = []
  let damaged = false
  try {
    for (let event = pass.next(); event !== undefined; event = pass.next()) {
      if (event.kind === 'tail') break
      if (event.kind === 'batch') offsets.push(event.batch.baseOffset)
      else damaged = true
    }
  } catch {
    damaged = true
  } finally {
    pass.close()
  }
  return { offsets, damaged }
}

test('a segment whose offsets are too far apart is read to its end, as Kafka reads it', () => {
  const offsets = [0n, 5n, 2n ** 31n, 2n ** 32n]
  expect(read(new Map([[0n, offsets.map(batchAt)]]))).toEqual({ offsets, damaged: false })
})

test('up to where the next segment begins', () => {
  const segments = new Map([
    [0n, [0n, 2n ** 33n - 1n].map(batchAt)],
    [2n ** 33n, [2n ** 33n].map(batchAt)],
  ])
  const offsets = [0n, 2n ** 33n - 1n, 2n ** 33n]
  expect(read(segments)).toEqual({ offsets, damaged: false })
  segments.set(0n, [0n, 2n ** 33n].map(batchAt))
  expect(read(segments).damaged).toBe(true)
})

test('an offset too far away that lower ones follow is damage', () => {
  const flipped = batchAt(1n)
  flipped[OFFSET_POSITION + 2] = 0x10
  const found = read(new Map([[0n, [batchAt(0n), flipped, batchAt(2n)]]]))
  expect(found.damaged).toBe(true)
  expect(found.offsets[0]).toBe(0n)
})

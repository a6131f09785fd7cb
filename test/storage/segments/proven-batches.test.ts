import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { BatchScanner, diskFileSystem } from '../../../src/storage/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

test.each([1, 2, 97, 1009])(
  'checking ahead finds damage in one batch of %i, also after a seek',
  (period) => {
    const expected = Array.from({ length: 3000 }, (_, index) => (index + 1) % period !== 0)
    const batches = expected.map((isIntact, index) => {
      const builder = new BatchBuilder()
      builder.append(0n, { key: null, value: Buffer.alloc(index % 200) })
      const bytes = builder.build() ?? Buffer.alloc(0)
      return isIntact ? bytes : bytes.fill(1, bytes.length - 1)
    })
    const path = join(temporaryDir(), 'batches.log')
    writeFileSync(path, Buffer.concat(batches))
    const file = diskFileSystem.open(path, 'read')
    const scanner = new BatchScanner(file, { read: 'buffered' })
    const provesNext = (): boolean => scanner.advance() && scanner.hasVerifiedCrc()
    const forwards = batches.map(() => ({ position: scanner.position, isIntact: provesNext() }))
    const backwards = forwards.toReversed().map(({ position }) => {
      scanner.seek(position)
      return provesNext()
    })
    scanner.close()
    file.close()
    expect(forwards.map(({ isIntact }) => isIntact)).toEqual(expected)
    expect(backwards.toReversed()).toEqual(expected)
  },
)

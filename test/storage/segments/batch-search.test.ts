import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import { findNextBatch, searchBudget } from '../../../src/storage/segments/batch-search.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

test('a search ends in a file of any size that is shorter than it was', () => {
  const builder = new BatchBuilder()
  builder.append(0n, { key: null, value: Buffer.from('a') })
  const [garbage, batch] = [Buffer.alloc(100, 0xff), builder.build()]
  const bytes = Buffer.concat([garbage, batch, garbage])
  const path = join(temporaryDir(), 'shortened')
  for (let size = 0; size <= bytes.length; size++) {
    writeFileSync(path, bytes.subarray(0, size))
    const file = diskFileSystem.open(path, 'read')
    const read = file.read.bind(file)
    let reads = 0
    file.read = (...all) => {
      if (++reads > 100) throw new Error(`the search does not end at size ${size}`)
      return read(...all)
    }
    try {
      const bounds = { first: 0n, last: 10n }
      const { found } = findNextBatch(file, { from: 1, end: 9000, bounds, budget: searchBudget(0) })
      expect(found).toBe(size >= garbage.length + batch.length ? garbage.length : undefined)
    } finally {
      file.close()
    }
  }
})

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { PartitionWalk, readOnlyContext } from '../../../src/sources/scan/partition-walk.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { copyFixture } from '../../support/fixtures.ts'

test('a base offset with any wrong bit costs its batch alone', () => {
  const dir = copyFixture('broker-4.1.0/orders-zstd-0')
  const path = join(dir, '00000000000000000900.log')
  const bytes = readFileSync(path)
  const position = 32274 // of the batch with the offsets 1350 to 1374
  for (let bit = 0; bit < 64; bit++) {
    const harmed = Buffer.from(bytes)
    const at = position + 7 - (bit >> 3)
    harmed[at] = (harmed[at] ?? 0) ^ (1 << (bit & 7))
    writeFileSync(path, harmed)
    const walk = new PartitionWalk(readOnlyContext(diskFileSystem, dir), {
      read: 'whole',
      startOffset: 0n,
    })
    const seen = { records: 0, damaged: [] as (number | undefined)[] }
    try {
      for (let event = walk.next(); event !== undefined; event = walk.next()) {
        if (event.kind === 'batch') seen.records += event.batch.count ?? 0
        if (event.kind === 'damage') seen.damaged.push(event.error.position)
      }
    } finally {
      walk.close()
    }
    expect(seen, `bit ${bit}`).toEqual({ records: 1975, damaged: [position] })
  }
})

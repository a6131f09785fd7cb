import { expect, test } from 'vitest'
import { readOnlyContext } from '../../../src/sources/scan/partition-walk.ts'
import { searchTime } from '../../../src/sources/scan/time-search.ts'
import { CountingFileSystem } from '../../support/counting-file-system.ts'
import { sizedLog } from '../../support/dirs/sized-log.ts'
import { logBytes } from '../../support/dirs/written-replicas.ts'

test('a search by time reads no part of an older segment twice', () => {
  const dir = sizedLog({ segments: 10, batches: 12 })
  const counting = new CountingFileSystem()
  const search = searchTime(readOnlyContext(counting.fs, dir), 2n ** 60n, { startOffset: 0n })
  expect(search).toEqual({ found: undefined, gaps: [], damage: undefined })
  expect(counting.bytesRead).toBeLessThan(1.1 * logBytes(dir).length)
})

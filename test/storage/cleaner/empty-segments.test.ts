import { expect, it, vi } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { AbortReader } from '../../../src/storage/cleaner/abort-reader.ts'
import { Log } from '../../../src/storage/index.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { LogSegment } from '../../../src/storage/segments/segment.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const ALL = { firstDirtyOffset: 0n, firstUncleanableOffset: 10n }

function emptied(): Log {
  const config = { 'cleanup.policy': 'compact', 'segment.index.bytes': '12' }
  const log = Log.open(`${temporaryDir()}/orders-0`, { config })
  atEndOfTest(() => log.abandon())
  for (let i = 0; i < 10; i++) {
    const builder = new BatchBuilder()
    builder.append(5n, { key: Buffer.of(1), value: Buffer.of(i) })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
    log.roll()
  }
  runToCompletion(log.cleanInSteps(ALL))
  expect(log.segments.findIndex(({ size }) => size > 0)).toBe(9)
  return log
}

it('compaction reads no aborted transactions for empty segments', () => {
  const log = emptied()
  using reads = vi.spyOn(AbortReader.prototype, 'loadNextPart')
  runToCompletion(log.cleanInSteps(ALL))
  // For the map of keys, and for the segment with a batch.
  expect(reads).toHaveBeenCalledTimes(2)
})

it('a read does not search the empty segments on its way', () => {
  const log = emptied()
  using searches = vi.spyOn(LogSegment.prototype, 'translateOffset')
  expect(log.read(0n).fetchOffset.offset).toBe(9n)
  expect(searches).toHaveBeenCalledTimes(2)
})

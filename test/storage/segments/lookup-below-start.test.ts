import { expect, it, onTestFinished, vi } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { RecordBatch } from '../../../src/records/record-batch.ts'
import { Log, MAX_TIMESTAMP } from '../../../src/storage/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

it('a search by time unpacks no batch below the log start', () => {
  const log = Log.open(`${temporaryDir()}/orders-0`)
  for (let i = 0; i < 10; i++) {
    const builder = new BatchBuilder({ compressionType: 'gzip' })
    builder.append(5n, { key: null, value: null })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
  log.deleteRecords(9n)
  const records = vi.spyOn(RecordBatch.prototype, 'records')
  expect(log.offsetForTimestamp(1n)?.offset).toBe(9n)
  expect(records).toHaveBeenCalledTimes(1)
  records.mockRestore()
  log.abandon()
})

/** Each inner list is a batch of these times, and each outer one a segment. */
function logOf(segments: readonly (readonly (readonly number[])[])[]): Log {
  const log = Log.open(`${temporaryDir()}/orders-0`)
  onTestFinished(() => log.abandon())
  for (const batches of segments) {
    for (const times of batches) {
      const builder = new BatchBuilder({})
      for (const time of times) builder.append(BigInt(time), { key: null, value: null })
      log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
    }
    log.roll()
  }
  return log
}

it('a search by time finds what a scan of the records from the log start on finds', () => {
  const segments = [[[1, 90], [2]], [[80, 3, 4], [70], [5]], [[6], [40, 7]], [[60, 8]]]
  const log = logOf(segments)
  const records = segments.flat(2).map((time, offset) => ({ time, offset: BigInt(offset) }))
  for (let start = 0; start <= records.length; start++) {
    log.deleteRecords(BigInt(start))
    const left = records.slice(start)
    for (const time of [0, 5, 8, 30, 50, 65, 75, 85, 95]) {
      const expected = left.find((each) => each.time >= time)?.offset
      expect(log.offsetForTimestamp(BigInt(time))?.offset, `${time} from ${start}`).toBe(expected)
    }
    const newest = left.toSorted((a, b) => b.time - a.time)[0]?.offset
    expect(log.offsetForTimestamp(MAX_TIMESTAMP)?.offset, `max from ${start}`).toBe(newest)
  }
})

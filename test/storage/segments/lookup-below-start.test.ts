import { expect, it, vi } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { RecordBatch } from '../../../src/records/record-batch.ts'
import { Log } from '../../../src/storage/index.ts'
import { temporaryFolder } from '../../support/folders/temporary.ts'

it('a search by time unpacks no batch below the log start', () => {
  const log = Log.open(`${temporaryFolder()}/orders-0`)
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

import { expect, it, vi } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { Log } from '../../../src/storage/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

it('a read of committed records is short in a segment with very many aborted transactions', () => {
  const log = Log.open(`${temporaryDir()}/orders-0`)
  for (let i = 0; i < 3; i++) {
    const builder = new BatchBuilder()
    builder.append(0n, { key: null, value: Buffer.alloc(900_000) })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
  const entries = vi.spyOn(log.segments[0]?.txnIndex ?? expect.fail('no segment'), 'entries', 'get')
  const lengths = (count: number): unknown[] => {
    entries.mockReturnValue(count)
    return (['read_committed', 'read_uncommitted'] as const).map(
      (isolation) => log.read(0n, { isolation, maxBytes: 50_000_000 }).slice?.length,
    )
  }
  expect(lengths(10_000)).toEqual([log.sizeInBytes, log.sizeInBytes])
  expect(lengths(10_001)).toEqual([1_048_576, log.sizeInBytes])
  log.abandon()
})

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { type Batch, batchAt, batchesIn, Log } from '../../src/index.ts'
import { atEndOfTest } from '../support/cleanup.ts'
import { FIXTURES } from '../support/fixtures.ts'

function expectCopies(batch: Batch | undefined, bytes: Buffer): void {
  expect({ ...batch }.buffer).toEqual(bytes)
  expect(Buffer.from(structuredClone(batch)?.buffer ?? [])).toEqual(bytes)
  expect(batch).toStrictEqual(batchAt(bytes))
}

test.each(['broker-4.1.0/payments-0', 'legacy/v1-gzip-0'])(
  'a copy of a batch of %s has its bytes, wherever the batch came from',
  (name) => {
    const log = Log.open(join(FIXTURES, name), { readOnly: true })
    atEndOfTest(() => log.close())
    const segment = log.segments[0] ?? expect.fail('no segment')
    const file = readFileSync(segment.logPath)
    const bytes = file.subarray(0, batchAt(file).sizeInBytes)
    for (const batches of [log.batches(), batchesIn(file)]) {
      expectCopies(batches.next().value ?? undefined, bytes)
      batches.return()
    }
    for (const read of ['whole', 'buffered', 'headers'] as const) {
      const scanner = segment.scanner({ read })
      expectCopies(scanner.next(), bytes)
      scanner.close()
    }
  },
)

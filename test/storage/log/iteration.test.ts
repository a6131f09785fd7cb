import { join } from 'node:path'
import { expect, it } from 'vitest'
import { BatchBuilder, Log } from '../../../src/index.ts'
import { COMPRESSION_TYPES } from '../../../src/records/compression.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

/** The last two are larger than the scanner's buffer. */
const VALUES = [...Array<number>(40).fill(5000), 1_200_000, 1_200_000].map((bytes, n) =>
  Buffer.alloc(bytes, `value ${n} `),
)

function logOf(compressionType: (typeof COMPRESSION_TYPES)[number]) {
  const log = Log.open(join(temporaryDir(), 't-0'), {
    config: { 'max.message.bytes': '2000000' },
  })
  atEndOfTest(() => log.close())
  for (const value of VALUES) {
    const builder = new BatchBuilder({ compressionType })
    builder.append(0n, { value })
    log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
  }
  return log
}

it.each(COMPRESSION_TYPES)('leaves the batches and records that it has yielded: %s', (codec) => {
  const batches = [...logOf(codec).batches()]
  expect(batches.filter((batch) => !batch.isValid())).toEqual([])
  expect(batches.flatMap((batch) => [...batch.records()]).map(({ value }) => value)).toEqual(VALUES)
})

it('yields the same places from shared memory with reuseBuffer', () => {
  const log = logOf('none')
  const places = (reuseBuffer: boolean) => Array.from(log.batches({ reuseBuffer }), (b) => b.place)
  expect(places(false)).toEqual(places(true))
  const memories = Array.from(log.batches({ reuseBuffer: true }), ({ buffer }) => buffer.buffer)
  expect(new Set(memories).size).toBe(2)
})

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { crc32c } from '../../../src/base/bytes/checksum.ts'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { COMPRESSION_TYPES } from '../../../src/records/compression.ts'
import { ATTRIBUTES_POSITION, CRC_POSITION } from '../../../src/records/layout.ts'
import { logFileName } from '../../../src/storage/index.ts'

const VALUES = ['{"n":1}', '{"n":7,"to":"Müller"}', 'no JSON', '', 'paid '.repeat(90), null]
const FAULTS = ['gap', 'roll', 'offset', 'bytes', 'records'] as const

const step = fc.record({
  compressionType: fc.constantFrom('none' as const, 'none' as const, ...COMPRESSION_TYPES),
  producerId: fc.constantFrom(undefined, 1n, 2n),
  marker: fc.constantFrom(undefined, 'COMMIT' as const, 'ABORT' as const),
  records: fc.array(fc.nat(59), { minLength: 1, maxLength: 4 }),
  fault: fc.noBias(fc.nat(60)).map((index) => FAULTS[index]),
  place: fc.nat(),
})

/** Writes a partition directory with all codecs, transactions, headers and gaps, and with damage that the checksums may hide. */
export const mixedLog = fc
  .array(step, { minLength: 15, maxLength: 40 })
  .map((steps) => (dir: string): void => {
    mkdirSync(dir, { recursive: true })
    let baseOffset = 0n
    let file = join(dir, logFileName(0n))
    for (const { compressionType, producerId, marker, records, fault, place } of steps) {
      if (fault === 'gap') baseOffset += 3n
      if (fault === 'roll') file = join(dir, logFileName(baseOffset))
      const producer = producerId === undefined ? undefined : { producerId, producerEpoch: 0 }
      const builder = new BatchBuilder({
        ...{ compressionType, baseOffset },
        ...(producer && { ...producer, baseSequence: 0, isTransactional: true }),
      })
      for (const n of records) {
        const text = VALUES[n % VALUES.length] ?? null
        const value = text === null ? null : Buffer.from(text)
        const headers = Array.from({ length: n % 4 }, (_, i) => ({
          key: Buffer.from(`h${i}`),
          value,
        }))
        builder.append(BigInt(n), {
          key: n % 5 === 0 ? null : Buffer.from(`k${n % 5}`),
          value,
          headers,
        })
      }
      const batch = builder.build() ?? Buffer.alloc(0)
      const at = fault === 'offset' ? 7 : place % batch.length
      if (fault === 'offset' || fault === 'bytes' || fault === 'records')
        batch[at] = batch.readUInt8(at) ^ (1 << (place % 7))
      if (fault === 'records')
        batch.writeUInt32BE(crc32c(batch.subarray(ATTRIBUTES_POSITION)), CRC_POSITION)
      writeFileSync(file, batch, { flag: 'a' })
      baseOffset += BigInt(records.length)
      if (producer === undefined || marker === undefined) continue
      const end = buildEndTransactionMarker(
        { type: marker, coordinatorEpoch: 0 },
        { ...producer, baseOffset: baseOffset++, timestamp: 30n, partitionLeaderEpoch: -1 },
      )
      writeFileSync(file, end, { flag: 'a' })
    }
  })

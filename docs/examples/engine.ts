import { BatchBuilder, Log } from '../../src/index.ts'

const writer = Log.open('orders-0')
const builder = new BatchBuilder({ compressionType: 'zstd' })
builder.append(BigInt(Date.now()), { value: Buffer.from('first') })
const batch = builder.build()
if (batch !== undefined) console.log(writer.appendAsLeader(batch).firstOffset)
writer.close()

// This takes no lock and changes nothing.
const reader = Log.open('orders-0', { readOnly: true })
for (const stored of reader.batches()) {
  for (const record of stored.records()) console.log(record.offset, record.value?.toString())
}
reader.close()

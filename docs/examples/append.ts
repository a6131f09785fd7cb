import { BatchBuilder, Log } from '../../src/index.ts'

const log = Log.open('events-0', { acceptLoss: false })
const builder = new BatchBuilder()
builder.append(BigInt(Date.now()), { value: Buffer.from('paid') })
const batch = builder.build()
if (batch !== undefined) log.appendAsLeader(batch)
for (const stored of log.batches()) {
  for (const { offset, value } of stored.records()) console.log(offset, String(value))
}
log.close()

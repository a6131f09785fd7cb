import { Log } from '../../src/index.ts'

const log = Log.open('backup/keyed-0', { readOnly: true })
const key = Buffer.from('user-1')
for (const batch of log.batches({ reuseBuffer: true })) {
  const cursor = batch.cursor()
  while (cursor.next()) {
    if (cursor.hasKey(key)) console.log(cursor.offset(), cursor.value()?.toString())
  }
}
log.close()

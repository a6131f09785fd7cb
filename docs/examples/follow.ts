import { openLog } from '../../src/index.ts'

const log = await openLog('ledger-0', { readOnly: true })
for await (const { key, value } of log.read({ offset: 2, follow: true })) {
  console.log(String(key), String(value))
  if (String(key) === 'savings') break
}
await log.close()

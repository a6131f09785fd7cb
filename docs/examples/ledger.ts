import { openLog } from '../../src/index.ts'

const log = await openLog('ledger-0')

const balances = new Map()
for await (const { key, value } of log.read()) {
  const account = String(key)
  balances.set(account, Number(balances.get(account) ?? 0) + Number(String(value)))
}
console.log('before:', Object.fromEntries(balances))

// The two records of a transfer survive a crash together, or not at all.
const [from = 'bank', to = 'cash', amount = '0'] = process.argv.slice(2)
const { firstOffset } = await log.append([
  { key: from, value: `-${amount}` },
  { key: to, value: amount },
])
console.log('stored at offset', firstOffset)
await log.close()

import { OffsetConflictError, openLog } from '../../src/index.ts'

const log = await openLog('account')
await log.append({ value: '100' })

async function withdraw(amount = 0) {
  for (;;) {
    const expectedOffset = log.logEndOffset
    let balance = 0
    for await (const { value } of log.read({ untilOffset: expectedOffset })) {
      balance += Number(String(value))
    }
    if (balance < amount) return `refused ${amount}: only ${balance} left`
    try {
      await log.append({ value: `-${amount}` }, { expectedOffset })
      return `paid ${amount}`
    } catch (error) {
      // Another append came first, so the balance has to be read again.
      if (!(error instanceof OffsetConflictError)) throw error
    }
  }
}

const results = await Promise.all([withdraw(70), withdraw(70)])
console.log(results.sort())
await log.close()

import { openLog } from '../../src/index.ts'

const log = await openLog('events-0')
await log.append({ key: 'ada', value: 'paid' })
for await (const { offset, value } of log.read()) console.log(offset, String(value))
await log.close()

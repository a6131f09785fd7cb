import { openLog } from '../../src/index.ts'

const log = await openLog('audit', {
  config: { 'retention.ms': 86_400_000, 'segment.ms': 3_600_000 },
})
await log.append({ key: 'user-1', value: 'login' })
await log.close()

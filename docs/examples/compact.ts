import { openLog } from '../../src/index.ts'

const log = await openLog('users', {
  config: { 'cleanup.policy': 'compact', 'delete.retention.ms': 0 },
})
await log.append({ key: 'user-1', value: 'ada@example.com' })
await log.append({ key: 'user-1', value: null })
await log.compact()
await log.close()

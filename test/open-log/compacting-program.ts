/** Compacts a batch that is large enough to be unpacked in another thread, and leaves the log open. */
import { randomBytes } from 'node:crypto'
import { openLog } from '../../src/index.ts'

const log = await openLog(process.argv[2] ?? '', {
  compression: 'gzip',
  config: { 'cleanup.policy': 'compact' },
})
await log.append(['a', 'a', 'b'].map((key) => ({ key, value: randomBytes(100_000) })))
await log.compact()
if ((await log.get(0)) === undefined) console.log('compacted')

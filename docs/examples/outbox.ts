import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { openLog } from '../../src/index.ts'

const stop = new AbortController()
const { signal } = stop
process.once('SIGTERM', () => stop.abort())

// The disk gets its space back a segment at a time.
const log = await openLog('outbox', { config: { 'segment.bytes': 1_000_000 } })

async function work() {
  try {
    // A read begins at the log start, which is the first unfinished job.
    for await (const { offset, value } of log.read({ follow: true, signal })) {
      console.log('sending', String(value))
      await log.deleteRecords({ beforeOffset: offset + 1n })
    }
  } catch (error) {
    if (error !== signal.reason) throw error
  }
}

async function accept() {
  for await (const line of createInterface({ input: process.stdin, signal })) {
    await log.append({ value: line })
  }
  while (!signal.aborted && log.logStartOffset < log.logEndOffset) await sleep(10)
  stop.abort()
}

await Promise.all([work(), accept()])
await log.close()
process.stdin.destroy()

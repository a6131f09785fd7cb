// Loaded into the broker under attack. For each SIGUSR2 it prints the longest turn of the event loop since the one before.
import { openSync, readSync } from 'node:fs'
import { isMainThread } from 'node:worker_threads'

if (isMainThread) {
  const file = openSync('/proc/thread-self/schedstat', 'r')
  const text = Buffer.alloc(64)
  const cpuMs = () => parseInt(text.toString('latin1', 0, readSync(file, text, 0, 64, 0))) / 1e6
  let last = { cpu: cpuMs(), time: performance.now() }
  let longest = { turnMs: 0, delayMs: 0 }
  setInterval(() => {
    const now = { cpu: cpuMs(), time: performance.now() }
    longest.turnMs = Math.max(longest.turnMs, now.cpu - last.cpu)
    longest.delayMs = Math.max(longest.delayMs, now.time - last.time)
    last = now
  }, 2).unref()
  process.on('SIGUSR2', () => {
    console.log(JSON.stringify(longest))
    longest = { turnMs: 0, delayMs: 0 }
  })
}

// Loaded before kafkats, this leaves every piece to the workers, and ends stderr with the share of the CPU time that the command's
// own thread has still taken. The command takes a piece back by an atomic exchange, which fails here.
import { readFileSync, writeSync } from 'node:fs'
import { isMainThread } from 'node:worker_threads'

if (isMainThread) {
  Atomics.compareExchange = () => 1
  process.on('exit', () => {
    const nanos = parseInt(readFileSync('/proc/thread-self/schedstat', 'latin1'))
    const { user, system } = process.cpuUsage()
    writeSync(2, `\n${(nanos / 1000 / (user + system)).toFixed(3)}\n`)
  })
}

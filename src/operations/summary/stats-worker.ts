import { parentPort } from 'node:worker_threads'
import { diskFileSystem } from '../../storage/index.ts'
import type { StatsAnswer, StatsTask } from './stats-threads.ts'
import { segmentSums, StatsSums } from './stats.ts'

/** Entry of a worker thread of `stats`: takes one log at a time. */
const say = (answer: StatsAnswer): void => {
  parentPort?.postMessage(answer)
}

parentPort?.on('message', ({ path, countsKeys }: StatsTask) => {
  try {
    const sums = new StatsSums(countsKeys)
    const walk = segmentSums(diskFileSystem, path, sums)
    for (let step = walk.next(); ; step = walk.next()) {
      if (step.done !== true) {
        say({ kind: 'progress', doneBytes: step.value })
        continue
      }
      say(step.value === undefined ? { kind: 'done', state: sums.state() } : { kind: 'failed' })
      return
    }
  } catch {
    say({ kind: 'failed' })
  }
})

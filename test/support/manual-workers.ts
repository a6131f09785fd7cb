import { EventEmitter } from 'node:events'
import { createRequire } from 'node:module'
import type { MessagePort } from 'node:worker_threads'
import { onTestFinished } from 'vitest'
import type { TaskMessage } from '../../src/base/platform/work-ahead.ts'
import { replaceProperty } from './run-command.ts'

const threads = createRequire(import.meta.url)('node:worker_threads') as object

/** A worker of `WorkAhead` that does nothing by itself. The test sends its answers and emits its exit. */
export interface HeldWorker extends EventEmitter {
  /** Sends news of a task of the first list. */
  answer(index: number, news: TaskMessage<unknown>[2]): void
}

/** Replaces the workers until the test ends. Each one is added to the list when it is started. */
export function heldWorkers(onStart?: () => void): HeldWorker[] {
  const held: HeldWorker[] = []
  class Worker extends EventEmitter {
    postMessage(port: MessagePort): void {
      const answer: HeldWorker['answer'] = (index, news) => port.postMessage([1, index, news])
      held.push(Object.assign(this, { answer }))
      onStart?.()
    }
    terminate(): void {
      this.emit('exit', 1)
    }
  }
  onTestFinished(replaceProperty(threads, 'Worker', Worker))
  return held
}

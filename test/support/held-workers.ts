import { EventEmitter } from 'node:events'
import { createRequire } from 'node:module'
import { onTestFinished } from 'vitest'
import type { AheadOrder } from '../../src/base/platform/work-ahead.ts'
import { replaceProperty } from './run-command.ts'

const threads = createRequire(import.meta.url)('node:worker_threads') as object

/** A worker of `WorkAhead` that does nothing by itself. The test emits its messages and its exit. */
export interface HeldWorker<J> extends EventEmitter {
  readonly order: AheadOrder<J>
}

/** Replaces the workers until the test ends. Each one is added to the list when it gets its order. */
export function heldWorkers<J>(onOrder?: () => void): HeldWorker<J>[] {
  const held: HeldWorker<J>[] = []
  class Worker extends EventEmitter {
    postMessage(order: AheadOrder<J>): void {
      held.push(Object.assign(this, { order }))
      onOrder?.()
    }
    terminate(): void {
      this.emit('exit', 1)
    }
  }
  onTestFinished(replaceProperty(threads, 'Worker', Worker))
  return held
}

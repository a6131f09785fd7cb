import { setTimeout as sleep } from 'node:timers/promises'
import type { Worker } from 'node:worker_threads'

const GRACE_MS = 5000

/**
 * After one thread has failed, gives the others time to fail in the same way. Node aborts the process if a thread is
 * terminated while it reports an error.
 */
export async function letOthersFail(workers: readonly Worker[]): Promise<void> {
  const exits = workers
    .filter(({ threadId }) => threadId !== -1)
    .map((worker) => new Promise((resolve) => worker.once('exit', resolve)))
  // The threads keep the process alive.
  await Promise.race([Promise.all(exits), sleep(GRACE_MS, undefined, { ref: false })])
}

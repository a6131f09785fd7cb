import { workerEntry } from '../../platform/worker-entry.ts'

/** The file that threads of `verify` and `recover` run. */
export function verifyWorkerEntry(): URL {
  return workerEntry(new URL('./worker.js', import.meta.url))
}

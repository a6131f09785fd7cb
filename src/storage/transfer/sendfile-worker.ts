/**
 * The entry point of the worker thread that sends files to sockets.
 * storage/transfer/sendfile-thread.ts starts it, and storage/transfer/sendfile-loop.ts does its
 * work.
 */
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import { Sendfile } from './sendfile.ts'
import { SendfileLoop, type SendfileEnd, type SendfileOrder } from './sendfile-loop.ts'

/**
 * A message from the thread: first whether it can make the system calls, and then the end of each
 * job.
 */
export type SendfileAnswer =
  | { readonly kind: 'ready' }
  | { readonly kind: 'unavailable' }
  | { readonly kind: 'end'; readonly end: SendfileEnd }

/** The `workerData` of the thread. */
export interface SendfileWorkerData {
  /** The eventfd that wakes the thread for a new command. See {@link SendfileLoop}. */
  readonly bell: number
}

/**
 * Runs the thread. While it is idle it waits for a message like any other worker. While it has
 * jobs, the loop fetches the messages itself, because the event loop does not run.
 */
function serve(port: NonNullable<typeof parentPort>): void {
  const say = (answer: SendfileAnswer): void => {
    port.postMessage(answer)
  }
  const calls = Sendfile.load()
  if (calls === undefined) {
    say({ kind: 'unavailable' })
    return
  }
  const loop = new SendfileLoop({
    calls,
    bell: (workerData as SendfileWorkerData).bell,
    nextOrder: () =>
      (receiveMessageOnPort(port) as { readonly message: SendfileOrder } | undefined)?.message,
    tell: (end) => {
      say({ kind: 'end', end })
    },
  })
  port.on('message', (order: SendfileOrder) => {
    loop.take(order)
    loop.run()
  })
  say({ kind: 'ready' })
}

if (parentPort !== null) serve(parentPort)

/**
 * The entry point of the worker thread that sends files to sockets.
 * storage/transfer/sendfile-thread.ts starts it, and storage/transfer/sendfile-loop.ts does its
 * work.
 */
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import { Sendfile } from './sendfile.ts'
import { SendfileLoop, type SendfileEnd, type SendfileCommand } from './sendfile-loop.ts'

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
  readonly wakeFd: number
}

/**
 * Runs the thread. While it is idle it waits for a message like any other worker. While it has
 * jobs, the loop fetches the messages itself, because the event loop does not run.
 */
function serve(port: NonNullable<typeof parentPort>): void {
  const reply = (answer: SendfileAnswer): void => {
    port.postMessage(answer)
  }
  const calls = Sendfile.load()
  if (calls === undefined) {
    reply({ kind: 'unavailable' })
    return
  }
  const loop = new SendfileLoop({
    calls,
    wakeFd: (workerData as SendfileWorkerData).wakeFd,
    nextCommand: () =>
      (receiveMessageOnPort(port) as { readonly message: SendfileCommand } | undefined)?.message,
    onJobEnd: (end) => {
      reply({ kind: 'end', end })
    },
  })
  port.on('message', (command: SendfileCommand) => {
    loop.take(command)
    loop.run()
  })
  reply({ kind: 'ready' })
}

if (parentPort !== null) serve(parentPort)

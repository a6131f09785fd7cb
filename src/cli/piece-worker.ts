/** The entry of a thread that makes pieces for `read` and `export`. */
import { parentPort, threadId } from 'node:worker_threads'
import { PIECE_MAKERS } from '../render/printed-pieces.ts'
import { claim, markSent, type OrderMessage } from '../sources/read/pieces/job.ts'
import { PieceMaker } from '../sources/read/pieces/maker.ts'

const maker = new PieceMaker(PIECE_MAKERS)
let done = Promise.resolve()

parentPort?.on('message', (order: OrderMessage) => {
  done = done.then(async () => {
    if (!claim(order, threadId)) return
    parentPort?.postMessage([order.id, await maker.make(order)])
    markSent(order)
  })
})

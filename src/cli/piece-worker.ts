/** The entry of a thread that makes pieces for `read` and `export`. */
import { parentPort } from 'node:worker_threads'
import { serveTasks } from '../base/platform/work-ahead.ts'
import { PIECE_MAKERS } from '../render/printed-pieces.ts'
import type { OrderMessage } from '../sources/read/pieces/job.ts'
import { PieceMaker } from '../sources/read/pieces/maker.ts'

const maker = new PieceMaker(PIECE_MAKERS)

// The number of orders bounds the memory, so a result need not tell its size.
serveTasks(parentPort, (order: OrderMessage) => async () => ({
  result: await maker.make(order),
  bytes: 0,
}))

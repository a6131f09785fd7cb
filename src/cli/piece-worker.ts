/**
 * The entry point of a worker thread of `read` and `export`. The worker turns a piece, which is a
 * range of a partition, into finished output (read/pieces/pieces.ts).
 */
import { parentPort } from 'node:worker_threads'
import { serveTasks } from '../base/platform/work-ahead.ts'
import { PIECE_MAKERS } from '../render/printed-pieces.ts'
import type { OrderMessage } from '../read/pieces/job.ts'
import { PieceMaker } from '../read/pieces/piece-maker.ts'

const maker = new PieceMaker(PIECE_MAKERS)

// A result reports its size as 0, because the number of outstanding orders already bounds the
// memory.
serveTasks(parentPort, (order: OrderMessage) => async () => ({
  result: await maker.make(order),
  bytes: 0,
}))

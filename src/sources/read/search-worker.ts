import { parentPort } from 'node:worker_threads'
import { diskFileSystem } from '../../storage/index.ts'
import { ChunkWorker } from '../parallel/chunk-walk.ts'
import { ChunkBoard, type ChunkPlan } from '../parallel/chunks.ts'
import { type SearchCriteria, searchTask } from './search-chunk.ts'

/** What a thread gets for each partition. */
export interface SearchUnit {
  readonly plan: ChunkPlan
  readonly criteria: SearchCriteria
}

/** How long a thread rests if all that it may do is done. */
const REST_MS = 5

/** Entry of a worker thread of a search: does a chunk of each partition in turn, because a merge reads all of them at once. */
const boards = new Map<ChunkBoard, ChunkWorker>()
let isRunning = false

parentPort?.on('message', ({ plan, criteria }: SearchUnit) => {
  const board = new ChunkBoard(plan)
  boards.set(board, new ChunkWorker(diskFileSystem, board, searchTask(criteria)))
  if (!isRunning) run()
})

function run(): void {
  let full: ChunkBoard | undefined
  let hasWorked = false
  for (const [board, worker] of boards) {
    const chunk = board.claim()
    if (chunk === undefined) {
      worker.close()
      boards.delete(board)
    } else if (chunk === 'full') full = board
    else {
      worker.run(chunk)
      hasWorked = true
    }
  }
  if (!hasWorked) full?.waitForRoom(REST_MS)
  isRunning = boards.size > 0
  // Messages come in between.
  if (isRunning) setImmediate(run)
}

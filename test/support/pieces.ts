import { vi } from 'vitest'
import { runTasks } from '../../src/base/platform/work-ahead.ts'
import { PIECE_MAKERS } from '../../src/render/printed-pieces.ts'
import { pieceSize } from '../../src/read/pieces/piece-cut.ts'
import type { PieceResult } from '../../src/read/pieces/job.ts'
import { PieceMaker } from '../../src/read/pieces/piece-maker.ts'
import { type PieceOrder, PiecePool } from '../../src/read/pieces/pool.ts'
import { PartitionWalk } from '../../src/sources/scan/partition-walk.ts'

/**
 * Who makes the pieces, which otherwise depends on timing. `workers`: the command waits for its threads. `ahead`: no thread starts,
 * and this one makes all that workers would be asked for. `command`: it reads every piece in its own pass.
 */
export type PieceMode = 'workers' | 'ahead' | 'command'

/** Does an order in this thread as a worker does, unless it is claimed already. The claim is made at once. */
export function asWorker(
  { task }: PieceOrder,
  make: () => Promise<PieceResult | undefined>,
): Promise<void> {
  return runTasks(task.spec, async () => ({ result: await make(), bytes: 0 }), {
    postMessage: (answer) => task.accept(answer),
  })
}

/** Runs work with tiny pieces, and adds how many bytes its passes have left to them. */
export async function withPieces<T>(
  bytes: number,
  mode: PieceMode,
  work: () => Promise<T>,
): Promise<{ result: T; passedBytes: number }> {
  const pool = PiecePool.prototype
  const skip = vi.spyOn(PartitionWalk.prototype, 'skip')
  const maker = new PieceMaker(PIECE_MAKERS)
  let made = Promise.resolve()
  const make = (order: PieceOrder): void => {
    made = made.then(() => asWorker(order, () => maker.make(order.message)))
  }
  const spies = [
    skip,
    vi.spyOn(pool, 'resultOf').mockImplementation((order, later) => {
      if (mode === 'ahead') [order, ...later].forEach(make)
      return made.then(() => order.task.take(0))
    }),
    ...(mode === 'workers' ? [] : [vi.spyOn(pool, 'growFor').mockReturnValue()]),
    ...(mode === 'ahead' ? [vi.spyOn(pool, 'capacity', 'get').mockReturnValue(4)] : []),
  ]
  const before = pieceSize.bytes
  pieceSize.bytes = bytes
  try {
    const result = await work()
    const passed = skip.mock.calls.filter((_, at) => skip.mock.results[at]?.value !== undefined)
    return { result, passedBytes: passed.reduce((sum, [range]) => sum + range.sizeInBytes, 0) }
  } finally {
    pieceSize.bytes = before
    maker.close()
    for (const spy of spies) spy.mockRestore()
  }
}

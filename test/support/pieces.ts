import { vi } from 'vitest'
import { pieceSize } from '../../src/sources/read/pieces/cut.ts'
import { PiecePool } from '../../src/sources/read/pieces/pool.ts'
import { PartitionWalk } from '../../src/sources/scan/partition-walk.ts'

/**
 * Who makes the pieces, which otherwise depends on timing. `workers`: the command waits for its threads. `ahead`: no thread starts,
 * and the command makes all that four threads would be asked for. `command`: it reads every piece in its own pass.
 */
export type PieceMode = 'workers' | 'ahead' | 'command'

/** Runs work with tiny pieces, and adds how many bytes its passes have left to them. */
export async function withPieces<T>(
  bytes: number,
  mode: PieceMode,
  work: () => Promise<T>,
): Promise<{ result: T; passedBytes: number }> {
  const pool = PiecePool.prototype
  const pass = vi.spyOn(PartitionWalk.prototype, 'pass')
  const spies: { mockRestore(): void }[] = [pass, vi.spyOn(pool, 'withdraw').mockReturnValue(false)]
  if (mode === 'workers') spies.push(vi.spyOn(pool, 'make').mockResolvedValue())
  else spies.push(vi.spyOn(pool, 'growFor').mockReturnValue())
  let made = Promise.resolve()
  if (mode === 'ahead') {
    spies.push(
      vi.spyOn(pool, 'capacity', 'get').mockReturnValue(8),
      vi.spyOn(pool, 'resultOf').mockImplementation(function (this: PiecePool, order, later) {
        for (const each of [order, ...later]) made = made.then(() => this.make(each))
        return made.then(() => order.result)
      }),
    )
  }
  const before = pieceSize.bytes
  pieceSize.bytes = bytes
  try {
    const result = await work()
    const passed = pass.mock.calls.filter((_, at) => pass.mock.results[at]?.value !== undefined)
    return { result, passedBytes: passed.reduce((sum, [range]) => sum + range.sizeInBytes, 0) }
  } finally {
    pieceSize.bytes = before
    for (const spy of spies) spy.mockRestore()
  }
}

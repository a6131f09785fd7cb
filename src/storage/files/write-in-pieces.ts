import type { WriteJob, WriteOutcome } from './background-writer.ts'

/**
 * Splits a large background write into several, and returns one job for all. Each piece begins when
 * the previous one is written, so that a crash leaves no hole. A job that is stopped between its
 * first and its last piece counts as `failed`.
 * @param write begins the write of a piece, and gets the piece's position in `bytes`
 */
export function writeInPieces(
  bytes: Uint8Array,
  pieceBytes: number,
  write: (piece: Uint8Array, start: number) => WriteJob,
): WriteJob {
  let start = 0
  let isStopped = false
  const begin = (): WriteJob => write(bytes.subarray(start, start + pieceBytes), start)
  const isLast = (): boolean => start + pieceBytes >= bytes.length
  let job = begin()
  const writeRest = async (): Promise<void> => {
    await job.done
    while (!isStopped && !isLast() && job.stop() === 'written') {
      start += pieceBytes
      job = begin()
      await job.done
    }
  }
  const stop = (): WriteOutcome => {
    isStopped = true
    const outcome = job.stop()
    // `written` holds for the whole job only after the last piece, and `not begun` only for the
    // first.
    const appliesToAllPieces = outcome === 'written' ? isLast() : start === 0
    return appliesToAllPieces ? outcome : 'failed'
  }
  return { done: writeRest(), stop }
}

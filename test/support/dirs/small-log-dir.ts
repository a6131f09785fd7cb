import { join } from 'node:path'
import { type NumberedBatch, writeNumberedLog } from './numbered-log.ts'
import { temporaryDir } from './temporary.ts'
import { adopt } from '../whole-steps.ts'

/**
 * Writes a log directory that was shut down cleanly. Its partition `payments-0` has four segments
 * of 20 offsets, each with a leader epoch of its own and six batches: two plain ones, two of a
 * transaction, the marker, and another plain one. The first and third transactions are aborted.
 * Further partitions have the same batches.
 */
export function smallLogDir(
  partitionCount = 1,
  config: Record<string, string> = { 'segment.bytes': '800' },
): string {
  const segments = [0, 1, 2, 3].map((epoch): NumberedBatch[] => {
    const [at, times] = [20 * epoch, [0, 1, 2, 3].map((n) => 20 * epoch + n)]
    return [
      { at, times, epoch },
      { at: at + 4, times, epoch },
      { at: at + 8, times, epoch, transaction: 'open' },
      { at: at + 12, times: times.slice(1), epoch, transaction: 'open' },
      { at: at + 15, times, epoch, transaction: epoch % 2 === 0 ? 'ABORT' : 'COMMIT' },
      { at: at + 16, times, epoch },
    ]
  })
  const logDir = join(temporaryDir(), 'data')
  const from = temporaryDir()
  const dirs = Array.from({ length: partitionCount }, (_, n) =>
    writeNumberedLog(join(from, `payments-${n}`), segments),
  )
  adopt(dirs, logDir, { config })
  return logDir
}

import { Log, type LogOptions, LossNotAcceptedError } from '../../src/index.ts'

/**
 * Opens a log after a power loss. A disk that writes out of order can leave valid records behind a hole, and their loss is
 * accepted. No crash may look like lost offsets.
 */
export function openAfterHoles(dir: string, options: LogOptions): Log {
  try {
    return Log.open(dir, options)
  } catch (error) {
    if (!(error instanceof LossNotAcceptedError) || !error.message.includes('damage')) throw error
    return Log.open(dir, { ...options, acceptLoss: true })
  }
}

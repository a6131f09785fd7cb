import type { StreamResult } from '../operations/stream/send.ts'
import { formatBytes, formatDuration } from './format.ts'

/**
 * Returns the human-readable result of the `stream` command, which sends a log's raw bytes.
 *
 * @param name the name of the partition
 */
export function streamText(result: StreamResult, name: string): string {
  const { bytes, seconds, mibPerSecond, method, firstOffset, logEndOffset } = result
  if (bytes === 0) return `Nothing to send: ${name} ends at offset ${logEndOffset}`
  const rate = mibPerSecond.toFixed(1)
  return `${formatBytes(bytes)} of ${name} from offset ${firstOffset} in ${formatDuration(seconds * 1000)} (${rate} MiB/s, ${method})`
}

/**
 * Finds the partitions that a broker's first retention check would empty, as happens when it starts
 * on an old copy of a disk.
 */
import { LossNotAcceptedError } from '../../base/errors.ts'
import { wallClockMs } from '../../base/platform/timers.ts'
import { adoptNodeCommand } from '../../kafka/internal-topics/placement/adopt-hint.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import { type BrokerLogs, diskFileSystem, type Log, type LogManager } from '../../storage/index.ts'

/**
 * Refuses a start whose first retention check would empty a partition. This opens all logs whose
 * opening was deferred.
 * @throws LossNotAcceptedError
 */
export function ensureNoneExpires({ root: logDir, logs }: Pick<LogManager, 'root' | 'logs'>): void {
  const emptied = emptiedLogs(logs)
  if (emptied.size === 0) return
  let records = 0n
  for (const log of emptied.values()) records += log.logEndOffset - log.logStartOffset
  throw new LossNotAcceptedError(
    `nothing was changed, because retention would delete up to ${records} records and empty ${namesText([...emptied.keys()])}: all their records are older than retention.ms`,
    {
      file: logDir,
      hint: `--read-only serves the directory as it is, and ${adoptNodeCommand(diskFileSystem, [logDir])} makes a copy in which retention is off; --accept-loss starts the broker anyway`,
    },
  )
}

/**
 * Returns a note on the partitions that the next retention check will empty. In a large log
 * directory, only the logs that are already open are checked.
 */
export function retentionNotes({ opened }: Pick<BrokerLogs, 'opened'>): readonly string[] {
  const names = [...emptiedLogs(opened).keys()]
  if (names.length === 0) return []
  return [
    `retention will empty ${namesText(names)}: all their records are older than retention.ms, which can be changed until the next check`,
  ]
}

function emptiedLogs(logs: BrokerLogs['opened']): ReadonlyMap<string, Log> {
  const now = BigInt(wallClockMs())
  return new Map(
    [...logs].flatMap(([name, { log }]) => (hasExpired(log, now) ? [[name, log]] : [])),
  )
}

/**
 * Whether all records of a log are older than `retention.ms`. The high watermark is ignored,
 * because a single node raises it to the log end.
 */
function hasExpired(log: Log, now: bigint): boolean {
  const { config, segments, logStartOffset, logEndOffset } = log
  if (!config.delete || config.retentionMs < 0n || logEndOffset === logStartOffset) return false
  return segments.every(
    (segment) => segment.size === 0 || now - segment.largestTimestamp > config.retentionMs,
  )
}

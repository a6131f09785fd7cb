/** Finds the partitions that the first retention check would empty, as it does with an old copy of a disk. */
import { LossNotAcceptedError } from '../../base/errors.ts'
import { wallClockMs } from '../../base/platform/timers.ts'
import { adoptNodeCommand } from '../../internal-topics/placement/adopt-hint.ts'
import { namesText } from '../../internal-topics/placement/notes.ts'
import { type BrokerLogs, diskFileSystem, type Log, type LogManager } from '../../storage/index.ts'

/**
 * Refuses a start whose first retention check would empty a partition. It opens the logs that wait.
 * @throws LossNotAcceptedError
 */
export function ensureNoneExpires({ root, logs }: Pick<LogManager, 'root' | 'logs'>): void {
  const emptied = emptiedLogs(logs)
  if (emptied.size === 0) return
  let records = 0n
  for (const log of emptied.values()) records += log.logEndOffset - log.logStartOffset
  throw new LossNotAcceptedError(
    `nothing was changed, because retention would delete up to ${records} records and empty ${namesText([...emptied.keys()])}: all their records are older than retention.ms`,
    {
      file: root,
      hint: `--read-only serves the directory as it is, and ${adoptNodeCommand(diskFileSystem, [root])} makes a copy in which retention is off; --accept-loss starts the broker anyway`,
    },
  )
}

/** Says which partitions the next retention check will empty. Of a large root only the logs count that are open by now. */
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

/** The high watermark does not count, because a single node raises it to the log end. */
function hasExpired(log: Log, now: bigint): boolean {
  const { config, segments, logStartOffset, logEndOffset } = log
  if (!config.delete || config.retentionMs < 0n || logEndOffset === logStartOffset) return false
  return segments.every(
    (segment) => segment.size === 0 || now - segment.largestTimestamp > config.retentionMs,
  )
}

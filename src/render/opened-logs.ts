/** Words the lines that the broker logs at its start, after it has opened a log directory. */
import { type LogManager, parsePartitionDir } from '../storage/index.ts'
import { formatCount, formatDuration, plural } from './format.ts'
import { isKafkaInternalTopic } from '../kafka/internal-topics/internal-topics.ts'

/** The maximum number of offline logs, and of losses, that get a line each. */
const MAX_LINES = 50

/** A line of the broker's diagnostic output. */
export interface OpenedLine {
  readonly level: 'info' | 'warn' | 'error'
  readonly text: string
}

/**
 * Returns the lines about an opened log directory: the counts, the logs that are offline and why,
 * and the offsets that are not served.
 */
export function openedLines(
  {
    root: logDir,
    logs,
    offline,
    opened: openLogs,
  }: Pick<LogManager, 'root' | 'logs' | 'offline' | 'opened'>,
  options: {
    /** The broker's notes about the directory. */
    readonly notes: readonly string[]
    /** A description of each loss of data that recovery has caused at this start. */
    readonly losses: readonly string[]
    readonly openMs: number
    /** Whether the directory had logs and was not shut down cleanly. */
    readonly recovered: boolean
    readonly readOnly: boolean
    readonly reasonOf: (error: unknown) => string
  },
): readonly OpenedLine[] {
  const { notes, losses, openMs, recovered, readOnly, reasonOf } = options
  const opened = readOnly
    ? 'read-only, opened'
    : recovered
      ? 'not shut down cleanly, recovered'
      : 'opened'
  const lines: OpenedLine[] = []
  const add = (level: OpenedLine['level'], texts: readonly string[]): void => {
    lines.push(...texts.map((text) => ({ level, text })))
  }
  // As in the commands `topics` and `info`, the counts leave out Kafka's internal topics.
  const topicsOf = (names: Iterable<string>): readonly string[] =>
    [...names]
      .flatMap((name) => parsePartitionDir(name)?.topic ?? [])
      .filter((topic) => !isKafkaInternalTopic(topic))
  const served = topicsOf(logs.keys())
  const topics = new Set([...served, ...topicsOf(offline.keys())])
  const counts = `${plural(topics.size, 'topic')}, ${plural(served.length, 'partition')}`
  add('info', [`${logDir}: ${counts}; ${opened} in ${formatDuration(openMs)}`])
  const failures = Array.from(
    offline,
    ([name, { error }]) => `${name} is offline: ${reasonOf(error)}`,
  )
  add('error', firstOf(failures, 'are offline'))
  add('warn', firstOf(losses, 'lost something'))
  const unwritable = [...openLogs.values()].filter(({ writeFailure }) => writeFailure !== undefined)
  const [first] = unwritable
  if (first !== undefined) {
    const count = plural(unwritable.length, 'partition')
    const reason = reasonOf(first.writeFailure)
    add('error', [`${count} can only be read until there is space: ${reason}`])
  }
  add(
    'info',
    notes.map((note) => `Note: ${note}`),
  )
  const unserved = readOnly ? unservedText([...logs.values()].map(({ log }) => log)) : undefined
  if (unserved !== undefined) add('info', [unserved])
  return lines
}

/** Returns the first {@link MAX_LINES} texts, and a line with the number of the others. */
function firstOf(texts: readonly string[], what: string): readonly string[] {
  const more = texts.length - MAX_LINES
  const first = texts.slice(0, MAX_LINES)
  return more > 0 ? [...first, `… and ${formatCount(more)} more ${what}`] : first
}

function unservedText(
  logs: readonly { readonly highWatermark: bigint; readonly logEndOffset: bigint }[],
): string | undefined {
  const ahead = logs.filter(({ highWatermark, logEndOffset }) => highWatermark < logEndOffset)
  if (ahead.length === 0) return undefined
  const offsets = ahead.reduce((sum, log) => sum + log.logEndOffset - log.highWatermark, 0n)
  return `Note: ${plural(offsets, 'offset')} of ${plural(ahead.length, 'partition')} are after the high watermark and not served; --to-end serves them`
}

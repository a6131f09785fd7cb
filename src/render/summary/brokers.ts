import { escapeLine } from '../../base/text/escape.ts'
import type { BrokerSummary, LogDirSummary } from '../../operations/summary/replica-sizes.ts'
import type { TopicSelection } from '../../sources/locate/topic-selection.ts'
import { formatBytes, formatCount, plural, renderTable, textWidth } from '../table.ts'
import { wrap } from '../wrap.ts'

export const INCOMPLETE_NOTE = '"≥" marks an incomplete sum.'

/** Formats a sum of bytes: `?` if it is unknown, and with `≥` if it is incomplete. */
export function sumText(bytes: number | bigint | null, isComplete: boolean): string {
  return bytes === null ? '?' : `${isComplete ? '' : '≥'}${formatBytes(bytes)}`
}

/**
 * A row for each broker, with a line for each of its log directories, and the sums below the table.
 */
export function brokersText(
  brokers: readonly BrokerSummary[],
  options: {
    readonly topics?: TopicSelection | undefined
    readonly partition?: number | undefined
    readonly width?: number
    readonly color?: boolean
  } = {},
): string {
  if (brokers.length === 0) return 'No brokers.\n'
  const { topics, partition, ...layout } = options
  const logDirs = brokers.flatMap((each) => each.logDirs)
  const hasFree = logDirs.some(({ usableBytes }) => usableBytes !== null)
  const rowsOf = (summary: BrokerSummary): string[][] => {
    const { broker, replicas, leaders, bytes, isComplete, logDirs: own } = summary
    const sums = [
      broker === null ? '?' : String(broker),
      formatCount(replicas),
      leaders === null ? '?' : formatCount(leaders),
      sumText(bytes, isComplete),
    ]
    const free = own.map(({ usableBytes }) => (hasFree ? sumText(usableBytes, true) : ''))
    const paths = own.map((each) => logDirText(each, own.length > 1))
    if (layout.width === Infinity || own.length < 2)
      return [[...sums, hasFree ? free.join('\n') : '', paths.join('\n')]]
    // Each log directory gets its own row, so that a wrapped path does not move the next one away
    // from its free space.
    return paths.map((path, at) => [...sums.map((it) => (at > 0 ? '' : it)), free[at] ?? '', path])
  }
  const table = renderTable({
    head: ['broker', 'replicas', 'leaders', 'bytes', hasFree ? 'free' : '', 'log directories'],
    align: ['right', 'right', 'right', 'right', 'right', 'left'],
    names: [],
    rows: brokers.flatMap(rowsOf),
    ...layout,
  })
  const isComplete = brokers.every((each) => each.isComplete)
  // With a metadata log, the replicas of a directory without a node id are counted in the rows
  // of their brokers too.
  const assigned = brokers.filter(({ leaders }) => leaders !== null)
  const counted = assigned.length > 0 ? assigned : brokers
  const replicas = plural(sum(counted.map((each) => each.replicas)), 'replica')
  const bytes = sumText(sum(brokers.map((each) => each.bytes)), isComplete)
  const futureBytes = sum(logDirs.map((each) => each.futureBytes))
  const scope = scopeText(topics, partition)
  const notes = [
    brokers.every((each) => each.bytes === null)
      ? `${scope}: ${replicas} of unknown size.`
      : `${scope}: ${replicas}, ${bytes}.`,
    ...(futureBytes === 0
      ? []
      : [`That includes ${formatBytes(futureBytes)} in replicas that move between disks.`]),
    ...(isComplete || brokers.every((each) => each.bytes === null) ? [] : [INCOMPLETE_NOTE]),
    ...(hasFree && brokers.some((each) => each.logDirs.length > 1) ? [FREE_NOTE] : []),
  ]
  return `${table}\n\n${notes.map((text) => wrap(text, textWidth(layout.width))).join('\n')}\n`
}

function scopeText(topics: TopicSelection | undefined, partition: number | undefined): string {
  if (topics === undefined) return "All topics, including Kafka's own"
  if (topics.isSeveral)
    return partition === undefined
      ? 'The chosen topics'
      : `Partition ${partition} of the chosen topics`
  const [topic] = topics.names
  return partition === undefined ? `The topic ${topic}` : `The partition ${topic}-${partition}`
}

const FREE_NOTE = 'Log directories on one file system show the same free space.'

function logDirText({ path, error, bytes }: LogDirSummary, withBytes: boolean): string {
  const text = escapeLine(path)
  if (error !== null) return `${text} (${error === 'KAFKA_STORAGE_ERROR' ? 'offline' : error})`
  return withBytes ? `${text} (${sumText(bytes, true)})` : text
}

function sum(values: readonly (number | null)[]): number {
  return values.reduce<number>((total, each) => total + (each ?? 0), 0)
}

import type { CheckedInfo, Fact, PathInfo } from '../../operations/summary/info.ts'
import type { ClusterInfo } from '../../operations/verify/cluster/info.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import { formatBytes, formatTime, sentence } from '../format.ts'
import { paint } from '../color.ts'
import { clusterVerdictLine } from '../verify-cluster.ts'
import { shortVerdict, verdictOf } from '../verify-text.ts'
import { wrap } from '../wrap.ts'
import { escapeLine } from '../../base/text/escape.ts'

const KINDS: Readonly<Record<(PathInfo | ClusterInfo)['kind'], string>> = {
  'data-root': 'a log directory',
  partition: 'a partition',
  file: 'a file',
  cluster: 'a running cluster',
}

/**
 * Renders the result of the `info` command on one screen: what the path or the cluster is, what is
 * wrong with it, and which commands to run next.
 */
export function infoText(
  info: CheckedInfo | ClusterInfo,
  options: { readonly width?: number; readonly color?: boolean } = {},
): string {
  const { width = 80, color = false } = options
  const { path, kind, facts, problems, notes, next, found } = info
  const { mirror, isDiskFull }: Partial<CheckedInfo> = info.kind === 'cluster' ? {} : info
  const verdict =
    info.kind === 'cluster'
      ? clusterVerdictLine(info.findings, false)
      : found && shortVerdict(found)
  const lines = [
    ...factRows(facts),
    ...(mirror === undefined ? [] : [mirrorRow(mirror)]),
    ...(verdict === null ? [] : [['verdict', verdict] as const]),
  ]
  const column = Math.max(...lines.map(([label]) => label.length)) + 2
  const indent = `\n${' '.repeat(column + 2)}`
  const factLines = lines.map(
    ([label, text]) =>
      `  ${label.padEnd(column)}${wrap(text, width - column - 2).replaceAll('\n', indent)}`,
  )
  // If a disk is full, the first problem says so, and it is printed above everything else.
  const urgent = problems.slice(0, isDiskFull ? 1 : 0)
  const others = problems.slice(urgent.length)
  const parts = [
    ...urgent.map((text) => wrap(sentence(text), width)),
    `${escapeLine(path)}: ${'nodeIds' in facts ? 'the log directories of a cluster' : KINDS[kind]}\n${factLines.join('\n')}`,
  ]
  const addList = (head: string, items: readonly string[]): void => {
    const list = items.map((item) => `  ${wrap(item, width - 2).replaceAll('\n', '\n  ')}`)
    if (items.length > 0) parts.push(`${paint('bold', head, color)}\n${list.join('\n')}`)
  }
  // If `verify` has found nothing, all of the problems are valid states, such as a log that was not
  // closed.
  const isIntact = found !== null && verdictOf(found).severity === 'info'
  const [valid, wrong] = isIntact ? [others, []] : [[], others]
  addList(found === null ? 'Problems found by a quick check' : 'Problems', wrong)
  addList('Take care', [...valid, ...notes].map(sentence))
  const commands = next
    .filter(({ command }) => !(isIntact && kind !== 'cluster' && command.startsWith('verify ')))
    .map(({ command, why }) => `  kafkats ${command}\n      ${why}`)
  parts.push(`${paint('bold', 'Next', color)}\n${commands.join('\n')}`)
  return `${parts.join('\n\n')}\n`
}

function mirrorRow({
  isComplete,
  lastCompleteTimestamp: ms,
}: NonNullable<PathInfo['mirror']>): readonly [string, string] {
  if (ms === null)
    return ['mirror', isComplete === null ? 'not known to be complete' : 'incomplete']
  return [
    'mirror',
    `${isComplete === true ? '' : 'incomplete; last '}complete at ${formatTime(BigInt(Math.trunc(ms)))}`,
  ]
}

/** Returns the label and the text of each fact that is known. */
export function factRows(
  facts: PathInfo['facts'],
): readonly (readonly [label: string, text: string])[] {
  const { internalTopics, internalPartitions, ...others } = facts
  const internalCounts: PathInfo['facts'] = {
    topics: internalTopics ?? 0,
    partitions: internalPartitions ?? 0,
  }
  return Object.entries(others).flatMap(([name, value]) => {
    const internal = Number(internalCounts[name] ?? 0)
    // As in the commands `topics` and `serve`, the count leaves out Kafka's internal topics.
    const text =
      internal > 0 ? `${Number(value) - internal}, and ${internal} internal` : factText(name, value)
    return text === '' ? [] : [[labelOf(name), text] as const]
  })
}

/** Turns a field's name into a label, such as `logStartOffset` into `log start offset`. */
function labelOf(name: string): string {
  return name
    .replace(/Timestamp$/, 'Time')
    .replace(/(?<=[a-z])(?=[A-Z])/g, ' ')
    .toLowerCase()
}

function factText(name: string, value: Fact): string {
  if (value === null) return ''
  // A log whose directory is not named TOPIC-PARTITION has no partition number.
  if (name === 'partition' && value === -1) return ''
  if (typeof value === 'boolean') return value ? 'yes' : 'no'
  if (name === 'bytes') return formatBytes(value as number)
  if (name.endsWith('Timestamp')) return formatTime(value as bigint)
  if (typeof value !== 'object') return String(value)
  if (Array.isArray(value))
    return name === 'beingDeletedOrStray' ? namesText(value) : value.join(' ')
  return Object.entries(value)
    .map(([key, setting]) => `${key}=${String(setting)}`)
    .join(' ')
}

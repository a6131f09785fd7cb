/**
 * Renders the result of the `retain` command for several partitions. A pass is the retention of one
 * partition, and a spared partition is one from which nothing is removed.
 */
import { basename } from 'node:path'
import { escapeLine } from '../../base/text/escape.ts'
import type { RetentionOutcome, SparedPartition } from '../../operations/retain/run.ts'
import type { RetentionPass } from '../../operations/retain/partition.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import { LOG_SUFFIX, parsePartitionDir } from '../../storage/index.ts'
import { formatBytes, formatCount, plural } from '../format.ts'
import { renderTable } from '../table.ts'
import { wrap } from '../wrap.ts'
import { partitionText, type RepairTextOptions } from './result.ts'

/** The heading for each reason why a partition was spared. */
const SPARED: Readonly<Record<SparedPartition['spared'], string>> = {
  'within-limits': 'Within their limits',
  'no-limit': 'Without a known limit, which --config sets',
  compacted: 'Spared as compacted',
  'empty-policy': 'Spared by an empty cleanup.policy, which removes nothing',
  internal: 'Spared as internal',
  tiered: 'Spared as tiered',
  'set-aside': 'Spared as stray or moving',
}

const ABOVE_LIMIT = 'Above retention.bytes, but without a whole segment to remove'

interface RetentionLayout extends RepairTextOptions {
  /**
   * Whether the backups are in the partition directories, so that removing segments frees no space.
   */
  readonly keepsSpace: boolean
  readonly tableWidth: number
}

/**
 * Returns a table of the space that each topic frees, the largest first, and the reasons why the
 * other topics free nothing.
 */
export function retentionText(
  outcomes: readonly RetentionOutcome[],
  layout: RetentionLayout,
): string {
  const { width = 80 } = layout
  const passes = outcomes.flatMap((each) => ('spared' in each ? [] : each))
  const byTopic = Map.groupBy(passes, topicOf)
  const exceedingTopics = new Set(
    [...passes, ...outcomes.filter((each) => 'excessBytes' in each)].map(topicOf),
  )
  // A topic is not listed as within its limits if another of its partitions exceeds them.
  // `excessBytes` marks a partition that is above `retention.bytes`, but has no whole segment to
  // remove.
  const spared = outcomes
    .filter((each) => 'spared' in each)
    .filter(
      (each) =>
        each.spared !== 'within-limits' ||
        'excessBytes' in each ||
        !exceedingTopics.has(topicOf(each)),
    )
  const reasons = Array.from(
    Map.groupBy(spared, (each) =>
      each.excessBytes === undefined ? SPARED[each.spared] : ABOVE_LIMIT,
    ),
    ([why, all]) => `${why}: ${namesText([...new Set(all.map(topicOf))])}.`,
  )
  const parts = [
    wrap(totalText(passes), width),
    ...passes
      .filter((each) => isPrintedInFull(each, layout))
      .map((each) => partitionText(each, layout).trimEnd()),
    passes.length === 0 ? '' : tableOf(byTopic, layout.tableWidth),
    ...[reasons, closingLines(passes, layout)].map((lines) =>
      lines.map((line) => wrap(line, width)).join('\n'),
    ),
  ]
  return `${parts.filter((part) => part !== '').join('\n\n')}\n`
}

function topicOf({ partition }: RetentionOutcome): string {
  return parsePartitionDir(basename(partition))?.topic ?? basename(partition)
}

/** Whether a partition gets a text of its own, beside the row of its topic. */
export function isPrintedInFull(pass: RetentionPass, { isVerbose }: RepairTextOptions): boolean {
  return isVerbose === true || needsAttention(pass)
}

/**
 * Whether a pass does more than remove old segments: recovery truncates the log, or a finding
 * concerns the whole partition.
 */
function needsAttention(pass: RetentionPass): boolean {
  return (
    (pass.recordsRemoved ?? 0) > 0 ||
    pass.logEndOffset !== pass.logEndOffsetBefore ||
    pass.filesChanged.some(({ file, change }) => change === 'cut' && file.endsWith(LOG_SUFFIX)) ||
    pass.findings.some(({ file }) => file === pass.partition)
  )
}

function sumOf(passes: readonly RetentionPass[], key: 'bytesRemoved' | 'segmentsRemoved'): number {
  return passes.reduce((sum, each) => sum + each[key], 0)
}

function tableOf(byTopic: ReadonlyMap<string, readonly RetentionPass[]>, width: number): string {
  const limits = ['retention.ms', 'retention.bytes']
  return renderTable({
    head: ['topic', 'frees', 'segments', ...limits],
    align: ['left', 'right', 'right', 'right', 'right'],
    rows: [...byTopic]
      .sort(([, a], [, b]) => sumOf(b, 'bytesRemoved') - sumOf(a, 'bytesRemoved'))
      .map(([topic, passes]) => [
        escapeLine(topic),
        formatBytes(sumOf(passes, 'bytesRemoved')),
        formatCount(sumOf(passes, 'segmentsRemoved')),
        // The settings have -1 also for a limit that the topic leaves to the broker's default.
        ...limits.map((name) =>
          [...new Set(passes.map(({ settings }) => settings[name]))]
            .filter((limit) => limit !== '-1')
            .join(', '),
        ),
      ]),
    omitsEmpty: true,
    width,
  })
}

function totalText(passes: readonly RetentionPass[]): string {
  if (passes.length === 0) return 'No segment is removed.'
  const verb = passes[0]?.dryRun === true ? 'This would remove' : 'Removed'
  return `${verb} ${formatBytes(sumOf(passes, 'bytesRemoved'))} of the oldest records from ${plural(passes.length, 'partition')}.`
}

function closingLines(
  passes: readonly RetentionPass[],
  { keepsSpace, isQuestion = false }: RetentionLayout,
): string[] {
  const [first] = passes
  if (first === undefined) return []
  if (first.dryRun === true) {
    return [
      ...(isQuestion ? [] : ['Nothing was touched.']),
      ...(keepsSpace
        ? ['The backups would keep that space; --no-backup or --backup-dir frees it.']
        : []),
    ]
  }
  return [
    ...(first.backup === null
      ? []
      : [`Each has a backup that "kafkats restore" puts back, such as ${first.backup}`]),
    ...(keepsSpace ? ['No space is freed until you delete these backups.'] : []),
  ]
}

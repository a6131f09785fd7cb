import type { AppendedTotals, PartitionTotals } from '../operations/append/sink.ts'
import type { AppendTotals } from '../storage/index.ts'
import { formatBytes, formatOffsets, plural } from './format.ts'
import { retentionOffText } from './retention-text.ts'
import { wrap } from './wrap.ts'

/** The human-readable totals of an append: one line for a directory, one for each partition of a topic. */
export function appendText(totals: AppendedTotals, width = Infinity): string {
  if (!isOfTopic(totals)) return wrap(partitionDirText(totals), width)
  if (totals.length === 0) return 'nothing appended'
  const lines = totals.map((each) => wrap(`${each.partition}: ${appendedText(each)}`, width))
  const { partition = '', createdPartitions, retention } = totals[0] ?? {}
  const topic = partition.slice(0, partition.lastIndexOf('-'))
  if (createdPartitions !== undefined)
    lines.push(
      wrap(`Created the topic ${topic} with ${plural(createdPartitions, 'partition')}.`, width),
    )
  if (retention !== undefined) lines.push('', retentionOffText(topic, topic, retention, width))
  return lines.join('\n')
}

function isOfTopic(totals: AppendedTotals): totals is readonly PartitionTotals[] {
  return Array.isArray(totals)
}

function partitionDirText(totals: AppendTotals): string {
  const { firstOffset, lastOffset, batches, duplicates, segmentsRolled } = totals
  const parts: string[] = []
  if (firstOffset === null || lastOffset === null) parts.push('nothing appended')
  else if (batches > 0) parts.push(appendedText({ ...totals, firstOffset, lastOffset }))
  if (duplicates > 0) parts.push(`${plural(duplicates, 'batch', 'batches')} already in the log`)
  if (segmentsRolled > 0) parts.push(plural(segmentsRolled, 'new segment'))
  parts.push(`the log ends at ${totals.logEndOffset}`)
  return parts.join(', ')
}

function appendedText(
  totals: Pick<PartitionTotals, 'records' | 'batches' | 'bytes' | 'firstOffset' | 'lastOffset'>,
): string {
  const records = plural(totals.records, 'record')
  const batches = plural(totals.batches, 'batch', 'batches')
  const { firstOffset, lastOffset } = totals
  return `${records} in ${batches} (${formatBytes(totals.bytes)}) at ${formatOffsets(firstOffset, lastOffset)}`
}

/**
 * Renders the results of copying partitions: to a directory, with or without their contents, or
 * into a topic of a cluster.
 */
import type { CopiedPartition } from '../operations/copy/copy-partition.ts'
import type { RedactedPartition } from '../operations/copy/redact.ts'
import type { SentPartition } from '../operations/copy/sent-offsets.ts'
import { formatBytes, formatLogOffsets, plural } from './format.ts'
import { wrap, wrapHint } from './wrap.ts'
import { escapeLine } from '../base/text/escape.ts'

/** A line for each partition that was copied. */
export function copyText(copies: readonly CopiedPartition[]): string {
  return copies
    .map(({ copy, logStartOffset, logEndOffset, segments, bytesBefore, bytes }) => {
      const size = `${formatBytes(bytes)}${bytes === bytesBefore ? '' : ` (was ${formatBytes(bytesBefore)})`}`
      const files = plural(segments, 'segment')
      return `${escapeLine(copy)}: ${formatLogOffsets(logStartOffset, logEndOffset)}, ${files}, ${size}\n`
    })
    .join('')
}

/** Returns a line for each partition that was copied with its contents redacted. */
export function redactText(copies: readonly RedactedPartition[]): string {
  return copies
    .map(({ copy, batches, bytes, damaged, leftOut }) => {
      const parts = [plural(batches, 'batch', 'batches'), formatBytes(bytes)]
      if (damaged > 0) parts.push(`${damaged} damaged`)
      if (leftOut.length > 0) parts.push(`without ${escapeLine(leftOut.join(', '))}`)
      return `${escapeLine(copy)}: ${parts.join(', ')}\n`
    })
    .join('')
}

/**
 * Returns the text for a copy into a topic that has stopped early: how far each partition has come,
 * and the command that sends the rest.
 *
 * @param copy.count the number of all records that the cluster has acknowledged
 */
export function incompleteText(
  copy: {
    readonly sent: readonly SentPartition[]
    readonly count: number
    readonly command: string | undefined
  },
  width: number,
): string {
  const { sent, count, command } = copy
  const lines = sent.map(({ partition, nextOffset, records }) => {
    const extent = nextOffset === null ? 'to its end' : `below offset ${nextOffset}`
    return `  ${escapeLine(partition)}: sent ${extent} (${plural(records, 'record')})`
  })
  // The cluster has acknowledged these records, but they lie beyond the offsets in `sent`, so the
  // command sends them again.
  const ahead = sent.reduce((rest, { records }) => rest - records, count)
  const again =
    ahead === 0
      ? ''
      : `, and with it ${plural(ahead, 'later record')} that other partitions have taken already`
  const state =
    sent.length > 0 && sent.every(({ nextOffset }) => nextOffset === null)
      ? 'the copy is complete'
      : 'the copy is incomplete'
  return [
    wrap(`Note: ${state}; its records stay, and the same command would append them again`, width),
    ...lines,
    ...(command === undefined ? [] : [wrapHint(`this sends the rest${again}:\n${command}`, width)]),
  ].join('\n')
}

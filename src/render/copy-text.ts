import type { CopiedPartition } from '../operations/copy/partition.ts'
import type { RedactedPartition } from '../operations/copy/redact.ts'
import { formatBytes, formatLogOffsets, plural } from './format.ts'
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

/** A line for each partition that was copied without its contents. */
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

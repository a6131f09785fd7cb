import { basename } from 'node:path'
import type { SalvageResult } from '../../operations/repair/salvage.ts'
import { formatLogOffsets, plural } from '../format.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'

/** What was copied and what is missing. */
export function salvageText(result: SalvageResult): string {
  const { salvaged, batches, bytes, lostBytes, missingOffsets, correctedFields, dryRun } = result
  const { unprovenRecords: unproven, addedMarkers, transactionsInDoubt } = result
  const lines = [
    `${salvaged}: ${formatLogOffsets(result.logStartOffset, result.logEndOffset)}, ${plural(batches, 'batch', 'batches')}, ${bytes} bytes`,
  ]
  if (lostBytes.length > 0) {
    lines.push('', dryRun === true ? 'Not to be copied:' : 'Not copied:')
    for (const { file, position, bytes: size, reason } of lostBytes) {
      lines.push(`  ${basename(file)}, byte ${position}, ${size} bytes: ${reason}`)
    }
  }
  if (unproven > 0) {
    lines.push(
      '',
      `${plural(unproven, 'record')} in these bytes can still be read, but no checksum confirms them:`,
      `  kafkats dump ${shellQuoted(result.partition)} --skip-damaged --print-data-log`,
    )
  }
  if (missingOffsets.length > 0) {
    lines.push('', 'Missing offsets:')
    for (const { first, last } of missingOffsets) {
      lines.push(last === null ? `  ${first} and above` : `  ${first} to ${last}`)
    }
  }
  if (addedMarkers.length > 0) {
    lines.push('', 'Transaction markers in the place of lost ones:')
    for (const { offset, outcome, producerId, firstOffset } of addedMarkers) {
      lines.push(`  ${offset}: ${outcome} for producer ${producerId}, from offset ${firstOffset}`)
    }
  }
  if (transactionsInDoubt.length > 0) {
    lines.push('', 'Transactions in doubt, because no file tells their outcome:')
    for (const { firstOffset, lastOffset, producerId, countsAs } of transactionsInDoubt) {
      lines.push(
        `  ${firstOffset} to ${lastOffset} of producer ${producerId}: counts as ${countsAs}`,
      )
    }
  }
  if (correctedFields.length > 0) {
    lines.push(
      '',
      'Corrected header fields, which no checksum covers and for which only one value fits:',
    )
    for (const { file, position, field, before, after } of correctedFields) {
      lines.push(`  ${basename(file)}, byte ${position}, ${field}: ${before} -> ${after}`)
    }
  }
  if (lostBytes.length + missingOffsets.length + transactionsInDoubt.length === 0)
    lines.push('', 'Nothing is missing.')
  return `${lines.join('\n')}\n`
}

import type { CleanerBound, CompactionPass } from '../../operations/compact/run.ts'
import { timestampText } from '../../sources/scan/segment-age.ts'
import { formatBytes, formatCount, formatLogOffsets } from '../table.ts'
import { plural } from '../format.ts'
import { passiveVerb, repairText, type RepairTextOptions, sizeEffects } from './result.ts'

/**
 * Renders the result of the `compact` command: what the cleaner's pass removed, or why it had
 * nothing to clean.
 */
export function compactionText(pass: CompactionPass, options: RepairTextOptions = {}): string {
  const { cleanable, cleaned, heldBy, recordsWithoutKey } = pass
  if (cleaned === null) {
    return `Nothing to clean: the log is clean up to offset ${cleanable.firstDirtyOffset}.\n${boundText(heldBy)}\n\n${repairText(pass, options)}`
  }
  const count = cleaned.recordsBefore - cleaned.recordsAfter
  const text = repairText(pass, options, [
    `${plural(count, 'record')} ${passiveVerb(count, pass)} removed, of ${formatCount(cleaned.recordsBefore)} that the cleaner has read`,
    ...(recordsWithoutKey > 0
      ? [`records removed because they have no key: ${formatCount(recordsWithoutKey)}`]
      : []),
    ...sizeEffects(pass),
  ])
  return options.isVerbose === true ? `${text}\n${passText(pass, cleaned)}` : text
}

/** Returns the explanation of why the rest of the log cannot be cleaned. */
function boundText(bound: CleanerBound): string {
  switch (bound.kind) {
    case 'active-segment':
      return 'The rest is in the active segment, which is never compacted. A broker rolls\nit after segment.ms or segment.bytes.'
    case 'transaction': {
      const { producerId, offset } = bound
      const who = producerId === undefined ? 'a transaction' : `producer ${producerId}`
      return `The rest is blocked by ${who}, whose transaction is open since\noffset ${offset} ("kafkats transactions" shows it).`
    }
    case 'young-segment':
      return `The rest, from offset ${bound.offset} on, is younger than min.compaction.lag.ms. Its\nnewest timestamp is ${timestampText(bound.newest)}.`
  }
}

function passText(
  { cleanable, settings }: CompactionPass,
  cleaned: NonNullable<CompactionPass['cleaned']>,
): string {
  const { firstDirtyOffset, firstUncleanableOffset, dirtyRatio, cleanableBytes } = cleanable
  const minimum = settings['min.cleanable.dirty.ratio'] ?? ''
  const waits =
    dirtyRatio > Number(minimum) ? '' : `;\na broker would wait for more than ${minimum}`
  return [
    `Dirty, ${formatLogOffsets(firstDirtyOffset, firstUncleanableOffset)}: ${formatBytes(cleanableBytes)}, a ratio of ${dirtyRatio.toFixed(2)}${waits}`,
    `Records:  ${formatCount(cleaned.recordsBefore)} -> ${formatCount(cleaned.recordsAfter)}`,
    `Batches:  ${formatCount(cleaned.batchesBefore)} -> ${formatCount(cleaned.batchesAfter)}`,
    `Bytes:    ${formatCount(cleaned.bytesBefore)} -> ${formatCount(cleaned.bytesAfter)}`,
    `Segments: ${formatCount(cleaned.segmentsBefore)} -> ${formatCount(cleaned.segmentsAfter)}`,
    `The next pass begins at offset ${cleaned.endOffset}.`,
    '',
  ].join('\n')
}

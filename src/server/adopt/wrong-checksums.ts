/**
 * Finds damaged batches in the copies that `kafkats adopt` has made. Opening a log checks only the
 * batches after its recovery point, so a copy would silently inherit earlier damage from its
 * source.
 */
import { dirname, join } from 'node:path'
import type { Steps } from '../../base/concurrency/steps.ts'
import { LossNotAcceptedError } from '../../base/errors.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { advice, kafkats } from '../../base/text/advice.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import { BatchScanner, diskFileSystem, logFileName, SwapView } from '../../storage/index.ts'
import type { AdoptionSource } from './source.ts'
import type { TriedCopy } from './trial.ts'

/** The first damaged batch of a copy. */
export interface CopiedDamage {
  readonly source: AdoptionSource
  /** The file name of the segment that holds the batch. */
  readonly segment: string
  /** The number of offsets from the damaged batch to the log end, which a consumer cannot reach. */
  readonly records: bigint
}

/**
 * Verifies the checksums of the batches that recovery will keep of the copy in `dir`, and returns
 * the first damage, if any. Yields before each segment.
 */
export function* findDamage(
  source: AdoptionSource,
  dir: string,
  { segments, logStartOffset, logEndOffset }: TriedCopy,
): Steps<CopiedDamage | undefined> {
  const fs = SwapView.over(diskFileSystem, dir)
  for (const { baseOffset, size } of segments) {
    yield
    const segment = logFileName(baseOffset)
    // A segment may not exist yet: recovery creates the first segment of an empty log, and the
    // parts of a segment that it splits because its offsets overflow.
    if (size === 0 || !fs.exists(join(dir, segment))) continue
    const file = fs.open(join(dir, segment), 'read')
    const scanner = new BatchScanner(file, { read: 'buffered', end: Math.min(size, file.size()) })
    let next = baseOffset > logStartOffset ? baseOffset : logStartOffset
    try {
      const isIntact = ifIntact(() => {
        for (let batch = scanner.next(); batch !== undefined; batch = scanner.next()) {
          // Consumers never read the batches before the log start offset.
          if (batch.lastOffset < logStartOffset) continue
          if (scanner.computeCrc(batch) !== batch.crc) return false
          next = batch.lastOffset + 1n
        }
        return scanner.position === scanner.end
      })
      if (isIntact !== true) return { source, segment, records: logEndOffset - next }
    } finally {
      scanner.close()
      file.close()
    }
  }
  return undefined
}

/** @throws LossNotAcceptedError if a copy is damaged */
export function ensureNoDamage(damage: readonly CopiedDamage[]): void {
  const [first] = damage
  if (first === undefined) return
  const records = damage.reduce((sum, each) => sum + each.records, 0n)
  const places = namesText(damage.map(({ source, segment }) => join(source.name, segment)))
  const parents = new Set(damage.map(({ source }) => dirname(source.dir)))
  const dirs = damage.length === 1 ? [first.source.dir] : [...parents]
  throw new LossNotAcceptedError(
    `consumers would stop at a damaged batch in ${places}, and miss up to ${records} records; nothing was changed`,
    {
      file: first.source.dir,
      ...advice`${kafkats('recover', { dirs, flags: ['--salvage', 'DIR'] })} copies the intact records, to be adopted instead; --accept-loss adopts the damage too`,
    },
  )
}

/** Returns the note about damage that the user has accepted with `--accept-loss`. */
export function damageNote({ source, segment }: CopiedDamage, logDir: string): string {
  const dir = join(logDir, source.name)
  return `${segment} is damaged in ${dir}, as it is in the source; "kafkats verify ${shellQuoted(dir)}" names the batches and the repair`
}

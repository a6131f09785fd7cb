/** Opening a log checks only what follows its recovery point, so a copy has the earlier damage of its source. */
import { dirname, join } from 'node:path'
import type { Steps } from '../../base/concurrency/steps.ts'
import { LossNotAcceptedError } from '../../base/errors.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { advice, kafkats } from '../../base/text/advice.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { namesText } from '../../internal-topics/placement/notes.ts'
import { BatchScanner, diskFileSystem, logFileName, SwapView } from '../../storage/index.ts'
import type { Source } from './source.ts'
import type { TriedLog } from './trial.ts'

/** The first damaged batch of a copy. */
export interface CopiedDamage {
  readonly source: Source
  /** The name of its segment's file. */
  readonly segment: string
  /** The offsets from there to the log end, at which a consumer does not arrive. */
  readonly records: bigint
}

/** Reads what recovery will keep of the copy in `dir`. Each segment is a step. */
export function* findDamage(
  source: Source,
  dir: string,
  { segments, logStartOffset, logEndOffset }: TriedLog,
): Steps<CopiedDamage | undefined> {
  const fs = SwapView.over(diskFileSystem, dir)
  for (const { baseOffset, size } of segments) {
    yield
    const segment = logFileName(baseOffset)
    // Recovery makes the first segment of an empty log, and the parts of one that has too many offsets.
    if (size === 0 || !fs.exists(join(dir, segment))) continue
    const file = fs.open(join(dir, segment), 'read')
    const scanner = new BatchScanner(file, { read: 'buffered', end: Math.min(size, file.size()) })
    let next = baseOffset > logStartOffset ? baseOffset : logStartOffset
    try {
      const isIntact = ifIntact(() => {
        for (let batch = scanner.next(); batch !== undefined; batch = scanner.next()) {
          // Consumers begin after the batches that were deleted.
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

/** For damage that was accepted. */
export function damageNote({ source, segment }: CopiedDamage, root: string): string {
  const dir = join(root, source.name)
  return `${segment} is damaged in ${dir}, as it is in the source; "kafkats verify ${shellQuoted(dir)}" names the batches and the repair`
}

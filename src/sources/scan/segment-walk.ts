/**
 * Reads the batches of one `.log` file up to the first damage, for summaries such as `stats`. Code
 * that has to continue after damage uses `LogWalk` or `PartitionWalk`.
 */
import { basename, dirname } from 'node:path'
import type { KafkatsError } from '../../base/errors.ts'
import { isAbsenceOrDamage } from '../../base/machine-failure.ts'
import {
  type DamagedBatch,
  type FileSystem,
  isTornTail,
  LOG_SUFFIX,
  type LogWalk,
  type UnreadableRange,
  offsetOfFileName,
  type OpenFile,
  openWalk,
  type WalkRange,
} from '../../storage/index.ts'

const YIELD_EVERY_BYTES = 8 * 1024 * 1024

/** The reason why the batches of a segment end before its file does. */
export interface EarlyEnd {
  /** A torn `tail` is the end of the log, whereas after `damage` records are missing. */
  readonly kind: 'tail' | 'damage'
  readonly error: KafkatsError
}

export function earlyEndAt(fault: DamagedBatch | UnreadableRange): EarlyEnd {
  const kind = isTornTail(fault) ? 'tail' : 'damage'
  return { kind, error: fault.problem.error }
}

/**
 * Visits the batches of a `.log` file up to the first that is not intact. It yields its byte
 * position now and then, for progress reports. A KafkatsError from `visit` counts as damage.
 *
 * @returns the reason for an early end, or undefined at a clean end
 */
export function* walkSegment(
  file: OpenFile,
  options: WalkRange,
  visit: (at: Pick<LogWalk, 'batch' | 'whole'>) => void,
): Generator<number, EarlyEnd | undefined, void> {
  using walk = openWalk(file, options)
  try {
    let yieldAt = YIELD_EVERY_BYTES
    while (walk.advance()) {
      visit(walk)
      if (walk.position < yieldAt) continue
      yield walk.position
      yieldAt = walk.position + YIELD_EVERY_BYTES
    }
    return walk.fault && earlyEndAt(walk.fault)
  } catch (error) {
    if (!isAbsenceOrDamage(error)) throw error
    return { kind: 'damage', error }
  }
}

/**
 * Whether a `.log` file is the last segment of its directory. That is also assumed if its name has
 * no offset.
 */
export function isLastSegment(fs: FileSystem, path: string): boolean {
  const own = offsetOfFileName(basename(path))
  return fs.list(dirname(path)).every((name) => {
    const base = name.endsWith(LOG_SUFFIX) ? offsetOfFileName(name) : undefined
    return base === undefined || own === undefined || base <= own
  })
}

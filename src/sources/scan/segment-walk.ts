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

/** Why the batches of a segment end before its file does. */
export interface EarlyEnd {
  /** A torn tail is the end of the log. After damage, records are missing. */
  readonly kind: 'tail' | 'damage'
  readonly error: KafkatsError
}

export function earlyEndAt(fault: DamagedBatch | UnreadableRange): EarlyEnd {
  const kind = isTornTail(fault) ? 'tail' : 'damage'
  return { kind, error: fault.problem.error }
}

/**
 * Visits the batches of a `.log` file up to the first that is not intact, and yields the bytes that are done. A KafkatsError of
 * `visit` counts as damage.
 *
 * @returns undefined at a clean end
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

/** Whether no segment in the directory of a log begins above it. */
export function isLastSegment(fs: FileSystem, path: string): boolean {
  const own = offsetOfFileName(basename(path))
  return fs.list(dirname(path)).every((name) => {
    const base = name.endsWith(LOG_SUFFIX) ? offsetOfFileName(name) : undefined
    return base === undefined || own === undefined || base <= own
  })
}

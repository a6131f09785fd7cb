import { dirname } from 'node:path'
import { CorruptIndexError } from '../../base/errors.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { CheckpointedLog } from '../checkpoints/checkpointed-log.ts'

/**
 * Returns an error if a loaded log ends at the base offset of its active segment although that
 * segment has bytes, and undefined otherwise. That happens to a cleanly closed log whose last
 * offset index does not belong to its segment. The next append would then overwrite the hidden
 * records.
 */
export function hiddenRecordsError({
  segments,
  logEndOffset,
}: CheckpointedLog): CorruptIndexError | undefined {
  const active = segments.at(-1)
  if (active === undefined || active.size === 0 || logEndOffset > active.baseOffset) {
    return undefined
  }
  const { path } = active.offsetIndex
  return new CorruptIndexError(
    `the index is wrong, so the log would end at offset ${logEndOffset} and the records after that would be overwritten`,
    { file: path, hint: `"kafkats reindex ${shellQuoted(dirname(path))}" rebuilds the index` },
  )
}

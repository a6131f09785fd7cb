import type { KafkatsError } from '../../base/errors.ts'
import type { FileSystem } from '../../storage/index.ts'
import { RepairRefusedError } from './refusal.ts'
import { remedyFor } from './remedy.ts'

/**
 * Creates the error for a partition that a broker could not load, with a hint on how to repair it.
 *
 * @param displayPath the partition directory as the user named it
 * @param reason the error at which loading failed
 * @param consequence the end of the message, such as "nothing was changed"
 */
export function notLoadedError(
  displayPath: string,
  reason: KafkatsError,
  consequence: string,
  fs: FileSystem,
): RepairRefusedError {
  return new RepairRefusedError(
    `a broker could not load ${displayPath}, so ${consequence}`,
    reason,
    remedyFor(fs, reason, displayPath),
  )
}

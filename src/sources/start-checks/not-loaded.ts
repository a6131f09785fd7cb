import type { KafkatsError } from '../../base/errors.ts'
import type { FileSystem } from '../../storage/index.ts'
import { RepairRefusedError } from './refusal.ts'
import { remedyFor } from './remedy.ts'

/**
 * The error for a partition that a broker could not load, with what to do about it.
 *
 * @param shown its directory as the user named it
 * @param consequence what follows from that, such as "nothing was changed"
 */
export function notLoaded(
  shown: string,
  reason: KafkatsError,
  consequence: string,
  fs: FileSystem,
): RepairRefusedError {
  return new RepairRefusedError(
    `a broker could not load ${shown}, so ${consequence}`,
    reason,
    remedyFor(fs, reason, shown),
  )
}

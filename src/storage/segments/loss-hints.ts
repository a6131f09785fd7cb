import type { Advice } from '../../base/hint-parts.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

/** What to do where a whole segment is lost. */
export function refillHint(dirs?: readonly string[]): Advice {
  return advice`${kafkats('recover', { dirs, needsReplica: true })} repairs it from a replica or a backup`
}

/** What to do where records are lost. */
export const FROM_REPLICA_HINT: Advice = advice`${refillHint()}; without one, copy all that can be read with ${kafkats('recover', { flags: ['--salvage', 'DIR'] })}`

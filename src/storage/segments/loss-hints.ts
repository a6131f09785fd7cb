/**
 * The hints that error messages about lost records give, which name the command that repairs the
 * log.
 */
import type { Advice } from '../../base/hint-parts.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

/**
 * Returns the hint for a lost segment: refill it from a replica or a backup. `dirs` go into the
 * suggested command line.
 */
export function refillHint(dirs?: readonly string[]): Advice {
  return advice`${kafkats('recover', { dirs, needsReplica: true })} repairs it from a replica or a backup`
}

/** The hint for lost records, which also names the fallback if there is no replica. */
export const FROM_REPLICA_HINT: Advice = advice`${refillHint()}; without one, copy all that can be read with ${kafkats('recover', { flags: ['--salvage', 'DIR'] })}`

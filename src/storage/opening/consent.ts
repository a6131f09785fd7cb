/** The one place that decides whether a writer may take valid records from a log, or forget that some are lost. */
import { basename } from 'node:path'
import { LossNotAcceptedError } from '../../base/errors.ts'
import type { Advice } from '../../base/hint-parts.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

/** Offsets that a log is proven to have had, and lacks. Both ends are included. */
export interface LostOffsets {
  readonly firstOffset: bigint
  readonly lastOffset: bigint
  /** Names them, and says what proves the loss. */
  readonly message: string
}

/** What a writer would take from a log beyond what its user has named. A torn tail is not part of it. */
export interface Stake {
  /** The partition directory. */
  readonly dir: string
  /** The valid records that recovery removes, because they follow damage. */
  readonly records: number
  /** Writing removes their proof, and gives those at the log end to new records. */
  readonly lost?: readonly LostOffsets[] | undefined
}

/** Says what to do about the directories that have something at stake. */
export type ConsentHint = (first: Stake, dirs: readonly string[]) => Advice

/**
 * Throws LossNotAcceptedError if something is at stake and the user has not accepted that. Call it
 * before anything is changed.
 */
export function ensureLossAccepted(
  stakes: readonly Stake[],
  acceptLoss: boolean | undefined,
  hintOf?: ConsentHint,
): void {
  const losing = stakes.filter(({ records, lost = [] }) => records > 0 || lost.length > 0)
  const [first] = losing
  if (first === undefined || acceptLoss === true) return
  const facts = [lostText(losing), removedText(losing)].flat()
  throw new LossNotAcceptedError(`${facts.join('; ')}; nothing was changed`, {
    file: first.dir,
    ...(hintOf?.(
      first,
      losing.map(({ dir }) => dir),
    ) ?? consentHint(first)),
  })
}

/**
 * Names the repairs that lose least first.
 * @param accepting how the user agrees
 */
function consentHint(
  { dir, records }: Stake,
  accepting: Advice | string = '--accept-loss',
): Advice {
  const refill = kafkats('recover', { dirs: [dir], needsReplica: true })
  const salvage = kafkats('recover', { dirs: [dir], flags: ['--salvage', 'DIR'] })
  return records > 0
    ? advice`${refill} repairs the damage, and ${salvage} copies them; ${accepting} removes them`
    : advice`${refill} repairs it from a replica or a backup; without one, ${accepting} gives them up`
}

/** {@link consentHint} for a command that has no `--accept-loss` of its own. */
export function consentHintOfRecover(stake: Stake): Advice {
  const accepting = kafkats('recover', { dirs: [stake.dir], flags: ['--accept-loss'] })
  return consentHint(stake, advice`${accepting}`)
}

const MAX_NAMED = 5

function removedText(stakes: readonly Stake[]): string[] {
  const parts = stakes
    .filter(({ records }) => records > 0)
    .map(({ dir, records }) => `${records} of ${basename(dir)}`)
  if (parts.length === 0) return []
  const shown = parts.slice(0, MAX_NAMED)
  if (parts.length > MAX_NAMED) shown.push(`others of ${parts.length - MAX_NAMED} partitions`)
  return [`recovery would remove valid records that follow damage: ${shown.join(', ')}`]
}

function lostText(stakes: readonly Stake[]): string[] {
  const all = stakes.flatMap(({ lost = [] }) => lost)
  if (all.length === 0) return []
  const shown = all.slice(0, MAX_NAMED).map(({ message }) => message)
  if (all.length > MAX_NAMED) shown.push(`${all.length - MAX_NAMED} more ranges are lost`)
  const count = all.reduce((sum, each) => sum + each.lastOffset - each.firstOffset + 1n, 0n)
  const records = count === 1n ? 'a record' : `up to ${count} records`
  return [...shown, `continuing would hide the loss of ${records}`]
}

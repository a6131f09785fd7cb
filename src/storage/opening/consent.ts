/**
 * The one place that decides whether a writer may remove valid records from a log, or erase the
 * proof that some are lost. It takes the result of a trial, which is a rehearsal of the opening in
 * memory (storage/opening/trial.ts). It then either refuses, or issues the permit that the loader
 * needs to truncate logs (storage/opening/permit.ts).
 */
import { basename, resolve } from 'node:path'
import { LossNotAcceptedError } from '../../base/errors.ts'
import type { Advice } from '../../base/hint-parts.ts'
import { advice, kafkats } from '../../base/text/advice.ts'
import { shortList } from '../../base/text/short-list.ts'
import { Permit } from './permit.ts'
import type { PlannedLoss, TrialResult } from './trial.ts'

/**
 * Makes the hint of a refusal, from the first planned loss and all partition directories that have
 * one.
 */
export type ConsentHint = (first: PlannedLoss, dirs: readonly string[]) => Advice

/** The losses that the user has accepted in advance. */
export interface Consent {
  /**
   * Whether the valid records that follow damage may be removed, and lost offsets may be given up.
   */
  readonly acceptLoss?: boolean | undefined
  /**
   * Whether the valid records that follow damage may be removed. A log that has lost offsets is
   * still refused.
   */
  readonly acceptsCut?: boolean | undefined
}

/**
 * Returns a permit for the cuts that a trial has shown, and for no others. A cut is the truncation
 * or removal of a segment.
 * @throws LossNotAcceptedError for a planned loss that the user has not accepted
 */
export function permitFor(trial: TrialResult, consent: Consent, hintOf?: ConsentHint): Permit {
  ensureLossAccepted(trial.plannedLosses, consent, hintOf)
  const cuts = trial.logs.flatMap((log) => log.cuts)
  const ends = new Map(trial.logs.map(({ dir, damagedEnd }) => [dir, damagedEnd]))
  return new Permit(cuts, (dir) => ends.get(resolve(dir)))
}

/** Returns the permit for a log that needs no trial, because it is new or was just found intact. */
export function permitWithoutCuts(): Permit {
  return new Permit([])
}

/** Returns the permit for a log of which any loss is accepted in advance, and no backup is kept. */
export function permitForAnyLoss(): Permit {
  return new Permit('any')
}

/**
 * Throws the LossNotAcceptedError of {@link permitFor} without issuing a permit, for a command that
 * checks all its plans before it carries out the first.
 */
export function ensureLossAccepted(
  plannedLosses: readonly PlannedLoss[],
  { acceptLoss, acceptsCut }: Consent,
  hintOf?: ConsentHint,
): void {
  const losing = plannedLosses
    .map((loss) => (acceptsCut === true ? { ...loss, records: 0 } : loss))
    .filter(
      ({ records, lost = [], takesKeptRecords = false }) =>
        records > 0 || lost.length > 0 || takesKeptRecords,
    )
  const [first] = losing
  if (first === undefined || acceptLoss === true) return
  const facts = [
    lostText(losing),
    removedText(losing),
    emptiedText(losing),
    keptText(losing),
  ].flat()
  const dirs = [...new Set(losing.map(({ dir }) => dir))]
  throw new LossNotAcceptedError(`${facts.join('; ')}; nothing was changed`, {
    file: first.dir,
    ...(hintOf?.(first, dirs) ?? consentHint(first)),
  })
}

/**
 * Makes the default hint of a refusal. It names the repair that loses least first.
 * @param accepting the flag or command with which the user accepts the loss
 */
function consentHint(
  { dir, records, takesKeptRecords }: PlannedLoss,
  accepting: Advice | string = '--accept-loss',
): Advice {
  if (takesKeptRecords === true)
    return advice`"kafkats mirror --keep" sets how long they stay; ${accepting} removes them, and so does a limit or a policy that --config gives`
  const refill = kafkats('recover', { dirs: [dir], needsReplica: true })
  const salvage = kafkats('recover', { dirs: [dir], flags: ['--salvage', 'DIR'] })
  return records > 0
    ? advice`${refill} repairs the damage, and ${salvage} copies them; ${accepting} removes them`
    : advice`${refill} repairs it from a replica or a backup; without one, ${accepting} gives them up`
}

/** Works as {@link consentHint} for a command that has no `--accept-loss` of its own. */
export function consentHintOfRecover(loss: PlannedLoss): Advice {
  const accepting = kafkats('recover', { dirs: [loss.dir], flags: ['--accept-loss'] })
  return consentHint(loss, advice`${accepting}`)
}

/** The most partitions or ranges that one part of a message names. */
const MAX_NAMED = 5

function removedText(plannedLosses: readonly PlannedLoss[]): string[] {
  const parts = plannedLosses
    .filter(({ records, startBeyondEnd }) => records > 0 && startBeyondEnd === undefined)
    .map(({ dir, records }) => `${records} of ${basename(dir)}`)
  if (parts.length === 0) return []
  const named = shortList(parts, MAX_NAMED, (count) => `, others of ${count} partitions`)
  return [`recovery would remove valid records that follow damage: ${named}`]
}

function emptiedText(plannedLosses: readonly PlannedLoss[]): string[] {
  return plannedLosses
    .filter(({ records, startBeyondEnd }) => records > 0 && startBeyondEnd !== undefined)
    .slice(0, MAX_NAMED)
    .map(
      ({ dir, records, startBeyondEnd }) =>
        `the log start ${startBeyondEnd} lies beyond the end of ${basename(dir)}, so recovery would remove all its records: ${records}`,
    )
}

function keptText(plannedLosses: readonly PlannedLoss[]): string[] {
  const names = plannedLosses
    .filter((each) => each.takesKeptRecords)
    .map(({ dir }) => basename(dir))
  if (names.length === 0) return []
  const named = shortList(names, MAX_NAMED, (count) => `, ${count} more`)
  return [
    `the cluster's configs would remove records of ${named}, of which this mirror may have the only copy`,
  ]
}

function lostText(plannedLosses: readonly PlannedLoss[]): string[] {
  const all = plannedLosses.flatMap(({ lost = [] }) => lost)
  if (all.length === 0) return []
  const messages = all.map(({ message }) => message)
  const named = shortList(messages, MAX_NAMED, (count) => `; ${count} more ranges are lost`, '; ')
  const count = all.reduce((sum, each) => sum + each.lastOffset - each.firstOffset + 1n, 0n)
  const records = count === 1n ? 'a record' : `up to ${count} records`
  return [named, `continuing would hide the loss of ${records}`]
}

/**
 * Finds the offsets that the logs of a directory had already lost before a single node starts on
 * it. A single node has no other replica from which to get them back.
 */
import { ifIntact } from '../../base/machine-failure.ts'
import type { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import type { LogManager, PlannedLoss } from '../../storage/index.ts'
import { LostOffsetGuard } from '../replicas/lost-offset-guard.ts'

export interface PriorLosses {
  /** The partitions that have lost offsets, as `topic-partition`. */
  readonly names: ReadonlySet<string>
  /**
   * The previous end offset of each log that has lost its end. It is kept here because accepting a
   * loss removes it from the checkpoints.
   */
  readonly ends: ReadonlyMap<string, bigint>
  /** Descriptions of the lost offsets, one sentence each. */
  readonly texts: readonly string[]
  /** Notes on other content of the directory that is not served, one sentence each. */
  readonly notes: readonly string[]
  /**
   * Returns the losses that need `--accept-loss`, because a start would remove their proof or give
   * their offsets to new records. The partitions in `unserved` are skipped.
   */
  needingConsent(unserved: ReadonlySet<string>): readonly PlannedLoss[]
}

/**
 * Asks sources/losses/log-dir-losses.ts, which decides for every command which offsets are lost. That
 * code is loaded only for a directory that is not empty, and the result is undefined otherwise.
 * With `acceptLoss`, the proof of each loss is removed immediately, so that no later command asks
 * about it.
 */
export async function priorLosses(
  logDir: string,
  node: NodeLayout,
  acceptLoss: boolean,
): Promise<PriorLosses | undefined> {
  if (!ifIntact(() => node.fs.list(logDir))?.length) return undefined
  const { findUnserved, giveUpLost, plannedLossesOf, unservedNote } =
    await import('../../sources/losses/log-dir-losses.ts')
  // An absence is a range of lost offsets in one log.
  const { notes, absences, requireJudged } = findUnserved(logDir, node, acceptLoss)
  if (acceptLoss) giveUpLost(logDir, absences)
  const needingConsent = (unserved: ReadonlySet<string>): PlannedLoss[] => {
    if (acceptLoss) return []
    // This throws if a failed read kept a served partition from being checked, because loading it
    // might remove the proof of a loss.
    requireJudged((name) => !unserved.has(name))
    return plannedLossesOf(absences.filter(({ path }) => !unserved.has(path.name)))
  }
  const names = new Set(absences.map(({ path }) => path.name))
  const atEnds = absences.filter(({ absence }) => absence.where === 'end')
  const ends = new Map(atEnds.map(({ path, absence }) => [path.name, absence.to]))
  return { names, ends, texts: absences.map(unservedNote), notes, needingConsent }
}

/**
 * Returns the check that a read-only broker makes before it lets a consumer skip a gap in the
 * offsets.
 */
export async function lostOffsetsIn(
  node: NodeLayout,
  onRefused: (partition: string, error: Error) => void,
): Promise<LostOffsetGuard> {
  const { lossesNeedingConsent } = await import('../../sources/losses/log-dir-losses.ts')
  return new LostOffsetGuard((dir) => lossesNeedingConsent(node, dir), onRefused)
}

/**
 * Opens the logs that have lost offsets and checkpoints their ends, so that a start after a kill
 * does not ask about them again.
 */
export function checkpointAcceptedLosses(logs: LogManager, names: Iterable<string>): Promise<void> {
  // Looking a log up opens it, if its opening was deferred.
  for (const name of names) logs.logs.get(name)
  return logs.checkpoint()
}

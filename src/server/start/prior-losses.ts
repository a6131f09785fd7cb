/** What the logs of a directory had lost before a single node starts on it. No other replica could give it back. */
import { ifIntact } from '../../base/machine-failure.ts'
import type { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import type { LogManager, PlannedLoss } from '../../storage/index.ts'
import { LostOffsets } from '../replicas/lost-offsets.ts'

export interface PriorLosses {
  /** The partitions that have lost offsets, as `topic-partition`. */
  readonly names: ReadonlySet<string>
  /** How far those had reached that have lost their ends. An accepted loss is no longer in the checkpoints. */
  readonly ends: ReadonlyMap<string, bigint>
  /** Which offsets they lack, a sentence each. */
  readonly texts: readonly string[]
  /** What else the directory has that is not served, a sentence each. */
  readonly notes: readonly string[]
  /** Those whose proof a start would remove, or which it would give to new records. */
  needingConsent(unserved: ReadonlySet<string>): readonly PlannedLoss[]
}

/**
 * Asks the toolkit, which decides for every command what is lost. It is loaded only for a directory
 * that has something in it. An accepted loss is given up at once, so that no later command asks about it.
 */
export async function priorLosses(
  root: string,
  node: NodeLayout,
  acceptLoss: boolean,
): Promise<PriorLosses | undefined> {
  if (!ifIntact(() => node.fs.list(root))?.length) return undefined
  const { findUnserved, giveUpLost, plannedLossesOf, unservedNote } =
    await import('../../sources/losses/root-losses.ts')
  const { notes, absences, requireJudged } = findUnserved(root, node, acceptLoss)
  if (acceptLoss) giveUpLost(root, absences)
  const needingConsent = (unserved: ReadonlySet<string>): PlannedLoss[] => {
    if (acceptLoss) return []
    requireJudged((name) => !unserved.has(name))
    return plannedLossesOf(absences.filter(({ path }) => !unserved.has(path.name)))
  }
  const names = new Set(absences.map(({ path }) => path.name))
  const atEnds = absences.filter(({ absence }) => absence.where === 'end')
  const ends = new Map(atEnds.map(({ path, absence }) => [path.name, absence.to]))
  return { names, ends, texts: absences.map(unservedNote), notes, needingConsent }
}

/** What a read-only broker asks before a consumer passes a gap. */
export async function lostOffsetsIn(
  node: NodeLayout,
  onRefused: (partition: string, error: Error) => void,
): Promise<LostOffsets> {
  const { lossesNeedingConsent } = await import('../../sources/losses/root-losses.ts')
  return new LostOffsets((dir) => lossesNeedingConsent(node, dir), onRefused)
}

/** Loads the logs that have lost offsets and checkpoints their ends, so that a start after a kill does not ask about them again. */
export function settleLosses(logs: LogManager, names: Iterable<string>): Promise<void> {
  for (const name of names) logs.logs.get(name)
  return logs.checkpoint()
}

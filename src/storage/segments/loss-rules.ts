/** Decides the fate of offsets that no segment has. docs/reference/losses.md has the outline for users. */

/** What shows the fate of offsets. */
export type Evidence =
  | 'log-start'
  | 'compaction'
  | 'index'
  | 'epochs'
  | 'epochs-alone'
  | 'policy'
  | 'snapshot'
  | 'replica'
  | 'gap'
  | 'mark'
  | 'chosen'
  | 'cleaning'
  | 'conflict'
  | 'closed'
  | 'cut-in-batch'
  | 'high-watermark'
  | 'directory'

export interface Verdict {
  /** `removed` is on purpose. `unknown` is neither proven nor explained. */
  readonly fate: 'lost' | 'removed' | 'unknown'
  readonly evidence: Evidence
}

const lost = (evidence: Evidence): Verdict => ({ fate: 'lost', evidence })
const removed = (evidence: Evidence): Verdict => ({ fate: 'removed', evidence })
const unknown = (evidence: Evidence): Verdict => ({ fate: 'unknown', evidence })

/** What is known of the offsets before the first segment, above the log start offset. */
export interface StartFacts {
  /** The index of an earlier segment is left. Retention removes it with its log. */
  readonly isIndexed: boolean
  /** The log is a live partition of a log directory, whose checkpoints rule out tiered storage. */
  readonly isCheckpointed: boolean
  /** The first segment still has its snapshot. Loading removes that, and the renamed files that would show a deletion. */
  readonly hasSnapshot: boolean
}

/** Judges a start that an index or the leader epochs place before the first segment. */
export function judgeStart({ isIndexed, isCheckpointed, hasSnapshot }: StartFacts): Verdict {
  if (isIndexed) return lost('index')
  return isCheckpointed && hasSnapshot ? lost('epochs') : unknown('epochs-alone')
}

/** What is known of the offsets between the last batch of a segment and the next segment. */
export interface GapFacts {
  /** A topic is `compacted` if a config, an earlier config or a cleaner's checkpoint says so. */
  readonly policy: 'compacted' | 'delete' | 'unknown'
  /** Where the cleaner's checkpoint of this replica lies. It is `in` the gap only if a snapshot shows that a segment began there. */
  readonly checkpoint: 'none' | 'before' | 'in' | 'after'
  /** An index names some of the offsets. The cleaner and `erase` remove or rebuild all indexes. */
  readonly isIndexed: boolean
  /**
   * A producer snapshot is `naming` if it shows that this replica has had some of the offsets. One `at-start` shows only that the
   * log was rolled or closed there: a follower leaves it where it stops, and its leader may compact the next offsets meanwhile.
   */
  readonly snapshot: 'none' | 'at-start' | 'naming'
  /** The snapshot after the gap names a batch in it, so this log has had some of the offsets. */
  readonly isNamedLater: boolean
  /** The metadata gives the partition no other replica, so the log is no follower's. */
  readonly isOnlyReplica: boolean
  /** The only replica was the leader in the epoch of the gap, so it has not copied the gap. */
  readonly wasLeader: boolean
  /** Another replica with the same history has some of the offsets. */
  readonly isInReplica: boolean
  /**
   * Whether the gap is a segment without batches. A `mark` has the time that `adopt`, `mirror`
   * and an accepted loss give it; the markers that replace lost ones count as one too. A `rolled` one has the snapshot of its roll, and a `bare` one has neither.
   */
  readonly emptySegment: 'none' | 'mark' | 'rolled' | 'bare'
  /**
   * A pass of the cleaner may have left the gap, and has not moved its checkpoint yet. The gap is an empty segment as a pass leaves
   * it, or it has a snapshot, which a restart also leaves, and the files show that the cleaner has passed it.
   */
  readonly mayBeInPass: boolean
  /** Records were removed from within a segment nearby, and no backup shows that `erase` did it. */
  readonly isNearRewritten: boolean
  /** The other gaps between segments nearby that no file names. `erase` leaves none. */
  readonly otherGapCount: number
  /** The cleaner's checkpoint file is gone, which alone shows compaction by a broker's default. */
  readonly lacksCheckpointFile: boolean
}

/** The facts of a gap for a caller that has neither the metadata nor the checkpoints. */
export const UNKNOWN_GAP: GapFacts = {
  policy: 'unknown',
  checkpoint: 'none',
  isIndexed: false,
  snapshot: 'none',
  isNamedLater: false,
  isOnlyReplica: false,
  wasLeader: false,
  isInReplica: false,
  emptySegment: 'none',
  mayBeInPass: false,
  isNearRewritten: false,
  otherGapCount: 0,
  lacksCheckpointFile: false,
}

/** One other gap may be a second lost segment. */
export const GAPS_OF_CLEANER = 2

/**
 * The first rule that applies decides. Proof of a loss goes before the signs of a cleaner.
 *
 * A segment below the cleaner's checkpoint that is lost together with its indexes leaves the same files as compaction does, so no
 * rule finds it.
 */
export function judgeGap(facts: GapFacts): Verdict {
  const { policy, checkpoint, snapshot, emptySegment, isNearRewritten, otherGapCount } = facts
  const { isNamedLater, isOnlyReplica, wasLeader } = facts
  const isInReplica = facts.isInReplica && policy !== 'compacted'
  // The snapshot of an empty segment counts only above a checkpoint, because a segment that the cleaner empties keeps its snapshot.
  const hasSnapshot = snapshot !== 'none' || (emptySegment === 'rolled' && checkpoint === 'before')
  // An adopted log may have had a cleaner of which its new log directory knows nothing.
  const mayBeAdopted = isOnlyReplica && !wasLeader
  const mayBeErased = otherGapCount === 0 && (policy === 'delete' || isInReplica)
  // Beside a rewritten segment, a gap is the cleaner's, unless a snapshot lies in it or `erase` may have done the rewriting.
  const unproven =
    isNearRewritten && snapshot === 'none' && !mayBeErased
      ? removed('compaction')
      : unknown(emptySegment === 'mark' ? 'mark' : policy === 'delete' ? 'conflict' : 'gap')

  if (facts.isIndexed) return lost('index')
  if (checkpoint === 'after') return removed('compaction')
  // That the log has had the offsets proves nothing where its own cleaner may have worked since.
  if (isNearRewritten && policy !== 'delete') return unproven
  if (facts.mayBeInPass) return unknown('cleaning')
  if (checkpoint === 'in' && emptySegment !== 'mark') return lost('snapshot')
  if (isInReplica) return lost('replica')
  if (emptySegment === 'mark' || (emptySegment === 'bare' && mayBeAdopted)) return unproven
  if (snapshot === 'naming' || (hasSnapshot && isOnlyReplica)) return lost('snapshot')
  if (policy !== 'delete') return unproven
  // The topic is not compacted as far as anything shows. That rules out a cleaner only if its checkpoint would have been kept.
  if (isNearRewritten)
    return isNamedLater && !mayBeAdopted && !facts.lacksCheckpointFile ? lost('policy') : unproven
  if (isNamedLater || wasLeader) return lost('policy')
  // A follower copies the gaps of its leader, but it makes no empty segments of them. The mark of an
  // adoption loses its time in a copy, and gets a snapshot in a recovery.
  if (emptySegment !== 'none') return mayBeAdopted ? unproven : lost('policy')
  // Several gaps close together are what a follower has copied of a topic that was once compacted.
  return otherGapCount < GAPS_OF_CLEANER ? lost('policy') : unproven
}

/** What is known of the offsets after the last intact batch, of which some other file knows. */
export interface EndFacts {
  /** A snapshot, or both checkpoints, lie beyond the end. */
  readonly wasClosedLater: boolean
  /** How many of the recovery point and the high watermark lie beyond the end. */
  readonly checkpoints: 'none' | 'one' | 'both'
  /** The high watermark of a log that was not closed lies beyond the end. */
  readonly isCommitted: boolean
  /** A later segment has an index and no log. */
  readonly hasLostSegment: boolean
  /** Such an index, the index of the last segment or damaged bytes show that the log went on. */
  readonly isShown: boolean
  /** The files are those that a follower leaves when it truncates inside a batch, and the replica is not known to be in sync. */
  readonly mayBeCutInBatch: boolean
  /** The later snapshot names a batch beyond the end, and no clean shutdown at the end has outdated it. */
  readonly hasLaterProducer: boolean
}

/** One file alone may be wrong, or newer than the log in the copy of a running broker's directory, so a loss needs two. */
export function judgeEnd(facts: EndFacts): Verdict {
  const { checkpoints, isShown, mayBeCutInBatch, hasLaterProducer } = facts
  if (facts.wasClosedLater) {
    const isProven = isShown || hasLaterProducer || (checkpoints === 'both' && !mayBeCutInBatch)
    return isProven ? lost('closed') : unknown('cut-in-batch')
  }
  if (checkpoints === 'none') return facts.hasLostSegment ? lost('index') : unknown('index')
  return (isShown ? lost : unknown)(facts.isCommitted ? 'high-watermark' : 'closed')
}

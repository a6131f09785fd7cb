/**
 * Decides whether offsets that no segment holds were removed on purpose (by retention, compaction
 * or `erase`), are lost, or cannot be judged. There is one rule set for each place: before the
 * first segment, between two segments, and after the last batch.
 *
 * The functions read no files. The facts are gathered by storage/segments/loss-proof.ts for a plain
 * `Log`, and by sources/losses for the commands. docs/reference/losses.md describes the rules for
 * users.
 */

/**
 * The evidence on which a verdict rests. sources/losses/absence.ts turns it into the reason that a
 * message gives.
 *
 * - `log-start`: the offsets lie below the local log start offset.
 * - `compaction`: the log is compacted there.
 * - `index`: an index names the offsets.
 * - `epochs`: the leader epochs begin before the first segment, and tiered storage is ruled out.
 * - `epochs-alone`: the leader epochs begin before the first segment, and nothing else confirms a
 *   loss.
 * - `policy`: the topic is not compacted.
 * - `snapshot`: a producer snapshot shows that a segment began there.
 * - `replica`: another replica has some of the offsets.
 * - `gap`: nothing shows whether compaction has removed them.
 * - `mark`: an earlier repair or copy has accepted the gap (see `GapFacts.emptySegment`).
 * - `chosen`: the user has named single files, and the offsets may be in one that was left out.
 * - `cleaning`: an unfinished pass of the cleaner may have removed them.
 * - `conflict`: the topic is not compacted, but the files do not rule compaction out.
 * - `closed`: the log had reached them when it was closed or flushed.
 * - `cut-in-batch`: the log was closed after them, as it also is after a truncation inside a batch.
 * - `high-watermark`: the checkpointed high watermark counts them as committed.
 * - `directory`: the whole partition directory is gone.
 *
 * Only sources/losses gives `log-start`, `chosen` and `directory`.
 */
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

export interface LossVerdict {
  /**
   * `removed` means removed on purpose. `unknown` means that a loss is neither proven nor ruled
   * out.
   */
  readonly fate: 'lost' | 'removed' | 'unknown'
  readonly evidence: Evidence
}

const lost = (evidence: Evidence): LossVerdict => ({ fate: 'lost', evidence })
const removed = (evidence: Evidence): LossVerdict => ({ fate: 'removed', evidence })
const unknown = (evidence: Evidence): LossVerdict => ({ fate: 'unknown', evidence })

/** The facts about the offsets between the log start offset and the first segment. */
export interface StartFacts {
  /**
   * Whether the index of an earlier segment is left. Retention would have removed it together with
   * its `.log`.
   */
  readonly isIndexed: boolean
  /**
   * Whether the log is a live partition of a log directory whose checkpoints rule out tiered
   * storage.
   */
  readonly isCheckpointed: boolean
  /**
   * Whether the first segment still has its producer snapshot. Loading the log removes that, and
   * also the renamed files that would show a deletion.
   */
  readonly hasSnapshot: boolean
}

/**
 * Judges the offsets before the first segment, when an index or the leader epochs show that the log
 * began earlier.
 */
export function judgeStart({ isIndexed, isCheckpointed, hasSnapshot }: StartFacts): LossVerdict {
  if (isIndexed) return lost('index')
  return isCheckpointed && hasSnapshot ? lost('epochs') : unknown('epochs-alone')
}

/** The facts about the offsets between the last batch of a segment and the next segment. */
export interface GapFacts {
  /**
   * The topic's cleanup policy. It is `compacted` if a config, an earlier config or a cleaner's
   * checkpoint says so.
   */
  readonly policy: 'compacted' | 'delete' | 'unknown'
  /**
   * The position of this replica's cleaner checkpoint relative to the gap. It counts as `in` the
   * gap only if a snapshot shows that a segment began there.
   */
  readonly checkpoint: 'none' | 'before' | 'in' | 'after'
  /**
   * Whether an index names some of the offsets. The cleaner and `erase` remove or rebuild all
   * indexes, so they leave no such entry.
   */
  readonly isIndexed: boolean
  /**
   * The evidence of the producer snapshots. With `naming`, a snapshot shows that this replica has
   * had some of the offsets. With `at-start`, a snapshot shows only that the log was rolled or
   * closed at the start of the gap: a follower leaves one where it stops, and its leader may
   * compact the next offsets meanwhile.
   */
  readonly snapshot: 'none' | 'at-start' | 'naming'
  /**
   * Whether the snapshot after the gap names a batch inside it, which shows that this log has had
   * some of the offsets.
   */
  readonly isNamedLater: boolean
  /**
   * Whether the metadata gives the partition no other replica, so that the log is not a follower's.
   */
  readonly isOnlyReplica: boolean
  /**
   * Whether the only replica was the leader in the epoch of the gap, so that it cannot have copied
   * the gap from another.
   */
  readonly wasLeader: boolean
  /** Whether another replica with the same history has some of the offsets. */
  readonly isInReplica: boolean
  /**
   * Whether the gap is a segment without batches, and of which kind.
   *
   * - `mark`: the segment has the modification time in 1970 with which `adopt`, `mirror` and an
   *   accepted loss mark a known gap. Transaction markers that were added to replace lost ones
   *   count as a mark too.
   * - `rolled`: the segment has the producer snapshot of its roll.
   * - `bare`: the segment has neither.
   */
  readonly emptySegment: 'none' | 'mark' | 'rolled' | 'bare'
  /**
   * Whether a pass of the cleaner may have left the gap without having moved its checkpoint yet.
   * The gap is then an empty segment as a pass leaves it, or it has a snapshot (which a restart
   * also leaves) and the files show that the cleaner has passed it.
   */
  readonly mayBeInPass: boolean
  /**
   * Whether records were removed from within a nearby segment, and no backup shows that `erase` did
   * it.
   */
  readonly isNearRewritten: boolean
  /**
   * The number of other gaps between nearby segments that no file names. `erase` leaves no such
   * gaps.
   */
  readonly otherGapCount: number
  /**
   * Whether the cleaner's checkpoint file is missing. That file is the only evidence of compaction
   * that a broker's default config has turned on.
   */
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

/**
 * The number of other nearby gaps from which a gap is attributed to compaction. A single other gap
 * may just be a second lost segment.
 */
export const MIN_GAPS_FOR_COMPACTION = 2

/**
 * Judges a gap between two segments. The first rule that applies decides, and proof of a loss takes
 * precedence over the signs of a cleaner.
 *
 * A segment below the cleaner's checkpoint that is lost together with its indexes leaves the same
 * files as compaction does, so no rule finds it.
 */
export function judgeGap(facts: GapFacts): LossVerdict {
  const { policy, checkpoint, snapshot, emptySegment, isNearRewritten, otherGapCount } = facts
  const { isNamedLater, isOnlyReplica, wasLeader } = facts
  const isInReplica = facts.isInReplica && policy !== 'compacted'
  // The snapshot of an empty segment counts only above a checkpoint, because a segment that the cleaner empties keeps its snapshot.
  const hasSnapshot = snapshot !== 'none' || (emptySegment === 'rolled' && checkpoint === 'before')
  // A log that `adopt` has taken over may have been compacted before, without a trace in its new
  // log directory.
  const mayBeAdopted = isOnlyReplica && !wasLeader
  // `erase` may explain a rewritten neighbour if there are no other gaps, and the topic is not
  // compacted or another replica still has the offsets.
  const mayBeErased = otherGapCount === 0 && (policy === 'delete' || isInReplica)
  // The verdict where no rule proves a loss. Next to a rewritten segment, a gap is attributed to
  // the cleaner, unless a snapshot lies in it or `erase` may have done the rewriting.
  const unproven =
    isNearRewritten && snapshot === 'none' && !mayBeErased
      ? removed('compaction')
      : unknown(emptySegment === 'mark' ? 'mark' : policy === 'delete' ? 'conflict' : 'gap')

  if (facts.isIndexed) return lost('index')
  // The cleaner has passed the whole gap.
  if (checkpoint === 'after') return removed('compaction')
  // Evidence that the log once had the offsets proves nothing if its own cleaner may have removed
  // them since.
  if (isNearRewritten && policy !== 'delete') return unproven
  if (facts.mayBeInPass) return unknown('cleaning')
  // A segment began inside the gap, at the offset where the cleaner stopped, so the cleaner has not
  // removed it.
  if (checkpoint === 'in' && emptySegment !== 'mark') return lost('snapshot')
  if (isInReplica) return lost('replica')
  // A marked gap was accepted earlier. In an adopted log, a bare empty segment is no proof either.
  if (emptySegment === 'mark' || (emptySegment === 'bare' && mayBeAdopted)) return unproven
  // A snapshot that only lies at the start of the gap counts only for the only replica, because a
  // follower may have stopped there.
  if (snapshot === 'naming' || (hasSnapshot && isOnlyReplica)) return lost('snapshot')
  if (policy !== 'delete') return unproven
  // From here on, nothing shows that the topic is compacted. That rules out a cleaner only if its
  // checkpoint would have been kept.
  if (isNearRewritten)
    return isNamedLater && !mayBeAdopted && !facts.lacksCheckpointFile ? lost('policy') : unproven
  // This log has had some of the offsets, or cannot have copied the gap from a leader.
  if (isNamedLater || wasLeader) return lost('policy')
  // A follower copies the gaps of its leader, but makes no empty segments of them. In an adopted
  // log, though, the empty segment may be a mark that has lost its time in a copy, and has got a
  // snapshot in a recovery.
  if (emptySegment !== 'none') return mayBeAdopted ? unproven : lost('policy')
  // Several gaps close together suggest that a follower has copied them from a topic that was once
  // compacted.
  return otherGapCount < MIN_GAPS_FOR_COMPACTION ? lost('policy') : unproven
}

/** The facts about offsets after the last intact batch that some other file names. */
export interface EndFacts {
  /**
   * Whether a producer snapshot, or both checkpoints, lie beyond the end, which suggests that the
   * log was closed at a later offset.
   */
  readonly wasClosedLater: boolean
  /**
   * How many of the two checkpoints, the recovery point and the high watermark, lie beyond the end.
   */
  readonly checkpoints: 'none' | 'one' | 'both'
  /** Whether the log was not closed, and its high watermark lies beyond the end. */
  readonly isCommitted: boolean
  /** Whether a later segment has an index but no `.log`. */
  readonly hasLostSegment: boolean
  /**
   * Whether such an index, the index of the last segment or damaged bytes show that the log
   * continued.
   */
  readonly hasLaterData: boolean
  /**
   * Whether the files are as a follower leaves them when it truncates inside a batch, and the
   * replica is not known to be in sync.
   */
  readonly mayBeCutInBatch: boolean
  /**
   * Whether the later snapshot names a batch beyond the end, and no clean shutdown at the end has
   * outdated it.
   */
  readonly hasLaterProducer: boolean
}

/**
 * Judges the offsets after the last intact batch. A loss needs the evidence of two files, because
 * one alone may be wrong, or may be newer than the log in a copy of a running broker's directory.
 */
export function judgeEnd(facts: EndFacts): LossVerdict {
  const { checkpoints, hasLaterData, mayBeCutInBatch, hasLaterProducer } = facts
  // A close at a later offset needs a second sign, because a truncation inside a batch leaves such
  // files too.
  if (facts.wasClosedLater) {
    const isProven =
      hasLaterData || hasLaterProducer || (checkpoints === 'both' && !mayBeCutInBatch)
    return isProven ? lost('closed') : unknown('cut-in-batch')
  }
  // No checkpoint lies beyond the end, so only the index of a lost segment proves a loss.
  if (checkpoints === 'none') return facts.hasLostSegment ? lost('index') : unknown('index')
  // A checkpoint lies beyond the end, which proves a loss only together with later data.
  return (hasLaterData ? lost : unknown)(facts.isCommitted ? 'high-watermark' : 'closed')
}

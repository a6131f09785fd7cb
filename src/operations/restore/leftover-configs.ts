/**
 * Finds the temporary configs that an earlier restore has left on a topic in a running cluster, so
 * that the next run can undo them. The evidence is the restore journal
 * (operations/restore/restore-journal.ts) and the restore marker, a value of
 * `min.compaction.lag.ms` that only a restore sets.
 */
import {
  hasPolicy,
  isSameConfig,
  RETENTION_CONFIGS,
} from '../../kafka/internal-topics/placement/destination-configs.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import type { ReplacedConfig } from './restore-journal.ts'
import type { TargetTopic } from './target-topic.ts'
import { CLAMPED_MS, RESTORE_MARKER, temporaryConfigs } from './temporary-configs.ts'
import type { TopicNeeds } from './topic-needs.ts'

/** The temporary configs that an earlier restore has left on a topic. */
export interface LeftoverConfigs {
  readonly isUnfinished: boolean
  readonly replaced: ReadonlyMap<string, ReplacedConfig>
  /**
   * The names in `replaced` that the restore journal lacks. Their values look like those of a
   * restore, and the values that they replaced are unknown.
   */
  readonly guessed: readonly string[]
}

/**
 * Whether a topic's own configs have the marker of an unfinished restore, as it was set or as
 * Redpanda has clamped it.
 */
export function hasRestoreMarker(own: ConfigProperties): boolean {
  return (
    own[RESTORE_MARKER.name] === RESTORE_MARKER.value ||
    Number(own[RESTORE_MARKER.name]) === CLAMPED_MS
  )
}

/**
 * Returns the leftover configs of a topic. A config that the operator has changed since the restore
 * is not one of them.
 */
export function leftoverConfigs(
  { configs, earlierJournalEntry }: TargetTopic,
  needs: TopicNeeds,
): LeftoverConfigs {
  const { own, effective } = configs
  // The topic still has a restore's value if the two are the same, or if both are so large that
  // they mean no limit.
  const isSet = (name: string, value: string): boolean =>
    isSameConfig(value, own[name]) || Math.min(Number(value), Number(own[name])) >= CLAMPED_MS
  const journaledConfigs = new Map(
    Object.entries(earlierJournalEntry?.replaced ?? {}).filter(([name, { value }]) =>
      isSet(name, value),
    ),
  )
  const isMarked = hasRestoreMarker(own)
  const isInJournal = earlierJournalEntry?.isFinished === false
  // These are the values that a restore may have set. Unless the journal records an unfinished
  // restore, those that the topic has are guessed to be leftovers.
  const suspects = [
    ...(isMarked
      ? [[RESTORE_MARKER.name, RESTORE_MARKER.value] as const, ...temporaryConfigs(needs)]
      : []),
    ...(isMarked || hasPolicy(effective, 'delete') ? RETENTION_CONFIGS : []).map(
      (name) => [name, '-1'] as const,
    ),
  ]
  const guessed = (isInJournal ? [] : suspects)
    .filter(([name, value]) => !journaledConfigs.has(name) && isSet(name, value))
    .map(([name]) => name)
  const replaced = Object.entries(own)
    .filter(([name]) => journaledConfigs.has(name) || guessed.includes(name))
    .map(([name, value]) => [name, { value, was: journaledConfigs.get(name)?.was }] as const)
  return { isUnfinished: isMarked || isInJournal, replaced: new Map(replaced), guessed }
}

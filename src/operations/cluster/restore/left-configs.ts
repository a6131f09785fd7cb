import {
  hasPolicy,
  isSameConfig,
  RETENTION,
} from '../../../internal-topics/placement/destination-configs.ts'
import type { ConfigProperties } from '../../../storage/index.ts'
import type { ReplacedConfig } from './journal.ts'
import type { TargetTopic } from './target-topic.ts'
import { CLAMPED_MS, MARKER, temporaryConfigs } from './temporary-configs.ts'
import type { TopicNeeds } from './topic-needs.ts'

/** What an earlier restore has left in the configs of a topic. */
export interface LeftConfigs {
  readonly isUnfinished: boolean
  readonly replaced: ReadonlyMap<string, ReplacedConfig>
  /** Those of them that no journal has. They look like a restore's, and what they have replaced is unknown. */
  readonly guessed: readonly string[]
}

export function hasMarker(own: ConfigProperties): boolean {
  return own[MARKER.name] === MARKER.value || Number(own[MARKER.name]) === CLAMPED_MS
}

/** A config that the operator has changed since is the operator's. */
export function leftConfigs({ configs, earlier }: TargetTopic, needs: TopicNeeds): LeftConfigs {
  const { own, effective } = configs
  const isSet = (name: string, value: string): boolean =>
    isSameConfig(value, own[name]) || Math.min(Number(value), Number(own[name])) >= CLAMPED_MS
  const known = new Map(
    Object.entries(earlier?.replaced ?? {}).filter(([name, { value }]) => isSet(name, value)),
  )
  const isMarked = hasMarker(own)
  const isInJournal = earlier?.isFinished === false
  const suspects = [
    ...(isMarked ? [[MARKER.name, MARKER.value] as const, ...temporaryConfigs(needs)] : []),
    ...(isMarked || hasPolicy(effective, 'delete') ? RETENTION : []).map(
      (name) => [name, '-1'] as const,
    ),
  ]
  const guessed = (isInJournal ? [] : suspects)
    .filter(([name, value]) => !known.has(name) && isSet(name, value))
    .map(([name]) => name)
  const replaced = Object.entries(own)
    .filter(([name]) => known.has(name) || guessed.includes(name))
    .map(([name, value]) => [name, { value, was: known.get(name)?.was }] as const)
  return { isUnfinished: isMarked || isInJournal, replaced: new Map(replaced), guessed }
}

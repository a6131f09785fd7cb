/**
 * Decides whether a topic is compacted, from the evidence that a log directory has: the configs in
 * the metadata log, the cleaner's checkpoint and the topic's name.
 */
import { join } from 'node:path'
import {
  CLEANER_OFFSET_CHECKPOINT_NAME,
  type FileSystem,
  MAX_CHECKPOINT_BYTES,
} from '../../../storage/index.ts'
import { ifIntact } from '../../../base/machine-failure.ts'
import { listsPolicy } from './destination-configs.ts'
import { type ConfigLayers, TopicConfigs } from './topic-configs.ts'

/**
 * The modification time of the empty segment with which `adopt` and `mirror` mark a gap that
 * compaction may have left. The time distinguishes the mark from a file that was emptied, and is
 * too old to delay retention.
 */
export const GAP_MARK_MODIFIED_MS = 0

/** The evidence about a topic's cleanup policy. */
export interface CleanupFacts extends ConfigLayers {
  /** Whether `cleaner-offset-checkpoint` lists a partition of the topic. */
  readonly wasCleaned: boolean
}

export interface Compaction {
  /** The value of `cleanup.policy`, which may include `delete` too. */
  readonly policy: string
  /**
   * The evidence, worded to follow "because" in a message. Absent if a config of the topic or the
   * cluster sets the policy.
   */
  readonly reason?: string
  /**
   * Set if only the topic's name or a single broker's default suggests compaction. That is enough
   * to protect the topic's records, but not to let the cleaner remove any.
   */
  readonly isGuess?: true
}

/** The topics that Kafka and its applications create compacted, under their default or usual names. */
const KNOWN_TOPICS: readonly (readonly [RegExp, Omit<Compaction, 'policy'>])[] = [
  [/^__(consumer_offsets|transaction_state)$/, { reason: 'Kafka creates it so' }],
  [/^_schemas$/, { reason: 'the schema registry creates it so' }],
  [
    /^_*((docker|kafka)[-_.])?connect[-_.](cluster[-_.])?(offsets?|configs?|status(es)?)$|^mm2-(offsets|configs|status|offset-syncs)\..+\.internal$|\.checkpoints\.internal$/,
    { reason: 'Kafka Connect creates it so' },
  ],
  [
    /(^|[-_.])connect[-_.](.+[-_.])?(offsets?|configs?|status(es)?)$/,
    { reason: 'it is named like a topic of Kafka Connect', isGuess: true },
  ],
  [/-changelog$/, { reason: 'it is named like a changelog of Kafka Streams', isGuess: true }],
]

/**
 * Decides whether a topic is compacted. All callers ask this function. Returns undefined if the
 * topic is not compacted, or if there is no evidence.
 */
export function compactionOf(topic: string, facts: CleanupFacts): Compaction | undefined {
  const common = commonCompaction(topic, facts)
  const { value: policy, origin } = new TopicConfigs(facts).get('cleanup.policy')
  // The other replicas do not share one broker's default, so that default may protect records, but
  // never allows their removal.
  if (origin !== 'broker' || !listsPolicy(policy, 'compact')) return common
  if (common === undefined) return { policy, reason: "that is its broker's default", isGuess: true }
  // Other evidence shows compaction too. The broker's policy replaces the common one only if it
  // deletes nothing by retention.
  return listsPolicy(policy, 'delete') ? common : { ...common, policy }
}

/**
 * Decides from the evidence that holds for all replicas, which excludes a single broker's default.
 */
function commonCompaction(topic: string, facts: CleanupFacts): Compaction | undefined {
  const { configs, wasCleaned } = facts
  const policy = new TopicConfigs({ ...facts, brokerConfigs: undefined }).get(
    'cleanup.policy',
  ).value
  if (policy !== undefined) return listsPolicy(policy, 'compact') ? { policy } : undefined
  // No known config sets the policy, but a broker's server.properties may, and that is not in a log
  // directory.
  if (wasCleaned) return { policy: 'compact', reason: 'the log cleaner has worked on it' }
  // The name counts as evidence only if the topic's configs are unknown.
  const known = configs === undefined ? KNOWN_TOPICS.find(([name]) => name.test(topic)) : undefined
  return known && { policy: 'compact', ...known[1] }
}

/**
 * Returns the topics in a log directory's `cleaner-offset-checkpoint`. The intact lines of a
 * damaged file count too.
 */
export function cleanedTopics(fs: FileSystem, logDir: string): ReadonlySet<string> {
  const path = join(logDir, CLEANER_OFFSET_CHECKPOINT_NAME)
  const text = ifIntact(() => fs.readFile(path, MAX_CHECKPOINT_BYTES).toString()) ?? ''
  return new Set(text.match(/^\S+(?=[ \t]+\d+[ \t]+\d)/gm))
}

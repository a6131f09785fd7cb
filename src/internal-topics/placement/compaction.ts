import { join } from 'node:path'
import {
  CLEANER_OFFSET_CHECKPOINT_NAME,
  type FileSystem,
  MAX_CHECKPOINT_BYTES,
} from '../../storage/index.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { type ConfigLayers, TopicConfigs } from './topic-configs.ts'

/**
 * The modification time of the empty segment with which `adopt` and `mirror` mark a gap that
 * compaction may have left. It tells the mark from an emptied file, and never holds up retention.
 */
export const GAP_MARK_MODIFIED_MS = 0

/** What is known about the cleanup policy of a topic. */
export interface CleanupFacts extends ConfigLayers {
  /** The cleaner's checkpoint has a partition of the topic. */
  readonly wasCleaned: boolean
}

export interface Compaction {
  /** The value of `cleanup.policy`, which may have `delete` too. */
  readonly policy: string
  /** How it is known if no config of the topic or the cluster says so, as it follows "because". */
  readonly reason?: string
  /** Only the name or a single broker suggests it. That is enough to spare the topic, but not to let the cleaner remove records. */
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

/** The one place that decides whether a topic is compacted. Undefined if it is not, or if nothing says so. */
export function compactionOf(topic: string, facts: CleanupFacts): Compaction | undefined {
  const common = commonCompaction(topic, facts)
  const { value: policy, origin } = new TopicConfigs(facts).get('cleanup.policy')
  // The other replicas do not share the default of one broker, so it may spare records but never gives any up.
  if (origin !== 'broker' || !/compact/i.test(policy)) return common
  if (common === undefined) return { policy, reason: "that is its broker's default", isGuess: true }
  return /delete/i.test(policy) ? common : { ...common, policy }
}

function commonCompaction(topic: string, facts: CleanupFacts): Compaction | undefined {
  const { configs, wasCleaned } = facts
  const policy = new TopicConfigs({ ...facts, brokerConfigs: undefined }).get(
    'cleanup.policy',
  ).value
  if (policy !== undefined) return /compact/i.test(policy) ? { policy } : undefined
  // A broker may have a default in its server.properties, which no log directory has.
  if (wasCleaned) return { policy: 'compact', reason: 'the log cleaner has worked on it' }
  const known = configs === undefined ? KNOWN_TOPICS.find(([name]) => name.test(topic)) : undefined
  return known && { policy: 'compact', ...known[1] }
}

/** The topics in the `cleaner-offset-checkpoint` of a log directory. The intact lines of a damaged file count too. */
export function cleanedTopics(fs: FileSystem, root: string): ReadonlySet<string> {
  const path = join(root, CLEANER_OFFSET_CHECKPOINT_NAME)
  const text = ifIntact(() => fs.readFile(path, MAX_CHECKPOINT_BYTES).toString()) ?? ''
  return new Set(text.match(/^\S+(?=[ \t]+\d+[ \t]+\d)/gm))
}

import type { TopicConfigs } from '../../kafka/internal-topics/placement/topic-configs.ts'
import { CONFIGS_WITHOUT_EFFECT } from '../../storage/index.ts'

/**
 * Kafka's leader refuses records by this config and we do not, so it gets a note even if it comes
 * from the metadata log and not from the user.
 */
const MAX_DECOMPRESSED = 'max.decompressed.message.bytes'
const BY_RETAIN = '"kafkats retain" takes it'
const BY_COMPACT = 'it applies to compaction'

/** For each config that an append ignores, the explanation in its note. */
const REASONS = new Map([
  [MAX_DECOMPRESSED, 'records are not checked against it'],
  ['retention.ms', BY_RETAIN],
  ['retention.bytes', BY_RETAIN],
  ['delete.retention.ms', BY_COMPACT],
  ['min.compaction.lag.ms', BY_COMPACT],
  ['min.cleanable.dirty.ratio', BY_COMPACT],
  ['file.delete.delay.ms', 'it applies to deleted segments'],
  ['flush.ms', '--fsync chooses when the log is flushed'],
  ['compression.lz4.level', 'kafkats has one compressor for all its levels'],
])

/**
 * Returns a note for each topic config that an append to a directory accepts but does not enforce,
 * such as `--config retention.ms=…`.
 */
export function unenforcedNotes(configs: TopicConfigs): readonly string[] {
  const stored = configs
    .from('topic', 'broker', 'cluster')
    .filter(({ name }) => name === MAX_DECOMPRESSED)
  return [...configs.from('given'), ...stored]
    .filter(({ name }) => REASONS.has(name) || CONFIGS_WITHOUT_EFFECT.has(name))
    .map(
      ({ name }) => `${name} has no effect here; ${REASONS.get(name) ?? 'only a broker uses it'}`,
    )
}

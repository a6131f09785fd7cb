/**
 * Relates Kafka's releases to the levels of the feature metadata.version, and says what each level
 * changes. A level is a number such as 27, and has a name such as `4.1-IV1`, which begins with its
 * release.
 */
import { InvalidArgumentError, UnsupportedReleaseError } from '../../../base/errors.ts'

/** The feature whose level decides which versions of records a controller writes. */
export const METADATA_VERSION_FEATURE = 'metadata.version'
/** The feature that lets controllers remember replicas which may lead although they are not in sync. */
export const ELR_FEATURE = 'eligible.leader.replicas.version'
/** The feature whose level 1 makes the metadata log name its voters. */
export const KRAFT_VERSION_FEATURE = 'kraft.version'

/** The level of the first name in {@link LEVELS}. It is the oldest that Kafka 4 opens. */
const OLDEST_LEVEL = 7
/**
 * The names of the levels, in order from {@link OLDEST_LEVEL} on. Kafka:
 * server/common/MetadataVersion.java
 */
const LEVELS = [
  ...['3.3-IV3', '3.4-IV0', '3.5-IV0', '3.5-IV1', '3.5-IV2', '3.6-IV0', '3.6-IV1', '3.6-IV2'],
  ...['3.7-IV0', '3.7-IV1', '3.7-IV2', '3.7-IV3', '3.7-IV4', '3.8-IV0', '3.9-IV0', '4.0-IV0'],
  ...['4.0-IV1', '4.0-IV2', '4.0-IV3', '4.1-IV0', '4.1-IV1', '4.2-IV0', '4.2-IV1', '4.3-IV0'],
  ...['4.4-IV0', '4.4-IV1', '4.4-IV2'],
] as const

/** The newest level that kafkats knows, 4.4-IV2. */
export const NEWEST_LEVEL = OLDEST_LEVEL + LEVELS.length - 1

/**
 * The first level that has each change of the records. Kafka: the methods of
 * server/common/MetadataVersion.java
 */
export const RECORD_LEVELS = {
  /** From 3.4-IV0, a broker's registration says whether it is migrating from ZooKeeper. */
  migrations: 8,
  /**
   * From 3.5-IV0, brokers load committed offsets in version 4. Older ones refuse the whole
   * partition.
   */
  offsetsInVersion4: 9,
  /** From 3.5-IV2, the metadata holds SCRAM credentials. */
  scram: 11,
  /** From 3.6-IV1, metadata records can form transactions. */
  transactions: 13,
  /** From 3.7-IV2, partitions name their replicas' log directories. */
  directories: 17,
  /** From 4.0-IV1, partitions have eligible leader replicas. */
  eligibleReplicas: 23,
  /** From 4.2-IV0, there are streams groups, which a group of another type may replace. */
  streamsGroups: 28,
  /** From 4.3-IV0, a broker's registration names its cordoned directories. */
  cordonedDirectories: 30,
  /** From 4.4-IV0, share.version has level 2. */
  shareVersion2: 31,
  /** From 4.4-IV0, the host of an ACL must not be empty. */
  aclHosts: 31,
  /** From 4.4-IV1, the host of an ACL may be a range of addresses. */
  aclRanges: 32,
} as const

/**
 * The levels that added nothing to the metadata's records, so that a downgrade may pass them.
 *
 * Kafka: MetadataVersion, `didMetadataChange`
 */
const UNCHANGED_LEVELS: readonly number[] = [
  ...[9, 10, 12, 16, 18, 19, 20, 21, 22, 24, 25, 26, 27, 28, 29, 31],
]

/**
 * Returns whether level `from` allows records that the lower level `to` does not know, so that a
 * downgrade could lose metadata.
 */
export function changesRecords(from: number, to: number): boolean {
  for (let level = to + 1; level <= from; level++) {
    if (!UNCHANGED_LEVELS.includes(level)) return true
  }
  return false
}

/**
 * The features of a new cluster besides metadata.version. For each level of a feature, from 1 on,
 * `levels` has the level of metadata.version from which `kafka-storage format` sets it.
 *
 * Kafka: server/common/Feature.java, `defaultLevel`
 */
const FEATURES: readonly (readonly [name: string, levels: readonly number[]])[] = [
  [ELR_FEATURE, [26]],
  ['group.version', [22]],
  ['share.version', [28, 31]],
  ['streams.version', [29]],
  ['transaction.version', [24, 24]],
]

/** A feature with its first and last level, both included. */
export interface FeatureRange {
  readonly name: string
  readonly min: number
  readonly max: number
}

/**
 * The levels that this broker supports of each feature, as its registration and ApiVersions list
 * them. Kafka: BrokerFeatures
 */
export const SUPPORTED_FEATURES: readonly FeatureRange[] = [
  ...FEATURES.map(([name, levels]) => ({ name, min: 0, max: levels.length })),
  { name: KRAFT_VERSION_FEATURE, min: 0, max: 1 },
  { name: METADATA_VERSION_FEATURE, min: OLDEST_LEVEL, max: NEWEST_LEVEL },
]

/**
 * Returns the features of a new cluster at a level of metadata.version, in the order of
 * `bootstrap.checkpoint`.
 */
export function featuresAt(level: number): readonly (readonly [name: string, level: number])[] {
  const others = FEATURES.map(([name, levels]) => {
    const reached = levels.filter((from) => from <= level).length
    return [name, reached] as const
  })
  return [[METADATA_VERSION_FEATURE, level], ...others.filter(([, reached]) => reached > 0)]
}

/** Returns the cluster's level of metadata.version, or the newest level if `features` has none. */
export function metadataLevel(features: ReadonlyMap<string, number>): number {
  return features.get(METADATA_VERSION_FEATURE) ?? NEWEST_LEVEL
}

/** Returns whether a level is above all that kafkats knows. Its records may then be unknown too. */
export function isNewerLevel(level: number): boolean {
  return level > NEWEST_LEVEL
}

/** Returns whether a level belongs to a release, such as `4.2`, or to a later one. */
export function isSince(release: string, level: number): boolean {
  return level >= OLDEST_LEVEL + LEVELS.findIndex((name) => name.startsWith(`${release}-`))
}

/** Formats a level as `27 (4.1-IV1)`, or as the number alone if the level is unknown. */
export function levelName(level: number): string {
  const name = LEVELS[level - OLDEST_LEVEL]
  return name === undefined ? String(level) : `${level} (${name})`
}

/**
 * Returns the level for a value of `kafka-storage format --release-version`: a level's name such as
 * `4.1-IV0`, or a release such as `4.1`, which means its last level.
 * @throws InvalidArgumentError for any other text
 */
export function levelOfRelease(release: string): number {
  const at = LEVELS.findLastIndex((name) => name === release || name.startsWith(`${release}-`))
  if (at !== -1) return OLDEST_LEVEL + at
  const releases = [...new Set(LEVELS.map((name) => name.replace(/-.*/, '')))]
  throw new InvalidArgumentError(`${JSON.stringify(release)} is not a known release of Kafka`, {
    hint: `the known releases are ${releases.join(', ')}; you can also give a metadata version such as 4.1-IV0`,
  })
}

/**
 * Returns the shortest text for which {@link levelOfRelease} gives this level, or undefined if the
 * level is unknown.
 */
export function releaseOfLevel(level: number | undefined): string | undefined {
  const name = level === undefined ? undefined : LEVELS[level - OLDEST_LEVEL]
  if (name === undefined) return undefined
  const release = name.replace(/-.*/, '')
  return levelOfRelease(release) === level ? release : name
}

/**
 * @throws UnsupportedReleaseError for a level that kafkats does not know, because its records may
 * have another format
 */
export function ensureWritableLevel(level: number, file: string): void {
  if (level >= OLDEST_LEVEL && level <= NEWEST_LEVEL) return
  const isNewer = isNewerLevel(level)
  const age = isNewer ? 'a newer Kafka' : 'an older Kafka'
  const adoption = isNewer ? '' : ', and --adopt DIR copies its partitions into a new log directory'
  throw new UnsupportedReleaseError(`${METADATA_VERSION_FEATURE} of ${age}`, level, {
    file,
    hint: `kafkats can write metadata versions ${levelName(OLDEST_LEVEL)} to ${levelName(NEWEST_LEVEL)}; --read-only serves the directory as it is${adoption}`,
  })
}

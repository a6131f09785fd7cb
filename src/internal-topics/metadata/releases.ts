import { InvalidArgumentError, UnsupportedReleaseError } from '../../base/errors.ts'

/** The feature whose level decides which versions of records a controller writes. */
export const METADATA_VERSION_FEATURE = 'metadata.version'
/** The feature that lets controllers remember replicas which may lead although they are not in sync. */
export const ELR_FEATURE = 'eligible.leader.replicas.version'
/** The feature with which the metadata log names its voters. */
export const KRAFT_VERSION_FEATURE = 'kraft.version'

/** The first level of {@link LEVELS}: the oldest that Kafka 4 opens. */
const OLDEST_LEVEL = 7
/** Levels of metadata.version by name, from {@link OLDEST_LEVEL} on. Kafka: server/common/MetadataVersion.java */
const LEVELS = [
  ...['3.3-IV3', '3.4-IV0', '3.5-IV0', '3.5-IV1', '3.5-IV2', '3.6-IV0', '3.6-IV1', '3.6-IV2'],
  ...['3.7-IV0', '3.7-IV1', '3.7-IV2', '3.7-IV3', '3.7-IV4', '3.8-IV0', '3.9-IV0', '4.0-IV0'],
  ...['4.0-IV1', '4.0-IV2', '4.0-IV3', '4.1-IV0', '4.1-IV1', '4.2-IV0', '4.2-IV1', '4.3-IV0'],
  ...['4.4-IV0', '4.4-IV1', '4.4-IV2'],
] as const

/** 4.4-IV2, the newest that is known. */
export const NEWEST_LEVEL = OLDEST_LEVEL + LEVELS.length - 1

/** Levels at which records change their shape. Kafka: the methods of server/common/MetadataVersion.java */
export const RECORD_LEVELS = {
  /** 3.4-IV0: registrations name migrations from ZooKeeper. */
  migrations: 8,
  /** 3.5-IV0: brokers of 3.5 load offsets in version 4; those before refuse the whole partition. */
  offsetsInVersion4: 9,
  /** 3.5-IV2: users of SCRAM. */
  scram: 11,
  /** 3.6-IV1 */
  transactions: 13,
  /** 3.7-IV2: partitions name their directories. */
  directories: 17,
  /** 4.0-IV1: eligible leader replicas. */
  eligibleReplicas: 23,
  /** 4.2-IV0: streams groups, which may give way to other groups. */
  streamsGroups: 28,
  /** 4.3-IV0: registrations name cordoned directories. */
  cordonedDirectories: 30,
  /** 4.4-IV0: level 2 of share.version. */
  shareVersion2: 31,
  /** 4.4-IV0: the host of an ACL may not be empty. */
  aclHosts: 31,
  /** 4.4-IV1: the host of an ACL may be a range of addresses. */
  aclRanges: 32,
} as const

/** Levels that added nothing to the metadata's records, so that a downgrade may pass them. Kafka: MetadataVersion, `didMetadataChange` */
const UNCHANGED_LEVELS: readonly number[] = [
  ...[9, 10, 12, 16, 18, 19, 20, 21, 22, 24, 25, 26, 27, 28, 29, 31],
]

/** Whether records that one level allows are unknown to an earlier one. */
export function changesRecords(from: number, to: number): boolean {
  for (let level = to + 1; level <= from; level++) {
    if (!UNCHANGED_LEVELS.includes(level)) return true
  }
  return false
}

/**
 * Features of a new cluster beside metadata.version, with the level of metadata.version from which `kafka-storage format`
 * sets each of theirs. Kafka: server/common/Feature.java, `defaultLevel`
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

/** What this broker knows of each feature, as it registers itself and as ApiVersions lists it. Kafka: BrokerFeatures */
export const SUPPORTED_FEATURES: readonly FeatureRange[] = [
  ...FEATURES.map(([name, levels]) => ({ name, min: 0, max: levels.length })),
  { name: KRAFT_VERSION_FEATURE, min: 0, max: 1 },
  { name: METADATA_VERSION_FEATURE, min: OLDEST_LEVEL, max: NEWEST_LEVEL },
]

/** The features of a new cluster at a level of metadata.version, in the order of `bootstrap.checkpoint`. */
export function featuresAt(level: number): readonly (readonly [name: string, level: number])[] {
  const others = FEATURES.map(([name, levels]) => {
    const reached = levels.filter((from) => from <= level).length
    return [name, reached] as const
  })
  return [[METADATA_VERSION_FEATURE, level], ...others.filter(([, reached]) => reached > 0)]
}

/** The level of metadata.version that the cluster has reached; that of a new one if the directory does not say. */
export function metadataLevel(features: ReadonlyMap<string, number>): number {
  return features.get(METADATA_VERSION_FEATURE) ?? NEWEST_LEVEL
}

/** Whether a level of metadata.version is above all that are known. Its records may then be unknown too. */
export function isNewerLevel(level: number): boolean {
  return level > NEWEST_LEVEL
}

/** Whether a level of metadata.version is that of a release, such as `4.2`, or of a later one. */
export function isSince(release: string, level: number): boolean {
  return level >= OLDEST_LEVEL + LEVELS.findIndex((name) => name.startsWith(`${release}-`))
}

/** "27 (4.1-IV1)"; without a name for a level that is unknown. */
export function levelName(level: number): string {
  const name = LEVELS[level - OLDEST_LEVEL]
  return name === undefined ? String(level) : `${level} (${name})`
}

/**
 * The level of `4.1` (the last of that release) or `4.1-IV0`, as `kafka-storage format --release-version` takes them.
 * @throws InvalidArgumentError for another text
 */
export function levelOfRelease(release: string): number {
  const at = LEVELS.findLastIndex((name) => name === release || name.startsWith(`${release}-`))
  if (at !== -1) return OLDEST_LEVEL + at
  const releases = [...new Set(LEVELS.map((name) => name.replace(/-.*/, '')))]
  throw new InvalidArgumentError(`${JSON.stringify(release)} is not a known release of Kafka`, {
    hint: `the known releases are ${releases.join(', ')}; you can also give a metadata version such as 4.1-IV0`,
  })
}

/** The shortest text for which {@link levelOfRelease} gives a level; undefined for a level that is unknown. */
export function releaseOfLevel(level: number | undefined): string | undefined {
  const name = level === undefined ? undefined : LEVELS[level - OLDEST_LEVEL]
  if (name === undefined) return undefined
  const release = name.replace(/-.*/, '')
  return levelOfRelease(release) === level ? release : name
}

/** @throws UnsupportedReleaseError for a level whose records may have another shape */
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

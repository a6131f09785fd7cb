/** The settings of share groups (KIP-932), from the broker's configs and those of each group. */
import { InvalidConfigError } from '../../../base/errors.ts'
import type { ConfigValues, MetadataImage } from '../../../kafka/internal-topics/metadata/image.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { BrokerSetting } from '../../config/broker-settings.ts'
import { parseOffsetReset, type OffsetReset } from '../../config/group-config-table.ts'

/** The settings of one share group. */
export interface ShareGroupSettings {
  readonly sessionTimeoutMs: number
  readonly heartbeatIntervalMs: number
  readonly recordLockDurationMs: number
  /** How often a record is delivered before the group gives it up. */
  readonly deliveryCountLimit: number
  /** The number of a partition's records that may be in flight. */
  readonly maxRecordLocks: number
  /** Whether a member may renew the lock of a record. */
  readonly isRenewEnabled: boolean
  readonly isolation: 'read_committed' | 'read_uncommitted'
  readonly autoOffsetReset: OffsetReset
}

/** The settings for which the broker has a default, a minimum and a maximum. */
const BOUNDED = [
  'heartbeat.interval.ms',
  'session.timeout.ms',
  'delivery.count.limit',
  'partition.max.record.locks',
  'record.lock.duration.ms',
] as const

const NO_CONFIGS: ConfigValues = new Map()

/**
 * Returns the function that gives the present settings of a group. A group's own config takes
 * precedence over the broker's. The broker's configs of share groups do not change while it runs,
 * so the result is cached for each version of the group's configs.
 */
export function shareGroupSettings(
  config: BrokerConfig,
  image: () => MetadataImage,
): (groupId: string) => ShareGroupSettings {
  const cache = new WeakMap<ConfigValues, ShareGroupSettings>()
  return (groupId) => {
    const own = image().groupConfigs.get(groupId) ?? NO_CONFIGS
    let settings = cache.get(own)
    if (settings === undefined) cache.set(own, (settings = settingsOf(config, own)))
    return settings
  }
}

/** Kafka: coordinator/group/GroupConfig.java, evaluate */
function settingsOf(config: BrokerConfig, own: ConfigValues): ShareGroupSettings {
  const text = (name: string): string | undefined => own.get(`share.${name}`)?.trim()
  // A group's value is capped, because the broker may have had other bounds when it was stored.
  const bounded = (name: (typeof BOUNDED)[number]): number => {
    const value = Number(text(name) ?? config.number(`group.share.${name}`))
    const max = config.number(`group.share.max.${name}`)
    return Math.max(config.number(`group.share.min.${name}`), Math.min(value, max))
  }
  return {
    sessionTimeoutMs: bounded('session.timeout.ms'),
    heartbeatIntervalMs: bounded('heartbeat.interval.ms'),
    recordLockDurationMs: bounded('record.lock.duration.ms'),
    deliveryCountLimit: bounded('delivery.count.limit'),
    maxRecordLocks: bounded('partition.max.record.locks'),
    isRenewEnabled: text('renew.acknowledge.enable')?.toLowerCase() !== 'false',
    isolation: text('isolation.level') === 'read_committed' ? 'read_committed' : 'read_uncommitted',
    autoOffsetReset: parseOffsetReset(text('auto.offset.reset') ?? '') ?? 'latest',
  }
}

/**
 * Checks that the broker's configs of share groups agree with each other.
 *
 * Kafka: coordinator/group/GroupCoordinatorConfig.java, modern/share/ShareGroupConfig.java
 * @throws InvalidConfigError
 */
export function checkShareGroupSettings(config: BrokerConfig): void {
  const named = (name: BrokerSetting): string => `${name} (${config.number(name)})`
  const ensureAtLeast = (name: BrokerSetting, lower: BrokerSetting): void => {
    if (config.number(name) >= config.number(lower)) return
    throw new InvalidConfigError(`${named(name)} must be greater than or equal to ${named(lower)}`)
  }
  for (const name of BOUNDED) {
    ensureAtLeast(`group.share.${name}`, `group.share.min.${name}`)
    ensureAtLeast(`group.share.max.${name}`, `group.share.${name}`)
  }
  ensureAtLeast('group.share.max.share.sessions', 'group.share.max.size')
  const heartbeat = 'group.share.heartbeat.interval.ms'
  const session = 'group.share.session.timeout.ms'
  if (config.number(heartbeat) >= config.number(session)) {
    throw new InvalidConfigError(`${named(heartbeat)} must be less than ${named(session)}`)
  }
}

/**
 * Whether the feature `share.version` enables share groups. A directory that is formatted for Kafka
 * 4.2 or later has it.
 */
export function allowsShareGroups({ features }: MetadataImage): boolean {
  return (features.get('share.version') ?? 0) > 0
}

import type { BrokerConfig } from '../../config/broker-config.ts'
import type { MetadataImage } from '../../../kafka/internal-topics/metadata/image.ts'
import type { ConsumerGroupSettings } from './membership.ts'

/**
 * The conversions that each value of `group.consumer.migration.policy` allows.
 *
 * Kafka: coordinator/group/ConsumerGroupMigrationPolicy.java
 */
const POLICIES: Readonly<Record<string, readonly ('upgrade' | 'downgrade')[]>> = {
  bidirectional: ['upgrade', 'downgrade'],
  upgrade: ['upgrade'],
  downgrade: ['downgrade'],
  disabled: [],
}

/**
 * Returns the settings of consumer groups. A group's own config takes precedence over the broker's.
 */
export function consumerGroupSettings(
  config: BrokerConfig,
  image: () => MetadataImage,
): ConsumerGroupSettings {
  // The last parsed value is cached. Whitespace can make a value long, and it is read for every
  // member of a loaded group without a pause.
  let last = { value: '', number: 0 }
  const groupNumber = (groupId: string, name: string): number | undefined => {
    const value = image().groupConfigs.get(groupId)?.get(name)
    if (value === undefined) return undefined
    last = { value, number: value === last.value ? last.number : Number(value) }
    return last.number
  }
  return {
    assignors: () => config.list('group.consumer.assignors'),
    maxSize: () => config.number('group.consumer.max.size'),
    maxClassicSize: () => config.number('group.max.size'),
    sessionTimeoutMs: (groupId) =>
      groupNumber(groupId, 'consumer.session.timeout.ms') ??
      config.number('group.consumer.session.timeout.ms'),
    heartbeatIntervalMs: (groupId) =>
      groupNumber(groupId, 'consumer.heartbeat.interval.ms') ??
      config.number('group.consumer.heartbeat.interval.ms'),
    allows: (conversion) => {
      const policy = config.get('group.consumer.migration.policy').toLowerCase()
      return POLICIES[policy]?.includes(conversion) === true
    },
  }
}

const GROUP_VERSION_FEATURE = 'group.version'

/**
 * Whether groups may use the consumer protocol, which needs both the `group.version` feature and
 * `consumer` in `group.coordinator.rebalance.protocols`.
 */
export function allowsConsumerProtocol(config: BrokerConfig, { features }: MetadataImage): boolean {
  return (
    (features.get(GROUP_VERSION_FEATURE) ?? 0) > 0 &&
    config.list('group.coordinator.rebalance.protocols').includes('consumer')
  )
}

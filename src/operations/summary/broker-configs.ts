/** Lists the dynamic configs of brokers for the `metadata` command, without their secrets. */
import {
  brokerSettingsAt,
  isSensitiveSetting,
} from '../../kafka/internal-topics/configs/kafka-broker-settings.ts'
import { metadataLevel } from '../../kafka/internal-topics/metadata/releases.ts'
import type { MetadataState } from '../../kafka/internal-topics/metadata/metadata-state.ts'

/**
 * A config that was set while the cluster ran. The settings of `server.properties` are not in the
 * metadata.
 */
export interface BrokerConfigSummary {
  /** The broker's id, or null for the default of all brokers. */
  readonly broker: number | null
  readonly name: string
  /** The value, or null if it is sensitive. */
  readonly value: string | null
  /** Whether Kafka treats the config as a password, or does not know it. */
  readonly isSensitive: boolean
}

export function brokerConfigsOf({ brokerConfigs, features }: MetadataState): BrokerConfigSummary[] {
  const settings = brokerSettingsAt(metadataLevel(features))
  return [...brokerConfigs]
    .flatMap(([resource, values]) =>
      Array.from(values, ([name, value]) =>
        brokerConfig({ resource, name, value, isSensitive: isSensitiveSetting(settings, name) }),
      ),
    )
    .sort(byBrokerAndName)
}

/**
 * Builds the summary of one config, without its value if that is sensitive. `resource` is a
 * broker's id, or '' for all brokers.
 */
export function brokerConfig(
  config: Omit<BrokerConfigSummary, 'broker'> & { readonly resource: string },
): BrokerConfigSummary {
  const { resource, name, value, isSensitive } = config
  const broker = resource === '' ? null : Number(resource)
  return { broker, name, value: isSensitive ? null : value, isSensitive }
}

export function byBrokerAndName(a: BrokerConfigSummary, b: BrokerConfigSummary): number {
  return (a.broker ?? -1) - (b.broker ?? -1) || (a.name < b.name ? -1 : 1)
}

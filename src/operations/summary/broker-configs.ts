import {
  brokerSettingsAt,
  isSensitiveSetting,
} from '../../internal-topics/configs/kafka-broker-settings.ts'
import { metadataLevel } from '../../internal-topics/metadata/releases.ts'
import type { MetadataState } from '../../internal-topics/metadata/state.ts'

/** A config that was set on a running cluster. Those of `server.properties` are not in the metadata. */
export interface BrokerConfigSummary {
  /** Null for the default of all brokers. */
  readonly broker: number | null
  readonly name: string
  /** Null if it is sensitive. */
  readonly value: string | null
  /** Kafka treats it as a password, or does not know it. */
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

/** Leaves out a sensitive value. The resource is a broker's id, or '' for all brokers. */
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

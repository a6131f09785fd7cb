import type { ConfigProperties } from '../../../storage/index.ts'
import type { ConfigValues } from '../metadata/image.ts'
import { TOPIC_CONFIGS } from '../configs/topic-config-table.ts'

/**
 * Maps each broker setting to the topic setting whose default it is. Kafka:
 * server/config/ServerTopicConfigSynonyms.java
 */
export const TOPIC_SYNONYMS: Readonly<Record<string, string>> = Object.fromEntries(
  [...TOPIC_CONFIGS].flatMap(
    ([
      name,
      {
        synonyms: [exact],
      },
    ]) => (exact === undefined ? [] : [[exact, name] as const]),
  ),
)

/** The places where a topic's configs are set, from the highest precedence to the lowest. */
export interface ConfigLayers {
  /** The configs that the user gave. */
  readonly given?: ConfigProperties | undefined
  /** The topic's own configs in the metadata log, or undefined if that lacks the topic. */
  readonly configs?: ConfigValues | undefined
  /** The dynamic configs of the broker that has the log. */
  readonly brokerConfigs?: ConfigValues | undefined
  /** The dynamic configs that are the default for all brokers. */
  readonly clusterConfigs?: ConfigValues | undefined
}

export interface KnownConfig {
  /** The config's name as a topic setting, even if a broker setting supplied the value. */
  readonly name: string
  readonly value: string
  readonly origin: 'given' | 'topic' | 'broker' | 'cluster'
}

/**
 * A config's value and origin. It is unknown if no layer sets it: a broker then takes it from its
 * `server.properties`, which is not in a log directory, or else from Kafka's defaults.
 */
export type EffectiveConfig =
  | KnownConfig
  | { readonly value: undefined; readonly origin: 'unknown' }

/**
 * Decides which value of each config applies to a topic. All callers ask this class. Kafka:
 * server/DynamicBrokerConfig.scala
 */
export class TopicConfigs {
  readonly #known = new Map<string, KnownConfig>()

  constructor({ given = {}, configs, brokerConfigs, clusterConfigs }: ConfigLayers) {
    const layers = [
      ['cluster', topicDefaultsIn(clusterConfigs)],
      ['broker', topicDefaultsIn(brokerConfigs)],
      ['topic', Object.fromEntries(configs ?? [])],
      ['given', given],
    ] as const
    for (const [origin, values] of layers) {
      for (const [name, value] of Object.entries(values))
        this.#known.set(name, { name, value, origin })
    }
  }

  get(name: string): EffectiveConfig {
    return this.#known.get(name) ?? { value: undefined, origin: 'unknown' }
  }

  /** Returns the effective configs that have one of these origins. */
  from(...origins: readonly KnownConfig['origin'][]): readonly KnownConfig[] {
    return [...this.#known.values()].filter(({ origin }) => origins.includes(origin))
  }
}

/**
 * Returns the defaults for topics among a broker's configs, under the names of the topic settings.
 */
export function topicDefaultsIn(values: ConfigValues | undefined): ConfigProperties {
  const defaults: Record<string, string> = {}
  for (const [name, topicName] of Object.entries(TOPIC_SYNONYMS)) {
    const value = values?.get(name)
    if (value !== undefined) defaults[topicName] = value
  }
  return defaults
}

/** Returns a text such as `the cluster's default retention.ms=1000`. */
export function defaultText({ name, value, origin }: KnownConfig): string {
  return `the ${origin}'s default ${name}=${value}`
}

import type { ConfigProperties } from '../../storage/index.ts'
import type { ConfigValues } from '../metadata/image.ts'
import { TOPIC_CONFIGS } from '../configs/topic-config-table.ts'

/** Which setting of the broker is the default of which setting of topics. Kafka: server/config/ServerTopicConfigSynonyms.java */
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

/** Where the configs of a topic are set, with the strongest first. */
export interface ConfigLayers {
  /** The configs that the user gave. */
  readonly given?: ConfigProperties | undefined
  /** Those of the topic in the metadata log; undefined if that does not have the topic. */
  readonly configs?: ConfigValues | undefined
  /** The dynamic configs of the broker that has the log. */
  readonly brokerConfigs?: ConfigValues | undefined
  /** The dynamic configs of all brokers. */
  readonly clusterConfigs?: ConfigValues | undefined
}

export interface KnownConfig {
  /** The name that the config has for a topic. */
  readonly name: string
  readonly value: string
  readonly origin: 'given' | 'topic' | 'broker' | 'cluster'
}

/** A broker takes an unknown config from its `server.properties`, which no log directory has, or else from Kafka's defaults. */
export type EffectiveConfig =
  | KnownConfig
  | { readonly value: undefined; readonly origin: 'unknown' }

/** The one place that decides which value of a config holds for a topic. Kafka: server/DynamicBrokerConfig.scala */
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

  /** The effective configs that have one of these origins. */
  from(...origins: readonly KnownConfig['origin'][]): readonly KnownConfig[] {
    return [...this.#known.values()].filter(({ origin }) => origins.includes(origin))
  }
}

/** The defaults for topics among the configs of a broker, by the names that they have for a topic. */
export function topicDefaultsIn(values: ConfigValues | undefined): ConfigProperties {
  const defaults: Record<string, string> = {}
  for (const [name, topicName] of Object.entries(TOPIC_SYNONYMS)) {
    const value = values?.get(name)
    if (value !== undefined) defaults[topicName] = value
  }
  return defaults
}

export function defaultText({ name, value, origin }: KnownConfig): string {
  return `the ${origin}'s default ${name}=${value}`
}

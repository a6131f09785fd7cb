import { metadataLevel } from '../../kafka/internal-topics/metadata/releases.ts'
import { BROKER_CONFIGS, brokerSynonyms } from '../config/broker-config-table.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import {
  CONFIG_TYPES,
  parseConfigValue,
  printConfigValue,
  type ConfigKey,
} from '../../kafka/internal-topics/configs/config-def.ts'
import {
  brokerSettingsAt,
  kafkaSetting,
  type KafkaBrokerSetting,
  type KafkaBrokerSettings,
} from '../../kafka/internal-topics/configs/kafka-broker-settings.ts'
import { CLIENT_METRICS_CONFIGS } from '../config/client-metrics-config-table.ts'
import { groupConfigsAt } from '../config/group-config-table.ts'
import type { ConfigValues, MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import {
  isDescribedWhenUnset,
  TOPIC_CONFIGS,
  topicConfigsAt,
} from '../../kafka/internal-topics/configs/topic-config-table.ts'
import { eachInSteps, mapInSteps, sortInSteps, type Steps } from '../../base/concurrency/steps.ts'

/**
 * The sources of a config value. `node` and `cluster` are the dynamic configs of this broker and of
 * all brokers, `given` is the static config from the broker's start, and `fallback` is the default.
 *
 * Kafka: common/requests/DescribeConfigsResponse.java, ConfigSource
 */
export const CONFIG_SOURCES = {
  topic: 1,
  node: 2,
  cluster: 3,
  given: 4,
  fallback: 5,
  clientMetrics: 7,
  group: 8,
} as const

/** A synonym of a setting, and its value. */
export interface ConfigSynonym {
  readonly name: string
  /** The value, or null for a secret. */
  readonly value: string | null
  readonly source: number
}

export interface ConfigDescription extends ConfigSynonym {
  readonly readOnly: boolean
  readonly isSensitive: boolean
  /** All values that apply to the setting, in order of precedence. */
  readonly synonyms: readonly ConfigSynonym[]
  readonly type: number
  readonly documentation: string | null
}

/**
 * The broker settings whose values come from its start options, such as its id, directory and
 * address.
 */
export type StartupConfigs = ReadonlyMap<string, string>

const UNKNOWN_TYPE = 0

/**
 * Describes the settings of topics, groups and brokers for DescribeConfigs: their values, and the
 * sources of those.
 *
 * Kafka: core/server/ConfigHelper.scala
 */
export class ConfigDescriber {
  readonly #config: BrokerConfig
  readonly #image: () => MetadataImage

  constructor(config: BrokerConfig, image: () => MetadataImage) {
    this.#config = config
    this.#image = image
  }

  /**
   * Describes all settings of a topic, in the order of their names.
   * @param own the values that are set on the topic itself
   */
  topic(own: ConfigValues): ConfigDescription[] {
    const known = [...topicConfigsAt(this.#level)].filter(
      ([name]) => isDescribedWhenUnset(name) || own.has(name),
    )
    const inOrder = known.sort(([a], [b]) => (a < b ? -1 : 1))
    return inOrder.map(([name, key]) => {
      const [exact] = key.synonyms
      const inherited = exact === undefined ? [] : this.#synonyms(exact, new Map())
      const ownValue = own.get(name)
      const value = ownValue ?? this.#config.topicDefaults[name] ?? key.defaultValue
      const displayValue = value === null ? null : formatValue(name, key, value)
      const synonyms =
        ownValue === undefined
          ? inherited
          : [{ name, value: displayValue, source: CONFIG_SOURCES.topic }, ...inherited]
      return describe(name, displayValue, key, { synonyms, readOnly: false })
    })
  }

  /** Describes all settings of a group on which the values `own` are set. */
  group(own: ConfigValues): ConfigDescription[] {
    return describeTable(groupConfigsAt(this.#level), own, CONFIG_SOURCES.group, true)
  }

  /** Describes all settings of a client metrics subscription on which the values `own` are set. */
  clientMetrics(own: ConfigValues): ConfigDescription[] {
    return describeTable(CLIENT_METRICS_CONFIGS, own, CONFIG_SOURCES.clientMetrics, false)
  }

  /** Describes all settings of this broker. */
  *node(startupConfigs: StartupConfigs): Steps<ConfigDescription[]> {
    const image = this.#image()
    const names = new Set(this.#settings.keys())
    for (const configs of [image.clusterConfigs, image.nodeConfigs])
      yield* eachInSteps(configs.keys(), (name) => names.add(name))
    return yield* mapInSteps(yield* sortInSteps([...names]), (name) =>
      this.#broker(name, this.#synonyms(name, startupConfigs, image)),
    )
  }

  /** Describes the dynamic settings that are set as defaults for all brokers. */
  *cluster(): Steps<ConfigDescription[]> {
    const image = this.#image()
    return yield* mapInSteps(yield* sortInSteps([...image.clusterConfigs.keys()]), (name) =>
      this.#broker(
        name,
        this.#synonyms(name, new Map(), image).filter(
          ({ source }) => source === CONFIG_SOURCES.cluster,
        ),
      ),
    )
  }

  get #level(): number {
    return metadataLevel(this.#image().features)
  }

  get #settings(): KafkaBrokerSettings {
    return brokerSettingsAt(this.#level)
  }

  #broker(name: string, synonyms: readonly ConfigSynonym[]): ConfigDescription {
    const kafka = kafkaSetting(this.#settings, name)
    const key = BROKER_CONFIGS.get(name)
    // `key` is kafkats's own definition of the setting, and `kafka` is Kafka's.
    if (key === undefined && kafka !== undefined) return describeUnused(name, kafka, synonyms)
    // An unknown setting may be a secret.
    if (key === undefined) {
      const source = synonyms[0]?.source ?? CONFIG_SOURCES.fallback
      const hidden = synonyms.map((synonym) => ({ ...synonym, value: null }))
      return {
        name,
        value: null,
        source,
        readOnly: true,
        isSensitive: true,
        synonyms: hidden,
        type: UNKNOWN_TYPE,
        documentation: null,
      }
    }
    const own = synonyms[0]
    const value = own === undefined || own.value === null ? null : formatValue(name, key, own.value)
    const type = kafka?.type ?? key.type
    return describe(name, value, { ...key, type }, { synonyms, readOnly: !key.isDynamic })
  }

  /**
   * Lists the values of a broker setting and its synonyms in order of precedence: this broker's
   * dynamic value, the cluster's dynamic default, the static value, and the default.
   */
  #synonyms(name: string, startupConfigs: StartupConfigs, image = this.#image()): ConfigSynonym[] {
    const { nodeConfigs, clusterConfigs } = image
    const names = brokerSynonyms(name)
    const found: ConfigSynonym[] = []
    const look = (source: number, valueOf: (name: string) => string | null | undefined): void => {
      for (const each of names) {
        const value = valueOf(each)
        if (value !== undefined && value !== null) found.push({ name: each, value, source })
      }
    }
    look(CONFIG_SOURCES.node, (each) => nodeConfigs.get(each))
    look(CONFIG_SOURCES.cluster, (each) => clusterConfigs.get(each))
    look(CONFIG_SOURCES.given, (each) => startupConfigs.get(each) ?? this.#given(each))
    look(
      CONFIG_SOURCES.fallback,
      (each) => (BROKER_CONFIGS.get(each) ?? this.#settings.get(each))?.defaultValue,
    )
    // The list starts at the first value under the setting's own name, and is empty if there is
    // none.
    const first = found.findIndex((synonym) => synonym.name === name)
    return first < 0 ? [] : found.slice(first)
  }

  /**
   * Returns the static value of a broker setting, which may have been given under its own name or
   * under that of the corresponding topic config.
   */
  #given(name: string): string | undefined {
    for (const [topicName, { synonyms }] of TOPIC_CONFIGS) {
      if (synonyms[0] !== name) continue
      const own = this.#config.ownTopicDefaults[topicName]
      if (own !== undefined) return own
    }
    return this.#config.given.get(name)
  }
}

/**
 * Describes a setting of Kafka that kafkats does not use, with its stored value or Kafka's default.
 */
function describeUnused(
  name: string,
  { type, updateMode }: KafkaBrokerSetting,
  synonyms: readonly ConfigSynonym[],
): ConfigDescription {
  const isSensitive = type === 'PASSWORD'
  const visibleSynonyms = isSensitive
    ? synonyms.map((each) => ({ ...each, value: null }))
    : synonyms
  return {
    name,
    value: visibleSynonyms[0]?.value ?? null,
    source: visibleSynonyms[0]?.source ?? CONFIG_SOURCES.fallback,
    readOnly: updateMode === 'fixed',
    isSensitive,
    synonyms: visibleSynonyms,
    type: CONFIG_TYPES[type],
    documentation: null,
  }
}

/**
 * Describes each setting in `table`, for a resource on which the values `own` are set.
 * @param hasDefaults whether a setting that is not set lists its default as a synonym
 */
function describeTable(
  table: ReadonlyMap<string, ConfigKey>,
  own: ConfigValues,
  source: number,
  hasDefaults: boolean,
): ConfigDescription[] {
  return Array.from(table, ([name, key]) => {
    const synonyms: ConfigSynonym[] = []
    const text = own.get(name)
    const value = formatValue(name, key, text ?? key.defaultValue ?? '')
    if (text !== undefined) synonyms.push({ name, value, source })
    else if (hasDefaults) synonyms.push({ name, value, source: CONFIG_SOURCES.fallback })
    return describe(name, value, key, { synonyms, readOnly: false })
  })
}

function describe(
  name: string,
  value: string | null,
  key: ConfigKey,
  options: { readonly synonyms: readonly ConfigSynonym[]; readonly readOnly: boolean },
): ConfigDescription {
  return {
    name,
    value,
    source: options.synonyms[0]?.source ?? CONFIG_SOURCES.fallback,
    readOnly: options.readOnly,
    isSensitive: false,
    synonyms: options.synonyms,
    type: CONFIG_TYPES[key.type],
    documentation: key.documentation,
  }
}

/**
 * Returns a value in Kafka's normal form, without extra whitespace. A value that does not parse is
 * returned unchanged.
 */
function formatValue(name: string, key: ConfigKey, text: string): string {
  const parsed = parseConfigValue(name, { ...key, check: undefined }, text)
  return 'error' in parsed ? text : printConfigValue(parsed.value)
}

import { metadataLevel } from '../../internal-topics/metadata/releases.ts'
import { BROKER_CONFIGS, brokerSynonyms } from '../config/broker-config-table.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import {
  CONFIG_TYPES,
  parseConfigValue,
  printConfigValue,
  type ConfigKey,
} from '../../internal-topics/configs/type.ts'
import {
  brokerSettingsAt,
  kafkaSetting,
  type KafkaBrokerSetting,
  type KafkaBrokerSettings,
} from '../../internal-topics/configs/kafka-broker-settings.ts'
import { CLIENT_METRICS_CONFIGS } from '../config/client-metrics-config-table.ts'
import { groupConfigsAt } from '../config/group-config-table.ts'
import type { ConfigValues, MetadataImage } from '../../internal-topics/metadata/image.ts'
import {
  isShown,
  TOPIC_CONFIGS,
  topicConfigsAt,
} from '../../internal-topics/configs/topic-config-table.ts'
import { eachInSteps, mapInSteps, sortInSteps, type Steps } from '../../base/concurrency/steps.ts'

/** The sources of a value. Kafka: common/requests/DescribeConfigsResponse.java, ConfigSource */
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
  /** Null for a secret. */
  readonly value: string | null
  readonly source: number
}

export interface ConfigDescription extends ConfigSynonym {
  readonly readOnly: boolean
  readonly isSensitive: boolean
  /** In order of precedence. */
  readonly synonyms: readonly ConfigSynonym[]
  readonly type: number
  readonly documentation: string | null
}

/** Settings of the broker that come from other options: its id, its directory, its address. */
export type BrokerFacts = ReadonlyMap<string, string>

const UNKNOWN_TYPE = 0

/**
 * Describes settings: their values and sources.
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

  /** All settings of a topic with `own`; those that have not been set in the order of their names. */
  topic(own: ConfigValues): ConfigDescription[] {
    const known = [...topicConfigsAt(this.#level)].filter(
      ([name]) => isShown(name) || own.has(name),
    )
    const inOrder = known.sort(([a], [b]) => (a < b ? -1 : 1))
    return inOrder.map(([name, key]) => {
      const [exact] = key.synonyms
      const inherited = exact === undefined ? [] : this.#synonyms(exact, new Map())
      const ownValue = own.get(name)
      const value = ownValue ?? this.#config.topicDefaults[name] ?? key.defaultValue
      const shown = value === null ? null : shownValue(name, key, value)
      const synonyms =
        ownValue === undefined
          ? inherited
          : [{ name, value: shown, source: CONFIG_SOURCES.topic }, ...inherited]
      return describe(name, shown, key, { synonyms, readOnly: false })
    })
  }

  /** All settings of a group with `own`. */
  group(own: ConfigValues): ConfigDescription[] {
    return described(groupConfigsAt(this.#level), own, CONFIG_SOURCES.group, true)
  }

  /** All settings of a subscription to client metrics with `own`. */
  clientMetrics(own: ConfigValues): ConfigDescription[] {
    return described(CLIENT_METRICS_CONFIGS, own, CONFIG_SOURCES.clientMetrics, false)
  }

  /** All settings of this node. */
  *node(facts: BrokerFacts): Steps<ConfigDescription[]> {
    const image = this.#image()
    const names = new Set(this.#settings.keys())
    for (const configs of [image.clusterConfigs, image.nodeConfigs])
      yield* eachInSteps(configs.keys(), (name) => names.add(name))
    return yield* mapInSteps(yield* sortInSteps([...names]), (name) =>
      this.#broker(name, this.#synonyms(name, facts, image)),
    )
  }

  /** The settings of all nodes. */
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
    const value = own === undefined || own.value === null ? null : shownValue(name, key, own.value)
    const type = kafka?.type ?? key.type
    return describe(name, value, { ...key, type }, { synonyms, readOnly: !key.isDynamic })
  }

  /** The values of a broker setting: of the node, of all nodes, given at the start, and the default. */
  #synonyms(name: string, facts: BrokerFacts, image = this.#image()): ConfigSynonym[] {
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
    look(CONFIG_SOURCES.given, (each) => facts.get(each) ?? this.#given(each))
    look(
      CONFIG_SOURCES.fallback,
      (each) => (BROKER_CONFIGS.get(each) ?? this.#settings.get(each))?.defaultValue,
    )
    const first = found.findIndex((synonym) => synonym.name === name)
    return first < 0 ? [] : found.slice(first)
  }

  /** Given at the start, by its own name or by the topics' name for it. */
  #given(name: string): string | undefined {
    for (const [topicName, { synonyms }] of TOPIC_CONFIGS) {
      if (synonyms[0] !== name) continue
      const own = this.#config.ownTopicDefaults[topicName]
      if (own !== undefined) return own
    }
    return this.#config.given.get(name)
  }
}

/** A setting of Kafka that kafkats has no use for: its value, or Kafka's default. */
function describeUnused(
  name: string,
  { type, altered }: KafkaBrokerSetting,
  synonyms: readonly ConfigSynonym[],
): ConfigDescription {
  const isSensitive = type === 'PASSWORD'
  const shown = isSensitive ? synonyms.map((each) => ({ ...each, value: null })) : synonyms
  return {
    name,
    value: shown[0]?.value ?? null,
    source: shown[0]?.source ?? CONFIG_SOURCES.fallback,
    readOnly: altered === 'fixed',
    isSensitive,
    synonyms: shown,
    type: CONFIG_TYPES[type],
    documentation: null,
  }
}

/** @param hasDefaults whether a setting that is not set has its default as a synonym */
function described(
  table: ReadonlyMap<string, ConfigKey>,
  own: ConfigValues,
  source: number,
  hasDefaults: boolean,
): ConfigDescription[] {
  return Array.from(table, ([name, key]) => {
    const synonyms: ConfigSynonym[] = []
    const text = own.get(name)
    const value = shownValue(name, key, text ?? key.defaultValue ?? '')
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

/** A value in Kafka's normal form, without extra blanks. */
function shownValue(name: string, key: ConfigKey, text: string): string {
  const parsed = parseConfigValue(name, { ...key, check: undefined }, text)
  return 'error' in parsed ? text : printConfigValue(parsed.value)
}

/**
 * The definitions of the broker's settings, for describing and validating them. They are built from
 * the rows in server/config/broker-settings.ts and from the broker-level names of the topic
 * configs.
 */
import { strict as assert } from 'node:assert'
import { InvalidConfigError } from '../../base/errors.ts'
import {
  BROKER_SETTINGS,
  defaultOf,
  DESCRIBED_SETTINGS,
  type SettingRow,
} from './broker-settings.ts'
import {
  atLeast,
  parseConfigValue,
  type ConfigKey,
} from '../../kafka/internal-topics/configs/config-def.ts'
import { TOPIC_CONFIGS } from '../../kafka/internal-topics/configs/topic-config-table.ts'
import { KAFKA_BASE_SETTINGS } from '../../kafka/internal-topics/configs/kafka-broker-settings.ts'

/** A setting of the broker. */
export interface BrokerConfigKey extends ConfigKey {
  /**
   * Whether the setting may be altered while the broker runs. Kafka:
   * core/server/DynamicBrokerConfig.scala
   */
  readonly isDynamic: boolean
}

/**
 * The settings whose default is null in Kafka, because a synonym, such as `log.roll.hours`, has the
 * default.
 */
const WITHOUT_DEFAULT = new Set([
  'log.roll.ms',
  'log.roll.jitter.ms',
  'log.retention.ms',
  'log.flush.interval.ms',
])

/** Every setting of the broker that kafkats knows. */
export const BROKER_CONFIGS: ReadonlyMap<string, BrokerConfigKey> = new Map([
  ...topicDefaults(),
  ...ownSettings(),
])

function ownSettings(): [string, BrokerConfigKey][] {
  const rows = Object.entries<SettingRow>({ ...BROKER_SETTINGS, ...DESCRIBED_SETTINGS })
  return rows.flatMap(([name, row]): [string, BrokerConfigKey][] => {
    const {
      documentation,
      type = KAFKA_BASE_SETTINGS.get(name)?.type,
      isDynamic = false,
      check,
    } = row
    // A row without documentation is left out of the table.
    if (documentation === undefined) return []
    assert(type !== undefined, `Kafka has no setting ${name}, so its row needs a type`)
    return [[name, { type, defaultValue: defaultOf(name, row), documentation, isDynamic, check }]]
  })
}

function topicDefaults(): [string, BrokerConfigKey][] {
  return [...TOPIC_CONFIGS.values()].flatMap((key): [string, BrokerConfigKey][] => {
    const name = key.synonyms[0]
    if (name === undefined) return []
    const { type, documentation } = key
    const hasNoDefault = WITHOUT_DEFAULT.has(name)
    const defaultValue = hasNoDefault ? null : key.defaultValue
    // Kafka checks the sign of the settings in `WITHOUT_DEFAULT` only when it uses them.
    const check = hasNoDefault ? (type === 'LONG' ? atLeast(-1) : undefined) : key.check
    return [[name, { type, defaultValue, documentation, isDynamic: true, check }]]
  })
}

/** The broker-level names of each topic config that has several, in order of precedence. */
const SYNONYM_CHAINS: readonly (readonly string[])[] = [...TOPIC_CONFIGS.values()]
  .map(({ synonyms }) => synonyms)
  .filter(({ length }) => length > 1)

/** Returns a setting's name and its synonyms in other units, in order of precedence. */
export function brokerSynonyms(name: string): readonly string[] {
  const chain = SYNONYM_CHAINS.find((names) => names.includes(name))
  // `log.flush.scheduler.interval.ms` is a fallback for `flush.ms`, but also a setting of its own,
  // so it is listed alone.
  return chain === undefined || name === 'log.flush.scheduler.interval.ms' ? [name] : chain
}

/**
 * Validates the values of the known settings, and ignores unknown names.
 * @throws InvalidConfigError with Kafka's message, for the first invalid value
 */
export function checkBrokerSettings(given: ReadonlyMap<string, string>): void {
  for (const [name, text] of given) {
    const key = BROKER_CONFIGS.get(name)
    const parsed = key === undefined ? undefined : parseConfigValue(name, key, text)
    if (parsed !== undefined && 'error' in parsed) throw new InvalidConfigError(parsed.error)
  }
}

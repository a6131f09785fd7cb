import { InvalidConfigError } from '../../base/errors.ts'
import {
  TOPIC_SYNONYMS,
  topicDefaultsIn,
} from '../../kafka/internal-topics/placement/topic-configs.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import {
  BROKER_SETTINGS,
  type BrokerSetting,
  defaultOf,
  isBrokerSetting,
} from './broker-settings.ts'

/**
 * The settings that stand in for a setting in milliseconds if that is not set, with the factor that
 * converts them. Of two such settings, the one in the finer unit comes first and wins.
 */
const OTHER_UNITS: Readonly<Record<string, readonly [to: string, factor: bigint]>> = {
  'log.retention.minutes': ['log.retention.ms', 60_000n],
  'log.retention.hours': ['log.retention.ms', 3_600_000n],
  'log.roll.hours': ['log.roll.ms', 3_600_000n],
  'log.roll.jitter.hours': ['log.roll.jitter.ms', 3_600_000n],
  'log.flush.scheduler.interval.ms': ['log.flush.interval.ms', 1n],
}

/** Whether kafkats uses the Kafka broker setting of this name. */
export function isSupportedSetting(name: string): boolean {
  return isBrokerSetting(name) || Object.hasOwn(TOPIC_SYNONYMS, millisecondName(name))
}

/**
 * Merges two sets of settings. A setting in `stronger` replaces that in `given`, even if they are
 * in different units, such as `log.retention.hours` and `log.retention.ms`.
 */
export function mergeSettings(
  given: ConfigProperties,
  stronger: ConfigProperties,
): ConfigProperties {
  // Settings that differ only in their unit share the name of the one in milliseconds. A fallback
  // with the factor 1 is a setting of its own, and keeps its name.
  const canonicalName = (name: string): string => {
    const isSameUnit = !Object.hasOwn(OTHER_UNITS, name) || OTHER_UNITS[name]?.[1] === 1n
    return isSameUnit ? name : millisecondName(name)
  }
  const replaced = new Set(Object.keys(stronger).map(canonicalName))
  const left = Object.entries(given).filter(([name]) => !replaced.has(canonicalName(name)))
  return { ...Object.fromEntries(left), ...stronger }
}

/** The settings that were altered while the broker ran, under their broker-level names. */
type DynamicSettings = ReadonlyMap<string, string>
const NONE: DynamicSettings = new Map()

/**
 * The broker's settings. A dynamic value, which was altered while the broker ran, takes precedence
 * over the value that the broker was started with, and that over the default.
 */
export class BrokerConfig {
  /**
   * The parsed value of each numeric setting. It is cached because the text may be padded to 32 KB.
   */
  readonly #numbers = new Map<string, { readonly text: string; readonly value: number }>()
  /** The settings that the broker was started with, under Kafka's broker-level names. */
  readonly given: ReadonlyMap<string, string>
  /**
   * Whether the broker's default retention applies to topics. It is false for a mirror, whose logs
   * expire only by their topics' own configs.
   */
  appliesDefaultRetention = true
  /** The settings in `given`, with hours and minutes also converted to milliseconds. */
  readonly #values: ReadonlyMap<string, string>
  /** The topic defaults that follow from `given`, under the topic-level names. */
  readonly #givenDefaults: ConfigProperties
  /** The topic defaults that were given under topic-level names. They override `#givenDefaults`. */
  readonly #ownDefaults: ConfigProperties
  #dynamic: () => DynamicSettings = () => NONE
  /** The dynamic settings from which the cached `#defaults` were computed. */
  #defaultsComputedFrom: DynamicSettings | undefined
  /**
   * The cached value of `topicDefaults`: `#givenDefaults`, then `#ownDefaults`, then the dynamic
   * settings.
   */
  #defaults: ConfigProperties = {}
  /** The cached value of `maxBatchBytes`, with the dynamic settings from which it was computed. */
  #maxBatch: { readonly of: DynamicSettings; readonly bytes: number } | undefined

  /**
   * @param given settings under Kafka's broker-level names
   * @param topicDefaults settings under the topic-level names, which take precedence over `given`
   */
  constructor(given: ConfigProperties = {}, topicDefaults: ConfigProperties = {}) {
    this.given = new Map(Object.entries(given))
    this.#values = inMilliseconds(this.given)
    this.#givenDefaults = topicDefaultsIn(this.#values)
    this.#ownDefaults = topicDefaults
  }

  /**
   * Sets the source of the dynamic settings. It must return a new map whenever they change, because
   * derived values are cached by the map's identity.
   */
  useDynamic(dynamic: () => DynamicSettings): void {
    this.#dynamic = dynamic
  }

  /** The effective defaults of topics, under the topic-level names. */
  get topicDefaults(): ConfigProperties {
    const dynamic = this.#dynamic()
    if (this.#defaultsComputedFrom !== dynamic) {
      this.#defaultsComputedFrom = dynamic
      this.#defaults = {
        ...this.#givenDefaults,
        ...this.#ownDefaults,
        ...topicDefaultsIn(inMilliseconds(dynamic)),
      }
    }
    return this.#defaults
  }

  /**
   * The size of the largest batch that a client may append, whatever its topic allows. The limit
   * exists because the event loop writes a batch in one call. Unless `kafkats.max.batch.bytes` is
   * given, it is at least the default `max.message.bytes` with which the broker was started.
   */
  get maxBatchBytes(): number {
    const dynamic = this.#dynamic()
    if (this.#maxBatch?.of !== dynamic) this.#maxBatch = { of: dynamic, bytes: this.#batchLimit() }
    return this.#maxBatch.bytes
  }

  #batchLimit(): number {
    const limit = this.number('kafkats.max.batch.bytes')
    if (this.given.has('kafkats.max.batch.bytes')) return limit
    const name = 'max.message.bytes'
    return Math.max(limit, Number(this.#ownDefaults[name] ?? this.#givenDefaults[name] ?? 0))
  }

  /**
   * The topic defaults that were given under topic-level names, and not under broker-level ones.
   */
  get ownTopicDefaults(): ConfigProperties {
    return this.#ownDefaults
  }

  /**
   * Yields each config that the broker was started with, and its effective value. Topic defaults
   * have their topic-level names.
   */
  *givenAndActual(): Iterable<{ name: string; given: string; actual: string | undefined }> {
    for (const [name, given] of Object.entries({ ...this.#givenDefaults, ...this.#ownDefaults }))
      yield { name, given, actual: this.topicDefaults[name] }
    for (const [name, given] of this.given) {
      if (isBrokerSetting(name) && !Object.hasOwn(TOPIC_SYNONYMS, millisecondName(name)))
        yield { name, given, actual: this.#text(name) }
    }
  }

  /** Returns the effective value without surrounding whitespace, as Kafka reads it. */
  get(name: BrokerSetting): string {
    return this.#text(name).trim()
  }

  #text(name: BrokerSetting): string {
    return (
      this.#dynamic().get(name) ??
      this.#values.get(name) ??
      defaultOf(name, BROKER_SETTINGS[name]) ??
      ''
    )
  }

  /** Throws InvalidConfigError for a value that is not an integer. */
  number(name: BrokerSetting): number {
    const text = this.#text(name)
    const known = this.#numbers.get(name)
    if (known?.text === text) return known.value
    const value = Number(text)
    if (!Number.isInteger(value)) {
      throw new InvalidConfigError(`${name} is ${JSON.stringify(this.get(name))}, not an integer`)
    }
    this.#numbers.set(name, { text, value })
    return value
  }

  /**
   * Returns a connection limit. A dynamic value of 0, which only Kafka stores, is ignored because
   * it would keep every client out.
   */
  limit(name: 'max.connections' | 'max.connections.per.ip'): number {
    return (
      this.number(name) || Number(this.#values.get(name) ?? defaultOf(name, BROKER_SETTINGS[name]))
    )
  }

  list(name: BrokerSetting): readonly string[] {
    const names = this.get(name).split(',')
    return names.map((each) => each.trim()).filter((each) => each !== '')
  }

  boolean(name: BrokerSetting): boolean {
    return this.get(name).toLowerCase() === 'true'
  }
}

function millisecondName(name: string): string {
  return (Object.hasOwn(OTHER_UNITS, name) ? OTHER_UNITS[name]?.[0] : undefined) ?? name
}

/**
 * Returns the settings with those in hours or minutes converted to milliseconds, unless the setting
 * in milliseconds is set.
 */
function inMilliseconds(given: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  const values = new Map(given)
  for (const [name, [msName, factor]] of Object.entries(OTHER_UNITS)) {
    const value = given.get(name)
    if (value === undefined || values.has(msName)) continue
    const converted = parseInteger(name, value) * factor
    // As in Kafka, any negative retention is unlimited.
    values.set(msName, String(msName === 'log.retention.ms' && converted < 0n ? -1n : converted))
  }
  return values
}

function parseInteger(name: string, value: string): bigint {
  if (/^\s*-?\d+\s*$/.test(value)) return BigInt(value.trim())
  throw new InvalidConfigError(`${name} is ${JSON.stringify(value)}, not an integer`)
}

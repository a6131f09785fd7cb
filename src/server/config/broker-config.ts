import { InvalidConfigError } from '../../base/errors.ts'
import { TOPIC_SYNONYMS, topicDefaultsIn } from '../../internal-topics/placement/topic-configs.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import {
  BROKER_SETTINGS,
  type BrokerSetting,
  defaultOf,
  isBrokerSetting,
} from './broker-settings.ts'

/** In other units than the topic's setting, the finer first; used if the exact one is not set. */
const OTHER_UNITS: Readonly<Record<string, readonly [to: string, factor: bigint]>> = {
  'log.retention.minutes': ['log.retention.ms', 60_000n],
  'log.retention.hours': ['log.retention.ms', 3_600_000n],
  'log.roll.hours': ['log.roll.ms', 3_600_000n],
  'log.roll.jitter.hours': ['log.roll.jitter.ms', 3_600_000n],
  'log.flush.scheduler.interval.ms': ['log.flush.interval.ms', 1n],
}

/** Whether the broker has a use for a setting of Kafka's brokers. */
export function isServed(name: string): boolean {
  return isBrokerSetting(name) || Object.hasOwn(TOPIC_SYNONYMS, exactName(name))
}

/** Settings of which `stronger` go before `given`, also if they are in other units. */
export function overridden(given: ConfigProperties, stronger: ConfigProperties): ConfigProperties {
  const same = (name: string): string => {
    const isSameUnit = !Object.hasOwn(OTHER_UNITS, name) || OTHER_UNITS[name]?.[1] === 1n
    return isSameUnit ? name : exactName(name)
  }
  const replaced = new Set(Object.keys(stronger).map(same))
  const left = Object.entries(given).filter(([name]) => !replaced.has(same(name)))
  return { ...Object.fromEntries(left), ...stronger }
}

/** Settings that were altered while a broker ran, by its own names. */
type Dynamic = ReadonlyMap<string, string>
const NONE: Dynamic = new Map()

/** The broker's settings: what was altered while it ran, what was given, else the defaults. */
export class BrokerConfig {
  /** A number may be padded to 32 KB. */
  readonly #numbers = new Map<string, { readonly text: string; readonly value: number }>()
  /** What was given to the broker when it was started, by Kafka's broker names. */
  readonly given: ReadonlyMap<string, string>
  /** False for a mirror: its logs expire only by their topics' own configs. */
  appliesDefaultRetention = true
  readonly #values: ReadonlyMap<string, string>
  readonly #givenDefaults: ConfigProperties
  readonly #ownDefaults: ConfigProperties
  #dynamic: () => Dynamic = () => NONE
  #defaultsOf: Dynamic | undefined
  #defaults: ConfigProperties = {}
  #maxBatch: { readonly of: Dynamic; readonly bytes: number } | undefined

  /**
   * @param given by Kafka's broker names
   * @param topicDefaults by Kafka's topic names; they take precedence over `given`
   */
  constructor(given: ConfigProperties = {}, topicDefaults: ConfigProperties = {}) {
    this.given = new Map(Object.entries(given))
    this.#values = inExactUnits(this.given)
    this.#givenDefaults = topicDefaultsIn(this.#values)
    this.#ownDefaults = topicDefaults
  }

  /** Lets what is altered while the broker runs go before what it was started with. */
  useDynamic(dynamic: () => Dynamic): void {
    this.#dynamic = dynamic
  }

  /** Defaults of topics, by the topics' names for them. */
  get topicDefaults(): ConfigProperties {
    const dynamic = this.#dynamic()
    if (this.#defaultsOf !== dynamic) {
      this.#defaultsOf = dynamic
      this.#defaults = {
        ...this.#givenDefaults,
        ...this.#ownDefaults,
        ...topicDefaultsIn(inExactUnits(dynamic)),
      }
    }
    return this.#defaults
  }

  /**
   * The largest batch that a client may append, whatever its topic allows: the event loop writes it in one call. Without
   * `kafkats.max.batch.bytes` it is as large as the default of topics with which the broker was started, at least.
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

  /** What was given for topics by their own names, not by the broker's. */
  get ownTopicDefaults(): ConfigProperties {
    return this.#ownDefaults
  }

  /** Each config that the broker was started with, and the value that applies. Defaults of topics have the topics' names. */
  *givenAndActual(): Iterable<{ name: string; given: string; actual: string | undefined }> {
    for (const [name, given] of Object.entries({ ...this.#givenDefaults, ...this.#ownDefaults }))
      yield { name, given, actual: this.topicDefaults[name] }
    for (const [name, given] of this.given) {
      if (isBrokerSetting(name) && !Object.hasOwn(TOPIC_SYNONYMS, exactName(name)))
        yield { name, given, actual: this.#text(name) }
    }
  }

  /** Without blanks around it, as Kafka reads it. */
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

  /** A limit of connections. A dynamic 0, which only Kafka stores, would keep everybody out and does not count. */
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

function exactName(name: string): string {
  return (Object.hasOwn(OTHER_UNITS, name) ? OTHER_UNITS[name]?.[0] : undefined) ?? name
}

/** With settings in hours or minutes converted to milliseconds, unless the setting in milliseconds is set. */
function inExactUnits(given: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  const values = new Map(given)
  for (const [name, [exact, factor]] of Object.entries(OTHER_UNITS)) {
    const value = given.get(name)
    if (value === undefined || values.has(exact)) continue
    const converted = inUnits(name, value) * factor
    // As in Kafka, any negative retention is unlimited.
    values.set(exact, String(exact === 'log.retention.ms' && converted < 0n ? -1n : converted))
  }
  return values
}

function inUnits(name: string, value: string): bigint {
  if (/^\s*-?\d+\s*$/.test(value)) return BigInt(value.trim())
  throw new InvalidConfigError(`${name} is ${JSON.stringify(value)}, not an integer`)
}

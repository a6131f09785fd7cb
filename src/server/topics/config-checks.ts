/**
 * Validates dynamic broker configs before they are stored in the metadata. A Kafka broker may read
 * the same metadata, so even configs that kafkats ignores must be acceptable to Kafka. A fault is
 * the message that says why a config is invalid, and `level` is the feature level of
 * `metadata.version`.
 */
import { MAX_INT32 } from '../../base/bytes/limits.ts'
import type { ConfigValues } from '../../kafka/internal-topics/metadata/image.ts'
import { InvalidConfigError } from '../../base/errors.ts'
import { type ConfigProperties, parseLogConfig } from '../../storage/index.ts'
import { eachInSteps, runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import { BROKER_CONFIGS } from '../config/broker-config-table.ts'
import { BrokerConfig } from '../config/broker-config.ts'
import {
  alterationFault,
  baseName,
  brokerSettingsAt,
  perBrokerFault,
} from '../../kafka/internal-topics/configs/kafka-broker-settings.ts'
import {
  atLeast,
  parseConfigValue,
  trimAsciiWhitespace,
} from '../../kafka/internal-topics/configs/config-def.ts'
import { apiError, type ApiError } from '../replicas/api-error.ts'
import { topicProperties } from './topic-manager.ts'

/** New values by config name. Undefined removes a config. */
type Changes = ReadonlyMap<string, string | undefined>

const RETENTION = 'log.retention.ms'
const OVERRIDES = 'max.connections.per.ip.overrides'
const OVERRIDE = /^[\w.%:-]+ *: *(\d{1,10})$/
const REPORTERS = 'metric.reporters'
const THREAD_COUNTS = [
  'background.threads',
  'log.cleaner.threads',
  'num.io.threads',
  'num.network.threads',
  'num.recovery.threads.per.data.dir',
  'num.replica.fetchers',
  'remote.log.reader.threads',
]

/**
 * The minimum values that Kafka's brokers accept, for the configs whose definitions here have no
 * minimum.
 */
const MINIMUM_VALUES: Readonly<Record<string, number>> = {
  'background.threads': 1,
  'follower.replication.throttled.rate': 0,
  'leader.replication.throttled.rate': 0,
  'log.cleaner.backoff.ms': 0,
  'log.cleaner.dedupe.buffer.size': 1024 * 1024 + 1,
  'max.connection.creation.rate': 0,
  'max.connections': 0,
  'max.connections.per.ip': 0,
  'num.io.threads': 1,
  'num.network.threads': 1,
  'num.recovery.threads.per.data.dir': 1,
  'num.replica.fetchers': 1,
  'replica.alter.log.dirs.io.max.bytes.per.second': 0,
}

/**
 * Validates a change of broker configs on a single node, and returns the error if there is one.
 * @param node the broker id, or the empty string for the defaults of all brokers
 * @param next all configs of that resource after the change
 */
export function checkBroker(
  node: string,
  next: ConfigValues,
  changes: Changes,
  level: number,
): ApiError | undefined {
  const fault =
    runToCompletion(
      brokerFault(node, next, level, (name) => {
        const known = BROKER_CONFIGS.get(name)
        return known && !known.isDynamic
      }),
    ) ??
    rangeFault(changes) ??
    kafkaStartFault(changes, level)
  return fault === undefined ? undefined : apiError('INVALID_REQUEST', fault)
}

/**
 * Returns the reason why a Kafka broker would refuse these configs, or undefined if it would accept
 * them. The configs of a cluster are shared with Kafka's brokers.
 *
 * Kafka: core/server/DynamicBrokerConfig.scala, validate; KafkaConfig.scala, validateValues
 * @param node the broker id, or the empty string for the defaults of all brokers
 */
export function* kafkaBrokerFault(
  node: string,
  values: ConfigValues,
  level: number,
): Steps<string | undefined> {
  const normalized = new Map<string, string>()
  yield* eachInSteps(values, ([name, text]) => normalized.set(name, normalizedValue(name, text)))
  return (yield* brokerFault(node, normalized, level, () => undefined)) ?? rangeFault(normalized)
}

/**
 * Turns any negative `log.retention.ms` into -1, because Kafka's brokers take it as unlimited.
 * Other values are returned unchanged.
 */
export function normalizedValue(name: string, text: string): string {
  return name === RETENTION && /^-0*[1-9]\d{0,18}$/.test(text.trim()) ? '-1' : text
}

/**
 * Returns the reason why no log could be opened with these topic configs, or undefined if they are
 * valid.
 */
export function logFault(properties: ConfigProperties): string | undefined {
  try {
    parseLogConfig(properties)
    return undefined
  } catch (error) {
    if (error instanceof InvalidConfigError) return error.message
    throw error
  }
}

/**
 * Checks that the configs may be altered, that their values parse, and that logs can be opened with
 * them.
 * @param isFixed whether a config cannot be altered while the broker runs; see
 * {@link alterationFault}
 */
function* brokerFault(
  node: string,
  values: ConfigValues,
  level: number,
  isFixed: (name: string) => boolean | undefined,
): Steps<string | undefined> {
  const settings = brokerSettingsAt(level)
  const fault = alterationFault(settings, values.keys(), isFixed)
  if (fault !== undefined) return fault
  for (const [name, text] of values) {
    yield
    const base = baseName(name)
    const kafka = settings.get(base)
    const key = BROKER_CONFIGS.get(name) ?? (kafka && { ...kafka, documentation: '' })
    // A list without a check is not parsed: any text is a valid list, and with listener prefixes
    // one request can have millions of items.
    if (key === undefined || (key.type === 'LIST' && !('check' in key))) continue
    const parsed = parseConfigValue(base, key, text)
    if ('error' in parsed) return parsed.error
  }
  // Some configs can be set only for a single broker, and not as a default for all.
  const perBrokerError = node === '' ? perBrokerFault(settings, values.keys()) : undefined
  const config = new BrokerConfig()
  config.useDynamic(() => values)
  return perBrokerError ?? logFault(topicProperties(config, undefined, 'any'))
}

function rangeFault(values: Changes): string | undefined {
  for (const [name, minimum] of Object.entries(MINIMUM_VALUES)) {
    const text = values.get(name)
    if (text === undefined) continue
    const key = {
      type: 'LONG',
      defaultValue: null,
      documentation: '',
      check: atLeast(minimum),
    } as const
    const parsed = parseConfigValue(name, key, text)
    if ('error' in parsed) return parsed.error
  }
  // A retention of 0 is invalid, although both -1 and 1 are valid.
  if (Number(values.get(RETENTION)) !== 0) return undefined
  return `requirement failed: ${RETENTION} must be unlimited (-1) or, greater than or equal to 1`
}

/**
 * Checks configs that have no effect in kafkats, but with which Kafka would not start, or would
 * drop all other dynamic configs. Kafka's defaults stand in for the current values.
 */
function kafkaStartFault(changes: Changes, level: number): string | undefined {
  const settings = brokerSettingsAt(level)
  for (const name of THREAD_COUNTS) {
    const [count, current] = [Number(changes.get(name)), Number(settings.get(name)?.defaultValue)]
    const failed = `Dynamic thread count update validation failed for ${name}=${count}, value should`
    if (count < Math.floor(current / 2))
      return `${failed} be at least half the current value ${current}`
    if (count > current * 2)
      return `${failed} not be greater than double the current value ${current}`
  }
  const overrides = (changes.get(OVERRIDES) ?? '').split(',').map(trimAsciiWhitespace)
  while (overrides.at(-1) === '') overrides.pop()
  if (!overrides.every((each) => Number(OVERRIDE.exec(each)?.[1]) <= MAX_INT32))
    return `${OVERRIDES} must be a list of host:count`
  const reporters = trimAsciiWhitespace(changes.get(REPORTERS) ?? '')
  if (reporters === '' || reporters === settings.get(REPORTERS)?.defaultValue) return undefined
  return `${REPORTERS} names a class that this broker cannot load`
}

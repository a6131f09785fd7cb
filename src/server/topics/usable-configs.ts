/**
 * Filters the configs in a Kafka cluster's metadata down to those that this broker can apply. The
 * controllers may have stored invalid values, which are ignored and reported instead of stopping
 * the broker.
 */
import type { ConfigValues, MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import { metadataLevel } from '../../kafka/internal-topics/metadata/releases.ts'
import { InvalidConfigError } from '../../base/errors.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import { eachInSteps, runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import { BROKER_CONFIGS } from '../config/broker-config-table.ts'
import { type BrokerConfig, isSupportedSetting } from '../config/broker-config.ts'
import { kafkaBrokerFault, logFault, normalizedValue } from './config-checks.ts'
import { topicProperties } from './topic-manager.ts'

type Report = (error: InvalidConfigError) => void

/**
 * The values that replace a topic's unreadable cleanup and retention configs. They keep all
 * records, whereas the broker's defaults might remove records that were meant to stay.
 */
const KEEP_ALL_RECORDS: ConfigValues = new Map([
  ['cleanup.policy', ''],
  ['retention.bytes', '-1'],
  ['retention.ms', '-1'],
])

/**
 * Selects the dynamic broker configs in a cluster's metadata that this broker accepts. Controllers
 * store any name and value for brokers.
 *
 * Kafka: core/server/DynamicBrokerConfig.scala, fromPersistentProps
 */
export class UsableBrokerConfigs {
  readonly #onIgnored: Report
  #reported: ReadonlySet<string> = new Set()

  /**
   * @param onIgnored is called once for each ignored config, and not again while the same fault
   * persists
   */
  constructor(onIgnored: Report) {
    this.#onIgnored = onIgnored
  }

  /**
   * Returns the usable configs. This broker's own values take precedence over the defaults of all
   * brokers.
   */
  *of({ clusterConfigs, nodeConfigs, nodeId, features }: MetadataImage): Steps<ConfigValues> {
    const usable = new Map<string, string>()
    const faults = new Set<string>()
    const take = (node: string, values: ConfigValues): Steps<void> =>
      eachInSteps(values, ([name, text]) => {
        if (!isSupportedSetting(name)) return
        const fault =
          BROKER_CONFIGS.get(name)?.isDynamic === true
            ? runToCompletion(
                kafkaBrokerFault(node, new Map([[name, text]]), metadataLevel(features)),
              )
            : 'it cannot be altered while a broker runs'
        const whose = node === '' ? 'all brokers' : `broker ${node}`
        if (fault === undefined) usable.set(name, normalizedValue(name, text))
        else faults.add(`${name} of ${whose} is ignored: ${fault}`)
      })
    yield* take('', clusterConfigs)
    yield* take(String(nodeId), nodeConfigs)
    for (const fault of faults) {
      if (!this.#reported.has(fault)) this.#onIgnored(new InvalidConfigError(fault))
    }
    this.#reported = faults
    return usable
  }
}

/**
 * Returns {@link topicProperties} without those of the topic's own values with which no log could
 * be opened.
 */
export function usableTopicProperties(
  config: BrokerConfig,
  own: ConfigValues | undefined,
  topic: string,
  onIgnored?: Report,
): ConfigProperties {
  const all = topicProperties(config, own, topic)
  if (own === undefined || logFault(all) === undefined) return all
  const usable = new Map<string, string>()
  for (const [name, text] of own) {
    const fault = logFault(topicProperties(config, new Map(usable).set(name, text), topic))
    if (fault !== undefined) onIgnored?.(new InvalidConfigError(`${name} is ignored: ${fault}`))
    const value = fault === undefined ? text : KEEP_ALL_RECORDS.get(name)
    if (value !== undefined) usable.set(name, value)
  }
  return topicProperties(config, usable, topic)
}

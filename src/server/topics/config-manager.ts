import { InvalidConfigError } from '../../base/errors.ts'
import type { BrokerLogs } from '../../storage/index.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import {
  apiError,
  attemptedInSteps,
  isApiFailure,
  NO_ERROR,
  type ApiError,
} from '../replicas/api-error.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { isBrokerSetting } from '../config/broker-settings.ts'
import { clientMetricsConfigFault } from '../config/client-metrics-config-table.ts'
import { groupConfigFault } from '../config/group-config-table.ts'
import type {
  ConfiguredResource,
  ConfigValues,
  MetadataStore,
} from '../../kafka/internal-topics/metadata/image.ts'
import { checkTopicConfigs } from '../../kafka/internal-topics/configs/topic-config-table.ts'
import { ELR_FEATURE, metadataLevel } from '../../kafka/internal-topics/metadata/releases.ts'
import type { ListenerSpec } from '../pending-listener.ts'
import { unenforcedRefusal } from '../security/unenforced-configs.ts'
import { checkBroker } from './config-checks.ts'
import { topicProperties } from './topic-manager.ts'
import { topicNameFault } from './names.ts'

export type AlterableResource = ConfiguredResource

/** New values by the names of the settings. Undefined removes a setting. */
export type ResourceConfigChanges = ReadonlyMap<string, string | undefined>

export interface Alteration {
  readonly resource: AlterableResource
  readonly changes: ResourceConfigChanges
}

/** The maximum length of a value in a record of the metadata log. */
const MAX_VALUE_LENGTH = 0x7fff
const MIN_INSYNC_REPLICAS = 'min.insync.replicas'

/**
 * Alters the settings of topics, brokers, groups and client metrics subscriptions: validates them,
 * writes them to the metadata log, and applies them to the open logs.
 *
 * Kafka: controller/ConfigurationControlManager.java, core/server/DynamicBrokerConfig.scala,
 * ConfigHandler.scala
 */
export class ConfigManager {
  readonly #config: BrokerConfig
  readonly #metadata: MetadataStore
  readonly #logs: Pick<BrokerLogs, 'updateConfig'>
  readonly #listeners: readonly ListenerSpec[]

  constructor(options: {
    readonly config: BrokerConfig
    readonly metadata: MetadataStore
    readonly logs: Pick<BrokerLogs, 'updateConfig'>
    /** The listeners that the broker's settings apply to. */
    readonly listeners: readonly ListenerSpec[]
  }) {
    this.#config = options.config
    this.#metadata = options.metadata
    this.#logs = options.logs
    this.#listeners = options.listeners
  }

  /**
   * Returns the settings that are set on a resource itself, without inherited values or defaults.
   */
  own({ type, name }: AlterableResource): ConfigValues {
    const { image } = this.#metadata
    switch (type) {
      case 'broker':
        return name === '' ? image.clusterConfigs : image.nodeConfigs
      case 'topic':
        return image.topicConfigs.get(name) ?? new Map()
      case 'group':
        return image.groupConfigs.get(name) ?? new Map()
      case 'client-metrics':
        return image.clientMetricsConfigs.get(name) ?? new Map()
    }
  }

  /**
   * Validates changes to a resource's settings. Returns the error, or `NO_ERROR` if they are
   * allowed.
   */
  check(resource: AlterableResource, changes: ResourceConfigChanges): ApiError {
    const next = new Map(this.own(resource))
    for (const [name, value] of changes) {
      if (value === undefined) next.delete(name)
      else next.set(name, value)
    }
    const refusal = this.#check(resource, next, changes)
    if (refusal !== undefined) return refusal
    for (const value of changes.values()) {
      if (value === undefined || value.length <= MAX_VALUE_LENGTH) continue
      return apiError(
        'INVALID_CONFIG',
        `The configuration value cannot be added because it exceeds the maximum value size of ${MAX_VALUE_LENGTH} bytes.`,
      )
    }
    return NO_ERROR
  }

  /**
   * Writes alterations atomically, and then updates the logs of each affected topic in a step of
   * its own.
   * @param decide returns the alterations. It is called when no other change of the metadata can
   * intervene, and must {@link check} them.
   * @returns the error if they could not be written, in which case none takes effect
   */
  *alter(decide: () => readonly Alteration[]): Steps<ApiError> {
    let alterations: readonly Alteration[] = []
    const written = yield* attemptedInSteps(
      this.#metadata.change(() => {
        alterations = decide()
        return alterations.map(({ resource, changes }) => {
          return { kind: 'configure', resource, values: changes }
        })
      }),
    )
    if (isApiFailure(written)) return written
    for (const { resource } of alterations) {
      const { type, name } = resource
      const all = this.#metadata.image.topics.keys()
      // A broker's configs are the defaults of all topics. Those of other resources affect no log.
      for (const topic of type === 'topic' ? [name] : type === 'broker' ? all : []) {
        this.#updateLogsOf(topic)
        yield
      }
    }
    return NO_ERROR
  }

  /** Checks the settings of a new topic. */
  checkNewTopic(configs: ConfigValues): ApiError | undefined {
    try {
      checkTopicConfigs(configs, this.#config.topicDefaults, this.#level)
      return undefined
    } catch (error) {
      if (error instanceof InvalidConfigError) return apiError('INVALID_CONFIG', error.message)
      throw error
    }
  }

  #check(
    { type, name }: AlterableResource,
    next: ConfigValues,
    changes: ResourceConfigChanges,
  ): ApiError | undefined {
    switch (type) {
      case 'topic':
        return this.#checkTopic(name, next)
      case 'broker':
        return (
          checkBroker(name, next, changes, this.#level) ??
          unenforcedRefusal(this.#listeners, changes) ??
          this.#checkMinInsyncReplicas(name, changes)
        )
      case 'group':
        return groupConfigFault(name, next, {
          level: this.#level,
          brokerValue: (setting) =>
            isBrokerSetting(setting) ? this.#config.get(setting) : undefined,
        })
      case 'client-metrics':
        return clientMetricsConfigFault(name, next)
    }
  }

  get #level(): number {
    return metadataLevel(this.#metadata.image.features)
  }

  #checkTopic(name: string, next: ConfigValues): ApiError | undefined {
    if (name === '') return apiError('INVALID_REQUEST', 'Default topic resources are not allowed.')
    const fault = topicNameFault(name)
    if (fault !== undefined) return apiError('INVALID_TOPIC_EXCEPTION', fault)
    const refusal = this.checkNewTopic(next)
    if (refusal !== undefined) return refusal
    return this.#metadata.image.topics.has(name)
      ? undefined
      : apiError('UNKNOWN_TOPIC_OR_PARTITION', `The topic '${name}' does not exist.`)
  }

  /**
   * Refuses a broker-level `min.insync.replicas`, and the removal of the cluster-level one, while
   * eligible leader replicas (ELR) are enabled.
   */
  #checkMinInsyncReplicas(node: string, changes: ResourceConfigChanges): ApiError | undefined {
    if (!changes.has(MIN_INSYNC_REPLICAS)) return undefined
    if ((this.#metadata.image.features.get(ELR_FEATURE) ?? 0) < 1) return undefined
    if (node !== '') {
      return apiError(
        'INVALID_CONFIG',
        `Broker-level ${MIN_INSYNC_REPLICAS} cannot be altered while ELR is enabled.`,
      )
    }
    return changes.get(MIN_INSYNC_REPLICAS) === undefined
      ? apiError(
          'INVALID_CONFIG',
          `Cluster-level ${MIN_INSYNC_REPLICAS} cannot be removed while ELR is enabled.`,
        )
      : undefined
  }

  #updateLogsOf(topic: string): void {
    const own = this.#metadata.image.topicConfigs.get(topic)
    this.#logs.updateConfig(topic, topicProperties(this.#config, own, topic))
  }
}

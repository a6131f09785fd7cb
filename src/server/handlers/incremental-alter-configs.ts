import { APIS } from '../../kafka/protocol/api-keys.ts'
import {
  INCREMENTAL_ALTER_CONFIGS_REQUEST,
  type AlterableConfig,
} from '../../kafka/protocol/messages/incremental-alter-configs-request.ts'
import { INCREMENTAL_ALTER_CONFIGS_RESPONSE } from '../../kafka/protocol/messages/incremental-alter-configs-response.ts'
import { alterResources } from './alter-resources.ts'
import { apiError, type ApiError } from '../replicas/api-error.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { BROKER_CONFIGS } from '../config/broker-config-table.ts'
import type { ConfigKey } from '../../kafka/internal-topics/configs/config-def.ts'
import type { AdminServices } from '../services.ts'
import { hasLongSettings } from './describe-configs.ts'
import type { AlterableResource, ResourceConfigChanges } from '../topics/config-manager.ts'
import { TOPIC_CONFIGS } from '../../kafka/internal-topics/configs/topic-config-table.ts'

/**
 * The codes of the operations on a config.
 *
 * Kafka: clients/admin/AlterConfigOp.java
 */
export const CONFIG_OPERATIONS = { set: 0, delete: 1, append: 2, subtract: 3 } as const

/**
 * Sets and removes configs, and appends to or subtracts from list values. Configs that a request
 * does not name keep their values.
 *
 * Kafka: core/server/ConfigAdminManager.scala; controller/ConfigurationControlManager.java,
 * incrementalAlterConfigs
 */
export function incrementalAlterConfigsHandler(services: AdminServices): ApiHandler {
  return serveApi({
    api: APIS.IncrementalAlterConfigs,
    request: INCREMENTAL_ALTER_CONFIGS_REQUEST,
    response: INCREMENTAL_ALTER_CONFIGS_RESPONSE,
    writes: true,
    cost: { takesLong: ({ resources }) => hasLongSettings(services, resources) },
    handle: (request, { rights }) =>
      alterResources(
        services,
        request,
        rights,
        (target, { configs }) => changesOf(services, target, configs),
        ({ configOperation }) => configOperation !== CONFIG_OPERATIONS.delete,
      ),
  })
}

/**
 * The config definitions of the resource types that support APPEND and SUBTRACT. Kafka does not
 * know the types of other resources' configs at this point.
 */
const TABLES: Readonly<Record<string, ReadonlyMap<string, ConfigKey>>> = {
  topic: TOPIC_CONFIGS,
  broker: BROKER_CONFIGS,
}

function changesOf(
  services: AdminServices,
  target: AlterableResource,
  configs: readonly AlterableConfig[],
): ResourceConfigChanges | ApiError {
  const changes = new Map<string, string | undefined>()
  for (const { name, configOperation, value } of configs) {
    const text = value ?? ''
    switch (configOperation) {
      case CONFIG_OPERATIONS.set:
        changes.set(name, text)
        break
      case CONFIG_OPERATIONS.delete:
        changes.set(name, undefined)
        break
      case CONFIG_OPERATIONS.append:
      case CONFIG_OPERATIONS.subtract: {
        const isAppend = configOperation === CONFIG_OPERATIONS.append
        const key = TABLES[target.type]?.get(name)
        if (key?.type !== 'LIST') {
          const operation = isAppend ? 'APPEND' : 'SUBTRACT'
          return apiError(
            'INVALID_CONFIG',
            `Can't ${operation} to key ${name} because its type is not LIST.`,
          )
        }
        const before = listOf(services, target, name, key.defaultValue)
        const words = text.split(',')
        const list = isAppend ? appended(before, words) : without(before, words)
        // The string is copied, because a single word would be a slice that keeps the whole request
        // value in memory.
        changes.set(name, Buffer.from(list.join(',')).toString())
        break
      }
      default:
        return apiError('INVALID_REQUEST', `Unknown operations type ${configOperation}`)
    }
  }
  return changes
}

/**
 * Returns the current items of a list config, which are the inherited or default ones if the
 * resource does not set it.
 */
function listOf(
  { configs, config }: AdminServices,
  target: AlterableResource,
  name: string,
  defaultValue: string | null,
): readonly string[] {
  const inherited =
    target.type === 'topic'
      ? config.topicDefaults[name]
      : target.type === 'broker'
        ? config.given.get(name)
        : undefined
  const text = configs.own(target).get(name) ?? inherited ?? defaultValue ?? ''
  return text === '' ? [] : text.split(',')
}

/** Appends the words that the list lacks. Duplicates that are already in the list stay. */
function appended(before: readonly string[], words: readonly string[]): readonly string[] {
  const known = new Set(before)
  return [...before, ...new Set(words.filter((word) => !known.has(word)))]
}

/** Removes one occurrence of each word. */
function without(before: readonly string[], words: readonly string[]): readonly string[] {
  const unwanted = new Map<string, number>()
  for (const word of words) unwanted.set(word, (unwanted.get(word) ?? 0) + 1)
  return before.filter((word) => {
    const count = unwanted.get(word) ?? 0
    if (count > 0) unwanted.set(word, count - 1)
    return count === 0
  })
}

import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ALTER_CONFIGS_REQUEST } from '../../kafka/protocol/messages/alter-configs-request.ts'
import { ALTER_CONFIGS_RESPONSE } from '../../kafka/protocol/messages/alter-configs-response.ts'
import { alterResources } from './alter-resources.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import type { AdminServices } from '../services.ts'

/**
 * Replaces the configs of resources: sets those that the request names, and removes all others.
 *
 * Kafka: core/server/ConfigAdminManager.scala; controller/ConfigurationControlManager.java,
 * legacyAlterConfigs
 */
export function alterConfigsHandler(services: AdminServices): ApiHandler {
  return serveApi({
    api: APIS.AlterConfigs,
    request: ALTER_CONFIGS_REQUEST,
    response: ALTER_CONFIGS_RESPONSE,
    writes: true,
    handle: (request, { rights }) =>
      alterResources(services, request, rights, (target, { configs }) => {
        const changes = new Map<string, string | undefined>()
        for (const name of services.configs.own(target).keys()) changes.set(name, undefined)
        for (const { name, value } of configs) changes.set(name, value ?? undefined)
        return changes
      }),
  })
}

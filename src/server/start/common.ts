import { wallClockTimestamp } from '../../base/platform/timers.ts'
import { type LogManagerOptions, parseLogConfig } from '../../storage/index.ts'
import type { BrokerOptions } from '../broker-options.ts'
import { checkBrokerSettings } from '../config/broker-config-table.ts'
import { BrokerConfig } from '../config/broker-config.ts'
import { checkUnused } from '../config/unused-configs.ts'
import { apiHandlers } from '../handlers/index.ts'
import type { Interceptors } from '../interceptors/interceptors.ts'
import type { ApiHandler } from '../network/api-handler.ts'
import { RequestDispatcher } from '../network/request-dispatcher.ts'
import { type Authentication, authenticationOf } from '../security/authentication.ts'
import { saltSecret } from '../security/salt-secret.ts'
import { storedVerifiers } from '../security/stored-verifiers.ts'
import type { BrokerServices } from '../services.ts'
import { checkShareGroupSettings } from '../groups/share/settings.ts'
import { clockSkewOf } from '../scheduling/test-clock.ts'

/**
 * The steps that the start of a single node and the start of a broker in a cluster have in common.
 */

/**
 * Builds and validates the broker's settings.
 * @throws InvalidConfigError for an unknown or unsafe config, or an invalid value
 */
export function brokerConfigOf(
  options: Pick<BrokerOptions, 'brokerConfig' | 'config'>,
  { joinsCluster = false }: { readonly joinsCluster?: boolean } = {},
): BrokerConfig {
  const config = new BrokerConfig(options.brokerConfig, options.config)
  checkUnused(config.given, joinsCluster)
  checkBrokerSettings(config.given)
  checkShareGroupSettings(config)
  parseLogConfig(config.topicDefaults)
  return config
}

/** Returns the options with which every broker opens its logs. The caller adds `configOf`. */
export function logOptionsOf(
  config: BrokerConfig,
  { clock, onTaskFailure }: Pick<BrokerOptions, 'clock' | 'onTaskFailure'>,
): Omit<LogManagerOptions, 'configOf'> {
  return {
    backgroundSync: true,
    now: wallClockTimestamp,
    clockSkew: () => clockSkewOf(clock),
    onSegmentLimit: (notice) => onTaskFailure?.('segments', notice),
    dedupeBufferBytes: config.number('log.cleaner.dedupe.buffer.size'),
    producerIdExpirationMs: () => BigInt(config.number('producer.id.expiration.ms')),
  }
}

/**
 * Creates the dispatcher of one listener, with authentication, authorization and interceptors in
 * front of the handlers.
 */
export function createDispatcher(
  services: BrokerServices,
  listener: Pick<BrokerOptions, 'dir' | 'onFailure' | 'sasl' | 'tls'>,
  options: {
    readonly interceptors: Interceptors | undefined
    readonly handlersOf?: (gate: Authentication | undefined) => readonly ApiHandler[]
  },
): RequestDispatcher {
  const { authorizer, config, metadata, readOnly } = services
  const gate = authenticationOf(listener, config.number('socket.request.max.bytes'), () => ({
    saltSecret: saltSecret(listener.dir, { readOnly }),
    stored: storedVerifiers(() => metadata.image),
  }))
  const handlers = options.handlersOf?.(gate) ?? apiHandlers(services, gate)
  const interceptors = options.interceptors?.forListener(services, listener.onFailure)
  return new RequestDispatcher(handlers, { gate, interceptors, authorizer })
}

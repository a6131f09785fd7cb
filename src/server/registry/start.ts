import { randomBytes } from 'node:crypto'
import { MessageChannel, Worker } from 'node:worker_threads'
import { workerEntry } from '../../base/platform/worker-entry.ts'
import { formatHostPort } from '../../base/text/host-port.ts'
import { SCHEMAS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import type { SchemasSnapshot } from '../../kafka/internal-topics/schemas/records.ts'
import { descriptorShares } from '../../storage/index.ts'
import type { BrokerOptions } from '../broker-options.ts'
import { DEFAULT_HOST } from '../listen.ts'
import { TLS_DEFAULTS } from '../network/tls/handshakes.ts'
import { authenticationOf } from '../security/authentication.ts'
import { storedVerifiers } from '../security/stored-verifiers.ts'
import type { TestTarget } from '../testing/test-target.ts'
import {
  type BrokerCalls,
  connect,
  type RegistryCalls,
  type RegistrySetup,
} from './thread-calls.ts'
import { registryConnections } from './options.ts'
import { RegistryTopic } from './topic.ts'

export interface RunningRegistry {
  readonly url: string
  /** Deletes all subjects softly, and removes all configs and modes. */
  reset(): Promise<void>
  close(): Promise<void>
}

export interface RegistryStartOptions extends Pick<
  BrokerOptions,
  'advertised' | 'host' | 'onTaskFailure' | 'readOnly' | 'sasl' | 'schemaRegistry' | 'tls'
> {
  /**
   * The schemas for a read-only broker. They come from the toolkit's reader of `_schemas`, which
   * gets past damage and reports what is lost.
   */
  readonly snapshot?: SchemasSnapshot | undefined
  /** Receives warnings, which are process warnings by default. */
  readonly onLog?: ((line: string, level: 'warn') => void) | undefined
}

/**
 * Starts the schema registry of a single broker or a test cluster. It runs in a worker thread,
 * because a client can make HTTP, parsing and compatibility checks take long. The broker's thread
 * only reads and appends batches, and checks logins.
 */
export async function startRegistry(
  target: TestTarget,
  own: Pick<RegistrySetup, 'compatibility' | 'port'>,
  options: RegistryStartOptions,
): Promise<RunningRegistry> {
  const { host = DEFAULT_HOST, readOnly = false, sasl, tls, snapshot } = options
  const topic = new RegistryTopic(target, readOnly)
  const setup: RegistrySetup = {
    ...own,
    host,
    readOnly,
    snapshot,
    advertisedHost: options.advertised?.host ?? host,
    tls: tls && {
      ...TLS_DEFAULTS,
      cert: tls.cert,
      key: tls.key,
      passphrase: tls.passphrase,
      minVersion: tls.minVersion,
    },
    hasUsers: sasl !== undefined,
    hasAuthorizer: target.brokers().some(({ authorizer }) => authorizer !== undefined),
    maxConnections: registryConnections(descriptorShares().connections),
  }
  const { port1, port2 } = new MessageChannel()
  const worker = new Worker(workerEntry('registry'), {
    name: 'schema registry',
    workerData: { setup, port: port2 },
    transferList: [port2],
  })
  const registry = connect<RegistryCalls>(port1, brokerCalls(target, topic, options))
  let failure: unknown
  worker.on('error', (error) => {
    failure = error
    options.onTaskFailure?.('schema registry', error)
  })
  const close = async (): Promise<void> => void (await worker.terminate())
  try {
    if (snapshot === undefined) await topic.open()
    const address = formatHostPort({ host: setup.advertisedHost, port: await registry.listen() })
    return { url: `${tls ? 'https' : 'http'}://${address}`, reset: () => registry.reset(), close }
  } catch (error) {
    await close()
    throw failure ?? error
  }
}

function brokerCalls(
  target: TestTarget,
  topic: RegistryTopic,
  { sasl, onTaskFailure, onLog = emitWarning }: RegistryStartOptions,
): BrokerCalls {
  // No client sees a salt of these users, so the secret need not be persistent.
  const users = authenticationOf({ sasl }, 0, () => ({
    saltSecret: randomBytes(32),
    stored: storedVerifiers(() => target.image()),
  }))
  let [broker] = target.brokers()
  return {
    read: (from) => topic.read(from),
    prepareWrite: () => topic.prepareWrite(),
    append: (records) => topic.append(records),
    logIn: async (user, password, address) => {
      if (await users?.isPassword(user, password, address)) return true
      onTaskFailure?.('schema registry', new Error(`a login from ${address} has failed`))
      return false
    },
    may: (operation, user, address) => {
      // While all brokers of a test cluster are stopped, the last known ACLs apply.
      broker = target.brokers()[0] ?? broker
      return Promise.resolve(
        broker?.authorizer?.rightsOf(user, address).may(operation, 'topic', SCHEMAS_TOPIC) === true,
      )
    },
    warn: (text) => Promise.resolve(onLog(`schema registry: ${text}`, 'warn')),
  }
}

function emitWarning(line: string): void {
  process.emitWarning(line, { code: 'KAFKATS_SCHEMA_REGISTRY' })
}

/**
 * Merges a Kafka `server.properties` file into the settings from the command line of `kafkats
 * serve`, and loads the keystores and truststores that the file names.
 */
import { hostname } from 'node:os'
import { InvalidArgumentError, InvalidConfigError } from '../../base/errors.ts'
import { systemAuthorities } from '../../base/platform/system-authorities.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import { pemBlocks, pemText } from '../../base/text/pem.ts'
import { readSmallFile, readTextFile } from '../../base/text/text-file.ts'
import type { TlsIdentity } from '../broker-options.ts'
import type { Endpoint } from '../network/listener.ts'
import type { SaslOptions } from '../security/authentication.ts'
import { isWildcardAddress } from '../security/access.ts'
import type { Keystore } from './keystore-properties.ts'
import type { ListenerProperties } from './listener-properties.ts'
import type { Login } from './sasl-properties.ts'
import {
  type ClientListenerProperties,
  type OutboundSecurity,
  readServerProperties,
  type ServerProperties,
} from './server-properties.ts'

/** The credentials with which a broker connects and logs in to another node. */
export interface NodeCredentials {
  /** The certificate authorities to trust, in PEM. Connections use TLS if this is given. */
  readonly tlsCa?: Buffer | undefined
  readonly sasl?: Login | undefined
}

/** A listener that other brokers do not use. */
export interface ClientListenerSettings extends Endpoint {
  readonly name: string
  readonly advertised: Endpoint | undefined
  readonly tls: TlsIdentity | undefined
  readonly sasl: SaslOptions | undefined
}

/** The settings that a broker is started with, whether they come from options or from a file. */
export interface BrokerSettings {
  readonly dir?: string | undefined
  /** The log directories besides `dir`, which only a broker in a cluster may have. */
  readonly moreDirs?: readonly string[] | undefined
  readonly listen?: Endpoint | undefined
  readonly advertise?: Endpoint | undefined
  readonly nodeId?: number | undefined
  /** The controllers of the cluster that the broker joins; undefined for a single node. */
  readonly controllers?: readonly Endpoint[] | undefined
  readonly listenerName?: string | undefined
  /** The listeners besides the one at `listen`. */
  readonly clientListeners?: readonly ClientListenerSettings[] | undefined
  readonly rack?: string | undefined
  readonly brokerConfig: ConfigProperties
  /** The settings in the file that the broker does not support. */
  readonly unsupportedConfig?: ReadonlyMap<string, string> | undefined
  readonly allowAnonymous: boolean
  readonly tls?: TlsIdentity | undefined
  readonly sasl?: SaslOptions | undefined
  /** The credentials for the other brokers of a cluster. */
  readonly credentials?: NodeCredentials | undefined
  readonly controllerCredentials?: NodeCredentials | undefined
  /** The path of the settings file, if it contains passwords or private keys. */
  readonly secretsFile?: string | undefined
  /** Notes about the file's settings that have no effect, one sentence each. */
  readonly notes?: readonly string[]
}

/**
 * Returns the given settings, completed from a Kafka `server.properties` file. The given ones take
 * precedence.
 * @throws InvalidArgumentError, InvalidConfigError
 */
export function withServerProperties(given: BrokerSettings, file: string): BrokerSettings {
  const { listen, nodeId, controllers, rack } = given
  // A Java properties file has one byte per character.
  const fileSettings = readServerProperties(readSmallFile(file).toString('latin1'), {
    file,
    hasTls: given.tls !== undefined,
    hasUsers: given.sasl !== undefined,
    given: {
      ...given.brokerConfig,
      // An empty value counts as unset, so the file's `broker.id` cannot contradict the given id.
      ...(nodeId !== undefined && { 'node.id': String(nodeId), 'broker.id': '' }),
      ...(rack !== undefined && { 'broker.rack': rack }),
      ...(controllers !== undefined && {
        'process.roles': 'broker',
        'controller.quorum.bootstrap.servers': controllers
          .map(({ host, port }) => `[${host}]:${port}`)
          .join(),
      }),
    },
  })
  const { listener } = fileSettings
  const advertisedBy = (each: ListenerProperties): Endpoint | undefined =>
    advertisedAddress(each, file)
  const [dir, ...moreDirs] = given.dir === undefined ? fileSettings.logDirs : [given.dir]
  if (moreDirs.length > 0 && fileSettings.controllers === undefined)
    refuseSeveral(fileSettings.logDirs, file)
  return {
    dir,
    moreDirs,
    listen: listen ?? { host: listener.host, port: listener.port },
    // The file's advertised address applies only if the bound address comes from the file too.
    advertise: given.advertise ?? (listen === undefined ? advertisedBy(listener) : undefined),
    nodeId: fileSettings.nodeId,
    controllers: fileSettings.controllers,
    listenerName: listener.name,
    clientListeners: fileSettings.clientListeners.map((each) => ({
      name: each.listener.name,
      host: each.listener.host,
      port: each.listener.port,
      advertised: advertisedBy(each.listener),
      ...securityOf(each, fileSettings, given),
    })),
    rack: fileSettings.rack,
    brokerConfig: fileSettings.brokerConfig,
    unsupportedConfig: fileSettings.unsupportedConfig,
    allowAnonymous: given.allowAnonymous,
    ...securityOf(fileSettings, fileSettings, given),
    credentials: given.credentials ?? credentialsOf(fileSettings.toBrokers),
    controllerCredentials: given.controllerCredentials ?? credentialsOf(fileSettings.toControllers),
    secretsFile: fileSettings.hasSecrets ? file : undefined,
    notes: fileSettings.notes,
  }
}

/**
 * Chooses the certificate and the users of a listener. In a cluster, those from the command line
 * apply to the inter-broker listener. On a single node they apply to the listeners whose protocol
 * needs them. If no listener does, they apply to all, so that none stays unprotected without the
 * user noticing.
 */
function securityOf(
  { listener, keystore, minVersion, sasl }: ClientListenerProperties,
  file: ServerProperties,
  given: BrokerSettings,
): Pick<ClientListenerSettings, 'sasl' | 'tls'> {
  const takesGiven = (layer: 'SASL' | 'SSL'): boolean => {
    if (file.controllers !== undefined) return listener === file.listener
    const needsIt = ({ protocol }: ListenerProperties): boolean => protocol.includes(layer)
    return (
      needsIt(listener) || ![file, ...file.clientListeners].some((each) => needsIt(each.listener))
    )
  }
  const tls = (takesGiven('SSL') ? given.tls : undefined) ?? (keystore && identityIn(keystore))
  return {
    tls: tls && minVersion ? { minVersion, ...tls } : tls,
    sasl: (takesGiven('SASL') ? given.sasl : undefined) ?? sasl,
  }
}

function refuseSeveral(logDirs: readonly string[], file: string): never {
  throw new InvalidArgumentError(
    `log.dirs has ${logDirs.length} directories, but a single node serves only one`,
    {
      file,
      hint: 'for a new node, list only one directory; the directories of an existing node cannot be separated',
    },
  )
}

/**
 * Returns the address that a listener advertises, or undefined if that is the bound one. As in
 * Kafka, an empty host, which binds every address, is advertised as the machine's host name.
 * @throws InvalidConfigError if the host is a wildcard such as 0.0.0.0, to which no client can
 * connect
 */
function advertisedAddress(
  { name, host, port, advertised }: ListenerProperties,
  file: string,
): Endpoint | undefined {
  const named = advertised?.host ?? host
  if (named !== '' && isWildcardAddress(named)) {
    throw new InvalidConfigError(`clients cannot connect to ${named}`, {
      file,
      hint: `set advertised.listeners=${name}://HOST:PORT to the address that clients should connect to`,
    })
  }
  const at = advertised ?? (host === '' ? { host, port } : undefined)
  return at?.host === '' ? { host: hostname(), port: at.port } : at
}

function identityIn({ source, passphrase }: Keystore): TlsIdentity {
  if ('key' in source)
    return { passphrase, cert: asPem(source.certificateChain), key: asPem(source.key) }
  const both = Buffer.from(asPem(readTextFile(source.location)))
  return { passphrase, cert: both, key: both }
}

function credentialsOf(connecting: OutboundSecurity | undefined): NodeCredentials | undefined {
  if (connecting === undefined) return undefined
  const { tls, login: sasl } = connecting
  if (tls === undefined) return { sasl }
  const { truststore } = tls
  if (truststore === undefined) return { tlsCa: systemAuthorities(), sasl }
  const text =
    'location' in truststore ? readTextFile(truststore.location) : truststore.certificates
  return { tlsCa: Buffer.from(asPem(text)), sasl }
}

/**
 * Rewrites PEM with the line breaks that OpenSSL needs and Kafka does not. Text that is not PEM is
 * returned unchanged, so that its reader reports the error.
 */
function asPem(text: string): string {
  return pemText(pemBlocks(text)) || text
}

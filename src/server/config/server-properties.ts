/**
 * Parses and validates a Kafka `server.properties` file for the broker. It opens no other file:
 * server/config/settings-file.ts loads the keystores that the result names, and merges it with the
 * command line.
 */
import type { SecureVersion } from 'node:tls'
import { CorruptCheckpointError, InvalidConfigError } from '../../base/errors.ts'
import { type ConfigProperties, parseProperties } from '../../storage/index.ts'
import { byteOrderMarkProblem } from '../../base/bytes/signatures.ts'
import type { Endpoint } from '../network/listener.ts'
import type { SaslOptions } from '../security/authentication.ts'
import { isSupportedSetting, mergeSettings } from './broker-config.ts'
import {
  type Keystore,
  keystoreOf,
  oldestTlsOf,
  type Truststore,
  truststoreOf,
} from './keystore-properties.ts'
import {
  brokerListeners,
  controllerListener,
  interBrokerListener,
  type ListenerProperties,
} from './listener-properties.ts'
import { PropertyReader } from './property-reader.ts'
import { acceptedLogins, type Login, ownLogin } from './sasl-properties.ts'
import { isKafkaSetting, refuseMisspelt, refuseUnsafe, unusedNotes } from './unused-configs.ts'

/** The settings of a Kafka `server.properties` file, as far as kafkats supports them. */
export interface ServerProperties {
  readonly nodeId: number
  /**
   * The controllers of the cluster that the broker joins; undefined for a node that is its own
   * controller.
   */
  readonly controllers: readonly Endpoint[] | undefined
  /** The value of `log.dirs`, or else of `log.dir`. It is empty if neither is set. */
  readonly logDirs: readonly string[]
  /** The main listener: the inter-broker listener in a cluster, and otherwise the first one. */
  readonly listener: ListenerProperties
  readonly rack: string | undefined
  /** The remaining settings that the broker supports. */
  readonly brokerConfig: ConfigProperties
  /**
   * The settings that `isSupportedSetting` rejects. The start checks that it is safe to run without
   * them.
   */
  readonly unsupportedConfig: ReadonlyMap<string, string>
  /** The keystore of the main listener, if that uses TLS and no certificate is given elsewhere. */
  readonly keystore: Keystore | undefined
  readonly minVersion: SecureVersion | undefined
  /** The logins of the main listener, if that uses SASL and no users are given elsewhere. */
  readonly sasl: SaslOptions | undefined
  /** The listeners besides the main one. */
  readonly clientListeners: readonly ClientListenerProperties[]
  /**
   * How a broker in a cluster connects to the other brokers and to the controllers. Both are
   * undefined on a single node.
   */
  readonly toBrokers: OutboundSecurity | undefined
  readonly toControllers: OutboundSecurity | undefined
  /** Whether the file contains passwords or private keys. */
  readonly hasSecrets: boolean
  /** Notes about the settings and lines that have no effect, one sentence each. */
  readonly notes: readonly string[]
}

/** A listener that other brokers do not use, with its security settings. */
export type ClientListenerProperties = Pick<
  ServerProperties,
  'keystore' | 'listener' | 'minVersion' | 'sasl'
>

/** The security settings with which a broker connects to another node. */
export interface OutboundSecurity {
  /** The authorities to trust; undefined if the connection does not use TLS. */
  readonly tls: { readonly truststore: Truststore } | undefined
  readonly login: Login | undefined
}

export interface ServerPropertiesOptions {
  /** The file's path, for errors and notes. */
  readonly file: string
  /** Properties that override those of the file. */
  readonly given?: ConfigProperties | undefined
  /** Whether the certificate and key are given elsewhere, so that the file needs no keystore. */
  readonly hasTls?: boolean | undefined
  /** Whether the SASL users are given elsewhere, so that the file needs none. */
  readonly hasUsers?: boolean | undefined
}

/**
 * Matches UTF-8's byte order mark in text that was decoded as Latin-1. Concatenated files can have
 * one at the start of each part.
 */
const BYTE_ORDER_MARKS = /^\xef\xbb\xbf/gm

const SECRET = /(password|sasl\.jaas\.config|ssl\.keystore\.key)$/

/**
 * Parses the text of a `server.properties` file. A setting that kafkats does not support becomes a
 * note, or an error if it would be unsafe to ignore.
 * @throws InvalidConfigError
 */
export function readServerProperties(
  text: string,
  options: ServerPropertiesOptions,
): ServerProperties {
  const { file } = options
  const unmarked = text.replace(BYTE_ORDER_MARKS, '')
  try {
    return interpret(Object.fromEntries(parseProperties(unmarked)), options)
  } catch (error) {
    if (!(error instanceof InvalidConfigError || error instanceof CorruptCheckpointError))
      throw error
    const markProblem = byteOrderMarkProblem(Buffer.from(unmarked.slice(0, 4), 'latin1'))
    const hint = [markProblem, error.hint].filter((each) => each !== undefined).join('; ')
    throw new InvalidConfigError(error.message, {
      file: error.file ?? file,
      cause: error,
      hint: hint === '' ? undefined : hint,
    })
  }
}

function interpret(inFile: ConfigProperties, options: ServerPropertiesOptions): ServerProperties {
  const values = mergeSettings(inFile, options.given ?? {})
  refuseMisspelt(Object.keys(values))
  const properties = new PropertyReader(new Map(Object.entries(values)))
  const joinsCluster = !isOwnController(properties)
  const nodeId = nodeIdOf(properties)
  const controllers = controllersOf(properties, joinsCluster)
  const [main, ...others] = listenersOf(properties, joinsCluster)
  const { listener, keystore, minVersion, sasl } = withListenerSecurity(properties, main, options)
  // In a cluster, a certificate or users that are given elsewhere apply only to the inter-broker
  // listener.
  const clientListeners = others.map((other) =>
    withListenerSecurity(properties, other, joinsCluster ? {} : options),
  )
  const toBrokers = joinsCluster
    ? outboundSecurityOf(properties, listener, 'sasl.mechanism.inter.broker.protocol')
    : undefined
  const toControllers = joinsCluster
    ? outboundSecurityOf(
        properties,
        controllerListener(properties),
        'sasl.mechanism.controller.protocol',
      )
    : undefined
  refuseUnsafe(properties, joinsCluster)
  const logDirs = [properties.list('log.dirs'), properties.list('log.dir')].find(
    ({ length }) => length > 0,
  )
  if (!joinsCluster) refuseOtherMetadata(properties, logDirs ?? [])
  const rack = properties.get('broker.rack')
  // This must follow every other use of `properties`, because the names that nothing has asked for
  // become `brokerConfig` or notes.
  const { unread } = properties
  return {
    nodeId,
    controllers: joinsCluster ? controllers : undefined,
    logDirs: logDirs ?? [],
    listener,
    rack,
    brokerConfig: Object.fromEntries(
      unread.filter(isSupportedSetting).map((name) => [name, (values[name] ?? '').trim()]),
    ),
    unsupportedConfig: new Map(
      Object.entries(values).filter(([name]) => !isSupportedSetting(name)),
    ),
    keystore,
    minVersion,
    sasl,
    clientListeners,
    toBrokers,
    toControllers,
    hasSecrets: Object.keys(inFile).some((name) => SECRET.test(name)),
    notes: notesOn(unread.filter((name) => !isSupportedSetting(name))).map(
      (note) => `${options.file}: ${note}`,
    ),
  }
}

function isOwnController(properties: PropertyReader): boolean {
  const roles = properties.list('process.roles')
  const isBroker = roles.includes('broker')
  const others = roles.filter((role) => role !== 'broker' && role !== 'controller')
  if (isBroker && others.length === 0) return roles.includes('controller')
  throw new InvalidConfigError(
    roles.length === 0
      ? 'process.roles is missing'
      : `process.roles is ${roles.join()}, and kafkats is always a broker`,
    {
      hint: 'use process.roles=broker to join a cluster, or process.roles=broker,controller to run a single node',
    },
  )
}

const HIGHEST_ID = 2_147_483_647

function nodeIdOf(properties: PropertyReader): number {
  const [nodeId, brokerId] = [properties.get('node.id'), properties.get('broker.id')]
  const given = nodeId ?? brokerId
  if (given === undefined) throw new InvalidConfigError('node.id is missing')
  if (!/^\d{1,10}$/.test(given) || Number(given) > HIGHEST_ID) {
    throw new InvalidConfigError(`node.id is ${given}, not a number from 0 to ${HIGHEST_ID}`)
  }
  if (brokerId !== undefined && brokerId !== given) {
    throw new InvalidConfigError(`node.id is ${given}, and broker.id is ${brokerId}`)
  }
  return Number(given)
}

const ADDRESS = /^(?:\d+@)?\[?(?<host>[^\s/@[\]]+?)\]?:(?<port>\d{1,5})$/

/**
 * Returns the controllers' addresses, from `host:port` of the bootstrap servers or else
 * `id@host:port` of the voters.
 */
function controllersOf(properties: PropertyReader, joinsCluster: boolean): readonly Endpoint[] {
  const [servers, voters] = ['controller.quorum.bootstrap.servers', 'controller.quorum.voters']
  const [bootstrap, quorum] = [properties.list(servers), properties.list(voters)]
  const named = bootstrap.length > 0 ? bootstrap : quorum
  if (joinsCluster && named.length === 0) throw new InvalidConfigError(`${servers} is missing`)
  if (!joinsCluster && named.length > 1) {
    throw new InvalidConfigError('kafkats cannot be one of several controllers', {
      hint: "set process.roles=broker to join those controllers' cluster as a broker",
    })
  }
  return named.map((text) => {
    const { host, port } = ADDRESS.exec(text)?.groups ?? {}
    if (host !== undefined) return { host, port: Number(port) }
    throw new InvalidConfigError(
      `${bootstrap.length > 0 ? servers : voters}: "${text}" is not an address`,
    )
  })
}

/** Returns the broker's listeners. In a cluster, the inter-broker listener comes first. */
function listenersOf(
  properties: PropertyReader,
  joinsCluster: boolean,
): readonly [ListenerProperties, ...ListenerProperties[]] {
  const listeners = brokerListeners(properties)
  const [first, ...others] = listeners
  if (first === undefined) {
    throw new InvalidConfigError("listeners has only the controller's listeners")
  }
  const names = listeners.map(({ name }) => name).join(', ')
  const interBrokerName = interBrokerListener(properties)
  if (!joinsCluster) return [first, ...others]
  const main = listeners.find(({ name }) => name === interBrokerName)
  if (main !== undefined) return [main, ...listeners.filter((each) => each !== main)]
  throw new InvalidConfigError(`listeners lacks ${interBrokerName}, the listener between brokers`, {
    hint: `set inter.broker.listener.name to one of these: ${names}`,
  })
}

/** Reads the TLS and SASL settings of a listener, except those that are given elsewhere. */
function withListenerSecurity(
  properties: PropertyReader,
  listener: ListenerProperties,
  given: Pick<ServerPropertiesOptions, 'hasTls' | 'hasUsers'>,
): ClientListenerProperties {
  const { name, protocol } = listener
  const needsKeystore = protocol.endsWith('SSL') && given.hasTls !== true
  const needsLogins = protocol.startsWith('SASL_') && given.hasUsers !== true
  return {
    listener,
    keystore: needsKeystore ? keystoreOf(properties, name) : undefined,
    minVersion: needsKeystore || given.hasTls === true ? oldestTlsOf(properties, name) : undefined,
    sasl: needsLogins ? acceptedLogins(properties, name) : undefined,
  }
}

function outboundSecurityOf(
  properties: PropertyReader,
  { name, protocol }: Pick<ListenerProperties, 'name' | 'protocol'>,
  mechanismSetting: string,
): OutboundSecurity {
  return {
    tls: protocol.endsWith('SSL') ? { truststore: truststoreOf(properties, name) } : undefined,
    login: protocol.startsWith('SASL_') ? ownLogin(properties, name, mechanismSetting) : undefined,
  }
}

function refuseOtherMetadata(properties: PropertyReader, logDirs: readonly string[]): void {
  const dir = properties.get('metadata.log.dir')
  if (dir === undefined || logDirs.includes(dir)) return
  throw new InvalidConfigError(
    `metadata.log.dir is ${dir}, but kafkats keeps the metadata log in log.dirs`,
  )
}

/** The form of a setting's name. Any other text may be part of a key or a password. */
const NAME = /^[a-z][\w-]*(?:\.[\w-]+)+$/i

/**
 * Returns a note about unknown settings. It omits text that does not look like a name, which may be
 * the rest of a secret whose line was broken.
 */
function unknownNote(names: readonly string[]): string[] {
  const unknown = names.filter((name) => NAME.test(name))
  return unknown.length > 0 ? [`Kafka has no broker config ${unknown.join(', ')}`] : []
}

function notesOn(names: readonly string[]): string[] {
  const others = names.filter((name) => !isKafkaSetting(name))
  const strayLines = others.filter((name) => !NAME.test(name)).length
  return [
    ...unusedNotes(names),
    ...unknownNote(others),
    ...(strayLines > 0
      ? [`${strayLines} lines are no settings; a backslash continues the line before`]
      : []),
  ]
}

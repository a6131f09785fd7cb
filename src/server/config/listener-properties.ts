/**
 * Reads the listeners, their advertised addresses and their security protocols from a Kafka
 * `server.properties` file.
 */
import { InvalidConfigError } from '../../base/errors.ts'
import type { Endpoint } from '../network/listener.ts'
import { SECURITY_PROTOCOLS, type SecurityProtocol } from '../security/protocol.ts'
import type { PropertyReader } from './property-reader.ts'

const PROTOCOLS = Object.keys(SECURITY_PROTOCOLS) as readonly SecurityProtocol[]

/** A listener as `server.properties` names it. An empty host stands for every address. */
export interface ListenerProperties extends Endpoint {
  /** The listener's name, in upper case. */
  readonly name: string
  readonly protocol: SecurityProtocol
  /** The address that clients receive; undefined without `advertised.listeners`. */
  readonly advertised: Endpoint | undefined
}

const LISTENER = /^(?<name>[^:]+):\/\/\[?(?<host>[0-9a-zA-Z\-%._:]*)\]?:(?<port>\d+)$/
const HIGHEST_PORT = 65_535
const DEFAULT_LISTENERS = 'PLAINTEXT://:9092'

/**
 * Returns the listeners for clients and other brokers, without the controller listeners.
 *
 * Kafka: core/server/KafkaConfig.scala, effectiveListenerSecurityProtocolMap
 * @throws InvalidConfigError
 */
export function brokerListeners(properties: PropertyReader): readonly ListenerProperties[] {
  const listeners = ownListeners(properties)
  const advertised = parseListeners(
    'advertised.listeners',
    properties.get('advertised.listeners') ?? '',
  )
  const unknown = [...advertised.keys()].find((name) => !listeners.has(name))
  if (unknown !== undefined) {
    throw new InvalidConfigError(`advertised.listeners has ${unknown}, which listeners lacks`)
  }
  const controllers = controllerListeners(properties)
  const protocols = protocolsOf(properties)
  return [...listeners]
    .filter(([name]) => !controllers.includes(name))
    .map(([name, endpoint]) => ({
      ...endpoint,
      name,
      protocol: protocolOf(name, protocols),
      advertised: advertised.get(name),
    }))
}

/**
 * Returns the listener through which the controllers are reached, which is the first in
 * `controller.listener.names`.
 * @throws InvalidConfigError
 */
export function controllerListener(
  properties: PropertyReader,
): Pick<ListenerProperties, 'name' | 'protocol'> {
  const names = controllerListeners(properties)
  const [name] = names
  if (name === undefined) {
    throw new InvalidConfigError('controller.listener.names is missing', {
      hint: "it must name the controllers' listener, usually CONTROLLER",
    })
  }
  const protocols = protocolsOf(properties)
  // A name such as CONTROLLER defaults to PLAINTEXT only if there is no protocol map and no
  // listener is named after a secure protocol.
  const isMapped = properties.get('listener.security.protocol.map') !== undefined
  const hasProtocol =
    isMapped ||
    [...names, ...ownListeners(properties).keys()].some(
      (each) => each !== 'PLAINTEXT' && protocols.has(each),
    )
  return { name, protocol: hasProtocol ? protocolOf(name, protocols) : 'PLAINTEXT' }
}

/**
 * Returns `inter.broker.listener.name`, or else the listener that is named after
 * `security.inter.broker.protocol`.
 */
export function interBrokerListener(properties: PropertyReader): string {
  const protocol = properties.get('security.inter.broker.protocol')
  const name = properties.get('inter.broker.listener.name')
  if (name !== undefined && protocol !== undefined) {
    throw new InvalidConfigError(
      'inter.broker.listener.name and security.inter.broker.protocol exclude each other',
    )
  }
  return (name ?? protocol ?? 'PLAINTEXT').toUpperCase()
}

function ownListeners(properties: PropertyReader): ReadonlyMap<string, Endpoint> {
  return parseListeners('listeners', properties.get('listeners') ?? DEFAULT_LISTENERS)
}

function controllerListeners(properties: PropertyReader): readonly string[] {
  return properties.list('controller.listener.names').map((name) => name.toUpperCase())
}

function parseListeners(setting: string, text: string): ReadonlyMap<string, Endpoint> {
  const found = new Map<string, Endpoint>()
  for (const each of text.split(',').map((part) => part.trim())) {
    if (each === '') continue
    const { name = '', host = '', port } = LISTENER.exec(each)?.groups ?? {}
    const number = Number(port ?? Number.NaN)
    // The negation also catches NaN, which stands for text that does not match the pattern.
    if (!(number <= HIGHEST_PORT)) {
      throw new InvalidConfigError(`${setting}: "${each}" is not a listener`, {
        hint: 'a listener is NAME://HOST:PORT, such as PLAINTEXT://127.0.0.1:9092',
      })
    }
    if (found.has(name.toUpperCase())) {
      throw new InvalidConfigError(`${setting} has the listener ${name} twice`)
    }
    found.set(name.toUpperCase(), { host, port: number })
  }
  return found
}

function protocolsOf(properties: PropertyReader): ReadonlyMap<string, string> {
  const given = properties.get('listener.security.protocol.map')
  if (given === undefined) return new Map(PROTOCOLS.map((protocol) => [protocol, protocol]))
  return new Map(
    properties.list('listener.security.protocol.map').map((entry) => {
      const at = entry.lastIndexOf(':')
      return [entry.slice(0, at).trim().toUpperCase(), entry.slice(at + 1).trim()]
    }),
  )
}

function protocolOf(name: string, protocols: ReadonlyMap<string, string>): SecurityProtocol {
  const given = protocols.get(name)
  const protocol = PROTOCOLS.find((each) => each === given?.toUpperCase())
  if (protocol !== undefined) return protocol
  throw new InvalidConfigError(
    given === undefined
      ? `listener.security.protocol.map lacks the listener ${name}`
      : `listener.security.protocol.map: ${given} is not a security protocol`,
    { hint: `the protocols are ${PROTOCOLS.join(', ')}` },
  )
}

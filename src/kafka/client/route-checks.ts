/**
 * Compares the routes of `--connect-to` (base/text/connect-to.ts) with the brokers that a cluster
 * advertises, and words what is missing or wrong.
 */
import { KafkatsError } from '../../base/errors.ts'
import { formatHostPort, type HostPort } from '../../base/text/host-port.ts'
import { namesText } from '../internal-topics/placement/notes.ts'
import type { MetadataResponse } from '../protocol/messages/metadata-response.ts'
import { RESOURCE_TYPES } from '../internal-topics/metadata/metadata-state.ts'
import {
  bootstrapNodesOf,
  type ConnectTo,
  findRoute,
  isSameAddress,
  routeText,
  socketAddressOf,
} from '../../base/text/connect-to.ts'
import { DESCRIBE_CONFIGS } from './exchanges.ts'
import type { NodeCheck } from './node-connection.ts'

/** The number of brokers for which a hint spells out the flag. */
const MAX_SUGGESTED = 6
/** The routes that were compared already, because some commands connect more than once. */
const COMPARED = new WeakSet<ConnectTo>()

/**
 * Returns a hint for a broker that is not reached at its advertised address.
 * @param brokers the advertised addresses of all brokers
 * @param answered the address at which the cluster has answered first
 */
export function routeHint(
  connectTo: ConnectTo,
  broker: HostPort,
  brokers: readonly HostPort[],
  answered: HostPort,
): string {
  const route = findRoute(connectTo, broker)
  if (route !== undefined) return `check the tunnel of ${routeText(connectTo, route)}`
  // The hint is the same for each broker of a small cluster, so that a report prints it once.
  const unrouted = brokers.filter((each) => findRoute(connectTo, each) === undefined)
  const named = unrouted.length <= MAX_SUGGESTED ? unrouted : [broker]
  // Only with a single broker is it known which broker has answered.
  const end =
    brokers.length === 1 ? formatHostPort(socketAddressOf(connectTo, answered)) : 'localhost:PORT'
  const flags = named.map((each) => `${connectTo.flag} ${formatHostPort(each)}=${end}`).sort()
  const advice = brokers.length === 1 ? 'add' : 'forward a PORT to each broker, and add'
  return `the address is from the broker's advertised.listeners; through a tunnel, ${advice} "${flags.join(' ')}"`
}

/**
 * Returns a note about the routes that match no address, once for each command. They are no error,
 * because a cluster does not list a broker that is down.
 */
export function unusedRoutesNote(
  connectTo: ConnectTo,
  bootstrap: string,
  { brokers }: MetadataResponse,
): string | undefined {
  if (COMPARED.has(connectTo)) return undefined
  COMPARED.add(connectTo)
  const known = [...bootstrapNodesOf(bootstrap, connectTo), ...brokers]
  const unused = connectTo.routes
    .filter((route) => !known.some((it) => isSameAddress(it, route.advertised)))
    .map(({ advertised }) => formatHostPort(advertised))
  if (unused.length === 0) return undefined
  return `${connectTo.flag} names ${namesText(unused)}, but the running brokers advertise ${namesText(brokers.map(formatHostPort))}`
}

/**
 * Throws if a new connection has reached another broker than the one that advertises its address,
 * as it does if two tunnels are swapped. That broker's groups and replicas would silently count as
 * those of the other.
 *
 * No response has the id of its sender, but a broker refuses to describe the configs of another,
 * and then names its own id. A user without DESCRIBE_CONFIGS on the cluster learns nothing.
 */
export async function checkBrokerId(
  send: Parameters<NodeCheck>[0],
  connectTo: ConnectTo,
  node: HostPort,
  { brokers }: MetadataResponse,
): Promise<void> {
  const [expected, ...others] = brokers.filter((each) => isSameAddress(each, node))
  if (expected === undefined || others.length > 0) return
  const resourceName = String(expected.nodeId)
  const { results } = await send(DESCRIBE_CONFIGS, {
    resources: [
      { resourceType: RESOURCE_TYPES.broker, resourceName, configurationKeys: ['broker.id'] },
    ],
    includeSynonyms: false,
    includeDocumentation: false,
  })
  const [, id] = /^Unexpected broker id, expected (\d+)/.exec(results[0]?.errorMessage ?? '') ?? []
  if (id === undefined || id === resourceName) return
  const address = socketAddressOf(connectTo, node)
  const advertised = brokers.find(({ nodeId }) => nodeId === Number(id))
  const right = advertised && `; this one is "${routeText(connectTo, { advertised, address })}"`
  throw new KafkatsError(
    'KAFKATS_BROKER_REFUSED',
    `${formatHostPort(address)} leads to broker ${id}, but ${formatHostPort(node)} is broker ${resourceName}`,
    { hint: `each broker needs a tunnel of its own${right ?? ''}` },
  )
}

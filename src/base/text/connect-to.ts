/**
 * The routes of `--connect-to`, with which a client reaches nodes through tunnels or forwarded
 * ports. A route changes only the address to which a socket opens. TLS, the login and all messages
 * keep the address that the node advertises.
 */
import { InvalidArgumentError } from '../errors.ts'
import { formatHostPort, type HostPort, isHostPort, parseHostPort } from './host-port.ts'

export interface Route {
  readonly advertised: HostPort
  /** The address to which the socket opens instead. */
  readonly address: HostPort
}

/** The routes to the nodes of one cluster. */
export interface ConnectTo {
  /** The flag that gives the routes, for hints. The source of `copy` has a flag of its own. */
  readonly flag: string
  readonly routes: readonly Route[]
}

export const NO_ROUTES: ConnectTo = { flag: '--connect-to', routes: [] }

/**
 * Parses the values of a flag, each of the form `ADVERTISED=ADDRESS`.
 * @throws InvalidArgumentError for another form, and for two routes of one advertised address
 */
export function parseConnectTo(flag: string, texts: readonly string[]): ConnectTo {
  const routes: Route[] = []
  for (const text of new Set(texts)) {
    const [from = '', to = '', ...more] = text.split('=')
    if (more.length > 0 || !isHostPort(from) || !isHostPort(to)) {
      throw new InvalidArgumentError(`${flag} takes ADVERTISED=ADDRESS, each as HOST:PORT`, {
        hint: `give it once for each broker, such as ${flag} kafka-0.example:9092=localhost:19092`,
      })
    }
    const advertised = parseHostPort(from)
    if (findRoute({ flag, routes }, advertised) !== undefined)
      throw new InvalidArgumentError(`${flag} gives two addresses for ${from}`)
    routes.push({ advertised, address: parseHostPort(to) })
  }
  return { flag, routes }
}

export function findRoute(connectTo: ConnectTo | undefined, node: HostPort): Route | undefined {
  return connectTo?.routes.find(({ advertised }) => isSameAddress(advertised, node))
}

/** Returns the address to which the socket for a node opens. */
export function socketAddressOf(connectTo: ConnectTo | undefined, node: HostPort): HostPort {
  return findRoute(connectTo, node)?.address ?? node
}

/**
 * Parses a comma-separated list of bootstrap addresses. The local end of a route stands for the
 * advertised address of that route, because the node's certificate and its Kerberos principal have
 * only that name.
 */
export function bootstrapNodesOf(bootstrap: string, connectTo = NO_ROUTES): HostPort[] {
  // Users write both `localhost` and `127.0.0.1` for the end of one tunnel.
  const named = ({ host, port }: HostPort): HostPort => ({
    host: host === '127.0.0.1' ? 'localhost' : host,
    port,
  })
  return bootstrap.split(',').flatMap((text) => {
    const given = parseHostPort(text)
    const ending = connectTo.routes.filter((it) => isSameAddress(named(it.address), named(given)))
    const isLocalEnd = ending.length > 0 && findRoute(connectTo, given) === undefined
    return isLocalEnd ? ending.map(({ advertised }) => advertised) : [given]
  })
}

export function isSameAddress(a: HostPort, b: HostPort): boolean {
  return a.port === b.port && a.host.toLowerCase() === b.host.toLowerCase()
}

/** Words a route as the user types it, with its flag. */
export function routeText({ flag }: ConnectTo, { advertised, address }: Route): string {
  return `${flag} ${formatHostPort(advertised)}=${formatHostPort(address)}`
}

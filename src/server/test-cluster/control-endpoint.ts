import { once } from 'node:events'
import { createServer, type IncomingMessage, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { unescape } from 'node:querystring'
import { BrokerUnreachableError, InvalidArgumentError, KafkatsError } from '../../base/errors.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { type ApiName, APIS } from '../../kafka/protocol/api-keys.ts'
import { Broker } from '../broker.ts'
import type { Interception } from '../interceptors/interceptors.ts'
import {
  checkedIntervention,
  interveneNext,
  type CheckedIntervention,
} from '../interceptors/intervention.ts'
import { isLoopback } from '../../base/platform/loopback.ts'
import { hasPageHeaders, requestedHost } from '../security/web-pages.ts'
import { formatHostPort, type HostPort } from '../../base/text/host-port.ts'
import type { TestCluster } from './test-cluster.ts'
import { type TestClusterView, SingleBrokerView } from './single-broker.ts'

const MAX_BODY_BYTES = 4096

/** The parameters of a request: those of its query, and the fields of a JSON body. */
type Parameters = ReadonlyMap<string, string>

interface Route {
  readonly method: 'DELETE' | 'GET' | 'POST'
  /** The route's path, in which a word in capitals stands for any segment. */
  readonly path: string
  readonly parameters?: readonly string[]
  /** @param values the segments of the request's path that match the words in capitals */
  readonly run: (values: readonly string[], parameters: Parameters) => Promise<unknown> | object
}

/**
 * An HTTP server that offers the operations of a test cluster or a single broker to tests in other
 * languages. Every response is JSON.
 */
export class ControlEndpoint {
  readonly #served: Broker | TestCluster
  readonly #view: TestClusterView
  readonly #server: Server
  readonly #faults = new Map<number, readonly Interception[]>()

  private constructor(served: Broker | TestCluster) {
    this.#served = served
    this.#view = served instanceof Broker ? new SingleBrokerView(served) : served
    this.#server = createServer((request, response) => {
      void this.#respond(request).then(([status, body]) => {
        response.writeHead(status, { 'content-type': 'application/json' })
        response.end(`${JSON.stringify(body)}\n`)
      })
    })
  }

  /** Rejects with InvalidArgumentError for an address that is not loopback, or with the system's error, such as EADDRINUSE. */
  static async open(served: Broker | TestCluster, address: HostPort): Promise<ControlEndpoint> {
    checkControlAddress(address)
    const endpoint = new ControlEndpoint(served)
    await once(endpoint.#server.listen(address), 'listening')
    return endpoint
  }

  get url(): string {
    const { address: host, port } = this.#server.address() as AddressInfo
    return `http://${formatHostPort({ host, port })}`
  }

  async close(): Promise<void> {
    const closed = once(this.#server.close(), 'close')
    this.#server.closeAllConnections()
    await closed
  }

  async #respond(request: IncomingMessage): Promise<readonly [status: number, body: unknown]> {
    if (hasPageHeaders(request) || !isLoopback(requestedHost(request))) {
      const error = 'requests from web pages, and for hosts other than loopback, are refused'
      return [403, { error }]
    }
    try {
      const [path = '', query] = (request.url ?? '').split('?')
      const fitting = this.#routes.filter((route) => valuesOf(route, path) !== undefined)
      const route = fitting.find(({ method }) => method === request.method)
      if (route === undefined) {
        const routes = (fitting.length > 0 ? fitting : this.#routes).map(
          (each) => `${each.method} ${each.path}`,
        )
        const error = `there is no ${request.method} ${path}`
        return [fitting.length > 0 ? 405 : 404, { error, routes }]
      }
      const parameters = await parametersOf(request, query, route)
      return [200, (await route.run(valuesOf(route, path) ?? [], parameters)) ?? this.#status()]
    } catch (error) {
      const hint = error instanceof KafkatsError ? error.hint : undefined
      return [statusOf(error), { error: messageOf(error), hint }]
    }
  }

  get #cluster(): TestCluster {
    if (!(this.#served instanceof Broker)) return this.#served
    throw new InvalidArgumentError('this request needs a test cluster, and a single broker runs', {
      hint: 'serve a new directory with --brokers 1 or more',
    })
  }

  #status(): object {
    const { bootstrapServers, brokers, partitions } = this.#view
    return {
      bootstrapServers,
      schemaRegistryUrl: this.#served.schemaRegistryUrl,
      brokers,
      partitions,
    }
  }

  /** A route that returns nothing responds with the state of the whole cluster. */
  readonly #routes: readonly Route[] = [
    { method: 'GET', path: '/', run: () => this.#status() },
    {
      method: 'GET',
      path: '/topics/TOPIC/PARTITION',
      run: ([topic = '', index]) => this.#view.partition(topic, integerOf('partition', index)),
    },
    {
      method: 'POST',
      path: '/topics/TOPIC/PARTITION/move-leader',
      parameters: ['to'],
      run: async ([topic = '', index], parameters) => {
        const partition = integerOf('partition', index)
        await this.#cluster.moveLeader(topic, partition, optionalInteger(parameters, 'to'))
        return this.#cluster.partition(topic, partition)
      },
    },
    ...(['stop', 'kill', 'start', 'isolate', 'reconnect'] as const).map((operation): Route => ({
      method: 'POST',
      path: `/brokers/ID/${operation}`,
      run: ([id]) => this.#cluster[operation](integerOf('broker id', id)),
    })),
    {
      method: 'POST',
      path: '/brokers/ID/faults',
      parameters: ['api', 'error', 'action', 'delayMs', 'times'],
      run: ([id], parameters) => this.#addFault(integerOf('broker id', id), parameters),
    },
    {
      method: 'DELETE',
      path: '/brokers/ID/faults',
      run: ([id]) => this.#removeFaults(integerOf('broker id', id)),
    },
    {
      method: 'POST',
      path: '/elect-preferred-leaders',
      run: () => this.#cluster.electPreferredLeaders(),
    },
    {
      method: 'GET',
      path: '/settled',
      parameters: ['timeoutMs'],
      run: (_, parameters) =>
        this.#view.settled({ timeoutMs: optionalInteger(parameters, 'timeoutMs') }),
    },
    {
      method: 'GET',
      path: '/groups/GROUP/assigned',
      parameters: ['members', 'timeoutMs'],
      run: ([group = ''], parameters) =>
        this.#served.groupAssigned(group, {
          members: optionalInteger(parameters, 'members'),
          timeoutMs: optionalInteger(parameters, 'timeoutMs'),
        }),
    },
    {
      method: 'GET',
      path: '/groups/GROUP/caught-up',
      parameters: ['timeoutMs'],
      run: ([group = ''], parameters) =>
        this.#served.groupCaughtUp(group, { timeoutMs: optionalInteger(parameters, 'timeoutMs') }),
    },
    {
      method: 'POST',
      path: '/reset',
      parameters: ['keepTopics'],
      run: (_, parameters) => this.#served.reset({ keepTopics: isSet(parameters, 'keepTopics') }),
    },
  ]

  #addFault(id: number, parameters: Parameters): object {
    const api = parameters.get('api') ?? ''
    if (!Object.hasOwn(APIS, api)) {
      throw new InvalidArgumentError(
        `api must be the name of a Kafka API, such as Produce, not "${api}"`,
      )
    }
    const intervention = interventionOf(api as ApiName, parameters)
    const times = optionalInteger(parameters, 'times') ?? Infinity
    const fault = this.#view
      .broker(id)
      .intercept(api as ApiName, interveneNext(times, intervention))
    this.#faults.set(id, [...(this.#faults.get(id) ?? []), fault])
    return Object.fromEntries(parameters)
  }

  #removeFaults(id: number): object {
    // The faults of a stopped broker have ended with it, so only the id is checked.
    if (!this.#view.brokers.some((broker) => broker.id === id)) this.#view.broker(id)
    for (const fault of this.#faults.get(id) ?? []) fault.remove()
    this.#faults.delete(id)
    return {}
  }
}

/**
 * Checks that the endpoint's address is a loopback one, because anyone who reaches it can stop
 * brokers without authentication.
 * @throws InvalidArgumentError
 */
export function checkControlAddress({ host }: HostPort): void {
  if (isLoopback(host)) return
  throw new InvalidArgumentError(`the control endpoint listens on loopback only, not on ${host}`, {
    hint: 'give an address such as 127.0.0.1:8080',
  })
}

/**
 * Returns the segments of a path that match the route's words in capitals, or undefined if the path
 * does not match the route.
 */
function valuesOf(route: Route, path: string): readonly string[] | undefined {
  const [wanted = [], given = []] = [route.path, path].map((each) =>
    each.split('/').filter(Boolean),
  )
  const isValue = (i: number): boolean => /^[A-Z]+$/.test(wanted[i] ?? '')
  const fits =
    wanted.length === given.length && given.every((word, i) => isValue(i) || word === wanted[i])
  return fits ? given.filter((_, i) => isValue(i)).map((value) => unescape(value)) : undefined
}

async function parametersOf(
  request: IncomingMessage,
  query: string | undefined,
  route: Route,
): Promise<Parameters> {
  let body = ''
  for await (const chunk of request.setEncoding('utf8')) {
    if (body.length <= MAX_BODY_BYTES) body += String(chunk)
  }
  if (body.length > MAX_BODY_BYTES)
    throw new InvalidArgumentError(`the body has more than ${MAX_BODY_BYTES} bytes`)
  const parameters = new Map([...new URLSearchParams(query), ...fieldsOf(body.trim())])
  const { parameters: allowedNames = [] } = route
  const unknown = [...parameters.keys()].find((name) => !allowedNames.includes(name))
  if (unknown === undefined) return parameters
  throw new InvalidArgumentError(`${route.path} has no parameter ${unknown}`, {
    hint: allowedNames.length === 0 ? 'it takes none' : `it takes ${allowedNames.join(', ')}`,
  })
}

/** Parses a body, which is a JSON object, or a form as `curl -d` sends it. */
function fieldsOf(body: string): Iterable<readonly [string, string]> {
  if (!body.startsWith('{')) return new URLSearchParams(body)
  try {
    return Object.entries(JSON.parse(body) as object).map(([name, value]) => [name, String(value)])
  } catch (error) {
    throw new InvalidArgumentError(`the body is not valid JSON: ${messageOf(error)}`)
  }
}

function interventionOf(api: ApiName, parameters: Parameters): CheckedIntervention {
  const [error, action] = [parameters.get('error'), parameters.get('action')]
  const delayMs = optionalInteger(parameters, 'delayMs')
  const wrong = (message: string): InvalidArgumentError =>
    new InvalidArgumentError(message, {
      hint: 'a fault has error=NAME, action=close or action=close-after, or delayMs=N with or without one of these',
    })
  let then: CheckedIntervention = 'pass'
  if (error !== undefined) {
    if (action !== undefined) throw wrong('a fault cannot have both an error and an action')
    then = checkedIntervention(api, { error })
  } else if (action === 'close' || action === 'close-after') then = action
  else if (action !== undefined) throw wrong(`there is no action ${action}`)
  else if (delayMs === undefined) throw wrong('the fault does nothing')
  return delayMs === undefined ? then : { delayMs, then }
}

function isSet(parameters: Parameters, name: string): boolean {
  const text = parameters.get(name) ?? 'false'
  if (/^(true|false)$/i.test(text)) return text.toLowerCase() === 'true'
  throw new InvalidArgumentError(`${name} must be true or false, not "${text}"`)
}

function optionalInteger(parameters: Parameters, name: string): number | undefined {
  return parameters.has(name) ? integerOf(name, parameters.get(name)) : undefined
}

function integerOf(name: string, text = ''): number {
  if (/^\d{1,9}$/.test(text)) return Number(text)
  throw new InvalidArgumentError(`${name} must be a whole number of at least 0, not "${text}"`)
}

function statusOf(error: unknown): number {
  if (error instanceof InvalidArgumentError) return 400
  return error instanceof BrokerUnreachableError ? 504 : 500
}

import http from 'node:http'
import https from 'node:https'
import { createSecureContext, type SecureContext } from 'node:tls'
import { findProxy, proxyAgent } from './proxy-agents.ts'
import { systemAuthorities } from './system-authorities.ts'
import { errorCodeOf, systemErrorReason } from './system-errors.ts'
import { trustOptions } from './trust.ts'

export interface RouteOptions {
  /** Returns the PEM of the authorities to trust; those of the system by default. */
  readonly authorities?: (() => Buffer) | undefined
  readonly onNote?: ((text: string) => void) | undefined
}

/** One request, which may be sent with several agents. */
export interface RoutedRequest<R> {
  readonly url: URL
  readonly send: (agent: http.Agent) => Promise<R>
  readonly messageOf: (response: R) => http.IncomingMessage
}

interface Route {
  readonly agent: http.Agent
  /** The URL of the proxy, without its login. */
  readonly proxy?: string
  /** A request has ended, so the route stays. */
  isSettled?: boolean
}

/** This is the default of the AWS SDK. */
const MAX_SOCKETS = 50
/** An unused connection is closed after this time, as in Node's global agent. */
const IDLE_MS = 5000
/** With these statuses a proxy says that it does not forward a request in plain HTTP. A server may send them too. */
const NOT_FORWARDED = [403, 407, 500, 502, 503, 504]

/** A request through a proxy has got no response. It has the `code` of its cause. */
export class ProxyError extends Error {
  readonly code: string | undefined

  constructor(proxy: string, cause: unknown) {
    super(`${systemErrorReason(cause)} (through the proxy ${proxy})`, { cause })
    this.code = errorCodeOf(cause)
  }
}

/**
 * Decides for S3, schema registries and token endpoints whom to trust, and whether to use a proxy. If the first request to a server
 * fails through the proxy but works without it, the server is reached directly from then on. Machines often name a proxy for the
 * internet and leave their own servers out of `no_proxy`.
 */
export class HttpRoutes {
  readonly #options: RouteOptions
  /** By the origin of the server. */
  readonly #routes = new Map<string, Route>()
  #secureContext: SecureContext | undefined

  constructor(options: RouteOptions = {}) {
    this.#options = options
  }

  /** Throws what `send` throws, or ProxyError. */
  async send<R>(request: RoutedRequest<R>): Promise<R> {
    const { url, send, messageOf } = request
    const route = this.#routes.get(url.origin) ?? this.#firstRoute(url)
    this.#routes.set(url.origin, route)
    const { agent, proxy, isSettled = false } = route
    if (proxy === undefined) return send(agent)
    const proxied = send(agent).catch((cause: unknown) => {
      throw new ProxyError(proxy, cause)
    })
    if (isSettled) return proxied
    const refusal = await proxied.then(messageOf, () => undefined)
    const hasFailed =
      refusal === undefined ||
      (url.protocol === 'http:' && NOT_FORWARDED.includes(refusal.statusCode ?? 0))
    const direct = hasFailed ? await this.#tryDirectly(request, refusal) : undefined
    route.isSettled = true
    return direct ?? proxied
  }

  /** Returns undefined if the server does not answer, or answers as the proxy did. */
  async #tryDirectly<R>(
    { url, send, messageOf }: RoutedRequest<R>,
    refusal: http.IncomingMessage | undefined,
  ): Promise<R | undefined> {
    const route = this.#directRoute(url)
    const response = await send(route.agent).catch(() => undefined)
    if (response === undefined || messageOf(response).statusCode === refusal?.statusCode) {
      route.agent.destroy()
      return undefined
    }
    refusal?.destroy()
    const proxy = this.#routes.get(url.origin)?.proxy
    if (proxy !== undefined) {
      this.#routes.set(url.origin, route)
      this.#options.onNote?.(
        `${url.origin} is reached directly, because a request through the proxy ${proxy} has failed; to skip the proxy, add ${url.hostname} to no_proxy`,
      )
    }
    return response
  }

  #firstRoute(url: URL): Route {
    const named = findProxy(url)
    if (named === undefined) return this.#directRoute(url)
    if (!/^https?:/i.test(named) || !URL.canParse(named)) {
      this.#options.onNote?.(
        `${url.origin} is reached directly, because the proxy in the environment is not a valid http:// or https:// URL`,
      )
      return this.#directRoute(url)
    }
    const proxy = new URL(named)
    return { agent: proxyAgent(proxy, url, this.#agentOptions(url, proxy)), proxy: proxy.origin }
  }

  #directRoute(url: URL): Route {
    const { Agent } = url.protocol === 'https:' ? https : http
    return { agent: new Agent(this.#agentOptions(url)) }
  }

  /** The authorities are parsed only if they are needed, and then once for all connections. */
  #agentOptions(...urls: readonly URL[]): https.AgentOptions {
    const { authorities = systemAuthorities } = this.#options
    const pool = { keepAlive: true, maxSockets: MAX_SOCKETS, timeout: IDLE_MS }
    if (urls.every(({ protocol }) => protocol === 'http:')) return pool
    this.#secureContext ??= createSecureContext(trustOptions(authorities()))
    return { ...pool, secureContext: this.#secureContext }
  }
}

import http from 'node:http'
import https from 'node:https'
import { createSecureContext, type SecureContext } from 'node:tls'
import { findProxy, proxyAgent } from './proxy-agents.ts'
import { systemAuthorities } from './system-authorities.ts'
import { errorCodeOf, systemErrorReason } from './system-errors.ts'
import { trustOptions } from './trust.ts'

export interface RouteOptions {
  /** Returns the certificate authorities to trust, as PEM. The default is those of the system. */
  readonly authorities?: (() => Buffer) | undefined
}

/** One request, which is sent with the agent of its route. */
export interface RoutedRequest<R> {
  readonly url: URL
  readonly send: (agent: http.Agent) => Promise<R>
  /**
   * Extracts Node's response from the result of `send`, so that a proxy's refusal can be
   * recognized.
   */
  readonly messageOf: (response: R) => http.IncomingMessage
}

interface Route {
  readonly agent: http.Agent
  /** The URL of the proxy, without its login. */
  readonly proxy?: string
}

/** This is the default of the AWS SDK. */
const MAX_SOCKETS = 50
/** An unused connection is closed after this time, as in Node's global agent. */
const IDLE_MS = 5000
/**
 * The statuses with which a proxy refuses to forward a plain HTTP request. The server may send them
 * too, but then with a JSON or XML body.
 */
const NOT_FORWARDED = [403, 407, 500, 502, 503, 504]

/** A proxy has not forwarded a request. */
export class ProxyError extends Error {
  /** The code of the underlying system error, by which the caller decides whether to try again. */
  readonly code: string | undefined

  constructor(problem: string, { hostname }: URL, code?: string) {
    super(`${problem}; to go without the proxy, add ${hostname} to no_proxy`)
    this.code = code
  }
}

/**
 * Chooses the route of each HTTP request to S3, a schema registry or a token endpoint: which proxy
 * it uses, if any, and which certificate authorities it trusts. A request never bypasses the proxy
 * that the environment names for it, because the request carries credentials.
 */
export class HttpRoutes {
  readonly #options: RouteOptions
  /** The route to each server, by the server's origin. */
  readonly #routes = new Map<string, Route>()
  #secureContext: SecureContext | undefined

  constructor(options: RouteOptions = {}) {
    this.#options = options
  }

  /**
   * Sends a request with the agent of its route. Throws {@link ProxyError} if a request through a
   * proxy fails, and otherwise the error of `send`.
   */
  async send<R>({ url, send, messageOf }: RoutedRequest<R>): Promise<R> {
    const route = this.#routes.get(url.origin) ?? this.#routeTo(url)
    this.#routes.set(url.origin, route)
    const { agent, proxy } = route
    if (proxy === undefined) return send(agent)
    const response = await send(agent).catch((cause: unknown) => {
      const problem = `${systemErrorReason(cause)} (through the proxy ${proxy})`
      throw new ProxyError(problem, url, errorCodeOf(cause))
    })
    const message = messageOf(response)
    const { statusCode: status = 0, headers } = message
    // A response over HTTPS came through a tunnel, so it cannot be the proxy's own.
    const isOfServer = url.protocol === 'https:' || /json|xml/.test(headers['content-type'] ?? '')
    if (isOfServer || !NOT_FORWARDED.includes(status)) return response
    message.resume()
    // A server behind the proxy may be restarting, so that is retried like a lost connection.
    const code = status >= 500 ? 'ECONNRESET' : undefined
    const login = status === 407 ? ', and needs a login as in http://USER:PASSWORD@HOST:PORT' : ''
    throw new ProxyError(
      `the proxy ${proxy} has responded with status ${status}${login}`,
      url,
      code,
    )
  }

  #routeTo(url: URL): Route {
    const proxyUrl = findProxy(url)
    if (proxyUrl === undefined) {
      const { Agent } = url.protocol === 'https:' ? https : http
      return { agent: new Agent(this.#agentOptions(url)) }
    }
    if (!/^https?:/i.test(proxyUrl) || !URL.canParse(proxyUrl)) {
      const withoutLogin = proxyUrl.replace(/(?<=\/\/).*@/s, '')
      throw new ProxyError(`the proxy ${withoutLogin} is not a valid http:// or https:// URL`, url)
    }
    const proxy = new URL(proxyUrl)
    return { agent: proxyAgent(proxy, url, this.#agentOptions(url, proxy)), proxy: proxy.origin }
  }

  /**
   * Returns the options of an agent that connects to `urls`. The authorities are parsed only if TLS
   * is needed, and then once for all connections.
   */
  #agentOptions(...urls: readonly URL[]): https.AgentOptions {
    const { authorities = systemAuthorities } = this.#options
    const pool = { keepAlive: true, maxSockets: MAX_SOCKETS, timeout: IDLE_MS }
    if (urls.every(({ protocol }) => protocol === 'http:')) return pool
    this.#secureContext ??= createSecureContext(trustOptions(authorities()))
    return { ...pool, secureContext: this.#secureContext }
  }
}

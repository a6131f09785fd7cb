import { HttpProxyAgent } from 'http-proxy-agent'
import { HttpsProxyAgent } from 'https-proxy-agent'
import type { Agent, ClientRequest } from 'node:http'
import type { AgentOptions } from 'node:https'
import { connect, isIP, type Socket } from 'node:net'
import { unescape } from 'node:querystring'
import { connect as connectTls } from 'node:tls'
import { getProxyForUrl } from 'proxy-from-env'
import { isLoopback } from './loopback.ts'

/**
 * The timeout for connecting to a proxy. It is shorter than the timeouts of requests, so that the
 * error names an unresponsive proxy.
 */
const CONNECT_TIMEOUT_MS = 8000

/**
 * Returns the proxy that `http_proxy`, `https_proxy` and `no_proxy` choose for a URL, or undefined
 * for a direct connection. Two rules follow the AWS command line and not the package
 * `proxy-from-env`: a domain in `no_proxy` covers the hosts in it, and a proxy without a scheme
 * speaks plain HTTP. A loopback address has no proxy, because the proxy would reach its own
 * machine.
 */
export function findProxy({ protocol, host, hostname }: URL): string | undefined {
  if (isLoopback(hostname.replace(/^\[|\]$/g, ''))) return undefined
  // The package is asked about the host and about each domain above it. It returns an empty string
  // for one that has no proxy.
  const labels = isIP(hostname) === 0 ? host.split('.') : [host]
  const domains = labels.map((_, i) => `${protocol}//${labels.slice(i).join('.')}`)
  const found = domains.filter((each) => URL.canParse(each)).map((each) => getProxyForUrl(each))
  const [proxy] = found
  if (proxy === undefined || found.includes('')) return undefined
  // The package gives a proxy without a scheme that of the URL, and the result then equals no
  // environment variable.
  const hadScheme = Object.values(process.env).includes(proxy)
  return hadScheme ? proxy : proxy.replace(/^https:/, 'http:')
}

/** Makes an agent that reaches the server of `url` through a proxy. */
export function proxyAgent(proxy: URL, url: URL, options: AgentOptions): Agent {
  // The login goes into a header here, because the libraries print their URL with DEBUG=*.
  const login = Buffer.from(unescape(`${proxy.username}:${proxy.password}`)).toString('base64')
  const headers = proxy.username === '' ? {} : { 'Proxy-Authorization': `Basic ${login}` }
  const Kind = url.protocol === 'https:' ? TunnelAgent : ForwardingAgent
  return new Kind(proxy.origin, { ...options, headers, timeout: CONNECT_TIMEOUT_MS })
}

type Destination = Parameters<HttpsProxyAgent<string>['connect']>[1]

/**
 * An agent for plain HTTP through a proxy. It replaces the library's `connect`, which has no
 * timeout, and prints the request with its login under DEBUG=*.
 */
class ForwardingAgent extends HttpProxyAgent<string> {
  override connect(): Promise<Socket> {
    const { proxy, connectOpts } = this
    return Promise.resolve(
      proxy.protocol === 'https:' ? connectTls(connectOpts) : connect(connectOpts),
    )
  }
}

/**
 * An agent for HTTPS through a CONNECT tunnel. It corrects two things: the library uses the given
 * authorities only for the proxy and not for the server, and it passes the proxy's refusal off as
 * the server's response.
 */
class TunnelAgent extends HttpsProxyAgent<string> {
  override async connect(request: ClientRequest, destination: Destination): Promise<Socket> {
    let status = 0
    request.once('proxyConnect', ({ statusCode }: { statusCode: number }) => (status = statusCode))
    const trusting = { ...destination, secureContext: this.connectOpts.secureContext }
    const socket = await super.connect(request, trusting)
    if (status === 200) return socket
    throw new Error(`the tunnel was refused with status ${status}`)
  }
}

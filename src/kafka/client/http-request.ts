import http from 'node:http'
import https from 'node:https'
import { text } from 'node:stream/consumers'
import { RetryBackoff } from '../../base/concurrency/retry-backoff.ts'
import { type HttpRoutes, ProxyError } from '../../base/platform/http-routes.ts'
import {
  errorCodeOf,
  isSystemError,
  messageOf,
  systemErrorReason,
} from '../../base/platform/system-errors.ts'

export interface HttpRequest {
  readonly url: URL
  readonly headers: Readonly<Record<string, string>>
  /** The default is POST for a request with a body, and GET for one without. */
  readonly method?: string | undefined
  readonly body?: string | undefined
}

export interface HttpOptions {
  readonly routes: HttpRoutes
  /** How long a request is repeated after its first failure. */
  readonly retryTimeoutMs: number
  readonly signal?: AbortSignal | undefined
}

export interface HttpResponse<Q> {
  /** The request, among the alternatives, that this response answers. */
  readonly request: Q
  readonly status: number
  readonly statusText: string
  readonly body: string
  /** The fields of the body if it is a JSON object, and otherwise empty. */
  readonly json: Readonly<Record<string, unknown>>
}

const RESPONSE_TIMEOUT_MS = 15_000
const MAX_REDIRECTS = 5
/** The errors of OpenSSL when a server responds in plain HTTP. */
const NO_TLS = /wrong version number|packet length too long/

/**
 * Sends a request to a schema registry or a token endpoint. After a failed connection and after the statuses 408, 429 and 5xx, the
 * next alternative is tried, and after the last one the first again. When the time for that is over, the last response is returned.
 *
 * @param alternatives the same request for each server that can answer it
 * @throws Error with the reasons, if no server has responded
 */
export async function httpRequest<Q extends HttpRequest>(
  alternatives: readonly Q[],
  options: HttpOptions,
): Promise<HttpResponse<Q>> {
  const retries = new RetryBackoff(options.retryTimeoutMs, options.signal)
  for (;;) {
    const errors: unknown[] = []
    let last: HttpResponse<Q> | undefined
    let pauseMs = 0
    for (const request of alternatives) {
      try {
        const response = await followRedirects(request, options)
        const { statusCode: status = 0, statusMessage: statusText = '', headers } = response
        const body = await text(response)
        last = { request, status, statusText, body, json: fieldsOf(body) }
        if (status !== 408 && status !== 429 && status < 500) return last
        pauseMs = 1000 * Number(headers['retry-after']) || 0
      } catch (error) {
        errors.push(error)
      }
    }
    if (
      (last !== undefined || errors.some(isTransientNetworkError)) &&
      (await retries.pause(pauseMs))
    )
      continue
    if (last !== undefined) return last
    throw new Error([...new Set(errors.map(reasonOf))].join('; '), { cause: errors[0] })
  }
}

function reasonOf(error: unknown): string {
  if (NO_TLS.test(messageOf(error)))
    return 'it does not answer with TLS; the URL of such a server begins with http://'
  return error instanceof ProxyError ? error.message : systemErrorReason(error)
}

export function basicAuthorization(user: string, password: string): string {
  return `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`
}

/**
 * Whether the error is a network failure that a retry may overcome. A wrong certificate or an
 * unknown host is not.
 */
function isTransientNetworkError(error: unknown): boolean {
  const code = errorCodeOf(error) ?? ''
  if (['ECONNRESET', 'ECONNREFUSED', 'ETIMEDOUT'].includes(code)) return true
  return isSystemError(error) && code !== 'ENOTFOUND' && code !== 'EPROTO'
}

/**
 * Sends a request and, if it is a GET, follows redirects. The credentials are not sent to another
 * origin.
 */
async function followRedirects(
  request: HttpRequest,
  { routes, signal }: HttpOptions,
): Promise<http.IncomingMessage> {
  const { url } = request
  const anonymous = { ...request, headers: { accept: request.headers['accept'] ?? '*/*' } }
  for (let [location, redirectsLeft] = [url, MAX_REDIRECTS]; ; redirectsLeft--) {
    const next = { ...(location.origin === url.origin ? request : anonymous), url: location }
    const response = await routes.send({
      url: location,
      send: (agent) => send(next, { agent, signal }),
      messageOf: (message) => message,
    })
    const { statusCode = 0, headers } = response
    const isMoved = statusCode >= 300 && statusCode < 400 && methodOf(request) === 'GET'
    if (!isMoved || headers.location === undefined || redirectsLeft === 0) return response
    response.resume()
    location = new URL(headers.location, location)
  }
}

function methodOf({ method, body }: HttpRequest): string {
  return method ?? (body === undefined ? 'GET' : 'POST')
}

function send(request: HttpRequest, via: http.RequestOptions): Promise<http.IncomingMessage> {
  const { url, headers, body } = request
  const options = { method: methodOf(request), headers, ...via, timeout: RESPONSE_TIMEOUT_MS }
  return new Promise((resolve, reject) => {
    const sent = (url.protocol === 'https:' ? https : http).request(url, options)
    sent.on('response', resolve).on('error', reject)
    sent.on('timeout', () => sent.destroy(Object.assign(new Error(), { code: 'ETIMEDOUT' })))
    sent.end(body)
  })
}

function fieldsOf(body: string): Record<string, unknown> {
  try {
    return { ...(JSON.parse(body) as object) }
  } catch {
    return {}
  }
}

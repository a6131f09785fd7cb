import http from 'node:http'
import https from 'node:https'
import { text } from 'node:stream/consumers'
import { Retries } from '../concurrency/retries.ts'
import { systemAuthorities } from '../platform/system-authorities.ts'
import { errorCodeOf, isSystemError, messageOf } from '../platform/system-errors.ts'

export interface HttpRequest {
  readonly headers: Readonly<Record<string, string>>
  /** With a body the request is a POST, and without one a GET. */
  readonly body?: string | undefined
  /** PEM of the authorities to trust; those of the system by default. */
  readonly ca?: Buffer | undefined
  /** How long a request is repeated after its first failure. */
  readonly retryTimeoutMs: number
}

export interface HttpResponse {
  readonly status: number
  readonly statusText: string
  /** The fields of the body; none unless that is a JSON object. */
  readonly json: Readonly<Record<string, unknown>>
}

const RESPONSE_TIMEOUT_MS = 15_000
const MAX_REDIRECTS = 5
/** What OpenSSL makes of a response in plain HTTP. */
const NO_TLS = /wrong version number|packet length too long/

let authorities: Buffer | undefined

/**
 * Sends a request to a schema registry or a token endpoint. It is repeated after a failed connection and after the statuses 408, 429
 * and 5xx. When the time for that is over, the last response is returned or the last error of Node is thrown.
 */
export async function httpRequest(url: URL, request: HttpRequest): Promise<HttpResponse> {
  const retries = new Retries(request.retryTimeoutMs)
  for (;;) {
    let response: http.IncomingMessage
    let body: string
    try {
      response = await followRedirects(url, request)
      body = await text(response)
    } catch (error) {
      if (isOfNetwork(error) && (await retries.pause())) continue
      if (!NO_TLS.test(messageOf(error))) throw error
      const message = 'it does not answer with TLS; the URL of such a server begins with http://'
      throw new Error(message, { cause: error })
    }
    const { statusCode: status = 0, statusMessage: statusText = '', headers } = response
    const isBusy = status === 408 || status === 429 || status >= 500
    if (isBusy && (await retries.pause(1000 * Number(headers['retry-after']) || 0))) continue
    return { status, statusText, json: fieldsOf(body) }
  }
}

export function basicAuthorization(user: string, password: string): string {
  return `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`
}

/** A wrong certificate or an unknown host stays as it is. */
function isOfNetwork(error: unknown): boolean {
  const code = errorCodeOf(error) ?? ''
  if (['ECONNRESET', 'ECONNREFUSED', 'ETIMEDOUT'].includes(code)) return true
  return isSystemError(error) && code !== 'ENOTFOUND' && code !== 'EPROTO'
}

/** Only a GET follows them, and its login goes to no other server. */
async function followRedirects(url: URL, request: HttpRequest): Promise<http.IncomingMessage> {
  const anonymous = { ...request, headers: { accept: request.headers['accept'] ?? '*/*' } }
  for (let [at, left] = [url, MAX_REDIRECTS]; ; left--) {
    const response = await send(at, at.origin === url.origin ? request : anonymous)
    const { statusCode = 0, headers } = response
    const isMoved = statusCode >= 300 && statusCode < 400 && request.body === undefined
    if (!isMoved || headers.location === undefined || left === 0) return response
    response.resume()
    at = new URL(headers.location, at)
  }
}

function send(url: URL, { headers, body, ca }: HttpRequest): Promise<http.IncomingMessage> {
  const method = body === undefined ? 'GET' : 'POST'
  const options = { method, headers, timeout: RESPONSE_TIMEOUT_MS }
  return new Promise((resolve, reject) => {
    const sent =
      url.protocol === 'https:'
        ? https.request(url, { ...options, ca: ca ?? (authorities ??= systemAuthorities()) })
        : http.request(url, options)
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

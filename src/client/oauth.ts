import { fileURLToPath } from 'node:url'
import { BrokerUnreachableError, InvalidConfigError } from '../errors.ts'
import { basicAuthorization, type HttpRequest, httpRequest } from './http-request.ts'
import { systemErrorReason } from '../platform/system-errors.ts'
import { wallClockMs } from '../platform/timers.ts'
import { readTextFile } from '../text/text-file.ts'
import type { TokenLogin } from './credentials.ts'
import { authoritiesOf, type Setting } from './key-stores.ts'
import { refusal } from './refusal.ts'

const ENDPOINT = 'sasl.oauthbearer.token.endpoint.url'
const EXTENSION = 'extension_'
/** Kafka's defaults of `sasl.login.retry.backoff.max.ms` and `sasl.login.refresh.window.factor`. */
const RETRY_TIMEOUT_MS = 10_000
const RENEW_AFTER = 0.8
/** How long a token is used whose endpoint does not say when it expires. */
const DEFAULT_LIFETIME_S = 60

/**
 * A login with tokens that an endpoint issues for the id and secret of a client, or that a file holds. The options that begin with
 * `oauth.` are those of Strimzi's login handler.
 *
 * Kafka: common/security/oauthbearer/ClientCredentialsJwtRetriever.java
 * @param options of `sasl.jaas.config`
 * @throws InvalidConfigError
 */
export async function tokenLoginOf(
  get: Setting,
  options: ReadonlyMap<string, string>,
): Promise<TokenLogin> {
  const url = endpointOf(get(ENDPOINT) ?? options.get('oauth.token.endpoint.uri'))
  const extensions = new Map(
    [...options]
      .filter(([name]) => name.startsWith(EXTENSION))
      .map(([name, value]) => [name.slice(EXTENSION.length), value]),
  )
  const login = { mechanism: 'OAUTHBEARER', extensions } as const
  if (url.protocol === 'file:') {
    return { ...login, token: () => Promise.resolve(readTextFile(fileURLToPath(url)).trim()) }
  }
  const find = (setting: string, option: string, ofStrimzi: string): string | undefined =>
    get(`sasl.oauthbearer.${setting}`) ?? options.get(option) ?? options.get(`oauth.${ofStrimzi}`)
  const id = find('client.credentials.client.id', 'clientId', 'client.id')
  const secret = find('client.credentials.client.secret', 'clientSecret', 'client.secret')
  const scope = find('scope', 'scope', 'scope')
  if (id === undefined || secret === undefined) {
    throw new InvalidConfigError('the id or the secret of the client is missing for OAUTHBEARER', {
      hint: 'give clientId="…" and clientSecret="…" in sasl.jaas.config; kafkats has only the grant client_credentials',
    })
  }
  const isEncoded = get('sasl.oauthbearer.header.urlencode')?.toLowerCase() === 'true'
  const encoded = (text: string): string => (isEncoded ? encodeURIComponent(text) : text)
  const form = { grant_type: 'client_credentials', ...(scope !== undefined && { scope }) }
  const request = {
    headers: {
      accept: 'application/json',
      authorization: basicAuthorization(encoded(id), encoded(secret)),
      'content-type': 'application/x-www-form-urlencoded',
    },
    body: new URLSearchParams(form).toString(),
    // As in Kafka, the endpoint has its own truststore among the options.
    ca: await authoritiesOf((name) => options.get(name) ?? options.get(`oauth.${name}`)),
    retryTimeoutMs: RETRY_TIMEOUT_MS,
  }
  return { ...login, token: cached(() => requestToken(url, request, secret)) }
}

function endpointOf(text: string | undefined): URL {
  const url = text !== undefined && URL.canParse(text) ? new URL(text) : undefined
  if (url !== undefined && ['https:', 'http:', 'file:'].includes(url.protocol)) return url
  throw new InvalidConfigError(`${ENDPOINT} is ${text === undefined ? 'missing' : 'not a URL'}`, {
    hint: 'it names where tokens are issued, with https:, http: or file:',
  })
}

interface Token {
  readonly value: string
  readonly lifetimeMs: number
}

/** All connections share a token until most of its lifetime is over. */
function cached(request: () => Promise<Token>): () => Promise<string> {
  let current: Promise<string> | undefined
  let renewAtMs = Infinity
  const renew = async (): Promise<string> => {
    const startMs = wallClockMs()
    renewAtMs = Infinity
    try {
      const { value, lifetimeMs } = await request()
      renewAtMs = startMs + RENEW_AFTER * lifetimeMs
      return value
    } catch (error) {
      renewAtMs = 0
      throw error
    }
  }
  return () => (current === undefined || wallClockMs() >= renewAtMs ? (current = renew()) : current)
}

async function requestToken(url: URL, request: HttpRequest, secret: string): Promise<Token> {
  const endpoint = `the token endpoint ${url.origin}${url.pathname}`
  const hint = `check ${ENDPOINT}`
  const { status, statusText, json } = await httpRequest(url, request).catch((error: unknown) => {
    const message = `${endpoint} cannot be reached: ${systemErrorReason(error)}`
    throw new BrokerUnreachableError(message, { hint })
  })
  const { access_token: value, expires_in: seconds, error, error_description: description } = json
  if (status === 200 && typeof value === 'string') {
    return { value, lifetimeMs: 1000 * (Number(seconds) || DEFAULT_LIFETIME_S) }
  }
  const reasons = [error, description].filter((each) => typeof each === 'string')
  // An endpoint may repeat what it was sent.
  const reason = (reasons.join(': ') || statusText).replaceAll(secret, '***')
  const message = `${endpoint} issued no token: ${status} ${reason}`
  if (status >= 500) throw new BrokerUnreachableError(message, { hint })
  throw refusal('SASL_AUTHENTICATION_FAILED', message)
}

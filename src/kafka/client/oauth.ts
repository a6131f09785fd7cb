import { fileURLToPath } from 'node:url'
import { BrokerUnreachableError, InvalidConfigError } from '../../base/errors.ts'
import { basicAuthorization, type HttpRequest, httpRequest } from './http-request.ts'
import { HttpRoutes } from '../../base/platform/http-routes.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { wallClockMs } from '../../base/platform/timers.ts'
import { commaList } from '../../base/text/comma-list.ts'
import { readTextFile } from '../../base/text/text-file.ts'
import type { ClientConfigValues, SettingGetter } from './config-values.ts'
import type { TokenLogin } from './credentials.ts'
import { authoritiesOf } from './key-stores.ts'
import { refusal } from './refusal.ts'

const ENDPOINT = 'sasl.oauthbearer.token.endpoint.url'
/** Kafka's defaults of `sasl.login.retry.backoff.max.ms` and `sasl.login.refresh.window.factor`. */
const RETRY_TIMEOUT_MS = 10_000
const RENEW_AFTER = 0.8
/** The lifetime that is assumed for a token if the endpoint does not return one. */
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
  get: SettingGetter,
  options: ClientConfigValues,
): Promise<TokenLogin> {
  const login = { mechanism: 'OAUTHBEARER', extensions: extensionsOf(get, options) } as const
  const endpoint = get(ENDPOINT) ?? options.exact('oauth.token.endpoint.uri')
  if (endpoint === undefined) {
    const file = options.get('oauth.access.token.location')
    if (file !== undefined) return { ...login, token: tokenIn(file) }
    const token = options.get('oauth.access.token')
    if (token !== undefined) return { ...login, token: () => Promise.resolve(token) }
  }
  const url = endpointOf(endpoint)
  if (url.protocol === 'file:') return { ...login, token: tokenIn(fileURLToPath(url)) }
  // Looks for a setting under the names of Kafka, Strimzi and librdkafka. The last two have the
  // same `name` after different prefixes.
  const find = (setting: string, option: string, name: string): string | undefined =>
    get(`sasl.oauthbearer.${setting}`) ??
    options.exact(option) ??
    options.exact(`oauth.${name}`) ??
    get(`sasl.oauthbearer.${name}`)
  const id = find('client.credentials.client.id', 'clientId', 'client.id')
  const secret = find('client.credentials.client.secret', 'clientSecret', 'client.secret')
  const scope = find('scope', 'scope', 'scope')
  const audience = options.get('oauth.audience')
  if (id === undefined || secret === undefined) {
    throw new InvalidConfigError('the id or the secret of the client is missing for OAUTHBEARER', {
      hint: 'give clientId="…" and clientSecret="…" in sasl.jaas.config, or sasl.oauthbearer.client.id and .secret; kafkats has only the grant client_credentials',
    })
  }
  const isEncoded = get('sasl.oauthbearer.header.urlencode')?.toLowerCase() === 'true'
  const encoded = (text: string): string => (isEncoded ? encodeURIComponent(text) : text)
  const form = {
    grant_type: 'client_credentials',
    ...(scope !== undefined && { scope }),
    ...(audience !== undefined && { audience }),
  }
  const request = {
    url,
    headers: {
      accept: 'application/json',
      authorization: basicAuthorization(encoded(id), encoded(secret)),
      'content-type': 'application/x-www-form-urlencoded',
    },
    body: new URLSearchParams(form).toString(),
  }
  // As in Kafka, the endpoint has its own truststore among the options. librdkafka has `https.ca.` for it.
  const ca = await authoritiesOf(
    (name) =>
      options.exact(name) ??
      options.exact(`oauth.${name}`) ??
      (name.startsWith('https.') ? get(name) : undefined),
    'https.ca',
  )
  const routes = new HttpRoutes({ authorities: ca && (() => ca) })
  return { ...login, token: cached(() => requestToken(request, routes, secret)) }
}

/** Whether a file says where {@link tokenLoginOf} gets its tokens. */
export function hasTokenSource(get: SettingGetter, options: ClientConfigValues): boolean {
  const isSource = (name: string): boolean => /^oauth\.(token\.endpoint|access\.token)/.test(name)
  return get(ENDPOINT) !== undefined || options.names().some(isSource)
}

function extensionsOf(get: SettingGetter, options: ClientConfigValues): Map<string, string> {
  const listed = commaList(get('sasl.oauthbearer.extensions') ?? '').map((pair) => {
    const [, name, value = ''] = /^([^=]+)=(.*)$/.exec(pair) ?? []
    if (name !== undefined) return [name, value] as const
    throw new InvalidConfigError('sasl.oauthbearer.extensions is not a list of NAME=VALUE')
  })
  return new Map([
    ...listed,
    ...options.takeAll('oauth.sasl.extension.'),
    ...options.takeAll('extension_'),
  ])
}

/**
 * Returns a function that reads the token from a file. The file is read for each login, because
 * another program renews the token in it.
 */
function tokenIn(file: string): () => Promise<string> {
  return () => Promise.resolve(readTextFile(file).trim())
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

/**
 * Caches the token of `request`, so that all connections share it until most of its lifetime is
 * over.
 */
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

async function requestToken(
  request: HttpRequest,
  routes: HttpRoutes,
  secret: string,
): Promise<Token> {
  const { url } = request
  const options = { routes, retryTimeoutMs: RETRY_TIMEOUT_MS }
  const endpoint = `the token endpoint ${url.origin}${url.pathname}`
  const hint = `check ${ENDPOINT}`
  const { status, statusText, json } = await httpRequest([request], options).catch(
    (error: unknown) => {
      const message = `${endpoint} cannot be reached: ${messageOf(error)}`
      throw new BrokerUnreachableError(message, { hint })
    },
  )
  const { access_token: value, expires_in: seconds, error, error_description: description } = json
  if (status === 200 && typeof value === 'string') {
    return { value, lifetimeMs: 1000 * (Number(seconds) || DEFAULT_LIFETIME_S) }
  }
  const reasons = [error, description].filter((each) => typeof each === 'string')
  const answer = reasons.join(': ') || statusText
  // The secret is masked, because an endpoint may repeat what it was sent.
  const reason = secret === '' ? answer : answer.replaceAll(secret, '***')
  const message = `${endpoint} issued no token: ${status} ${reason}`
  if (status >= 500) throw new BrokerUnreachableError(message, { hint })
  throw refusal('SASL_AUTHENTICATION_FAILED', message)
}

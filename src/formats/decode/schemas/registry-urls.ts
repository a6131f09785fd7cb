/** Parses the URLs of `--schema-registry`, and finds the login for each of them. */
import { basicAuthorization } from '../../../kafka/client/http-request.ts'
import { readConfigFile } from '../../../kafka/client/config-file.ts'
import { ClientConfigValues } from '../../../kafka/client/config-values.ts'
import { InvalidArgumentError, InvalidConfigError } from '../../../base/errors.ts'

/**
 * Splits a URL around its login. The login ends at the last `@`, because a password may hold any
 * character and few people escape it.
 */
const WITH_LOGIN =
  /^(?<scheme>https?:\/\/)(?:(?<user>[^:]*)(?::(?<password>.*))?@)?(?<rest>[^@]+)$/is
/** Matches the comma between two URLs. A comma that no scheme follows may be part of a password. */
const SEPARATOR = /\s*,\s*(?=https?:\/\/|$)/i

export const MEDIA_TYPE = 'application/vnd.schemaregistry.v1+json'

export interface RegistryServer {
  /** The URL without the login, and with a `/` at its end. */
  readonly base: string
  readonly headers: Readonly<Record<string, string>>
}

/**
 * Parses a comma-separated list of URLs, as in `schema.registry.url`. Throws InvalidArgumentError
 * and InvalidConfigError.
 *
 * @param loginFile a client's config file, whose login is used for the URLs that have none of their
 * own
 */
export function registryServersOf(urls: string, loginFile?: string): RegistryServer[] {
  const login = loginFile === undefined ? undefined : authorizationIn(loginFile)
  const [first = '', ...others] = urls.trim().split(SEPARATOR)
  return [first, ...others.filter((url) => url !== '')].map((url) => serverOf(url, login))
}

/**
 * Returns the `Authorization` header for the login in a config file, or undefined if it has none.
 * Confluent's clients accept both property names.
 */
function authorizationIn(file: string): string | undefined {
  const { get } = new ClientConfigValues(readConfigFile(file))
  const login = get('basic.auth.user.info') ?? get('schema.registry.basic.auth.user.info')
  if (login === undefined) return undefined
  const [, user, password = ''] = /^([^:]*):(.*)$/s.exec(login) ?? []
  if (user !== undefined) return basicAuthorization(user, password)
  throw new InvalidConfigError('basic.auth.user.info is not of the form USER:PASSWORD', { file })
}

function serverOf(url: string, fileAuthorization: string | undefined): RegistryServer {
  const { scheme = '', user, password = '', rest = '' } = WITH_LOGIN.exec(url)?.groups ?? {}
  const base = `${scheme}${rest.replace(/\/?$/, '/')}`
  if (!URL.canParse(base)) {
    throw new InvalidArgumentError('--schema-registry is not the URL of a schema registry', {
      hint: 'give http://HOST:PORT, or https://USER:PASSWORD@HOST with a login; commas separate several URLs',
    })
  }
  const authorization =
    user === undefined
      ? fileAuthorization
      : basicAuthorization(unescaped(user), unescaped(password))
  return { base, headers: { accept: MEDIA_TYPE, ...(authorization && { authorization }) } }
}

/**
 * Decodes the percent escapes of a user or password. A text with an invalid escape is assumed not
 * to be escaped at all.
 */
function unescaped(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}

import { basicAuthorization } from '../../client/http-request.ts'
import { InvalidArgumentError } from '../../base/errors.ts'

/** The login ends at the last `@`, because a password may hold any character and few people escape it. */
const WITH_LOGIN =
  /^(?<scheme>https?:\/\/)(?:(?<user>[^:]*)(?::(?<password>.*))?@)?(?<rest>[^@]+)$/is
/** A comma that no scheme follows may be part of a password. */
const SEPARATOR = /\s*,\s*(?=https?:\/\/|$)/i

export const MEDIA_TYPE = 'application/vnd.schemaregistry.v1+json'

export interface RegistryServer {
  /** The URL without the login, and with a `/` at its end. */
  readonly base: string
  readonly headers: Readonly<Record<string, string>>
}

/** Reads a list of URLs, as `schema.registry.url` has it. Each has its own login. Throws InvalidArgumentError. */
export function registryServersOf(urls: string): RegistryServer[] {
  const [first = '', ...others] = urls.trim().split(SEPARATOR)
  return [first, ...others.filter((url) => url !== '')].map(serverOf)
}

function serverOf(url: string): RegistryServer {
  const { scheme = '', user, password = '', rest = '' } = WITH_LOGIN.exec(url)?.groups ?? {}
  const base = `${scheme}${rest.replace(/\/?$/, '/')}`
  if (!URL.canParse(base)) {
    throw new InvalidArgumentError('--schema-registry is not the URL of a schema registry', {
      hint: 'give http://HOST:PORT, or https://USER:PASSWORD@HOST with a login; commas separate several URLs',
    })
  }
  const headers = {
    accept: MEDIA_TYPE,
    ...(user !== undefined && {
      authorization: basicAuthorization(unescaped(user), unescaped(password)),
    }),
  }
  return { base, headers }
}

/** A text whose `%` are no valid escapes was not escaped. */
function unescaped(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}

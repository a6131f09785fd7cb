import { InvalidArgumentError } from '../../errors.ts'
import { systemErrorReason } from '../../platform/system-errors.ts'
import { basicAuthorization, httpRequest } from '../../client/http-request.ts'
import { isGuid } from './framing.ts'
import { type RegisteredSchema, withReferences } from './registered-schemas.ts'
import { SchemaRegistryError } from './registry-error.ts'
import type { SchemaSource } from './schemas.ts'

const RETRY_TIMEOUT_MS = 10_000
/** The statuses with which a registry that works says that it has no such schema. */
const NOT_THERE = [400, 404, 422]
/** The login ends at the last `@`, because a password may hold any character and few people escape it. */
const WITH_LOGIN =
  /^(?<scheme>https?:\/\/)(?:(?<user>[^:]*)(?::(?<password>.*))?@)?(?<rest>[^@]+)$/is

/**
 * Asks Confluent's Schema Registry, or another with its REST API. A user and password may be in the URL, and no error shows them.
 * @param retryTimeoutMs how long a request is repeated while the registry is busy or away
 */
export function schemasAt(url: string, retryTimeoutMs = RETRY_TIMEOUT_MS): SchemaSource {
  const { scheme = '', user, password = '', rest = '' } = WITH_LOGIN.exec(url)?.groups ?? {}
  const base = `${scheme}${rest.replace(/\/?$/, '/')}`
  if (!URL.canParse(base)) {
    throw new InvalidArgumentError('--schema-registry is not the URL of a schema registry', {
      hint: 'give http://HOST:PORT, or https://USER:PASSWORD@HOST with a login',
    })
  }
  const headers = {
    accept: 'application/vnd.schemaregistry.v1+json',
    ...(user !== undefined && {
      authorization: basicAuthorization(unescaped(user), unescaped(password)),
    }),
  }
  const get = async (path: string, query = ''): Promise<RegisteredSchema> => {
    const { href } = new URL(path, base)
    const { status, statusText, json } = await httpRequest(new URL(href + query), {
      headers,
      retryTimeoutMs,
    }).catch((cause: unknown) => {
      const message = `the schema registry ${base} cannot be reached: ${systemErrorReason(cause)}`
      throw new SchemaRegistryError(message, { cause })
    })
    if (status === 200 && typeof json['schema'] === 'string')
      return json as unknown as RegisteredSchema
    const reason = typeof json['message'] === 'string' ? json['message'] : statusText
    const message = `${href} answered ${status}: ${status === 200 ? 'it is not a schema' : reason}`
    if (NOT_THERE.includes(status)) {
      // A registry says in JSON what it does not have. A proxy or a web server does not.
      if (Object.keys(json).length > 0) throw new InvalidArgumentError(message)
      throw new SchemaRegistryError(`there is no schema registry at this URL: ${message}`, {
        hint: 'check the host, the port and the path of --schema-registry',
      })
    }
    const isLogin = status === 401 || status === 403
    throw new SchemaRegistryError(
      isLogin ? `the schema registry refuses the login: ${message}` : message,
      {
        hint: isLogin
          ? 'give a user and password that may read schemas, as in https://USER:PASSWORD@HOST'
          : undefined,
      },
    )
  }
  const byId = async (id: string, subject: string): Promise<RegisteredSchema> => {
    if (isGuid(id)) return get(`schemas/guids/${id}`)
    try {
      return await get(`schemas/ids/${id}`, `?subject=${encodeURIComponent(subject)}`)
    } catch (error) {
      // A subject may be named after the record, and not every registry then finds the id with that of the topic.
      if (error instanceof InvalidArgumentError) return get(`schemas/ids/${id}`)
      throw error
    }
  }
  return async (id, subject) => {
    if (id === undefined) throw new InvalidArgumentError('it names no schema')
    return withReferences(await byId(id, subject), (name, version) =>
      get(`subjects/${encodeURIComponent(name)}/versions/${version}`, '?deleted=true'),
    )
  }
}

/** A text whose `%` are no valid escapes was not escaped. */
function unescaped(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}

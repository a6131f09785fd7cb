import { InvalidArgumentError } from '../../base/errors.ts'
import { HttpRoutes } from '../../base/platform/http-routes.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import {
  type HttpOptions,
  type HttpRequest,
  httpRequest,
  type HttpResponse,
} from '../../client/http-request.ts'
import { isGuid } from './framing.ts'
import {
  type RegisteredSchema,
  withReferences,
} from '../../internal-topics/schemas/registered-schemas.ts'
import { SchemaRegistryError } from './registry-error.ts'
import { type RegistryServer, registryServersOf } from './registry-urls.ts'
import type { SchemaSource } from './schemas.ts'

const RETRY_TIMEOUT_MS = 10_000
/** The statuses with which a registry that works says that it has no such schema. */
const NOT_THERE = [400, 404, 422]
/** A registry adds two digits to the status, as in 40403. An unknown path has the status alone as its code. */
const OWN_ERROR_CODE = /^4\d{4}$/

interface RegistryOptions {
  /** How long a request is repeated while the registry is busy or away. */
  readonly retryTimeoutMs?: number
  readonly onNote?: ((text: string) => void) | undefined
}

/**
 * Asks Confluent's Schema Registry, or another with its REST API. A user and password may be in a URL, and no error shows them.
 * @param urls of the servers of one registry, with commas between them
 */
export function schemasAt(urls: string, options: RegistryOptions = {}): SchemaSource {
  const registry = new Registry(urls, options)
  return async (id, subject) => {
    if (id === undefined) throw new InvalidArgumentError('it names no schema')
    // A subject may be named after the record, and not every registry then finds the id with that of the topic.
    const schema = await (isGuid(id)
      ? registry.schemaAt(`schemas/guids/${id}`)
      : registry.schemaAt(
          `schemas/ids/${id}?subject=${encodeURIComponent(subject)}`,
          `schemas/ids/${id}`,
        ))
    return withReferences(schema, (name, version) =>
      registry.schemaAt(`subjects/${encodeURIComponent(name)}/versions/${version}?deleted=true`),
    )
  }
}

class Registry {
  readonly #options: HttpOptions
  /** The one that has answered last comes first, as in Confluent's clients. */
  #servers: readonly RegistryServer[]
  /** A response has shown that this is a registry. */
  #isProven = false

  constructor(urls: string, { retryTimeoutMs = RETRY_TIMEOUT_MS, onNote }: RegistryOptions) {
    this.#servers = registryServersOf(urls)
    this.#options = { routes: new HttpRoutes({ onNote }), retryTimeoutMs }
  }

  /** Throws InvalidArgumentError if the registry has the schema at neither path, and SchemaRegistryError if that is unknown. */
  async schemaAt(path: string, otherPath?: string): Promise<RegisteredSchema> {
    const { request, status, statusText, json } = await this.#get(path)
    if (status === 200 && typeof json['schema'] === 'string') {
      this.#isProven = true
      return json as unknown as RegisteredSchema
    }
    const { origin, pathname } = request.url
    const reason = typeof json['message'] === 'string' ? json['message'] : statusText
    const message = `${origin}${pathname} answered ${status}: ${status === 200 ? 'it is not a schema' : reason}`
    if (status === 401 || status === 403) {
      throw new SchemaRegistryError(`the schema registry refuses the login: ${message}`, {
        hint: 'give a user and password that may read schemas, as in https://USER:PASSWORD@HOST',
      })
    }
    if (!NOT_THERE.includes(status)) throw new SchemaRegistryError(message)
    // A registry says in JSON what it does not have. A proxy or a web server does not.
    if (Object.keys(json).length > 0) {
      if (otherPath !== undefined) return this.schemaAt(otherPath)
      this.#isProven ||=
        OWN_ERROR_CODE.test(String(json['error_code'])) || (await this.#listsSubjects())
      if (this.#isProven) throw new InvalidArgumentError(message)
    }
    throw new SchemaRegistryError(`there is no schema registry at this URL: ${message}`, {
      hint: 'check the host, the port and the path of --schema-registry',
    })
  }

  /** Some releases of Apicurio have no code of their own for a missing schema, and older registries know no path for GUIDs. */
  async #listsSubjects(): Promise<boolean> {
    const { status, body } = await this.#get('subjects?limit=1')
    return status === 200 && body.trimStart().startsWith('[')
  }

  async #get(path: string): Promise<HttpResponse<HttpRequest>> {
    const requests = this.#servers.map((each) => ({ ...each, url: new URL(path, each.base) }))
    try {
      const response = await httpRequest(requests, this.#options)
      this.#servers = [...new Set([response.request, ...requests])]
      return response
    } catch (cause) {
      const names = requests.map(({ base }) => base).join(', ')
      throw new SchemaRegistryError(
        `the schema registry ${names} cannot be reached: ${messageOf(cause)}`,
        { cause },
      )
    }
  }
}

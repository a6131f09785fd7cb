/**
 * An HTTP client for Confluent's Schema Registry and others with the same REST API. It
 * distinguishes a registry that lacks a schema from one that is unreachable, and from a server that
 * is no registry at all.
 */
import { mapInChunks } from '../../../base/concurrency/map-in-chunks.ts'
import { InvalidArgumentError } from '../../../base/errors.ts'
import { HttpRoutes } from '../../../base/platform/http-routes.ts'
import { messageOf } from '../../../base/platform/system-errors.ts'
import {
  type HttpOptions,
  type HttpRequest,
  httpRequest,
  type HttpResponse,
} from '../../../kafka/client/http-request.ts'
import { isGuid } from './framing.ts'
import {
  type RegisteredSchema,
  withReferences,
} from '../../../kafka/internal-topics/schemas/registered-schemas.ts'
import type { Schema } from '../../../kafka/schema-types/schema.ts'
import { ifUsable, SchemaRegistryError } from './errors.ts'
import { MEDIA_TYPE, type RegistryServer, registryServersOf } from './registry-urls.ts'
import { MAX_VERSIONS, type SchemaSource, type SchemaVersion } from './schema-source.ts'

const RETRY_TIMEOUT_MS = 10_000
/** The statuses with which a working registry says that it lacks a schema or rejects it. */
const REFUSALS = [400, 404, 422]
/**
 * Matches a registry's specific error codes, which add two digits to the status, as in 40403. For
 * an unknown path the code is the status alone.
 */
const OWN_ERROR_CODE = /^4\d{4}$/

interface RegistryOptions {
  /** How long a request is retried while the registry is busy or unreachable. */
  readonly retryTimeoutMs?: number
  /** A client's config file, which may have the login. */
  readonly loginFile?: string | undefined
  /** The flag that names that file, for hints. The default is `--command-config`. */
  readonly loginFlag?: string | undefined
  /** Makes the running requests and all later ones fail with its reason. */
  readonly signal?: AbortSignal | undefined
}

/**
 * Returns a source that fetches schemas from a registry. A URL may contain a user and password,
 * which no error shows.
 *
 * @param urls the comma-separated URLs of the servers of one registry
 */
export function schemasInRegistry(urls: string, options: RegistryOptions = {}): SchemaSource {
  const registry = new Registry(urls, options)
  const byId: SchemaSource = async (id, subject) => {
    if (id === undefined) throw new InvalidArgumentError('it names no schema')
    // The subject may be named after the record type, and some registries then do not find the id
    // under the topic's subject. So the id is also tried alone.
    const schema = await (isGuid(id)
      ? registry.ask<RegisteredSchema>(`schemas/guids/${id}`, 'schema')
      : registry.ask<RegisteredSchema>(
          `schemas/ids/${id}?subject=${encodeURIComponent(subject)}`,
          'schema',
          { otherPath: `schemas/ids/${id}` },
        ))
    return registry.withReferences(schema)
  }
  return Object.assign(byId, { versionsOf: (subject: string) => registry.versionsOf(subject) })
}

/** The registry works, but lacks the requested item or finds the request invalid. */
export class RegistryRefusal extends InvalidArgumentError {
  override readonly name = 'InvalidArgumentError'
  readonly status: number

  constructor(message: string, status: number) {
    super(message)
    this.status = status
  }
}

export class Registry {
  /** The URLs of the servers, without their logins. */
  readonly urls: string
  readonly #options: HttpOptions
  readonly #loginFlag: string
  /**
   * The servers in the order in which they are tried. The one that answered last comes first, as in
   * Confluent's clients.
   */
  #servers: readonly RegistryServer[]
  /** Whether a response has shown that the server is a schema registry. */
  #isConfirmedRegistry = false

  constructor(urls: string, options: RegistryOptions) {
    const { retryTimeoutMs = RETRY_TIMEOUT_MS, loginFile, loginFlag = '--command-config' } = options
    this.#loginFlag = loginFlag
    this.#servers = registryServersOf(urls, loginFile)
    this.urls = this.#servers.map(({ base }) => base).join(', ')
    this.#options = { routes: new HttpRoutes(), retryTimeoutMs, signal: options.signal }
  }

  withReferences(schema: RegisteredSchema): Promise<Schema> {
    return withReferences(schema, (name, version) =>
      this.ask<RegisteredSchema>(
        `subjects/${encodeURIComponent(name)}/versions/${version}?deleted=true`,
        'schema',
      ),
    )
  }

  /**
   * Returns the newest `MAX_VERSIONS` versions of a subject, oldest first. The list is empty if the
   * registry lacks the subject, or lets this user look up only ids.
   */
  async versionsOf(subject: string): Promise<SchemaVersion[]> {
    const path = `subjects/${encodeURIComponent(subject)}/versions`
    const { request, status, statusText, body } = await this.#send(path)
    // These failures may be temporary, so they must not be taken for a subject without versions.
    if (status === 408 || status === 429 || (status >= 500 && status !== 501)) {
      const { origin, pathname } = request.url
      throw new SchemaRegistryError(`${origin}${pathname} answered ${status}: ${statusText}`)
    }
    const isList = status === 200 && body.trimStart().startsWith('[')
    const numbers = (isList ? (body.match(/\d+/g) ?? []) : []).map(Number).sort((a, b) => a - b)
    const versions = await mapInChunks(numbers.slice(-MAX_VERSIONS), (number) =>
      ifUsable(async () => {
        const found = await this.ask<RegisteredSchema & { id: number }>(
          `${path}/${number}`,
          'schema',
        )
        return { id: found.id, schema: await this.withReferences(found) }
      }),
    )
    return versions.filter((version) => version !== undefined)
  }

  /**
   * Sends a request, with `body` if there is one, and returns the JSON response. If the registry
   * refuses `path`, then `otherPath` is tried. Throws RegistryRefusal if it refuses all paths, and
   * SchemaRegistryError for any other failure.
   *
   * @param member the name of a string, number or boolean that every valid response has
   */
  async ask<T>(
    path: string,
    member: keyof T & string,
    { otherPath, body }: { readonly otherPath?: string; readonly body?: object | undefined } = {},
  ): Promise<T> {
    const response = await this.#send(path, body)
    const { status, json } = response
    if (status === 200 && typeof (json[member] ?? null) !== 'object') {
      this.#isConfirmedRegistry = true
      return json as T
    }
    if (otherPath !== undefined && REFUSALS.includes(status) && Object.keys(json).length > 0)
      return this.ask<T>(otherPath, member)
    return this.#fail(response, body === undefined)
  }

  /** Sends a request, and returns the JSON of its response. Throws as {@link ask}. */
  async request<T>(method: string, path: string, body?: object): Promise<T> {
    const response = await this.#send(path, body, method)
    try {
      if (response.status === 200) return JSON.parse(response.body) as T
    } catch {
      // The failure below names the URL that has answered with something else.
    }
    return this.#fail(response, method === 'GET')
  }

  /** Like {@link request}, but returns undefined if the registry lacks the item. Throws SchemaRegistryError. */
  async find<T>(path: string, method = 'GET'): Promise<T | undefined> {
    try {
      return await this.request<T>(method, path)
    } catch (error) {
      if (!(error instanceof RegistryRefusal)) throw error
      if (error.status === 404) return undefined
      throw new SchemaRegistryError(error.message)
    }
  }

  async #fail(
    { request, status, statusText, json }: HttpResponse<HttpRequest>,
    isRead: boolean,
  ): Promise<never> {
    const { origin, pathname } = request.url
    const reason = typeof json['message'] === 'string' ? json['message'] : statusText
    const message = `${origin}${pathname} answered ${status}: ${status === 200 ? 'it is not a schema' : reason}`
    if (status === 401 || status === 403) {
      throw new SchemaRegistryError(`the schema registry refuses the login: ${message}`, {
        hint: `give a user and password that may ${isRead ? 'read' : 'read and add'} schemas, as basic.auth.user.info=USER:PASSWORD in the file of ${this.#loginFlag}, or as in https://USER:PASSWORD@HOST`,
      })
    }
    if (!REFUSALS.includes(status)) throw new SchemaRegistryError(message)
    // A registry reports a missing item in JSON, whereas a proxy or a web server does not.
    if (Object.keys(json).length > 0) {
      this.#isConfirmedRegistry ||=
        OWN_ERROR_CODE.test(String(json['error_code'])) || (await this.#listsSubjects())
      if (this.#isConfirmedRegistry) throw new RegistryRefusal(message, status)
    }
    throw new SchemaRegistryError(`there is no schema registry at this URL: ${message}`, {
      hint: 'check the host, the port and the path of --schema-registry',
    })
  }

  /**
   * Whether the server can list subjects, which shows that it is a registry. The error code is not
   * always enough: some releases of Apicurio have no specific code for a missing schema, and older
   * registries have no path for GUIDs.
   */
  async #listsSubjects(): Promise<boolean> {
    const { status, body } = await this.#send('subjects?limit=1')
    return status === 200 && body.trimStart().startsWith('[')
  }

  async #send(path: string, body?: object, method?: string): Promise<HttpResponse<HttpRequest>> {
    const requests = this.#servers.map((each) => ({
      server: each,
      method,
      url: new URL(path, each.base),
      headers: { ...each.headers, ...(body && { 'content-type': MEDIA_TYPE }) },
      body: body && JSON.stringify(body),
    }))
    try {
      const response = await httpRequest(requests, this.#options)
      this.#servers = [...new Set([response.request.server, ...this.#servers])]
      return response
    } catch (cause) {
      this.#options.signal?.throwIfAborted()
      throw new SchemaRegistryError(
        `the schema registry ${this.urls} cannot be reached: ${messageOf(cause)}`,
        { cause },
      )
    }
  }
}

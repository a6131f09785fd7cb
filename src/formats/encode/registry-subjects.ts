import { InvalidInputError } from '../../base/errors.ts'
import {
  contextOf,
  type RegisteredSchema,
  type SchemaReference,
} from '../../kafka/internal-topics/schemas/registered-schemas.ts'
import type { Schema } from '../../kafka/schema-types/schema.ts'
import { parseSchema } from '../../kafka/schema-types/parse-schema.ts'
import { Registry, RegistryRefusal } from '../decode/schemas/registry.ts'
import { SchemaRegistryError } from '../decode/schemas/errors.ts'
import { quotedExcerpt } from '../input/record-groups.ts'
import { isSameSchema, type SchemaWithId, type Subjects } from './subjects.ts'

interface Version extends RegisteredSchema {
  readonly id: number
  readonly version: number
}

function pathOf(subject: string): string {
  return `subjects/${encodeURIComponent(subject)}`
}

/**
 * Looks up and registers schemas in a schema registry, over its REST API, for an append. As in
 * Confluent's serializers, the subject of an imported file is its path. All methods throw
 * SchemaRegistryError.
 */
export class RegistrySubjects implements Subjects {
  readonly place = 'the schema registry'
  readonly #registry: Registry
  readonly #skipsOtherContexts: boolean

  /**
   * @param registers Whether missing schemas will be registered. A schema that exists only in
   * another context of the registry then counts as missing.
   */
  constructor(urls: string, loginFile: string | undefined, registers = false) {
    this.#skipsOtherContexts = registers && !urls.includes('/contexts/')
    this.#registry = new Registry(urls, { loginFile })
  }

  async findVersion(subject: string, version?: number): Promise<SchemaWithId | undefined> {
    const found = await this.#ask<Version>(
      `${pathOf(subject)}/versions/${version ?? 'latest'}`,
      'id',
    )
    return found && { ...found, schema: await this.#registry.withReferences(found) }
  }

  async findSchema(subject: string, schema: Schema): Promise<SchemaWithId | undefined> {
    const found = await this.#find(subject, schema)
    // The registered text is used, because it may have its nested messages at other indexes than
    // the file.
    if (found !== undefined && schema.type === 'PROTOBUF')
      return { ...found, schema: { ...schema, text: found.schema } }
    if (found !== undefined) return { ...found, schema }
    const latest = await this.findVersion(subject)
    return latest !== undefined && (await isSameSchema(schema, latest.schema)) ? latest : undefined
  }

  /**
   * Registers a schema and the files that it imports. The result includes any default rules that
   * the registry gives it.
   */
  async register(subject: string, schema: Schema): Promise<SchemaWithId> {
    for (const { name, schema: each } of schema.references) {
      const imported = [contextOf(subject) + name, each] as const
      if ((await this.#find(...imported)) === undefined) await this.register(...imported)
    }
    const body = await this.#bodyOf(subject, schema)
    const added = body && (await this.#ask<Version>(`${pathOf(subject)}/versions`, 'id', body))
    if (added !== undefined) return { ...(await this.#find(subject, schema)), ...added, schema }
    throw new SchemaRegistryError(
      `${this.place} has not added the schema to ${quotedExcerpt(subject)}`,
    )
  }

  /**
   * Throws if the schema is invalid, or incompatible with the subject. Compatibility is not checked
   * if its imports are not registered yet, because the registry cannot compare it then.
   */
  async checkNew(subject: string, schema: Schema): Promise<void> {
    const refusal = (reason: string): SchemaRegistryError =>
      new SchemaRegistryError(`the schema cannot be added to ${quotedExcerpt(subject)}: ${reason}`)
    try {
      await (await parseSchema(schema)).validate?.()
    } catch (error) {
      throw error instanceof InvalidInputError ? refusal(error.message) : error
    }
    const body = await this.#bodyOf(subject, schema)
    if (body === undefined) return
    const answer = await this.#ask<{ is_compatible: boolean; messages?: string[] }>(
      `compatibility/${pathOf(subject)}/versions?verbose=true`,
      'is_compatible',
      body,
    )
    if (answer?.is_compatible === false)
      throw refusal(answer.messages?.join('; ') ?? 'it is incompatible')
  }

  async #find(subject: string, schema: Schema): Promise<Version | undefined> {
    const body = await this.#bodyOf(subject, schema)
    return body && this.#ask<Version>(pathOf(subject), 'id', body)
  }

  /**
   * Builds the request body for a schema. Returns undefined if one of its imports is not
   * registered.
   */
  async #bodyOf(subject: string, schema: Schema): Promise<RegisteredSchema | undefined> {
    const references: SchemaReference[] = []
    for (const { name, schema: each } of schema.references) {
      const found = await this.#find(contextOf(subject) + name, each)
      if (found === undefined) return undefined
      references.push({ name, subject: name, version: found.version })
    }
    return { schema: schema.text, schemaType: schema.type, references }
  }

  /**
   * Sends a request whose response must have the field `member`. Returns undefined if the registry
   * does not have the resource.
   */
  async #ask<T>(path: string, member: keyof T & string, body?: object): Promise<T | undefined> {
    try {
      const found = await this.#registry.ask<T & Partial<Version>>(path, member, { body })
      // A registry also searches its other contexts, whose ids and versions mean something else in
      // ours.
      const context = contextOf(found.subject ?? '')
      const isForeign = context !== '' && !path.startsWith(pathOf(context))
      return isForeign && this.#skipsOtherContexts ? undefined : found
    } catch (cause) {
      if (!(cause instanceof RegistryRefusal)) throw cause
      if (cause.status === 404) return undefined
      throw new SchemaRegistryError(cause.message, { cause })
    }
  }
}

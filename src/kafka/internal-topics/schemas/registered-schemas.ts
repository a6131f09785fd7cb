import { InvalidArgumentError } from '../../../base/errors.ts'
import type { Schema } from '../../schema-types/schema.ts'

/** A schema as a schema registry returns it, and as its topic `_schemas` stores it. */
export interface RegisteredSchema {
  readonly schema: string
  /**
   * The subject with its context, as in `:.staging:orders-value`. Older registries leave it out
   * when they are asked for an id.
   */
  readonly subject?: string | undefined
  readonly schemaType?: string | undefined
  readonly references?: readonly SchemaReference[] | null | undefined
}

export interface SchemaReference {
  readonly name: string
  readonly subject: string
  readonly version: number
}

export const MAX_REFERENCES = 1000

/**
 * Returns the prefix of a subject that names its context, such as `:.staging:`, or '' for the
 * default context.
 */
export function contextOf(subject: string): string {
  const [prefix = ''] = /^:\.[^:]*:/.exec(subject) ?? []
  return prefix === ':.:' ? '' : prefix
}

export function withoutContext(subject: string): string {
  return subject.replace(/^:\.[^:]*:/, '')
}

/**
 * Returns a subject in its stored form, with the prefix of its context. A subject that names no
 * context gets `context`.
 */
export function qualified(subject: string, context = ''): string {
  const name = withoutContext(subject)
  return (name === subject ? context : contextOf(subject)) + name
}

/** Returns the name of the context with this prefix, such as `.staging`. */
export function contextName(context: string): string {
  return context.slice(1, -1) || '.'
}

/**
 * Resolves a schema's references, recursively. A reference without a context is in the context of
 * the referring schema.
 * @param versionOf fetches a version of a subject. It is called once for each.
 */
export function withReferences(
  registered: RegisteredSchema,
  versionOf: (subject: string, version: number) => RegisteredSchema | Promise<RegisteredSchema>,
): Promise<Schema> {
  const found = new Map<string, Schema>()
  let referencesLeft = MAX_REFERENCES
  const resolve = async (each: RegisteredSchema, context: string): Promise<Schema> => {
    const references: { name: string; schema: Schema }[] = []
    for (const { name, subject, version } of each.references ?? []) {
      const referred = subject.startsWith(':.') ? subject : context + subject
      const key = `${version} ${referred}`
      let schema = found.get(key)
      if (schema === undefined) {
        if (referencesLeft-- === 0)
          throw new InvalidArgumentError('a schema has too many references')
        schema = await resolve(await versionOf(referred, version), contextOf(referred))
        found.set(key, schema)
      }
      references.push({ name, schema })
    }
    return { text: each.schema, type: each.schemaType, references }
  }
  return resolve(registered, contextOf(registered.subject ?? ''))
}

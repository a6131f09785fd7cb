/**
 * Checks a new schema against the earlier versions of its subject, at the subject's compatibility
 * level.
 */
import { InvalidInputError } from '../../base/errors.ts'
import type { StoredSchema } from '../../kafka/internal-topics/schemas/records.ts'
import { SchemaComparison } from '../../kafka/schema-types/comparison.ts'
import type { ParsedSchema } from '../../kafka/schema-types/parsed-schema-type.ts'
import { type SchemaCandidate, parseRegistered, typeOf } from './candidate.ts'
import { shortened } from './errors.ts'
import { settingOf } from './settings.ts'
import type { RegistryStore } from './store.ts'

export interface CompatibilityResult {
  readonly level: string
  /** The reasons why the schema is incompatible; empty if it is compatible. */
  readonly messages: readonly string[]
  readonly warnings: ReadonlySet<string>
}

/**
 * Compares a schema with the last of these versions or, at a transitive level, with all of them,
 * newest first. It stops at the first incompatible version.
 */
export async function checkCompatibility(
  store: RegistryStore,
  candidate: SchemaCandidate,
  versions: readonly StoredSchema[],
): Promise<CompatibilityResult> {
  const level = String(settingOf(store, 'CONFIG', candidate.subject)['compatibilityLevel'])
  const compared = level === 'NONE' ? [] : versions.slice(level.endsWith('_TRANSITIVE') ? 0 : -1)
  const warnings = new Set<string>()
  const reading = (reader: ParsedSchema, writer: ParsedSchema, what: string): string[] => {
    const comparison = new SchemaComparison()
    const problems = reader.problemsReading(writer.model, comparison)
    for (const each of comparison.warnings) warnings.add(each)
    return problems.map(({ path, text }) => `${what}${path && ` at ${path.slice(1)}`}: ${text}`)
  }
  const against = async (stored: StoredSchema): Promise<string[]> => {
    const name = `version ${stored.version}`
    if (typeOf(stored) !== candidate.schemaType)
      return [`${name} is ${typeOf(stored)}, and the new schema is ${candidate.schemaType}`]
    let old: ParsedSchema
    try {
      old = await parseRegistered(store, stored)
    } catch (error) {
      if (!(error instanceof InvalidInputError)) throw error
      return [`kafkats cannot judge ${name}: ${error.message}`]
    }
    return [
      ...(level.startsWith('FORWARD')
        ? []
        : reading(candidate.parsed, old, `the new schema cannot read ${name}`)),
      ...(level.startsWith('BACKWARD')
        ? []
        : reading(old, candidate.parsed, `${name} cannot read the new schema`)),
    ]
  }
  for (const stored of compared.reverse()) {
    const messages = await against(stored)
    if (messages.length > 0) return { level, messages: messages.map(shortened), warnings }
  }
  // If `_schemas` is damaged, the schema does not pass, because the damage may hide a version or a
  // stricter level.
  return {
    level,
    warnings,
    messages:
      store.damage === undefined ? [] : [`kafkats cannot judge it, because ${store.damage}`],
  }
}

import { isRecord } from '../../schema-types/is-record.ts'
import type { Schema } from '../../schema-types/schema.ts'
import { listed, quoted } from '../input/record.ts'
import { Mismatch } from './mismatch.ts'
import type { SchemaWithId } from './subjects.ts'

/** A rule of Confluent's data contracts. Its serializers run these, and kafkats does not. */
type Rule = Readonly<Record<string, unknown>>

/**
 * The error for values that would be stored in the clear under a rule that encrypts them. Other
 * rules get a note.
 *
 * @param isEncrypted the user says that the fields are encrypted already
 */
export function refusalByRules(
  version: SchemaWithId,
  isEncrypted: boolean,
  onNote: (text: string) => void,
): Mismatch | undefined {
  const { domainRules, encodingRules } = isRecord(version.ruleSet) ? version.ruleSet : {}
  const rules = [domainRules, encodingRules]
    .flat()
    .filter(isRecord)
    .filter((rule) => rule['disabled'] !== true && rule['mode'] !== 'READ')
  const ofType = (type: string): Rule[] => rules.filter((rule) => typeOf(rule) === type)
  const others = rules.filter((rule) => !typeOf(rule).startsWith('ENCRYPT')).map(nameOf)
  if (others.length > 0) onNote(`the schema has rules that kafkats does not run: ${listed(others)}`)
  const [ofPayload] = ofType('ENCRYPT_PAYLOAD')
  if (ofPayload !== undefined) {
    return new Mismatch(
      `the rule ${quoted(nameOf(ofPayload))} of its schema encrypts all its bytes, which kafkats cannot do`,
      'copy encrypted records without a decoder and without a schema',
    )
  }
  const ofFields = ofType('ENCRYPT').find((rule) => selectsFields(rule, version))
  if (ofFields === undefined || isEncrypted) return undefined
  return new Mismatch(
    `the rule ${quoted(nameOf(ofFields))} of its schema encrypts fields, which kafkats cannot do`,
    'if the input has those fields encrypted already, add --already-encrypted',
  )
}

function nameOf(rule: Rule): string {
  return String(rule['name'])
}

function typeOf(rule: Rule): string {
  return String(rule['type']).toUpperCase()
}

/** A registry's default rules reach schemas without their tags too. A rule without tags takes all fields. */
function selectsFields({ tags }: Rule, { schema, metadata }: SchemaWithId): boolean {
  if (!Array.isArray(tags) || tags.length === 0) return true
  const schemas = new Set<Schema>([schema])
  for (const { references } of schemas) for (const each of references) schemas.add(each.schema)
  const texts = [...[...schemas].map(({ text }) => text), JSON.stringify(metadata ?? null)]
  return tags.some((tag) =>
    texts.some((text) => text.includes(JSON.stringify(tag)) || text.includes(`'${String(tag)}'`)),
  )
}

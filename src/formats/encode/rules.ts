import { InvalidInputError } from '../../base/errors.ts'
import { isRecord } from '../../schema-types/is-record.ts'
import { listed, quoted } from '../input/record.ts'
import { Mismatch } from './mismatch.ts'
import type { SchemaWithId } from './subjects.ts'
import { taggedInAvro } from './tagged/avro.ts'
import { taggedInJson } from './tagged/json-schema.ts'
import { taggedInProtobuf } from './tagged/protobuf.ts'
import { type FindTagged, tagTest, withReferences } from './tagged/tags.ts'

/** A rule of Confluent's data contracts. Its serializers run these, and kafkats does not. */
type Rule = Readonly<Record<string, unknown>>

/** Takes an encoded key or value without its id. Throws Mismatch if a rule would have encrypted or changed any of it. */
export type RuleCheck = (bytes: Buffer) => void

/**
 * A check for each rule that encrypts or changes fields, as one that masks them does. Other rules leave the bytes as they are, and get a note.
 *
 * @param isEncrypted the user says that the fields are encrypted or changed already
 */
export async function ruleChecksOf(
  version: SchemaWithId,
  isEncrypted: boolean,
  onNote: (text: string) => void,
): Promise<readonly RuleCheck[]> {
  const { domainRules, encodingRules } = isRecord(version.ruleSet) ? version.ruleSet : {}
  const rules = [domainRules, encodingRules]
    .flat()
    .filter(isRecord)
    .filter((rule) => rule['disabled'] !== true && rule['mode'] !== 'READ')
  const ofType = (type: string): Rule[] => rules.filter((rule) => typeOf(rule) === type)
  const transforms = rules.filter((rule) => !encrypts(rule) && rule['kind'] === 'TRANSFORM')
  const others = rules.filter((rule) => !encrypts(rule) && !transforms.includes(rule)).map(nameOf)
  if (others.length > 0) onNote(`the schema has rules that kafkats does not run: ${listed(others)}`)
  const ofFields = isEncrypted
    ? []
    : [...ofType('ENCRYPT'), ...transforms].filter((it) => maySelectFields(it, version))
  return [
    ...ofType('ENCRYPT_PAYLOAD').map(payloadCheck),
    ...(await Promise.all(ofFields.map((rule) => fieldCheck(rule, version)))),
  ]
}

function payloadCheck(rule: Rule): RuleCheck {
  return () => {
    throw new Mismatch(
      `the rule ${quoted(nameOf(rule))} of its schema encrypts all its bytes, which kafkats cannot do`,
      'copy encrypted records without a decoder and without a schema',
    )
  }
}

async function fieldCheck(rule: Rule, { schema, metadata }: SchemaWithId): Promise<RuleCheck> {
  const taggedIn =
    schema.type === 'PROTOBUF'
      ? taggedInProtobuf
      : schema.type === 'JSON'
        ? taggedInJson
        : taggedInAvro
  const find = await taggedIn(schema, tagTest(tagsOf(rule), metadata)).catch(
    (error: unknown): FindTagged => {
      if (!(error instanceof InvalidInputError)) throw error
      // The tags of a schema that only a library can parse are unknown, so all values are refused.
      return () => []
    },
  )
  const [does, done] = encrypts(rule) ? ['encrypts', 'encrypted'] : ['changes', 'changed']
  return (bytes) => {
    const path = find(bytes)
    if (path === undefined) return
    throw new Mismatch(
      `the rule ${quoted(nameOf(rule))} of its schema ${does} fields, which kafkats cannot do`,
      `if the input has those fields ${done} already, add --already-encrypted`,
      path,
    )
  }
}

function encrypts(rule: Rule): boolean {
  return typeOf(rule).startsWith('ENCRYPT')
}

function tagsOf({ tags }: Rule): readonly unknown[] {
  return Array.isArray(tags) ? tags : []
}

function nameOf(rule: Rule): string {
  return String(rule['name'])
}

function typeOf(rule: Rule): string {
  return String(rule['type']).toUpperCase()
}

/** A registry's default rules reach schemas without their tags too. A rule without tags takes all fields. */
function maySelectFields(rule: Rule, { schema, metadata }: SchemaWithId): boolean {
  const tags = tagsOf(rule)
  if (tags.length === 0) return true
  const texts = [
    ...withReferences(schema).map(({ text }) => text),
    JSON.stringify(metadata ?? null),
  ]
  return tags.some((tag) =>
    texts.some((text) => text.includes(JSON.stringify(tag)) || text.includes(`'${String(tag)}'`)),
  )
}

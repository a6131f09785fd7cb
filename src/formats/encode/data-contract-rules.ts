/**
 * Guards an append against the rules of Confluent's data contracts, which Confluent's serializers
 * run and kafkats does not. A value that a rule would have encrypted or masked is refused, so that
 * it does not reach the log in clear text.
 */
import { InvalidInputError } from '../../base/errors.ts'
import { isRecord } from '../../kafka/schema-types/is-record.ts'
import { quotedList, quotedExcerpt } from '../input/record-groups.ts'
import { Mismatch } from './mismatch.ts'
import type { SchemaWithId } from './subjects.ts'
import { taggedInAvro } from './tagged/avro.ts'
import { taggedInJson } from './tagged/json-schema.ts'
import { taggedInProtobuf } from './tagged/protobuf.ts'
import { type FindTagged, tagTest, reachableSchemas } from './tagged/tags.ts'

/** One rule of a schema's `ruleSet`, as the registry returns it. */
type Rule = Readonly<Record<string, unknown>>

/**
 * Checks an encoded key or value, given without its schema id. Throws Mismatch if a rule would have
 * encrypted or changed any of it.
 */
export type RuleCheck = (bytes: Buffer) => void

/**
 * Returns a check for each rule that encrypts or transforms data, such as one that masks fields.
 * Other rules leave the bytes as they are, and are only reported to `onNote`.
 *
 * @param isEncrypted Whether the user has said that the fields are encrypted or transformed already
 * (`--already-encrypted`).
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
  if (others.length > 0)
    onNote(`the schema has rules that kafkats does not run: ${quotedList(others)}`)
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
      `the rule ${quotedExcerpt(nameOf(rule))} of its schema encrypts all its bytes, which kafkats cannot do`,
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
      // If our parser cannot read the schema, its tags are unknown, so every value is refused.
      return () => []
    },
  )
  const [does, done] = encrypts(rule) ? ['encrypts', 'encrypted'] : ['changes', 'changed']
  return (bytes) => {
    const path = find(bytes)
    if (path === undefined) return
    throw new Mismatch(
      `the rule ${quotedExcerpt(nameOf(rule))} of its schema ${does} fields, which kafkats cannot do`,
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

/**
 * Whether a rule may apply to a field of this schema, judged by searching the schema's text for the
 * rule's tags. A registry attaches its default rules even to schemas that lack their tags. A rule
 * without tags applies to all fields.
 */
function maySelectFields(rule: Rule, { schema, metadata }: SchemaWithId): boolean {
  const tags = tagsOf(rule)
  if (tags.length === 0) return true
  const texts = [
    ...reachableSchemas(schema).map(({ text }) => text),
    JSON.stringify(metadata ?? null),
  ]
  return tags.some((tag) =>
    texts.some((text) => text.includes(JSON.stringify(tag)) || text.includes(`'${String(tag)}'`)),
  )
}

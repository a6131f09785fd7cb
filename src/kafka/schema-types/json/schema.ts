import { memoized } from '../../../base/collections/memoized.ts'
import { InvalidInputError } from '../../../base/errors.ts'
import { parseComparableDecimal } from '../../../base/text/decimal-order.ts'
import { type JsonDraft, validatorOf } from './drafts.ts'
import { isRecord } from '../is-record.ts'
import type { Schema } from '../schema.ts'
import { printJson, sortedJson } from '../json-tree.ts'
import type { ParsedSchema } from '../parsed-schema-type.ts'
import { compareJson } from './compare.ts'
import { type JsonNode, parseJsonSchema } from './parse.ts'

/**
 * The validators that check schemas against the meta-schema of each draft. They ignore
 * `uniqueItems`, because Ajv would compare all pairs of an enum's values, and a repeated one does
 * no harm.
 */
const validators = memoized(async (draft: JsonDraft) =>
  (await validatorOf(draft)).removeKeyword('uniqueItems'),
)

/**
 * Parses a JSON Schema, and returns it with the operations that a schema registry needs. Throws
 * InvalidInputError.
 */
export function jsonSchema(
  { text }: Schema,
  referenced: Schema['references'],
): ParsedSchema<JsonNode> {
  const model = parseJsonSchema(text, referenced)
  return {
    model,
    validate: () => validate(JSON.parse(text), model.draft),
    text: (normalize) => printJson(normalize ? sortedJson(model.json) : model.json),
    identity: (normalize) => printJson(normalize ? sortedJson(model.json) : model.json, numberKey),
    problemsReading: (writer, comparison) => compareJson(model, writer, comparison),
  }
}

/**
 * Returns one spelling for the numbers that Java treats as equal. It keeps the digits of a decimal
 * but not its notation, so 1e-07 equals 1E-7, and 1.0 differs from 1.
 */
function numberKey(text: string): string {
  const decimal = parseComparableDecimal(text)
  return decimal?.sign === 0 ? text.replace(/^-/, '') : JSON.stringify(decimal)
}

async function validate(schema: unknown, draft: JsonDraft): Promise<void> {
  if (typeof schema === 'boolean') return
  if (!isRecord(schema)) throw new InvalidInputError('it is neither an object nor a boolean')
  delete schema['$schema']
  const validator = await validators(draft)
  if (validator.validateSchema(schema) === true) return
  const reason = validator.errorsText(validator.errors?.slice(0, 1), { dataVar: '#' })
  throw new InvalidInputError(`it does not comply with ${draft}: ${reason}`)
}

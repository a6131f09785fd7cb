import type { Ajv, Options } from 'ajv'

const DRAFTS = ['draft-04', 'draft-06', 'draft-07', '2019-09', '2020-12'] as const
export type JsonDraft = (typeof DRAFTS)[number]

/**
 * Returns the draft of JSON Schema that a `$schema` names. As in Confluent's registry, it is draft
 * 7 if that is absent or unknown.
 */
export function draftOf($schema: unknown): JsonDraft {
  return (
    DRAFTS.find((draft) => typeof $schema === 'string' && $schema.includes(`/${draft}/`)) ??
    'draft-07'
  )
}

/**
 * Loads Ajv for a draft, and returns a validator that ignores unknown keywords and formats, and
 * never fetches a `$ref`. Give it schemas without their `$schema`, because it knows only one
 * spelling of that URL. Draft 6 uses the validator of draft 7, which only adds to it.
 */
export async function validatorOf(draft: JsonDraft, options: Options = {}): Promise<Ajv> {
  const { default: library } = await (draft === 'draft-04'
    ? import('ajv-draft-04')
    : draft === '2019-09'
      ? import('ajv/dist/2019.js')
      : draft === '2020-12'
        ? import('ajv/dist/2020.js')
        : import('ajv'))
  return new library.default({ strict: false, validateFormats: false, logger: false, ...options })
}

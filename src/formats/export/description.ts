import type { KeyValue } from 'hyparquet'
import { basename } from 'node:path'
import type { TypedColumn } from './typed-column.ts'

/**
 * What a Parquet export says about its keys and values, so that `import` reads them back without flags. It is JSON in the file's
 * metadata, under the key `kafkats`:
 *
 *   {"key":{"as":"utf8"},"value":{"as":"decoded","decoder":"json","jsonColumns":[["value","id"]]}}
 *
 * Columns of JSON text are listed here and keep the type of a string, because other programs treat Parquet's type JSON differently.
 */
export type Description = Readonly<Record<Part, PartDescription>>

export interface PartDescription {
  /** As `--key-as` or `--value-as`. */
  readonly as: string
  readonly decoder?: string | undefined
  /** Whether a record named a schema. Only the decoders `json-schema` and `schema` have this, which also read plain JSON. */
  readonly hasSchemaIds?: boolean | undefined
  /** The paths in the schema of the strings that hold JSON. */
  readonly jsonColumns?: readonly Path[] | undefined
  /** The paths of the fields in which a null means that the object had no such field. */
  readonly absentFields?: readonly Path[] | undefined
}

type Part = 'key' | 'value'
type Path = readonly string[]

const METADATA_KEY = 'kafkats'

export function writeDescription(
  options: Readonly<Record<Part, string>> &
    Readonly<Partial<Record<`${Part}Decoder`, string | undefined>>>,
  typed: Readonly<Partial<Record<Part, TypedColumn>>>,
  withSchemaIds: ReadonlySet<Part>,
): KeyValue[] {
  const describe = (part: Part): PartDescription => {
    const as = options[part]
    const decoder = decoderNameOf(options[`${part}Decoder`])
    const column = typed[part]
    const hasSchemaIds = /^(?:json.?)?schema$/.test(decoder ?? '')
      ? withSchemaIds.has(part)
      : undefined
    return {
      as,
      decoder,
      hasSchemaIds,
      jsonColumns: column?.jsonColumns,
      absentFields: column?.absentFields(),
    }
  }
  const description: Description = { key: describe('key'), value: describe('value') }
  return [{ key: METADATA_KEY, value: JSON.stringify(description) }]
}

/** The directory of a decoder module is of no use to whoever gets the file. */
export function decoderNameOf(given: string | undefined): string | undefined {
  return given === undefined ? undefined : basename(given).toLowerCase()
}

/** Returns undefined for a file that has none. Throws SyntaxError. */
export function readDescription(metadata: readonly KeyValue[] = []): Description | undefined {
  const text = metadata.find(({ key }) => key === METADATA_KEY)?.value
  return text === undefined ? undefined : (JSON.parse(text) as Description)
}

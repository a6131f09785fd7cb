import type { KeyValue } from 'hyparquet'
import { basename } from 'node:path'
import type { TypedColumn } from './typed-column.ts'
import type { Part } from '../decode/part.ts'

/**
 * The description of the keys and values of a Parquet export, which lets an import read them back
 * without flags. It is JSON in the file's metadata, under the key `kafkats`:
 *
 *   {"key":{"as":"utf8"},"value":{"as":"decoded","decoder":"json","jsonColumns":[["value","id"]]}}
 *
 * Columns of JSON text are listed here and have the Parquet type of a string, because other
 * programs treat Parquet's type JSON differently.
 */
export type ParquetDescription = Readonly<Record<Part, PartDescription>>

export interface PartDescription {
  /** The kind of the column, as `--key-as` or `--value-as` names it. */
  readonly as: string
  readonly decoder?: string | undefined
  /**
   * Whether any record named a schema. It is present only for the decoders `json-schema` and
   * `schema`, which also read plain JSON.
   */
  readonly hasSchemaIds?: boolean | undefined
  /** The paths, in the Parquet schema, of the string columns that hold JSON. */
  readonly jsonColumns?: readonly Path[] | undefined
  /** The paths of the fields in which a null means that the object had no such field. */
  readonly absentFields?: readonly Path[] | undefined
}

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
  const description: ParquetDescription = { key: describe('key'), value: describe('value') }
  return [{ key: METADATA_KEY, value: JSON.stringify(description) }]
}

/**
 * Returns the name under which a decoder is recorded. The directory of a decoder module is dropped,
 * because it means nothing to the recipient of the file.
 */
export function decoderNameOf(given: string | undefined): string | undefined {
  return given === undefined ? undefined : basename(given).toLowerCase()
}

/**
 * Returns the description in a file's metadata, or undefined if it has none. Throws SyntaxError if
 * it is damaged.
 */
export function readDescription(
  metadata: readonly KeyValue[] = [],
): ParquetDescription | undefined {
  const text = metadata.find(({ key }) => key === METADATA_KEY)?.value
  return text === undefined ? undefined : (JSON.parse(text) as ParquetDescription)
}

import { Flags } from '@oclif/core'
import { InvalidArgumentError } from '../../base/errors.ts'
import { columnKindsOf } from '../../formats/export/column-kinds.ts'
import { EXPORT_FORMATS, type ExportFormat } from '../../formats/export/destination.ts'
import {
  COLUMN_KINDS,
  type ColumnKind,
  PARQUET_CODECS,
  type ParquetOptions,
} from '../../formats/export/parquet.ts'
import { type DecoderFlags, decodingOptionsOf } from './value-decoder.ts'

/** How a command writes records to a table; spread them into `flags`. */
export const columnFlags = {
  format: Flags.option({
    summary: 'Write this format [default: by the name of FILE, else ndjson].',
    helpGroup: 'FORMAT',
    options: EXPORT_FORMATS,
  })(),
  'value-as': Flags.option({
    summary:
      'Store values in Parquet as this type; decoded gives typed columns [default: bytes, or decoded with --value-decoder].',
    helpGroup: 'FORMAT',
    options: COLUMN_KINDS,
  })(),
  'key-as': Flags.option({
    summary:
      'Keys likewise [default: decoded with --key-decoder; utf8 if values are not bytes and all keys are text; else bytes].',
    helpGroup: 'FORMAT',
    options: COLUMN_KINDS,
  })(),
  compression: Flags.option({
    summary: 'Compress Parquet with this codec [default: snappy].',
    helpGroup: 'FORMAT',
    options: PARQUET_CODECS,
  })(),
  'escape-formulas': Flags.boolean({
    summary:
      "Put ' before CSV or TSV cells that a spreadsheet would take for a formula [default: true].",
    allowNo: true,
    helpGroup: 'FORMAT',
  }),
}

interface ColumnFlags extends DecoderFlags {
  readonly 'key-as'?: ColumnKind | undefined
  readonly 'value-as'?: ColumnKind | undefined
  readonly 'escape-formulas'?: boolean | undefined
  readonly compression?: ParquetOptions['codec'] | undefined
}

/** What only a Parquet file can have, and what other formats have in its place. */
const PARQUET_FLAGS = {
  'value-as': '--value-decoder writes decoded values to any format',
  'key-as': '--key-decoder writes decoded keys to any format',
  compression: 'a name that ends with .gz compresses the file',
} as const

function refuseParquetFlags(flags: ColumnFlags, format: ExportFormat): void {
  for (const [name, hint] of Object.entries(PARQUET_FLAGS)) {
    if (flags[name as keyof typeof PARQUET_FLAGS] === undefined) continue
    throw new InvalidArgumentError(`--${name} is for Parquet, and this is ${format}`, { hint })
  }
}

/**
 * What keys and values are in a table. JSON and typed columns are of JSON texts unless another decoder is given.
 *
 * Throws InvalidArgumentError for a flag that belongs to another format.
 */
export function columnsOf(
  flags: ColumnFlags,
  format: ExportFormat,
): {
  readonly parquet: ParquetOptions
  readonly decoders: Readonly<Record<'key-decoder' | 'value-decoder', string | undefined>>
} {
  if (format !== 'parquet') refuseParquetFlags(flags, format)
  if (flags['escape-formulas'] === true && format !== 'csv' && format !== 'tsv') {
    throw new InvalidArgumentError(`--escape-formulas is for csv and tsv, and this is ${format}`)
  }
  const { keyDecoder, valueDecoder } = decodingOptionsOf(flags)
  const kinds = columnKindsOf(
    { keyDecoder, valueDecoder },
    { key: flags['key-as'], value: flags['value-as'] },
  )
  const implied = (kind: ColumnKind): string | undefined =>
    kind === 'json' || kind === 'decoded' ? 'json' : undefined
  return {
    parquet: { ...kinds, codec: flags.compression ?? 'snappy' },
    decoders: {
      'key-decoder': keyDecoder ?? implied(kinds.key),
      'value-decoder': valueDecoder ?? implied(kinds.value),
    },
  }
}

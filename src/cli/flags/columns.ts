import { Flags } from '@oclif/core'
import { InvalidArgumentError } from '../../base/errors.ts'
import {
  type ColumnKinds,
  columnKindsOf,
  isDecodedKind,
} from '../../formats/export/column-kinds.ts'
import { EXPORT_FORMATS, type ExportFormat } from '../../operations/export/run.ts'
import {
  COLUMN_KINDS,
  type ColumnKind,
  PARQUET_CODECS,
  type ParquetOptions,
} from '../../formats/export/parquet.ts'
import { type DecoderFlags, decodingOptionsOf } from './value-decoder.ts'

/** The flags of `export` that choose the file format and the types of its columns. */
export const columnFlags = {
  format: Flags.option({
    summary: 'Write this format [default: by the name of FILE, else ndjson].',
    helpGroup: 'FORMAT',
    options: EXPORT_FORMATS,
  })(),
  'value-as': Flags.option({
    summary:
      'Store values in Parquet as this type; decoded gives each field its own column, also in CSV and TSV, and gives nested values in JSON [default in Parquet: bytes, or decoded with --value-decoder].',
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

/**
 * Throws InvalidArgumentError for a flag that only a Parquet file can honour. The hint names the
 * equivalent for the chosen format.
 */
function refuseParquetFlags(flags: ColumnFlags, format: ExportFormat, isCsv: boolean): void {
  for (const part of ['value', 'key'] as const) {
    const kind = flags[`${part}-as`]
    if (kind === undefined || (isCsv ? kind === 'decoded' : isDecodedKind(kind))) continue
    const formats = kind === 'json' ? 'Parquet, json and ndjson' : 'Parquet'
    throw new InvalidArgumentError(
      `--${part}-as ${kind} is for ${formats}, and this is ${format}`,
      {
        hint: isCsv
          ? `--${part}-as decoded gives each field a column; without --${part}-as, a ${part} is one cell`
          : `--${part}-decoder writes decoded ${part}s to any format`,
      },
    )
  }
  if (flags.compression === undefined) return
  throw new InvalidArgumentError(`--compression is for Parquet, and this is ${format}`, {
    hint: 'a name that ends with .gz or .zst compresses the file',
  })
}

/**
 * Decides how keys and values become columns in an export. If a column is to hold JSON or decoded
 * fields and no decoder was given, the bytes are decoded as JSON.
 *
 * Throws InvalidArgumentError for a flag that belongs to another format.
 */
export function columnOptionsOf(
  flags: ColumnFlags,
  format: ExportFormat,
): {
  readonly parquet: ParquetOptions
  /**
   * The kinds of the key and value columns if a CSV or TSV file has a column for each decoded
   * field, and otherwise undefined.
   */
  readonly fieldColumns: ColumnKinds | undefined
  readonly decoders: Readonly<Record<'key-decoder' | 'value-decoder', string | undefined>>
} {
  const isCsv = format === 'csv' || format === 'tsv'
  if (format !== 'parquet') refuseParquetFlags(flags, format, isCsv)
  if (flags['escape-formulas'] === true && !isCsv) {
    throw new InvalidArgumentError(`--escape-formulas is for csv and tsv, and this is ${format}`)
  }
  const { keyDecoder, valueDecoder } = decodingOptionsOf(flags)
  const kinds = columnKindsOf(
    { keyDecoder, valueDecoder },
    { key: flags['key-as'], value: flags['value-as'] },
  )
  const implied = (kind: ColumnKind): string | undefined =>
    isDecodedKind(kind) ? 'json' : undefined
  const hasFieldColumns = isCsv && (flags['value-as'] ?? flags['key-as']) !== undefined
  return {
    parquet: { ...kinds, codec: flags.compression ?? 'snappy' },
    fieldColumns: hasFieldColumns ? { key: kinds.key, value: kinds.value } : undefined,
    decoders: {
      'key-decoder': keyDecoder ?? implied(kinds.key),
      'value-decoder': valueDecoder ?? implied(kinds.value),
    },
  }
}

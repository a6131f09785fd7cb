/**
 * Implements `export --resume` for a directory of Parquet files. Each run adds one file with the
 * new records, which appears under its name only when it is complete. Its footer has the resume
 * point for the next run (operations/export/resume-point.ts).
 */
import { parquetSchema } from 'hyparquet'
import { unlessAborted } from '../../base/concurrency/unless-aborted.ts'
import { mapInChunks } from '../../base/concurrency/map-in-chunks.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import type { PartitionSource } from '../../read/partition-source.ts'
import type { PartialFile } from '../../formats/output/partial-file.ts'
import { isDecodedKind } from '../../formats/export/column-kinds.ts'
import type { DecodedTypes } from '../../formats/export/decoded-types.ts'
import {
  decoderNameOf,
  type ParquetDescription,
  type PartDescription,
} from '../../formats/export/description.ts'
import { typesOfFile } from '../../formats/export/earlier-types.ts'
import { ExportedParquetFiles } from './exported-parquet-files.ts'
import type { ExportedRow } from './exported-row.ts'
import { UNLABELLED } from './exported-text-rows.ts'
import { ndjsonWriter } from '../../formats/export/ndjson.ts'
import { parquetFormat } from './parquet-format.ts'
import type { ParquetOptions, ParquetWriter } from '../../formats/export/parquet.ts'
import { findCommittedProducerIds } from './late-commits.ts'
import { writeResumePoint } from './resume-point.ts'
import { resumedSources, type ResumeOptions } from './resume.ts'
import type { ExportOutcome } from './write-records.ts'
import { recordUpTo } from './same-log.ts'
import { exportTyped, type TypedSelection } from './type-passes.ts'

export interface DirectoryOptions extends TypedSelection {
  readonly parquet: ParquetOptions
}

/**
 * The layout in which records are fingerprinted for the resume point. It is always a line of
 * NDJSON, whatever the Parquet columns are.
 */
const COMPARED_AS = {
  delimiter: undefined,
  encodings: { key: 'utf8', value: 'utf8' },
  isDecoded: { key: true, value: true },
} as const

/**
 * Writes the records that follow those in a directory's files, and commits the new file unless
 * there are none. Throws the errors of {@link resumedSources} and {@link exportTyped}.
 *
 * @param file the new file. Its `path` is the directory, which no other export can resume while the
 * file is open.
 * @returns the outcome, with the path of the new file in `added` if there is one
 */
export async function addParquetFile(
  sources: readonly PartitionSource[],
  file: PartialFile,
  options: DirectoryOptions,
): Promise<ExportOutcome & { readonly added?: string }> {
  const { path } = file
  const { parquet, isLabelled, selection, signal } = options
  const files = new ExportedParquetFiles(path)
  const { newest, unnumbered } = files
  const hasStart = typeof selection.startAt === 'bigint' || selection.startTimestamp !== undefined
  // The directory has exported records but no resume point, so starting from the beginning could
  // repeat them.
  if (newest === undefined && unnumbered !== undefined && !hasStart) {
    throw new InvalidArgumentError(
      `${unnumbered} has exported records, but was not written by --resume and does not say how far it goes; nothing was added`,
      {
        file: unnumbered,
        hint: 'name a new directory, or begin after its records with --offset or --timestamp',
      },
    )
  }
  const earlierTypes = newest && {
    ...typesOfFile(parquetSchema(newest.metadata), newest.description),
    hasBinaryKeys: parquet.mayKeysBeBytes === true && newest.description.key.as === 'bytes',
  }
  if (newest && earlierTypes) requireSameColumns(newest, earlierTypes, parquet)
  const comparison: ResumeOptions = {
    ...options,
    ...COMPARED_AS,
    path,
    isDirectory: true,
    wasComplete: newest !== undefined,
    newWriter: () => ndjsonWriter(COMPARED_AS.encodings),
  }
  // If the signal has aborted, the export ends before its first record, so it does not matter which
  // sources it gets.
  const sourcesToExport =
    (await unlessAborted(resumedSources(sources, files, comparison), signal)) ?? sources

  // The footer is postponed until the last rows are known, which its resume point needs.
  const format = parquetFormat(isLabelled, parquet)
  let writer: ParquetWriter | undefined
  const output = {
    write: (bytes: Uint8Array) => (file.write(bytes), true),
    restart: () => file.truncate(0),
  }
  const outcome = await exportTyped(sourcesToExport, output, options, {
    ...format,
    earlier: earlierTypes,
    writerFor: async (types) => {
      writer = await format.writerFor(types)
      return { ...writer, end: () => new Uint8Array() }
    },
  })
  const ends = sources.flatMap((source, index) => {
    const offset = outcome.partitions[index]?.lastOffset ?? null
    return offset === null ? [] : [{ source, offset }]
  })
  if (!outcome.isComplete || ends.length === 0 || writer === undefined) return outcome
  const rows = await mapInChunks(ends, async ({ source, offset }) => {
    const label = isLabelled ? source.name : UNLABELLED
    return [label, await lastRowOf(source, offset, comparison)] as const
  })
  const last = new Map([...files.last, ...rows])
  file.write(writer.end([writeResumePoint({ file: files.nextNumber, last })]))
  file.commit(files.nextPath)
  return { ...outcome, added: files.nextPath }
}

/**
 * Returns the fingerprint of the last exported record. The record is read again, because a worker
 * thread may have written it. If a broker has removed it meanwhile, only its offset is known.
 */
async function lastRowOf(
  source: PartitionSource,
  offset: bigint,
  options: ResumeOptions,
): Promise<ExportedRow> {
  const row = await recordUpTo(source, offset, { ...options, signal: undefined })
  const committedProducerIds = findCommittedProducerIds(source, offset, options)
  return { ...(row?.offset === offset ? row : { offset }), committedProducerIds }
}

/**
 * Throws InvalidArgumentError if keys or values would get another kind of column or decoder than
 * the earlier files have. This check works even if the records of those files are gone from the
 * log.
 */
function requireSameColumns(
  { path, description }: { readonly path: string; readonly description: ParquetDescription },
  { hasBinaryKeys }: DecodedTypes,
  options: ParquetOptions,
): void {
  for (const part of ['value', 'key'] as const) {
    const flagsOf = ({
      as,
      decoder = isDecodedKind(as) ? 'json' : undefined,
    }: PartDescription): string =>
      `--${part}-as ${as}${decoder === undefined ? '' : ` --${part}-decoder ${decoder}`}`
    const as = part === 'key' && hasBinaryKeys === true ? 'bytes' : options[part]
    const wanted = flagsOf({ as, decoder: decoderNameOf(options[`${part}Decoder`]) })
    const written = flagsOf(description[part])
    if (written === wanted) continue
    throw new InvalidArgumentError(
      `the ${part}s in ${path} were written with ${written}, and not with ${wanted}; nothing was added`,
      { file: path, hint: 'give the flags of the earlier runs, or a new directory to --output' },
    )
  }
}

/**
 * Checks for `export --resume` that each partition is still the log that was exported, and has not
 * been recreated or truncated. An export has no topic id, so the fingerprints of its rows
 * (operations/export/exported-row.ts) are compared with the log's records.
 */
import { mapInChunks } from '../../base/concurrency/map-in-chunks.ts'
import { InvalidArgumentError, OffsetOutOfRangeError } from '../../base/errors.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import type { PartitionSource, SourceSelection } from '../../read/partition-source.ts'
import { type ExportedRow, MAX_COMPARED_BYTES, parseRow, type RowLayout } from './exported-row.ts'
import type { ExportWriter } from '../../formats/export/export-writer.ts'
import { writeRecords, type ExportSelection } from './write-records.ts'
import { REPORTED_ELSEWHERE } from '../../sources/omission.ts'

export interface ComparisonOptions extends ExportSelection, RowLayout {
  readonly path: string
  /** The export is a directory of Parquet files. */
  readonly isDirectory?: boolean
  /**
   * Creates a writer of the file's format that prints no notes, to render a record for comparison.
   */
  readonly newWriter: () => ExportWriter
}

/**
 * The rows that earlier runs have written to a file or a directory. The maps are keyed by label,
 * which is the name under which the export knows a partition.
 */
export interface EarlierRows {
  readonly last: ReadonlyMap<string, ExportedRow>
  /**
   * Whether the file has the layout of the first release, in which the partitions are ordered by
   * name.
   */
  readonly hasLegacyLayout?: boolean
  /** Finds the exported rows that have the same offsets as these records. */
  find(
    records: ReadonlyMap<string, ExportedRow>,
  ): ReadonlyMap<string, ExportedRow> | Promise<ReadonlyMap<string, ExportedRow>>
}

/** A partition of which the export has rows already. */
export interface ResumedPartition {
  readonly source: PartitionSource
  /** The partition's name in the export. */
  readonly label: string
  readonly last: ExportedRow
}

const OTHER_FLAGS_HINT = 'give the flags of the earlier runs, or a new name to --output'

/**
 * Throws InvalidArgumentError if the last row of a partition has other encodings than the present
 * export would use. This check works even if the record is gone from the log.
 */
export function requireSameEncodings(
  rows: EarlierRows,
  { path, encodings }: ComparisonOptions,
): void {
  for (const { misfit } of rows.last.values()) {
    if (misfit === undefined) continue
    throw new InvalidArgumentError(
      `the ${misfit}s in ${path} were written with another encoding than ${encodings[misfit]}, or with a decoder; nothing was added`,
      { hint: OTHER_FLAGS_HINT },
    )
  }
}

/**
 * Compares the last row of each partition with the record at its offset. If compaction has removed
 * that record, the one before it is compared instead. Throws the error of
 * {@link replacedTopicError} for a different record, and InvalidArgumentError for a record that the
 * export would now write differently.
 */
export async function requireSameLogs(
  partitions: readonly ResumedPartition[],
  rows: EarlierRows,
  options: ComparisonOptions,
): Promise<void> {
  const found = await mapInChunks(partitions, async (each) => {
    options.signal?.throwIfAborted()
    const record = await recordUpTo(each.source, each.last.offset, options)
    return record === undefined ? [] : [{ ...each, record }]
  })
  options.signal?.throwIfAborted()
  const compacted = found.flat().filter(({ record, last }) => record.offset !== last.offset)
  const earlier = await rows.find(new Map(compacted.map(({ label, record }) => [label, record])))
  const doubtful: string[] = []
  for (const { source, label, last, record } of found.flat()) {
    const row = record.offset === last.offset ? last : earlier.get(label)
    // The export lacks the earlier record, which a filter may have excluded. That is suspicious
    // only if the record is newer than the last row.
    if (row === undefined) {
      if (isNewer(record, last)) doubtful.push(source.name)
      continue
    }
    const differs = (field: keyof ExportedRow): boolean =>
      row[field] !== undefined && record[field] !== undefined && row[field] !== record[field]
    // A copy of the topic changes only the `origin`, and another encoding or decoder changes only
    // the `content`.
    if (differs('timestamp') || (differs('content') && differs('origin'))) {
      throw replacedTopicError(
        `${source.name} has another record at offset ${row.offset} than ${options.path}`,
      )
    }
    if (differs('content')) {
      throw new InvalidArgumentError(
        `${options.path} has another key, value or headers at offset ${row.offset} than ${source.name} gives, so it was written with other encodings or decoders, or the topic was replaced; nothing was added`,
        { hint: OTHER_FLAGS_HINT },
      )
    }
  }
  if (doubtful.length === 0) return
  options.onNote(
    `the earlier records of ${namesText(doubtful)} are not as in ${options.path}; unless it was written with other filters, the topic was replaced, and only an export to a new file has all its records`,
  )
}

export function isNewer({ timestamp }: ExportedRow, than: ExportedRow): boolean {
  return timestamp !== undefined && than.timestamp !== undefined && timestamp > than.timestamp
}

/** Returns the hint that says how to export all records again. */
export function restartHint({ isDirectory }: ComparisonOptions): string {
  return `${isDirectory ? 'a new directory for --output' : '--force instead of --resume'} exports all records again`
}

export function replacedTopicError(evidence: string): OffsetOutOfRangeError {
  return new OffsetOutOfRangeError(
    `${evidence}, so its topic was replaced or its log truncated; nothing was added`,
    {
      hint: 'give --output a new name, or rename the earlier export, to keep it and export all records again',
    },
  )
}

/**
 * Returns the fingerprint of the last record at or before `offset`, or undefined if the log begins
 * later.
 */
export async function recordUpTo(
  source: PartitionSource,
  offset: bigint,
  options: ComparisonOptions,
): Promise<ExportedRow | undefined> {
  const endOffset = offset + 1n
  try {
    return (
      (await firstRow(
        source,
        { startAt: offset, startsInFile: true, endOffset, control: true },
        options,
      )) ?? (await firstRow(source, { last: 1, endOffset }, options))
    )
  } catch (error) {
    if (error instanceof OffsetOutOfRangeError) return undefined
    throw error
  }
}

async function firstRow(
  source: PartitionSource,
  range: SourceSelection,
  options: ComparisonOptions,
): Promise<ExportedRow | undefined> {
  const { yieldToEventLoop, selection } = options
  const chunks: Buffer[] = []
  let size = 0
  await writeRecords([source], {
    selection: { ...range, maxDecompressedBytes: selection.maxDecompressedBytes },
    isLabelled: false,
    isContinued: true,
    maxRecords: 1,
    maxTotal: 1,
    yieldToEventLoop,
    // Damage among the records that are exported already is no reason to stop.
    skipDamaged: true,
    ...REPORTED_ELSEWHERE,
    writer: options.newWriter(),
    write: (bytes) => {
      chunks.push(Buffer.from(bytes))
      return (size += bytes.length) < MAX_COMPARED_BYTES
    },
  })
  return parseRow(Buffer.concat(chunks), options)
}

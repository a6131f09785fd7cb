/**
 * Exports to a format with typed columns, which is Parquet or CSV with a column for each field.
 * Such a file needs its columns from the start, but those of decoded keys and values depend on all
 * records. The export therefore makes up to three passes:
 *
 * 1. It reads a sample of the first records, and guesses the types from them. The guess also gets
 *    the columns of the topic's schemas, or else of the values at the ends of the log, so that it
 *    does not depend on the selected range.
 * 2. It writes the file with the guessed types. If a record does not fit, this pass stops writing,
 *    and only widens the types from there on.
 * 3. If the guess was wrong, it writes the file again with the final types.
 *
 * However often the types change, only the sample is read more than twice. The exception is a
 * change in the unit of a time, which repeats the second pass.
 */
import { unlessAborted } from '../../base/concurrency/unless-aborted.ts'
import { InvalidInputError, type KafkatsError } from '../../base/errors.ts'
import { isBatchDamage } from '../../read/damage.ts'
import type { PartitionColumns } from '../../read/print/record-json.ts'
import { derivedSource, type PartitionSource } from '../../read/partition-source.ts'
import type { RecordView } from '../../read/selection/record-view.ts'
import type { ColumnType } from '../../formats/decode/types/column-type.ts'
import type { FindDeclaredType } from '../../formats/decode/types/declared-types.ts'
import { SeenSchemas } from '../../formats/decode/types/seen-schemas.ts'
import {
  type DecodedTypes,
  NO_TYPES,
  typesWithPart,
  typesWithDeclared,
  typesWithStoredKey,
} from '../../formats/export/decoded-types.ts'
import type { ColumnKinds } from '../../formats/export/column-kinds.ts'
import { typesAfter } from '../../formats/export/earlier-types.ts'
import type { ExportWriter, WriterPieces } from '../../formats/export/export-writer.ts'
import {
  type WriteRecordsOptions,
  type ExportOutcome,
  writeRecords,
  type ExportSelection,
} from './write-records.ts'
import { partitionNameOf } from '../../formats/export/partition-name.ts'
import { TrailingFaults } from './trailing-faults.ts'
import { convertsTimeUnit } from '../../formats/export/time-conversion.ts'
import type { Omission, Reporting } from '../../sources/omission.ts'
import type { Part } from '../../formats/decode/part.ts'

/**
 * The maximum number of records in the sample. `SAMPLE_BYTES` ends it earlier if they are large.
 */
export const TYPE_SAMPLE_RECORDS = 5000
const SAMPLE_BYTES = 8 * 1024 * 1024
const NOTHING = Buffer.alloc(0)

/** A format whose columns follow from the types of decoded keys and values. */
export interface TypedFormat<Writer = ExportWriter> {
  readonly kinds: ColumnKinds
  /**
   * Creates a writer for the types. It must throw InvalidInputError for a record that does not fit
   * them.
   */
  readonly writerFor: (types: DecodedTypes) => Writer | Promise<Writer>
  readonly notesOf: (type: ColumnType, part: Part) => readonly string[]
  /**
   * The types of the previous file of a directory. The new file keeps them as far as its records
   * fit.
   */
  readonly earlier?: DecodedTypes | undefined
}

export interface TableOutput extends Pick<WriteRecordsOptions, 'write' | 'gzip'> {
  /** Discards all that was written. An output without this function receives only the last pass. */
  readonly restart?: (() => void) | undefined
}

export interface TypedSelection extends ExportSelection {
  /** @internal */
  readonly findDeclaredType?: FindDeclaredType | undefined
}

/**
 * Writes the records to an empty output, in as many passes as the types need. Throws the errors of
 * {@link writeRecords}.
 */
export async function exportTyped(
  sources: readonly PartitionSource[],
  { restart, ...output }: TableOutput,
  options: TypedSelection,
  { kinds, writerFor, notesOf, earlier }: TypedFormat,
): Promise<ExportOutcome> {
  const { onNote, onOmission } = options
  const parts = decodedParts(kinds)
  if (parts.length === 0 && !kinds.mayKeysBeBytes)
    return writeRecords(sources, { ...options, ...output, writer: await writerFor(NO_TYPES) })

  const trailingFaults = new TrailingFaults(options.selection.endOffset)
  const typePassSources = sources.map((source) => trailingFaults.forTypes(source))
  let pass = new TypePass(kinds, NO_TYPES)
  // If nothing is decoded, the only guess is that keys are text, which needs no sample.
  if (parts.length > 0) await pass.read(typePassSources, { ...options, write: () => false })
  const sampledTypes = pass.types
  // If only a part of the log is selected and no earlier file supplies types, the values at the
  // ends of the log are consulted too.
  const needsOtherValues = earlier === undefined && isPartOfLog(options)
  const findDeclared = async (seen: SeenSchemas): ReturnType<FindDeclaredType> => {
    const finding = options.findDeclaredType?.({ seen, needsOtherValues })
    return finding && unlessAborted(finding, options.signal)
  }
  for (const seen of pass.seen) {
    const declared = await findDeclared(seen)
    if (declared) pass.types = typesWithDeclared(pass.types, seen.part, declared)
  }
  const mayHaveOtherKeys = kinds.mayKeysBeBytes && needsOtherValues && !pass.types.hasBinaryKeys
  // Keys without a decoder have a declared type only if a key at the ends of the log is not UTF-8.
  if (mayHaveOtherKeys && (await findDeclared(new SeenSchemas('key'))))
    pass.types = { ...pass.types, hasBinaryKeys: true }
  if (earlier !== undefined) pass.types = typesAfter(earlier, pass.types)
  const writeOnGuess = async (): Promise<void> => {
    const { types, reportedBytes } = pass
    pass = new TypePass(kinds, types, await writerFor({ ...types, isGuess: true }))
    const onProgress = (bytes: number): void => options.onProgress?.(Math.max(bytes, reportedBytes))
    await pass.read(typePassSources, {
      ...options,
      ...(restart ? output : { write: () => true }),
      onProgress,
    })
  }
  // This is the second pass. It is skipped if the sample had all records and its types are
  // unchanged, because those are then final.
  if (parts.length === 0 || pass.isSampleFull || pass.types !== sampledTypes) await writeOnGuess()
  // A time that was read before the column got a finer unit may overflow that unit, as the year
  // 9999 does in nanoseconds.
  if (!pass.hasWritten && parts.some((part) => convertsTimeUnit(pass.types[part]))) {
    restart?.()
    await writeOnGuess()
  }
  for (const part of parts) for (const note of notesOf(pass.types[part], part)) onNote(note)
  if (pass.types.hasBinaryKeys && !earlier?.hasBinaryKeys)
    onNote('some keys are not UTF-8, so the column key holds bytes; --key-decoder decodes them')
  // Records are decoded before filters and limits apply, so a note may concern a record behind the
  // last selected one. A further pass, which ends at that record, then gives the right notes.
  const mayHaveSeenMore = trailingFaults.hasFault || (pass.hasHarmlessNotes && isNarrowed(options))
  // The guess was right, and the second pass has written the whole file. Otherwise the last pass
  // follows.
  if (restart && pass.hasWritten && !mayHaveSeenMore) return pass.finish(options)

  restart?.()
  const reported = new Set<string>()
  const outcome = await writeRecords(
    sources.map((source) => pass.bounded(trailingFaults.forLastPass(source))),
    {
      ...options,
      ...output,
      writer: await writerFor(pass.types),
      onProgress: (doneBytes) => options.onProgress?.(pass.progressWith(doneBytes)),
      onOmission: (omission) => {
        reported.add(omission.text)
        onOmission(omission)
      },
    },
  )
  // The last pass ended at the last selected record, so only the previous pass knows of damage
  // behind it.
  pass.finish({
    onNote: () => undefined,
    onOmission: (omission) => (reported.has(omission.text) ? undefined : onOmission(omission)),
  })
  for (const note of trailingFaults.notes) onNote(note)
  return outcome
}

function decodedParts(kinds: ColumnKinds): readonly Part[] {
  return (['key', 'value'] as const).filter((part) => kinds[part] === 'decoded')
}

/**
 * The job of a worker thread that writes nothing, and only confirms that a range of records fits
 * these types.
 */
export interface TypesJob {
  readonly format: 'types'
  readonly kinds: ColumnKinds
  readonly types: DecodedTypes
}

/**
 * Returns `known`, widened so that it also holds a record. It is the same object if nothing
 * changes.
 */
export function typesWithRecord(
  known: DecodedTypes,
  view: RecordView,
  kinds: ColumnKinds,
): DecodedTypes {
  let types = kinds.mayKeysBeBytes === true ? typesWithStoredKey(known, view) : known
  if (kinds.key === 'decoded') types = typesWithPart(types, view, 'key')
  return kinds.value === 'decoded' ? typesWithPart(types, view, 'value') : types
}

function isNarrowed({ selection, maxRecords, maxTotal }: ExportSelection): boolean {
  return selection.filter !== undefined || Math.min(maxRecords, maxTotal) < Infinity
}

function isPartOfLog(options: ExportSelection): boolean {
  const { startAt = 'earliest', endOffset, startTimestamp, endTimestamp, last } = options.selection
  const hasRange = (endOffset ?? startTimestamp ?? endTimestamp ?? last) !== undefined
  return hasRange || startAt !== 'earliest' || isNarrowed(options)
}

interface LastRecord {
  readonly from: PartitionColumns | undefined
  offset: number | bigint
}

/**
 * One pass that learns types, and writes the records for as long as they fit. It buffers its notes,
 * because another pass may follow that reports the same ones.
 */
class TypePass implements ExportWriter {
  types: DecodedTypes
  /**
   * The progress that is reported so far, in bytes. Bytes that will have to be read again count
   * half.
   */
  reportedBytes = 0
  /** The hooks for worker threads. The pass that reads the sample has none. */
  readonly pieces: WriterPieces | undefined
  /** The schemas that the sample has, for the keys and the values that are decoded. */
  readonly seen: readonly SeenSchemas[]
  readonly #kinds: ColumnKinds
  #writer: ExportWriter | undefined
  /** The records and bytes that the sample may still take. It is undefined in other passes. */
  readonly #sampleLeft: { records: number; bytes: number } | undefined
  readonly #notes: (string | Omission)[] = []
  /**
   * The last record of each partition, keyed by its name. The key is undefined if rows do not name
   * their partition.
   */
  readonly #lastRecords = new Map<string | undefined, LastRecord>()
  #last: LastRecord | undefined
  #doneBytes = 0
  #outcome: ExportOutcome = { partitions: [], isComplete: false, uncommittedRecords: 0 }
  #damage: KafkatsError | undefined

  /**
   * @param writer receives the records for as long as they fit its types. A pass without a writer
   * reads the sample.
   */
  constructor(kinds: ColumnKinds, types: DecodedTypes, writer?: ExportWriter) {
    this.#kinds = kinds
    this.pieces = writer?.pieces && this.#newPieces(writer.pieces)
    this.types = types
    this.seen = decodedParts(kinds).map((part) => new SeenSchemas(part))
    this.#writer = writer
    this.#sampleLeft = writer ? undefined : { records: TYPE_SAMPLE_RECORDS, bytes: SAMPLE_BYTES }
  }

  #newPieces({ sizing }: WriterPieces): WriterPieces {
    let job: TypesJob | undefined
    return {
      sizing,
      needsNext: () => this.#writer?.pieces?.needsNext?.() === true,
      job: () => {
        if (this.#writer !== undefined) return this.#writer.pieces?.job()
        if (job?.types !== this.types)
          job = { format: 'types', kinds: this.#kinds, types: this.types }
        return job
      },
      cut: () => this.#writer?.pieces?.cut() ?? NOTHING,
      accepts: (facts, isLast) => this.#writer?.pieces?.accepts?.(facts, isLast) !== false,
      join: (piece) => {
        if (piece.lastOffset !== null) this.#seeOffset(piece.lastOffset, piece.from)
        this.#writer?.pieces?.join?.(piece)
      },
    }
  }

  get isSampleFull(): boolean {
    return (
      this.#sampleLeft !== undefined &&
      (this.#sampleLeft.records <= 0 || this.#sampleLeft.bytes <= 0)
    )
  }

  /** Whether the writer has accepted all records so far. */
  get hasWritten(): boolean {
    return this.#writer !== undefined
  }

  /** Whether the pass has notes that are not about damage. */
  get hasHarmlessNotes(): boolean {
    return this.#notes.some((note) => typeof note === 'string')
  }

  async read(
    sources: readonly PartitionSource[],
    options: Omit<WriteRecordsOptions, 'writer'>,
  ): Promise<void> {
    try {
      this.#outcome = await writeRecords(sources, {
        ...options,
        writer: this,
        onNote: (note) => void this.#notes.push(note),
        onOmission: (omission) => void this.#notes.push(omission),
        onProgress: (doneBytes) => {
          this.reportedBytes += Math.floor(
            (doneBytes - this.#doneBytes) / (this.hasWritten ? 1 : 2),
          )
          this.#doneBytes = doneBytes
          options.onProgress?.(this.reportedBytes)
        },
      })
    } catch (error) {
      if (!isBatchDamage(error)) throw error
      this.#damage = error
    }
  }

  /** Reports the buffered notes, and throws the damage that has ended the pass, if any. */
  finish({ onNote, onOmission }: Reporting): ExportOutcome {
    for (const note of this.#notes)
      if (typeof note === 'string') onNote(note)
      else onOmission(note)
    if (this.#damage !== undefined) throw this.#damage
    return this.#outcome
  }

  /** Returns the progress to report when the next pass has read `bytes`. */
  progressWith(bytes: number): number {
    return (
      this.reportedBytes +
      Math.round(bytes * (1 - this.reportedBytes / Math.max(this.#doneBytes, 1)))
    )
  }

  /**
   * Returns a source that ends at this pass's last record, because records that are appended later
   * may have other types.
   */
  bounded(source: PartitionSource): PartitionSource {
    const last = this.#lastRecords.get(source.name) ?? this.#lastRecords.get(undefined)
    const end = BigInt(last?.offset ?? -1) + 1n
    return derivedSource(source, {
      selectsLast: source.selectsLast,
      open: (selection) => {
        const { endOffset = end } = selection
        return source.open({ ...selection, endOffset: endOffset < end ? endOffset : end })
      },
    })
  }

  begin(): Uint8Array {
    return this.#writer?.begin() ?? NOTHING
  }

  #seeOffset(offset: number | bigint, from: PartitionColumns | undefined): void {
    if (this.#last === undefined || this.#last.from !== from) {
      this.#last = { from, offset: -1 }
      this.#lastRecords.set(from && partitionNameOf(from.topic, from.partition), this.#last)
    }
    this.#last.offset = offset
  }

  add(view: RecordView, from: PartitionColumns | undefined): ReturnType<ExportWriter['add']> {
    this.#seeOffset(view.offset, from)
    try {
      if (this.#writer !== undefined) return this.#writer.add(view, from)
    } catch (error) {
      // The record does not fit, so the pass stops writing. The last pass throws the error again,
      // unless the wider types hold the record.
      if (!(error instanceof InvalidInputError)) throw error
      if (
        // Without decoded parts, only a key that is not UTF-8 can change the types. Any other error
        // would recur, so it is thrown now.
        decodedParts(this.#kinds).length === 0 &&
        typesWithStoredKey(this.types, view) === this.types
      )
        throw error
      this.#writer = undefined
    }
    this.types = typesWithRecord(this.types, view, this.#kinds)
    if (this.#sampleLeft === undefined) return undefined
    for (const seen of this.seen) if (view.record) seen.add(view.record)
    this.#sampleLeft.records--
    this.#sampleLeft.bytes -= view.key.length + view.value.length
    // The sample's `write` returns false, so returning any output ends the pass.
    return this.isSampleFull ? [NOTHING] : undefined
  }

  flush(): Uint8Array {
    return this.#writer?.flush() ?? NOTHING
  }

  end(): Uint8Array {
    return this.#writer?.end() ?? NOTHING
  }
}

/**
 * Finds the declared type of a topic's keys or values for `export`: a column type that does not
 * depend on which records are selected. The exports of different days can be queried together only
 * if they have the same columns.
 *
 * The declared type therefore merges all schemas that the topic's records may have, which are the
 * one schema file or the versions of the topic's subject. If the schemas are known only from the
 * records, those of the records at the two ends of the log stand in for the versions. Without
 * schemas, the type is inferred from the values at the ends.
 */
import { isUtf8 } from 'node:buffer'
import { closeAfter } from '../../../base/close-after.ts'
import { mapInChunks } from '../../../base/concurrency/map-in-chunks.ts'
import type { LogRecord } from '../../../records/record.ts'
import { consume } from '../../../read/consume.ts'
import type { PartitionSource, SourceSelection } from '../../../read/partition-source.ts'
import { type ColumnType, NULL_TYPE, withColumnsOf } from './column-type.ts'
import { typeWithValue } from './inferred-type.ts'
import { SeenSchemas } from './seen-schemas.ts'
import { ifUsable } from '../schemas/errors.ts'
import { decodedSource, type DecoderFactory } from '../decoded-source.ts'

/**
 * The number of records that are decoded at each end of a log. One is not enough, because the last
 * ones may be tombstones.
 */
const END_RECORDS = 100

export interface DeclaredType {
  readonly type: ColumnType
  /**
   * Whether the type comes from schemas. It is false if the type is inferred from values, or the
   * decoder has a fixed type such as `long`.
   */
  readonly isOfSchemas: boolean
}

/**
 * Finds the declared type of the keys or the values. Returns undefined if there is none, so that
 * the selected records alone decide the type. Throws SchemaRegistryError, and InvalidArgumentError
 * for a missing file.
 */
export type FindDeclaredType = (sample: {
  /** The schemas of the first selected keys or values. */
  readonly seen: SeenSchemas
  /**
   * Whether to infer a type from the records at the ends of the log, selected or not, if there is
   * no schema.
   */
  readonly needsOtherValues: boolean
}) => Promise<DeclaredType | undefined>

/** The decoder of either the keys or the values. */
export interface PartDecoder {
  readonly factory: DecoderFactory
  /** Whether the decoder uses schemas. */
  readonly hasSchemas: boolean
  /**
   * Creates a separate instance of the decoder for records that are not selected. It prints no
   * notes and does not affect the main one.
   */
  readonly createSilent: () => Promise<DecoderFactory | undefined>
}

/**
 * Merges the types of the schemas that the topics may have, from the oldest to the newest. Returns
 * undefined if none is found.
 *
 * @param stored the partitions with all their records, before any selection or decoding
 */
export async function findDeclaredType(
  stored: readonly PartitionSource[],
  { factory, hasSchemas, createSilent }: PartDecoder,
  seen: SeenSchemas,
): Promise<DeclaredType | undefined> {
  // A decoder without schemas has a fixed type, which the selected records show already.
  if (!hasSchemas && seen.hasRecords) return undefined
  const types: ColumnType[] = []
  let silentFactory: DecoderFactory | undefined
  for (const [topic, partitions] of Map.groupBy(stored, (source) => source.topic)) {
    const subject =
      partitions[0] && (await factory.typesOf?.(partitions[0], `${topic}-${seen.part}`))
    const all = new SeenSchemas(seen.part)
    // If no file or subject lists the schemas, or no selected record was decoded, the ends of the
    // topic's first partition with records supply them.
    if (subject?.areListed !== true || !seen.hasRecords) {
      silentFactory ??= await createSilent()
      const add = (record: LogRecord): void => all.add(record)
      for (const source of partitions)
        if (silentFactory && (await visitEnds(source, silentFactory, seen.part, add))) break
    }
    all.addAll(seen)
    types.push(...((await subject?.typesFor(all)) ?? []), ...all.types)
  }
  if (types.length === 0) return undefined
  const type = types.reduce((older, newer) => withColumnsOf(older, newer, true), NULL_TYPE)
  return { type, isOfSchemas: hasSchemas }
}

/**
 * Infers a type from the first and last keys or values of each partition, for a decoder without a
 * schema. Returns undefined if they are all null.
 */
export async function findTypeOfEnds(
  stored: readonly PartitionSource[],
  factory: DecoderFactory,
  part: SeenSchemas['part'],
): Promise<DeclaredType | undefined> {
  const types = await mapInChunks(stored, async (source) => {
    let type = NULL_TYPE
    await visitEnds(source, factory, part, ({ decoded }) => {
      const value = decoded?.[part]
      if (typeWithValue(type, value) !== type)
        type = withLaterType(type, typeWithValue(NULL_TYPE, value))
    })
    return type
  })
  const type = types.reduce(withLaterType, NULL_TYPE)
  return type.kind === 'null' ? undefined : { type, isOfSchemas: false }
}

/**
 * Returns the type `bytes` if one of the first or last keys of a partition is not UTF-8, and
 * otherwise undefined.
 */
export function findBinaryKeys(
  stored: readonly PartitionSource[],
): Promise<DeclaredType | undefined> {
  return findTypeOfEnds(stored, () => (bytes) => (isUtf8(bytes) ? null : bytes), 'key')
}

/**
 * Merges two inferred types, of which the later one wins a conflict. But a stray value that is no
 * object, such as a test message, does not replace a record type.
 */
function withLaterType(earlier: ColumnType, later: ColumnType): ColumnType {
  if (earlier.kind === 'record' && later.kind !== 'record') return earlier
  return withColumnsOf(earlier, later)
}

/**
 * Calls `visit` with the decoded first and last `END_RECORDS` records of a partition, and returns
 * whether there were any. Damage and undecodable records are not reported here, because the export
 * reports those that it selects.
 */
async function visitEnds(
  stored: PartitionSource,
  factory: DecoderFactory,
  part: SeenSchemas['part'],
  visit: (record: LogRecord) => void,
): Promise<boolean> {
  let hasRecords = false
  const add = async (selection: SourceSelection): Promise<void> => {
    const source = decodedSource(stored, { [part]: factory(stored) })
    await closeAfter(await source.open({ ...selection, maxRecords: END_RECORDS }), async (pass) => {
      let left = END_RECORDS
      await consume(pass, source, {
        skipDamaged: false,
        onNote: () => undefined,
        onOmission: () => undefined,
        yieldToEventLoop: () => undefined,
        take: ({ records }) => {
          for (const record of records()) {
            hasRecords = true
            visit(record)
            if (--left === 0) return false
          }
          return true
        },
      })
    })
  }
  await ifUsable(() => add({}))
  await ifUsable(() => add({ last: END_RECORDS }))
  return hasRecords
}

/**
 * The files of many days can be queried together only if their columns do not depend on the records of a day. So the columns are
 * those of all schemas that a topic's records may have: the one file, or the versions of its subject. Where only records name their
 * schemas, those at the two ends of the log stand in for the versions. Without schemas, the values at the ends do.
 */
import { isUtf8 } from 'node:buffer'
import { closeAfter } from '../../base/close-after.ts'
import { mapInChunks } from '../../base/concurrency/map-in-chunks.ts'
import type { LogRecord } from '../../records/record.ts'
import { consume } from '../../sources/read/consume.ts'
import type { RecordSource, SourceSelection } from '../../sources/read/record-source.ts'
import { type ColumnType, NULL_TYPE, withColumnsOf } from './column-type.ts'
import { typeWithValue } from './json-type.ts'
import { MetSchemas } from './met-schemas.ts'
import { ifUsable } from './registry-error.ts'
import { decodedSource, type DecoderFactory } from './source.ts'

/** So many records are decoded at each end of a log. The last ones may be tombstones. */
const END_RECORDS = 100

export interface DeclaredType {
  readonly type: ColumnType
  /** False for a decoder that has one type, such as `long`. */
  readonly isOfSchemas: boolean
}

/** Returns undefined if only the selected records have types. Throws SchemaRegistryError, and InvalidArgumentError for a missing file. */
export type FindDeclaredType = (sample: {
  /** What the first selected keys or values show. */
  readonly met: MetSchemas
  /** Without a schema, the values of records that are not selected count too. */
  readonly needsOtherValues: boolean
}) => Promise<DeclaredType | undefined>

export interface PartDecoder {
  readonly factory: DecoderFactory
  /** Whether it reads schemas. */
  readonly hasSchemas: boolean
  /** Makes the same decoder for records that are not selected. */
  readonly aside: () => Promise<DecoderFactory | undefined>
}

/** @param stored the partitions, with all their records */
export async function findDeclaredType(
  stored: readonly RecordSource[],
  { factory, hasSchemas, aside }: PartDecoder,
  met: MetSchemas,
): Promise<DeclaredType | undefined> {
  if (!hasSchemas && met.hasRecords) return undefined
  const types: ColumnType[] = []
  let other: DecoderFactory | undefined
  for (const [topic, partitions] of Map.groupBy(stored, (source) => source.topic)) {
    const subject =
      partitions[0] && (await factory.typesOf?.(partitions[0], `${topic}-${met.part}`))
    const all = new MetSchemas(met.part)
    if (subject?.areListed !== true || !met.hasRecords) {
      other ??= await aside()
      const add = (record: LogRecord): void => all.add(record)
      for (const source of partitions)
        if (other && (await visitEnds(source, other, met.part, add))) break
    }
    all.addAll(met)
    types.push(...((await subject?.typesFor(all)) ?? []), ...all.types)
  }
  if (types.length === 0) return undefined
  const type = types.reduce((older, newer) => withColumnsOf(older, newer, true), NULL_TYPE)
  return { type, isOfSchemas: hasSchemas }
}

/** The type of the first and last keys or values of each partition, for a decoder that has no schema. */
export async function findTypeOfEnds(
  stored: readonly RecordSource[],
  factory: DecoderFactory,
  part: MetSchemas['part'],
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

/** The type `bytes` if one of the first and last keys of a partition is not UTF-8, and else undefined. */
export function findBinaryKeys(stored: readonly RecordSource[]): Promise<DeclaredType | undefined> {
  return findTypeOfEnds(stored, () => (bytes) => (isUtf8(bytes) ? null : bytes), 'key')
}

/** Where two types do not agree, the later one counts. But a stray value, such as a test message, takes no fields away. */
function withLaterType(earlier: ColumnType, later: ColumnType): ColumnType {
  if (earlier.kind === 'record' && later.kind !== 'record') return earlier
  return withColumnsOf(earlier, later)
}

/** Returns whether the partition has records. The export itself tells of whatever is wrong with those that it selects. */
async function visitEnds(
  stored: RecordSource,
  factory: DecoderFactory,
  part: MetSchemas['part'],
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

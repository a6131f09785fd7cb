/**
 * The files of many days can be queried together only if their columns do not depend on the records of a day. So the columns are
 * those of all schemas that a topic's records may have: the one file, or the versions of its subject. Where only records name their
 * schemas, those at the two ends of the log stand in for the versions.
 */
import { closeAfter } from '../../base/close-after.ts'
import { consume } from '../../sources/read/consume.ts'
import type { RecordSource, SourceSelection } from '../../sources/read/record-source.ts'
import { type ColumnType, NULL_TYPE, withColumnsOf } from './column-type.ts'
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

/**
 * Takes what the first selected keys or values show. Returns undefined if only the records have types. Throws SchemaRegistryError,
 * and InvalidArgumentError for a missing file.
 */
export type FindDeclaredType = (met: MetSchemas) => Promise<DeclaredType | undefined>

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
      for (const source of partitions) if (other && (await addEnds(source, other, all))) break
    }
    all.addAll(met)
    types.push(...((await subject?.typesFor(all)) ?? []), ...all.types)
  }
  if (types.length === 0) return undefined
  const type = types.reduce((older, newer) => withColumnsOf(older, newer, true), NULL_TYPE)
  return { type, isOfSchemas: hasSchemas }
}

/** Returns whether the partition has records. The export itself tells of whatever is wrong with those that it selects. */
async function addEnds(
  stored: RecordSource,
  factory: DecoderFactory,
  met: MetSchemas,
): Promise<boolean> {
  let hasRecords = false
  const add = async (selection: SourceSelection): Promise<void> => {
    const source = decodedSource(stored, { [met.part]: factory(stored) })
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
            met.add(record)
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

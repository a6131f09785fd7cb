/** A condition selects only JSON, so it misses records in Avro or Protobuf that no decoder has read. */
import { InvalidArgumentError } from '../../base/errors.ts'
import { unframe } from '../../formats/decode/framing.ts'
import { hasGlueHeader } from '../../formats/decode/glue.ts'
import { isKafkasOwn } from '../../internal-topics/internal-topics.ts'
import type { RecordSource } from '../../sources/read/record-source.ts'
import { type EraseSelection, readableRecords } from './erase-search.ts'

/** What the values are that the other filters leave to the conditions. */
export interface TriedValues {
  readonly hasJson: boolean
  readonly hasOther: boolean
  /** The offset of the first value that names a schema, and is still encoded with it. */
  readonly encodedAt: bigint | undefined
}

/** Call it after the search. It reads a source again only if that search has met a value that is not JSON. */
export async function triedValues(
  source: RecordSource,
  selection: EraseSelection,
): Promise<TriedValues> {
  const { filter } = selection
  let [hasJson, hasOther] = [false, false]
  // Conditions see the values of an internal topic decoded.
  if (filter?.hasUnparsed !== true || isKafkasOwn(source.topic))
    return { hasJson, hasOther, encodedAt: undefined }
  const others = { ...selection, filter: filter.without({ key: false, value: true }) }
  for await (const records of readableRecords(source, others)) {
    for (const { offset, value, headers } of records) {
      if (value === null) continue
      const namesSchema =
        hasGlueHeader(value) || unframe(value, headers, 'value').schema !== undefined
      if (hasJson && !namesSchema) continue
      if (isJson(value)) hasJson = true
      else if (namesSchema) return { hasJson, hasOther: true, encodedAt: offset }
      else hasOther = true
    }
  }
  return { hasJson, hasOther, encodedAt: undefined }
}

/**
 * Throws InvalidArgumentError if the conditions could be tried on no value of a topic, or not on one that names a schema. Other
 * values that are not JSON are no reason, because a topic of JSON may have a few.
 *
 * @returns the sources in which no value is JSON
 */
export async function refuseUnparsed(
  sources: readonly RecordSource[],
  selection: EraseSelection,
  onNote: (text: string) => void,
): Promise<ReadonlySet<RecordSource>> {
  const tried: (TriedValues & { readonly source: RecordSource })[] = []
  for (const source of sources) tried.push({ source, ...(await triedValues(source, selection)) })
  for (const [topic, own] of Map.groupBy(tried, ({ source }) => source.topic)) {
    const encoded = own.find(({ encodedAt }) => encodedAt !== undefined)
    const isUntried = own.some((it) => it.hasOther) && !own.some((it) => it.hasJson)
    if (encoded === undefined && !isUntried) continue
    const cause =
      encoded === undefined
        ? `no value of ${topic} is JSON`
        : `the value at offset ${encoded.encodedAt} of ${encoded.source.name} is not JSON, and seems to need a decoder`
    // This note names a decoder that fits.
    selection.filter?.noteHint(onNote)
    throw new InvalidArgumentError(
      `--where could not be tried, because ${cause}, so nothing was changed`,
      {
        hint: 'for Avro or Protobuf, give --value-decoder and the schema, as for "kafkats read"; --value-regex searches text',
      },
    )
  }
  return new Set(tried.filter((it) => it.hasOther && !it.hasJson).map(({ source }) => source))
}

function isJson(value: Buffer): boolean {
  try {
    JSON.parse(value.toString())
    return true
  } catch {
    return false
  }
}

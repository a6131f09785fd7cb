/**
 * An erasure by key that matches nothing succeeds, so that it can be repeated. This file refuses one that matches nothing only
 * because the topic has its keys in another form than the user has given, since the records would stay.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import { type EncodedKey, findEncodedKey } from '../../formats/decode/decoder-hint.ts'
import type { LogRecord } from '../../records/record.ts'
import { type FilterOptions, RecordFilter, type Wanted } from '../../sources/read/filter.ts'
import { keyFormHint, wordsOfKey } from '../../sources/read/key-form.ts'
import { filterOf } from '../../sources/read/mistaken-conditions/look-ahead.ts'
import type { RecordSource } from '../../sources/read/record-source.ts'
import { type EraseSelection, searchOf } from './erase-search.ts'

/** So many records are sampled at each end of a partition, because its producers may have changed their serializer. */
const END_RECORDS = 100

/** What the sampled keys of a topic show. */
interface KeyForms {
  /** Present if the filter cannot see into the topic's keys without a decoder. */
  readonly encoded: EncodedKey | undefined
  /** Whether a key has fields, and no wanted key has the same ones. */
  readonly hasOtherFields: boolean
}

/**
 * Throws InvalidArgumentError if the keys of a topic need a decoder, or if one has a wanted value in another form, as `{"id":95}`
 * has `95`.
 * @param sources the partitions of one topic, in which the selection matches nothing
 */
export async function refuseUncomparedKeys(
  sources: readonly RecordSource[],
  selection: EraseSelection,
): Promise<void> {
  const { options } = selection.filter ?? {}
  if (options === undefined || (options.keys ?? options.keyPattern) === undefined) return
  const { encoded, hasOtherFields } = await sampleKeyForms(sources, options)
  const search = searchOf(sources, selection)
  const anyKey = { ...options, keys: undefined, keyPattern: undefined }
  if (encoded !== undefined && (await search(new RecordFilter(anyKey))) !== undefined) {
    const flag = options.keys === undefined ? '--key-regex' : '--key'
    throw new InvalidArgumentError(
      `${flag} matches no record, but the keys need a decoder, so nothing was changed`,
      { hint: `the topic ${encoded.hint}` },
    )
  }
  const { keys } = options
  if (!hasOtherFields || keys === undefined) return
  const wanted = keys.map(wordsOfKey)
  const keyPattern = new RegExp(wanted.map(([first = '']) => first).join('|'), 'i')
  let hint: string | undefined
  const found = await search(new RecordFilter({ ...anyKey, keyPattern }), {
    accepts: ({ record }) => {
      const words = new Set(wordsOfKey(record.innerKey ?? record.key ?? ''))
      const held = keys.filter((_, index) => wanted[index]?.every((word) => words.has(word)))
      hint = otherFieldsHint(record, keys) && otherFieldsHint(record, held)
      return hint !== undefined
    },
  })
  if (found === undefined) return
  throw new InvalidArgumentError(
    `--key matches no record, but offset ${found.record.offset} of ${found.source.name} has that key in another form, so nothing was changed`,
    { hint: `the topic ${hint}` },
  )
}

async function sampleKeyForms(
  sources: readonly RecordSource[],
  options: FilterOptions,
): Promise<KeyForms> {
  let [keyCount, encodedCount, hasOtherFields] = [0, 0, false]
  let encoded: EncodedKey | undefined
  const add = (record: LogRecord): void => {
    if (record.key === null) return
    const own = findEncodedKey(record, options)
    keyCount++
    encodedCount += Number(own !== undefined)
    if (own !== undefined && encoded?.hasSchema !== true) encoded = own
    hasOtherFields ||= otherFieldsHint(record, options.keys) !== undefined
  }
  for (const source of sources) {
    for (const end of [{ offsets: [] }, { offsets: [], last: END_RECORDS }]) {
      let left = END_RECORDS
      await searchOf([source], end)(filterOf([]), {
        accepts: ({ record }) => {
          add(record)
          return --left === 0
        },
      })
    }
  }
  // A few stray bytes among text keys are no encoding, whereas a schema is.
  const isEncoded = encoded?.hasSchema === true || 2 * encodedCount >= keyCount
  return { encoded: isEncoded ? encoded : undefined, hasOtherFields }
}

/** A windowed key matches as a whole and by its inner key, so both must have another form. */
function otherFieldsHint(
  { key, innerKey }: LogRecord,
  wanted: readonly Wanted[] | undefined,
): string | undefined {
  const hint = key === null ? undefined : keyFormHint(key, wanted)
  return hint && innerKey ? keyFormHint(innerKey, wanted) : hint
}

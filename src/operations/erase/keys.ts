/**
 * Checks the keys that the user gives to the `erase` command. An erasure by key that matches
 * nothing succeeds, so that it can be repeated. It is refused, however, if it misses records only
 * because the topic stores the key in another form, such as Avro or a JSON object, since those
 * records would stay.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { type EncodedKey, findEncodedKey } from '../../formats/decode/decoder-hint.ts'
import type { LogRecord } from '../../records/record.ts'
import {
  type FilterOptions,
  RecordFilter,
  type WantedBytes,
} from '../../read/filter/record-filter.ts'
import { keyFormHint, wordsOfKey } from '../../read/filter/key-form.ts'
import { conditionFilterOf } from '../../read/mistaken-conditions/proof-searches.ts'
import type { PartitionSource } from '../../read/partition-source.ts'
import { type EraseSelection, searchOf } from './search.ts'

/**
 * The number of records that are sampled at each end of a partition. Both ends are sampled because
 * the producers may have changed their serializer.
 */
const SAMPLED_RECORDS_PER_END = 100

/** The forms of the keys in a sample of a topic. */
interface KeyForms {
  /**
   * The encoding of the keys if the filter cannot match them without a decoder, and otherwise
   * undefined.
   */
  readonly encoded: EncodedKey | undefined
  /** Whether a sampled key has fields, and none of the user's keys has the same ones. */
  readonly hasOtherFields: boolean
}

/**
 * Throws InvalidArgumentError if the keys of a topic need a decoder, or if a key holds one of the
 * user's keys in another form, as `{"id":95}` holds `95`.
 * @param sources the partitions of one topic, in which the selection matches nothing
 */
export async function refuseUncomparedKeys(
  sources: readonly PartitionSource[],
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
  const wordsOfKeys = keys.map(wordsOfKey)
  let hint: string | undefined
  const found = await search(candidatesOf(options, keys), {
    accepts: ({ record }) => {
      const words = new Set(wordsOfKey(record.innerKey ?? record.key ?? ''))
      const containedKeys = keys.filter((_, index) =>
        wordsOfKeys[index]?.every((word) => words.has(word)),
      )
      // The record's key must differ in form from all the user's keys. The hint is then made from
      // those keys whose words it contains.
      hint = otherFieldsHint(record, keys) && otherFieldsHint(record, containedKeys)
      return hint !== undefined
    },
  })
  if (found === undefined) return
  throw new InvalidArgumentError(
    `--key matches no record, but offset ${found.record.offset} of ${found.source.name} has that key in another form, so nothing was changed`,
    { hint: `the topic ${hint}` },
  )
}

/**
 * Throws InvalidArgumentError if one of the user's keys also occurs in another form, as it does
 * after the producers have changed their serializer. Encoded keys alone are no reason to refuse
 * here, because the user may mean a stray text key among them.
 * @param sources the partitions of one topic, in which the selection has matches
 */
export async function refuseSecondKeyForm(
  sources: readonly PartitionSource[],
  selection: EraseSelection,
): Promise<void> {
  const { options } = selection.filter ?? {}
  if (options?.keys === undefined) return
  const { keys } = options
  const { encoded, hasOtherFields } = await sampleKeyForms(sources, options)
  if (encoded?.hasSchema !== true && !hasOtherFields) return
  let hint: string | undefined
  const found = await searchOf(sources, selection)(candidatesOf(options, keys), {
    accepts: ({ record }) => {
      const { key } = record
      const wanted = key && keys.find((each) => endsWithValue(key, Buffer.from(each)))
      if (!wanted) return false
      const own = findEncodedKey(record, options)
      const isWhole = wordsOfKey(key).length === wordsOfKey(wanted).length
      // The record's key ends with one of the user's keys. It is a second form if it was written
      // with a schema, or if it has no further words and only wraps the key in a field.
      if (own?.hasSchema === true) hint = `the topic ${own.hint}`
      else if (isWhole && otherFieldsHint(record, keys) !== undefined)
        hint = `to erase that one too, add --key ${shellQuoted(key.toString())}`
      return hint !== undefined
    },
  })
  if (found === undefined) return
  throw new InvalidArgumentError(
    `offset ${found.record.offset} of ${found.source.name} has the key in another form, and would stay, so nothing was changed`,
    { hint: `${hint}; to erase only one form, select it with --offset or --key-regex` },
  )
}

/**
 * Returns a filter for the records whose keys may hold one of the user's keys in any form. It looks
 * for the first word of each key, and ignores case.
 */
function candidatesOf(options: FilterOptions, keys: readonly WantedBytes[]): RecordFilter {
  const keyPattern = new RegExp(keys.map((key) => wordsOfKey(key)[0] ?? '').join('|'), 'i')
  return new RecordFilter({ ...options, keys: undefined, keyPattern })
}

/**
 * Whether the last value in a key is `text`. In a binary key, Protobuf writes the length before a
 * text, and Avro twice the length. In a text key, a closing quote or brace follows it.
 */
function endsWithValue(key: Buffer, text: Buffer): boolean {
  const at = key.lastIndexOf(text)
  if (at < 1) return false
  const [before = 0, after] = [key[at - 1], key.toString('latin1', at + text.length)]
  return after === ''
    ? before === text.length || before === 2 * text.length
    : /^(?:""|[:= ]\})\}*$/.test(String.fromCodePoint(before) + after)
}

async function sampleKeyForms(
  sources: readonly PartitionSource[],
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
    for (const end of [{ offsets: [] }, { offsets: [], last: SAMPLED_RECORDS_PER_END }]) {
      let left = SAMPLED_RECORDS_PER_END
      await searchOf([source], end)(conditionFilterOf([]), {
        accepts: ({ record }) => {
          add(record)
          return --left === 0
        },
      })
    }
  }
  // A few binary keys among text keys do not make the topic's keys encoded, but a single key with a
  // schema does.
  const isEncoded = encoded?.hasSchema === true || 2 * encodedCount >= keyCount
  return { encoded: isEncoded ? encoded : undefined, hasOtherFields }
}

/**
 * Returns a hint if the record's key has other fields than the user's keys, and otherwise
 * undefined. A windowed key can match as a whole or by its inner key, so both must differ.
 */
function otherFieldsHint(
  { key, innerKey }: LogRecord,
  wanted: readonly WantedBytes[] | undefined,
): string | undefined {
  const hint = key === null ? undefined : keyFormHint(key, wanted)
  return hint && innerKey ? keyFormHint(innerKey, wanted) : hint
}

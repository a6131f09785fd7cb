/**
 * An erasure by key that matches nothing succeeds, so that it can be repeated. This file refuses one that misses records only
 * because the topic has their keys in another form than the user has given, since those records would stay.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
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
  let hint: string | undefined
  const found = await search(candidatesOf(options, keys), {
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

/**
 * Throws InvalidArgumentError if a wanted key also occurs in another form, as after its producers have changed their serializer.
 * Encoded keys alone prove nothing here, because the user may mean a stray text key among them.
 * @param sources the partitions of one topic, in which the selection has matches
 */
export async function refuseSecondKeyForm(
  sources: readonly RecordSource[],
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

/** Selects the records whose keys may have a wanted key in any form. */
function candidatesOf(options: FilterOptions, keys: readonly Wanted[]): RecordFilter {
  const keyPattern = new RegExp(keys.map((key) => wordsOfKey(key)[0] ?? '').join('|'), 'i')
  return new RecordFilter({ ...options, keys: undefined, keyPattern })
}

/** Whether the last value in a key is a text. Protobuf writes the length before a text, and Avro twice the length. */
function endsWithValue(key: Buffer, text: Buffer): boolean {
  const at = key.lastIndexOf(text)
  if (at < 1) return false
  const [before = 0, after] = [key[at - 1], key.toString('latin1', at + text.length)]
  return after === ''
    ? before === text.length || before === 2 * text.length
    : /^(?:""|[:= ]\})\}*$/.test(String.fromCodePoint(before) + after)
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

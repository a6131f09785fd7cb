import { Args, Flags } from '@oclif/core'
import { decodeEncodedText } from '../../formats/encoding.ts'
import { parseCondition } from '../../read/where/condition-syntax.ts'
import {
  isWanted,
  RecordFilter,
  type WantedBytes,
  wantedText,
} from '../../read/filter/record-filter.ts'
import { parsePattern } from '../../read/filter/pattern.ts'
import { parseOffset } from './parse.ts'
import { type DecoderFlags, decodingOptionsOf } from './value-decoder.ts'
import type { Encoding } from '../../read/print/record-json.ts'

/**
 * The positional argument of `read` and `export`, which names the logs to read. The commands set
 * `strict = false`, so that it can be repeated.
 */
export const recordArgs = {
  path: Args.string({
    description:
      'A partition directory, a segment, a log directory, or - for standard input; repeatable.',
    ignoreStdin: true,
  }),
}

/** The flags that select records by their content. A command spreads them into its `flags`. */
export const filterFlags = {
  key: Flags.string({
    summary: 'Select only records with this key, or with one of several; repeatable.',
    multiple: true,
    multipleNonGreedy: true,
    helpValue: 'TEXT',
    helpGroup: 'FILTER',
  }),
  'key-regex': Flags.string({
    summary: 'Select only records whose key matches this regular expression of JavaScript.',
    helpValue: 'REGEX',
    helpGroup: 'FILTER',
  }),
  'value-regex': Flags.string({
    summary: 'Select only records whose value matches this regular expression of JavaScript.',
    helpValue: 'REGEX',
    helpGroup: 'FILTER',
  }),
  header: Flags.string({
    summary: 'Select only records with this header; repeatable.',
    helpValue: 'NAME[=VALUE]',
    helpGroup: 'FILTER',
    multiple: true,
    multipleNonGreedy: true,
  }),
  where: Flags.string({
    summary:
      'Select only records whose JSON value meets this condition, such as "customer.id = 42 AND status = \'paid\'"; repeatable.',
    helpValue: 'CONDITION',
    helpGroup: 'FILTER',
    multiple: true,
    multipleNonGreedy: true,
  }),
  'ignore-case': Flags.boolean({
    char: 'i',
    summary: 'Ignore letter case in keys, headers, regular expressions and the values of --where.',
    helpGroup: 'FILTER',
  }),
  tombstones: Flags.boolean({
    summary: 'Select only records whose value is null.',
    helpGroup: 'FILTER',
  }),
  'producer-id': Flags.custom<bigint>({
    summary: 'Select only records of this producer.',
    helpValue: 'N',
    helpGroup: 'FILTER',
    noCacheDefault: true,
    parse: (text) => Promise.resolve(parseOffset(text)),
  })(),
  transactional: Flags.boolean({
    summary: 'Select only transactional records.',
    helpGroup: 'FILTER',
  }),
}

interface FilterFlags extends DecoderFlags {
  readonly key?: readonly string[] | undefined
  readonly 'key-regex'?: string | undefined
  readonly 'value-regex'?: string | undefined
  readonly header?: readonly string[] | undefined
  readonly where?: readonly string[] | undefined
  readonly 'ignore-case': boolean
  readonly tombstones: boolean
  readonly 'producer-id'?: bigint | undefined
  readonly transactional: boolean
}

/**
 * Builds the record filter from {@link filterFlags}, or returns undefined if none of them was
 * given. Throws InvalidArgumentError for an invalid value.
 * @param encodings the encodings in which the texts of `--key` and `--header` are written
 */
export function recordFilterOf(
  flags: FilterFlags,
  encodings: { readonly key: Encoding; readonly value: Encoding },
): RecordFilter | undefined {
  const { key, header = [], where = [], tombstones, transactional } = flags
  const matching = { ignoreCase: flags['ignore-case'] }
  const wantedBytesOf = (text: string, encoding: Encoding, what: string): WantedBytes =>
    encoding === 'utf8'
      ? wantedText(text, matching.ignoreCase)
      : decodeEncodedText(text, encoding, what)
  const [keyPattern, valuePattern] = [flags['key-regex'], flags['value-regex']].map((text) =>
    text === undefined ? undefined : parsePattern(text, matching),
  )
  const decodedHeaders = Object.keys(decodingOptionsOf(flags).headerDecoders ?? {})
  return RecordFilter.from({
    keys: key?.map((text) => wantedBytesOf(text, encodings.key, '--key')),
    keyPattern,
    valuePattern,
    headers: header.map((text) => {
      const at = text.indexOf('=')
      const name = wantedText(at === -1 ? text : text.slice(0, at), matching.ignoreCase)
      if (at === -1) return { name, value: undefined }
      // A header that has a decoder is compared by its decoded text, so --value-encoding does not
      // apply to it.
      const isDecoded = decodedHeaders.some((it) => isWanted(Buffer.from(it), name))
      const encoding = isDecoded ? 'utf8' : encodings.value
      const value = wantedBytesOf(text.slice(at + 1), encoding, `the value of --header ${text}`)
      return { name, value }
    }),
    producerId: flags['producer-id'],
    transactional,
    tombstones,
    conditions: where.map((text) => parseCondition(text, matching)),
  })
}

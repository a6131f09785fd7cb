/** Reads the output of kafka-console-consumer back into records, for `import`. */
import type { Views } from '../../base/bytes/views.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import type { Headers, InputRecord, InputTable } from '../../records/input-table.ts'
import type { Encoding, Encodings } from '../../read/print/record-json.ts'
import {
  BETWEEN_HEADERS,
  checkHeaders,
  type ConsoleFields,
  isNested,
  keyForm,
} from './console-headers.ts'
import { decodeBytes } from '../encoding.ts'
import { setNextOrigin, type OriginOptions, withoutSchemaIds } from './row-origin.ts'
import { atLine, NO_HEADERS } from './record-groups.ts'
import { LINE_FEED, lineFeedsIn, type TextReader } from './text-reader.ts'

/**
 * Matches the labels with which kafka-console-consumer begins a record if it has `print.timestamp`,
 * `print.partition` or `print.offset`. Every field but the value is optional, and nothing is
 * escaped:
 *
 *   CreateTime:1767225600000 ⇥ Partition:0 ⇥ Offset:5 ⇥ trace:abc,retry:1 ⇥ key ⇥ value
 *
 * Kafka: tools/consumer/DefaultMessageFormatter.java
 */
const LABELS =
  /^(?:(?:(?:CreateTime|LogAppendTime):-?\d{1,18}|NO_TIMESTAMP|(?:Partition|Offset|Delivery|Epoch):(?:\d+|NOT_PRESENT))\t)+/
const TIME = /^\w+Time:(-?\d+)/
/** The tool's last line, which goes to stderr and is often saved with the rest. */
const SUMMARY = /^Processed a total of \d+ messages\r?\n?$/
/** The first letters of all labels and of the summary line. */
const FIRST_LETTERS = [...Buffer.from('CLNPODE')]
/** An upper bound on the length of a record's labels. */
const LABELS_BYTES = 200
/** The amount of input from which the reader infers whether the records have headers and keys. */
const SAMPLE_BYTES = 65_536

export function isConsoleOutput(start: Buffer): boolean {
  return LABELS.test(start.toString('latin1', 0, LABELS_BYTES))
}

/**
 * Parses the output of kafka-console-consumer. A line without labels continues the value of the
 * record before it.
 */
export class ConsoleReader implements TextReader {
  position = 0
  line = 1
  readonly #encodings: Encodings
  readonly #onNote: (text: string) => void
  readonly #origins: OriginOptions
  readonly #checksTabs: boolean
  #fields: ConsoleFields | undefined
  #lineEnd = '\n'
  #isNullNoted = false
  #isTabNoted = false

  constructor(
    options: OriginOptions & {
      readonly encodings: Encodings
      readonly hasTabsInValues?: boolean | undefined
      readonly onNote: (text: string) => void
    },
  ) {
    this.#encodings = options.encodings
    this.#origins = options
    this.#checksTabs = options.hasTabsInValues !== true
    this.#onNote = options.onNote
  }

  read({ bytes }: Views, isLast: boolean, to: InputTable): void {
    if (this.#fields === undefined && bytes.length < SAMPLE_BYTES && !isLast) return
    const sample =
      this.#fields === undefined ? [...recordTexts(bytes)].slice(0, isLast ? undefined : -1) : []
    const { schemas, file } = this.#origins
    if (this.#checksTabs) this.#checkSample(sample)
    for (const text of recordTexts(bytes.subarray(this.position))) {
      // The last record of a window is left for the next one, because its value may continue on
      // another line.
      if (to.isFull || (!isLast && this.position + text.length === bytes.length)) return
      to.lines[to.count] = this.line
      if (schemas !== undefined) setNextOrigin(to, { line: this.line, file })
      try {
        if (!SUMMARY.test(text)) to.add(this.#record(text, sample))
      } catch (error) {
        throw atLine(error, this.line)
      }
      this.line += lineFeedsIn(bytes.subarray(this.position, this.position + text.length))
      this.position += text.length
    }
  }

  /**
   * Checks the sample for tabs inside headers, so that such a file is refused before any of its
   * records is appended.
   */
  #checkSample(sample: readonly string[]): void {
    if (!LABELS.test(sample[0] ?? '')) return
    const fields = fieldsIn(sample)
    let { line } = this
    try {
      for (const text of sample) {
        checkHeaders(text.replace(LABELS, ''), fields)
        line += text.split('\n').length - 1
      }
    } catch (error) {
      throw atLine(error, line)
    }
  }

  #record(text: string, sample: readonly string[]): InputRecord {
    if (this.#fields === undefined && text.endsWith('\r\n')) this.#lineEnd = '\r\n'
    const { hasHeaders, hasKey } = (this.#fields ??= fieldsIn(sample))
    const line = text.endsWith(this.#lineEnd) ? text.slice(0, -this.#lineEnd.length) : text
    const count = Number(hasHeaders) + Number(hasKey)
    const fields = line.replace(LABELS, '').split('\t', count + 1)
    if (fields.length <= count)
      throw new InvalidArgumentError('it has fewer fields than the lines before it')
    const value = line.replace(LABELS, '').slice(fields.slice(0, count).join('').length + count)
    if (
      this.#checksTabs &&
      checkHeaders(line.replace(LABELS, ''), this.#fields) === 'unclear' &&
      !this.#isTabNoted
    ) {
      this.#isTabNoted = true
      this.#onNote(
        `line ${this.line} is divided at its first tabs; if a header or the key has one, the record is wrong`,
      )
    }
    const time = TIME.exec(line)?.[1]
    return {
      timestamp: time === undefined ? undefined : BigInt(time),
      key: hasKey ? this.#bytesOf(fields[count - 1] ?? '', this.#encodings.key, 'the key') : null,
      value: this.#bytesOf(value, this.#encodings.value, 'the value'),
      headers: hasHeaders
        ? withoutSchemaIds(this.#headersOf(fields[0] ?? ''), this.#origins.schemas)
        : NO_HEADERS,
    }
  }

  #headersOf(text: string): Headers {
    if (text === 'NO_HEADERS') return NO_HEADERS
    return text.split(BETWEEN_HEADERS).map((header) => {
      const colon = header.indexOf(':')
      if (colon === -1) throw new InvalidArgumentError('its headers are not key:value,key:value')
      const value = this.#bytesOf(header.slice(colon + 1), 'utf8', 'a header')
      return { key: Buffer.from(header.slice(0, colon), 'latin1'), value }
    })
  }

  #bytesOf(text: string, encoding: Encoding, what: string): Uint8Array | null {
    if (text !== 'null') return decodeBytes(Buffer.from(text, 'latin1'), encoding, what)
    if (!this.#isNullNoted) {
      this.#onNote('the word null becomes a null, because kafka-console-consumer prints both alike')
    }
    this.#isNullNoted = true
    return null
  }
}

/**
 * Yields the text of each record with its line end, as Latin-1, so that each character is one byte.
 * The last text may be incomplete.
 */
function* recordTexts(bytes: Buffer): Generator<string, void, void> {
  let start = 0
  for (let end = 0; end < bytes.length;) {
    end = bytes.indexOf(LINE_FEED, end) + 1 || bytes.length
    if (end < bytes.length && !FIRST_LETTERS.includes(bytes[end] ?? 0)) continue
    const next = bytes.toString('latin1', end, end + LABELS_BYTES)
    if (end < bytes.length && !LABELS.test(next) && !SUMMARY.test(next)) continue
    yield bytes.toString('latin1', start, end)
    start = end
  }
}

/**
 * Infers from sample records which fields the tool has printed. A value may contain tabs itself, so
 * the record with the fewest fields decides.
 */
function fieldsIn(sample: readonly string[]): ConsoleFields {
  const records = sample
    .filter((text) => LABELS.test(text))
    .map((text) => text.replace(LABELS, '').split('\t', 4))
  if (!LABELS.test(sample[0] ?? '')) {
    throw new InvalidArgumentError(
      'it does not begin with a timestamp such as CreateTime:1767225600000',
      {
        hint: 'run kafka-console-consumer with --property print.timestamp=true --property print.key=true',
      },
    )
  }
  const count = records.reduce((least, fields) => Math.min(least, fields.length), 3)
  const firsts = records.map(([first = '']) => first)
  // The first field holds headers if some record has `NO_HEADERS` there, or if all have three
  // fields and a colon in the first.
  const hasHeaders =
    (count > 1 && firsts.includes('NO_HEADERS')) ||
    (count > 2 && firsts.every((first) => first.includes(':')))
  const hasKey = count > (hasHeaders ? 2 : 1)
  const last = Number(hasHeaders) + Number(hasKey)
  // The records without extra tabs show what keys and values look like, for `checkHeaders`.
  const unambiguous = records.filter((fields) => fields.length === last + 1)
  const hasJsonValues = unambiguous.some((fields) => isNested(fields[last] ?? ''))
  const keyForms = new Set(
    hasKey ? unambiguous.map((fields) => keyForm(fields[last - 1] ?? '')) : [],
  )
  return { hasHeaders, hasKey, hasJsonValues, keyForms }
}

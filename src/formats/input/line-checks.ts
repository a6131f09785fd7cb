/**
 * Checks the beginning of an input before `append` reads it as lines. It catches the common
 * mistakes, such as a segment, an export, indented JSON or a wrong key separator, and names the
 * flag or command that reads such an input.
 */
import { getBOMEncoding, TextDecoder } from '@exodus/bytes/encoding-lite.js'
import { InvalidInputError } from '../../base/errors.ts'
import { countIntactBatches, findFirstBatchSize } from '../../sources/scan/first-batches.ts'
import { isConsoleOutput } from './console-consumer.ts'
import { asciiOf } from './text-formats.ts'
import type { Input } from './input.ts'
import { parseSeparator } from './lines.ts'
import { quotedExcerpt } from './record-groups.ts'

/**
 * The least size of a chunk that may end inside the first batch. The batch's header alone then
 * identifies a segment.
 */
const MIN_CUT_BATCH_BYTES = 4096
/** The amount of input that is searched for the end of its first line. */
const START_BYTES = 16 * 1024

/** The amount of input that is searched for the key separator. */
const KEYLESS_BYTES = 256 * 1024

const JSON_EXPORT =
  /^\{(?:"topic":"[^"]*",)?(?:"partition":[^,]*,)?"offset":\d+,"timestamp":-?\d+,"timestampType":/
const OTHER_EXPORT =
  /^(?:PAR1\p{Cc}|\[\s*\{(?:"topic":"[^"]*","partition":\w+,)?"offset":\d+,"timestamp":-?\d+,"timestampType":|(?:topic.)?(?:partition.)?offset.timestamp.timestampType.key.value)/u
/** Matches JSON whose first line opens a list or an object, and does not close it. */
const INDENTED_JSON = /^\s*(?:\[|(?:\[ *)?\{(?: *".*[[{,])?)[ \t]*\r?\n\s*[-\d"{[]/
/** Matches UTF-32, or UTF-16 without a byte order mark, in bytes that are read as ISO 8859-1. */
const WIDE_TEXT = /^(?:\0\0\xfe\xff|\0?(?:[\t -~]\0){3}|(?:\0\0\0)?(?:[\t -~]\0\0\0){3})/

/** The flags that describe the lines of an input, as the user typed them. */
export interface LineFlags {
  readonly separator: string | undefined
  readonly delimiter: string | undefined
  readonly charset: string | undefined
}

/**
 * Throws InvalidInputError for an input whose lines are evidently not its records. A pipe is judged
 * by its first chunk, because its first line must not wait for more input.
 */
export async function refuseOtherThanLines(input: Input, flags: LineFlags): Promise<void> {
  const refuse = (kind: string, hint: string): never => {
    throw new InvalidInputError(`${input.name} ${kind}, so its lines are not records`, {
      file: input.name,
      hint: `${hint}; --input lines makes a value of each line`,
    })
  }
  if (await isSegment(input))
    refuse('begins like a segment', '--input batches appends its records, as "kafkats copy" does')
  const start = (await input.start()).subarray(0, START_BYTES)
  const text = asciiOf(start).toString()
  if (JSON_EXPORT.test(text)) refuse('is an export', '--input ndjson reads its records')
  if (OTHER_EXPORT.test(text))
    refuse('is an export or a file of Parquet', '"kafkats import" reads its records')
  if (flags.delimiter !== undefined) return
  if (INDENTED_JSON.test(text)) {
    refuse(
      'is JSON that spans several lines',
      '--input whole makes one value of it, and "kafkats import" reads the objects in it',
    )
  }
  const mayHaveNuls = flags.charset !== undefined || /\\(?:0|x00)/.test(flags.separator ?? '')
  if (!mayHaveNuls && WIDE_TEXT.test(start.toString('latin1'))) {
    refuse(
      'has NULs between its letters, as UTF-16 and UTF-32 have',
      'save it as UTF-8, or name its charset, such as --charset utf-16le',
    )
  }
}

/**
 * Throws InvalidInputError if no line in the first `KEYLESS_BYTES` of the input has the key
 * separator. A pipe is delayed only until a line has it.
 */
export async function refuseWithoutKeys(input: Input, flags: LineFlags): Promise<void> {
  if (flags.separator === undefined) return
  const separator = parseSeparator(flags.separator)
  let start: Buffer = Buffer.alloc(0)
  let text = start
  while (start.length < KEYLESS_BYTES) {
    const longer = await input.start(start.length + 1)
    if (longer.length === start.length) break
    start = longer.subarray(0, KEYLESS_BYTES)
    const charset = getBOMEncoding(start) ?? flags.charset
    text = charset === undefined ? start : Buffer.from(new TextDecoder(charset).decode(start))
    if (text.includes(separator) || start.includes(separator)) return
  }
  const delimiter = parseSeparator(flags.delimiter ?? '\n').toString('latin1')
  if (/^[ \t\r\n]*$/.test(text.toString('latin1').replaceAll(delimiter, ''))) return
  const where = start.length < KEYLESS_BYTES ? '' : `the first ${KEYLESS_BYTES / 1024} KiB of `
  const hint = text.includes('\t') ? String.raw`-K '\t' splits at a tab` : '-K names another one'
  throw new InvalidInputError(
    `no line of ${where}${input.name} has the key separator ${quotedExcerpt(String(separator))}`,
    { file: input.name, hint: `${hint}; without -K, each line is a value with a null key` },
  )
}

async function isSegment(input: Input): Promise<boolean> {
  const start = await input.start()
  const size = findFirstBatchSize(start)
  if (size === undefined) return false
  const head = input.sizeInBytes === undefined ? start : await input.start(size)
  return (head.length < size && head.length >= MIN_CUT_BATCH_BYTES) || countIntactBatches(head) > 0
}

/**
 * Returns a note if the input looks like the output of kafka-console-consumer. It is not refused,
 * because its lines may be meant as values.
 */
export async function otherReaderNote(input: Input): Promise<string | undefined> {
  const start = (await input.start()).subarray(0, START_BYTES)
  if (!isConsoleOutput(start)) return undefined
  return 'this looks like the output of kafka-console-consumer, whose records "kafkats import" reads'
}

import type { TextBuffer } from '../base/text/text-buffer.ts'
import { encodedPieces, LARGE_BYTES } from '../base/text/text-pieces.ts'
import { InvalidArgumentError } from '../base/errors.ts'
import { type LoopFormat, templateInLoop } from '../read/print/print-loop.ts'
import type { Encoding, Encodings } from '../read/print/record-json.ts'
import type { ByteView, RecordView } from '../read/selection/record-view.ts'
import { writeTime } from './record-text.ts'

/**
 * kcat's `-f` templates.
 *
 *   %t topic     %p partition   %o offset          %T timestamp, in ms; %I, which kcat lacks, the same in ISO 8601
 *   %k key       %K its length  %s value           %S its length, %R the same as 4 bytes, big-endian
 *   %h headers as k=v,k2=v2     %% a percent sign  \n \r \t \\ \xNN, and \N as decimal, or octal with a leading 0
 *   %h{NAME}, which kcat lacks, the value of one header
 *
 * As in kcat a null key or value prints nothing and has the length -1, and a null header value is `NULL`.
 * A header that the record lacks prints nothing.
 */

/** The partition of a record, for the tokens `%t` and `%p`. */
export interface TemplatePlace {
  readonly topic: string
  readonly partition: number
}

/** Appends one record to `out`. Bytes stay as they are unless their encoding is hex or base64. */
export type TemplateWriter = (out: TextBuffer, view: RecordView, place: TemplatePlace) => void

const TOKENS = ['t', 'p', 'o', 'T', 'I', 'k', 'K', 's', 'S', 'R', 'h'] as const

/** A token, a byte of the text between tokens, or the header's name of a `%h{NAME}`. */
type Part = (typeof TOKENS)[number] | number | Buffer

/** A switch, unlike a function for each token, lets V8 compile a whole record into one loop. */
function writePart(
  out: TextBuffer,
  part: Part,
  view: RecordView,
  place: TemplatePlace,
  encodings: Encodings,
): void {
  if (typeof part === 'number') return out.byte(part)
  if (typeof part === 'object') return writeNamedHeader(out, view, part, encodings.value)
  switch (part) {
    case 'k':
      return writeBytes(out, view.key, encodings.key)
    case 's':
      return writeBytes(out, view.value, encodings.value)
    case 'o':
    case 'T':
      return out.int64(part === 'o' ? view.offset : view.timestamp)
    case 'I':
      return writeTime(out, view.timestamp)
    case 't':
      return out.text(place.topic)
    case 'p':
      return out.number(place.partition)
    case 'K':
      return out.number(view.key.length)
    case 'S':
      return out.number(view.value.length)
    case 'h':
      return writeHeaders(out, view, encodings.value)
    case 'R':
      for (let shift = 24; shift >= 0; shift -= 8) out.byte((view.value.length >> shift) & 0xff)
  }
}

/** Compiles a template. Throws {@link InvalidArgumentError} for an unknown token. */
export function compileTemplate(text: string, encodings: Encodings): TemplateWriter {
  const parts = partsOf(text)
  return (out, view, place) => {
    for (const part of parts) writePart(out, part, view, place, encodings)
  }
}

/**
 * Compiles a template for the fast path in WebAssembly, with the topic and the partition filled in
 * as literal text. Returns undefined for a template with `%h{NAME}`, which the loop does not know.
 */
export function loopFormatOf(
  text: string,
  { topic, partition }: TemplatePlace,
): LoopFormat | undefined {
  const parts = partsOf(text).flatMap((part): Part[] => {
    if (part === 't' || part === 'p') return [...Buffer.from(part === 't' ? topic : `${partition}`)]
    return [part]
  })
  return parts.every((part) => typeof part !== 'object') ? templateInLoop(parts) : undefined
}

function partsOf(text: string): Part[] {
  const parts: Part[] = []
  for (let at = 0; at < text.length;) {
    const percent = text.indexOf('%', at)
    const end = percent === -1 ? text.length : percent
    for (const byte of unescape(text.slice(at, end))) parts.push(byte)
    if (percent === -1) break
    if (text.startsWith('%h{', percent)) {
      const close = text.indexOf('}', percent)
      if (close === -1) {
        throw new InvalidArgumentError('"%h{" in the template has no "}"', {
          hint: String.raw`%h{NAME} prints one header, and %h\{ prints all headers and a "{"`,
        })
      }
      parts.push(unescape(text.slice(percent + '%h{'.length, close)))
      at = close + 1
      continue
    }
    const token = text.charAt(percent + 1)
    const part = token === '%' ? token.charCodeAt(0) : TOKENS.find((each) => each === token)
    if (part === undefined) {
      throw new InvalidArgumentError(
        `"%${token}" in the template is unknown: there are %${TOKENS.join(' %')} %%`,
      )
    }
    parts.push(part)
    at = percent + 2
  }
  return parts
}

function writeBytes(
  out: TextBuffer,
  { source, start, end, length }: ByteView,
  encoding: Encoding,
): void {
  if (length <= 0) return
  if (length >= LARGE_BYTES) {
    const bytes = source.subarray(start, end)
    out.large(encoding === 'utf8' ? [bytes] : encodedPieces(bytes, encoding))
  } else if (encoding === 'utf8') out.bytes(source, start, end)
  else out.ascii(source.toString(encoding, start, end))
}

function writeHeaders(out: TextBuffer, view: RecordView, encoding: Encoding): void {
  view.visitHeaders((key, value, index) => {
    if (index > 0) out.ascii(',')
    writeBytes(out, key, 'utf8')
    out.ascii('=')
    writeHeaderValue(out, value, encoding)
  })
}

/** Writes the value of the last header with this name, which is the one that Kafka's clients use. */
function writeNamedHeader(
  out: TextBuffer,
  view: RecordView,
  name: Buffer,
  encoding: Encoding,
): void {
  // The first visit keeps only the index, because the next header reuses the views.
  let last = -1
  view.visitHeaders(({ source, start, end, length }, _value, index) => {
    if (length === name.length && name.compare(source, start, end) === 0) last = index
  })
  if (last === -1) return
  view.visitHeaders((_key, value, index) => {
    if (index === last) writeHeaderValue(out, value, encoding)
  })
}

function writeHeaderValue(out: TextBuffer, value: ByteView, encoding: Encoding): void {
  if (value.length < 0) out.ascii('NULL')
  else writeBytes(out, value, encoding)
}

const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t' }

function unescape(text: string): Buffer {
  const chunks: Buffer[] = []
  let at = 0
  for (const match of text.matchAll(/\\(?:x([0-9a-f]{1,2})|([0-9]{1,3})|(.))/gisu)) {
    chunks.push(Buffer.from(text.slice(at, match.index)))
    const [whole, hex, digits, other = ''] = match
    if (hex !== undefined) chunks.push(Buffer.from([Number.parseInt(hex, 16)]))
    else if (digits !== undefined) {
      chunks.push(Buffer.from([Number.parseInt(digits, digits.startsWith('0') ? 8 : 10) & 0xff]))
    } else chunks.push(Buffer.from(ESCAPES[other] ?? other))
    at = match.index + whole.length
  }
  chunks.push(Buffer.from(text.slice(at)))
  return Buffer.concat(chunks)
}

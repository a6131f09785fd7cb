import type { TextBuffer } from '../text/text-buffer.ts'
import { LARGE_BYTES } from '../text/text-pieces.ts'
import { InvalidArgumentError } from '../errors.ts'
import type { RecordHeader } from '../records/record.ts'
import { ByteRange, type RecordView } from '../operations/read/record-view.ts'

/**
 * kcat's `-f` templates.
 *
 *   %t topic     %p partition   %o offset          %T timestamp, in ms
 *   %k key       %K its length  %s value           %S its length, %R the same as 4 bytes, big-endian
 *   %h headers as k=v,k2=v2     %% a percent sign  \n \r \t \\ \xNN, and \N as decimal, or octal with a leading 0
 *
 * As in kcat a null key or value prints nothing and has the length -1, and a null header value is `NULL`.
 */

/** The place of a record. */
export interface TemplatePlace {
  readonly topic: string
  readonly partition: number
}

/** Writes one record after what `out` holds; bytes stay as they are. */
export type TemplateWriter = (out: TextBuffer, view: RecordView, place: TemplatePlace) => void

const TOKENS: Readonly<Record<string, TemplateWriter>> = {
  t: (out, _, { topic }) => out.text(topic),
  p: (out, _, { partition }) => out.number(partition),
  o: (out, { offset }) => out.int64(offset),
  T: (out, { timestamp }) => out.int64(timestamp),
  k: (out, { key }) => writeRaw(out, key),
  K: (out, { key }) => out.number(key.length),
  s: (out, { value }) => writeRaw(out, value),
  S: (out, { value }) => out.number(value.length),
  R: (out, { value }) => {
    const length = value.length
    for (let shift = 24; shift >= 0; shift -= 8) out.byte((length >> shift) & 0xff)
  },
  h: (out, { headers }) => writeHeaders(out, headers),
}

/** Throws {@link InvalidArgumentError} for a token that does not exist. */
export function compileTemplate(text: string): TemplateWriter {
  const parts: TemplateWriter[] = []
  const literal = (bytes: Buffer): void => {
    const [first = 0] = bytes
    parts.push(bytes.length === 1 ? (out) => out.byte(first) : (out) => out.bytes(bytes))
  }
  for (let at = 0; at < text.length;) {
    const percent = text.indexOf('%', at)
    const end = percent === -1 ? text.length : percent
    if (end > at) literal(unescape(text.slice(at, end)))
    if (percent === -1) break
    const token = text.charAt(percent + 1)
    const part: TemplateWriter | undefined = token === '%' ? (out) => out.ascii('%') : TOKENS[token]
    if (part === undefined) {
      throw new InvalidArgumentError(
        `"%${token}" in the template is unknown: there are %${Object.keys(TOKENS).join(' %')} %%`,
      )
    }
    parts.push(part)
    at = percent + 2
  }
  return (out, view, place) => {
    for (const part of parts) part(out, view, place)
  }
}

function writeRaw(out: TextBuffer, { source, start, end, length }: ByteRange): void {
  if (length >= LARGE_BYTES) out.large([source.subarray(start, end)])
  else if (length > 0) out.bytes(source, start, end)
}

function writeHeaders(out: TextBuffer, headers: readonly RecordHeader[]): void {
  for (const [index, { key, value }] of headers.entries()) {
    if (index > 0) out.ascii(',')
    writeRaw(out, ByteRange.of(key))
    out.ascii('=')
    if (value === null) out.ascii('NULL')
    else writeRaw(out, ByteRange.of(value))
  }
}

const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t' }

function unescape(text: string): Buffer {
  const chunks: Buffer[] = []
  let at = 0
  for (const match of text.matchAll(/\\(?:x([0-9a-f]{1,2})|([0-9]{1,3})|(.))/gisu)) {
    chunks.push(Buffer.from(text.slice(at, match.index)))
    const [whole, hex, digits, other = ''] = match
    if (hex !== undefined) chunks.push(Buffer.of(Number.parseInt(hex, 16)))
    else if (digits !== undefined) {
      chunks.push(Buffer.of(Number.parseInt(digits, digits.startsWith('0') ? 8 : 10) & 0xff))
    } else chunks.push(Buffer.from(ESCAPES[other] ?? other))
    at = match.index + whole.length
  }
  chunks.push(Buffer.from(text.slice(at)))
  return Buffer.concat(chunks)
}

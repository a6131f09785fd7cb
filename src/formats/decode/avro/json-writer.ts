/**
 * Converts Avro's binary encoding straight to JSON text, for the Avro decoder
 * (formats/decode/avro/decoder.ts). The types and the cursor come from the library avsc.
 */
import { isUtf8 } from 'node:buffer'
import type avsc from 'avsc'
import { InvalidInputError } from '../../../base/errors.ts'
import { CLOSE_LIST, CLOSE_OBJECT, COMMA, OPEN_LIST, QUOTE } from '../../../base/text/json-scan.ts'
import type { TextBuffer } from '../../../base/text/text-buffer.ts'
import { JSON_ESCAPES } from '../../../read/print/record-json.ts'
import { jsonTextOf } from '../json-text.ts'

/**
 * The maximum number of zero-byte items in a block of an array. A null or an empty record takes no
 * bytes, so the size of the value does not bound a damaged count of them.
 */
const MAX_EMPTY_ITEMS = 10_000_000

/** The cursor of avsc in the bytes of a value. avsc does not export this type. */
export interface Tap {
  readonly buf: Buffer
  pos: number
  /** Reads a zigzag varint. A value beyond ±2^52 is rounded. */
  readLong(): number
  readDouble(): number
  readString(): string
}

/**
 * Reads one value from `tap`, and appends the text that `jsonTextOf` would return for it to `out`.
 */
export type AvroJsonWriter = (tap: Tap, out: TextBuffer) => void

/** Reads one value of `type` with avsc, and advances the cursor. */
export function readAvro(type: avsc.Type, tap: Tap): unknown {
  return (type as unknown as { _read(tap: Tap): unknown })._read(tap)
}

/**
 * Reads a long that is exact as a `number`. For a larger one, returns undefined and leaves the
 * cursor where it was.
 */
export function readSmallLong(tap: Tap): number | undefined {
  const start = tap.pos
  const integer = tap.readLong()
  if (Math.abs(integer) < 2 ** 52) return integer
  tap.pos = start
  return undefined
}

/** Reads the index of a union's branch, and returns that entry of `branches`. */
export function readBranch<T>(branches: readonly T[], tap: Tap): T {
  const index = tap.readLong()
  const branch = branches[index]
  if (branch === undefined) throw new InvalidInputError(`a union has no branch ${index}`)
  return branch
}

/**
 * Returns a function that converts values of `type` to JSON, without creating objects for records
 * and arrays or strings for text. Values of the less common types are read by avsc and then
 * printed.
 *
 * @param records the writers of the record types that are built so far, because a record may
 * contain itself
 */
export function avroJsonWriter(
  type: avsc.Type,
  records = new Map<avsc.Type, AvroJsonWriter>(),
): AvroJsonWriter {
  const writeValue: AvroJsonWriter = (tap, out) => out.text(jsonTextOf(readAvro(type, tap)))
  switch (type.typeName) {
    case 'null':
      return (_, out) => out.ascii('null')
    case 'boolean':
      return (tap, out) => out.ascii(readAvro(type, tap) === true ? 'true' : 'false')
    case 'int':
    case 'abstract:long':
      return (tap, out) => {
        const integer = readSmallLong(tap)
        if (integer === undefined) writeValue(tap, out)
        else out.number(integer)
      }
    case 'double':
      return (tap, out) => {
        const double = tap.readDouble()
        if (Number.isFinite(double)) out.double(double)
        else out.ascii(jsonTextOf(double))
      }
    case 'string':
      return (tap, out) => {
        const start = tap.pos
        const before = out.length
        if (copyString(tap, out)) return
        tap.pos = start
        out.truncate(before)
        writeValue(tap, out)
      }
    case 'union:wrapped': {
      const { types } = type as avsc.types.WrappedUnionType
      const branches = types.map((branch) => avroJsonWriter(branch, records))
      return (tap, out) => readBranch(branches, tap)(tap, out)
    }
    case 'array':
      return arrayWriter(avroJsonWriter((type as avsc.types.ArrayType).itemsType, records))
    case 'record':
      return records.get(type) ?? recordWriter(type as avsc.types.RecordType, records)
    default:
      return writeValue
  }
}

/**
 * Copies an Avro string to `out` as a JSON string. Returns false if it is truncated or is not
 * UTF-8, and the caller must then undo the partial output.
 */
function copyString(tap: Tap, out: TextBuffer): boolean {
  const length = tap.readLong()
  const { buf: bytes, pos: start } = tap
  const end = start + length
  if (length < 0 || end > bytes.length) return false
  tap.pos = end
  out.byte(QUOTE)
  const isAscii = out.escaped(bytes, start, end, JSON_ESCAPES)
  out.byte(QUOTE)
  return isAscii || isUtf8(bytes.subarray(start, end))
}

/**
 * Returns the writer of an array, which Avro stores as a series of blocks that ends with an empty
 * one. A negative count of items is followed by the block's size in bytes.
 */
function arrayWriter(writeItem: AvroJsonWriter): AvroJsonWriter {
  return (tap, out) => {
    out.byte(OPEN_LIST)
    const start = out.length
    for (let count = tap.readLong(); count !== 0; count = tap.readLong()) {
      if (count < 0) tap.readLong()
      const first = tap.pos
      for (let left = Math.abs(count); left > 0 && tap.pos <= tap.buf.length; left--) {
        if (out.length > start) out.byte(COMMA)
        writeItem(tap, out)
        if (tap.pos === first && left > MAX_EMPTY_ITEMS)
          throw new InvalidInputError(
            `a list has more than ${MAX_EMPTY_ITEMS} empty items, which is the limit`,
          )
      }
    }
    out.byte(CLOSE_LIST)
  }
}

function recordWriter(
  type: avsc.types.RecordType,
  records: Map<avsc.Type, AvroJsonWriter>,
): AvroJsonWriter {
  if (type.fields.length === 0) return (_, out) => out.ascii('{}')
  const writeRecord: AvroJsonWriter = (tap, out) => {
    for (const { head, write } of fields) {
      out.bytes(head)
      write(tap, out)
    }
    out.byte(CLOSE_OBJECT)
  }
  records.set(type, writeRecord)
  const fields = type.fields.map((field, index) => ({
    head: Buffer.from(`${index === 0 ? '{' : ','}${JSON.stringify(field.name)}:`),
    write: avroJsonWriter(field.type, records),
  }))
  return writeRecord
}

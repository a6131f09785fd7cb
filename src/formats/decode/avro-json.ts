import { isUtf8 } from 'node:buffer'
import type avsc from 'avsc'
import { InvalidInputError } from '../../base/errors.ts'
import { CLOSE_LIST, CLOSE_OBJECT, COMMA, OPEN_LIST, QUOTE } from '../../base/text/json-scan.ts'
import type { TextBuffer } from '../../base/text/text-buffer.ts'
import { JSON_ESCAPES } from '../../sources/read/record-json.ts'
import { jsonTextOf } from './json-text.ts'

/** A null or an empty record takes no bytes, so the size of a value does not bound a damaged count. */
const MAX_EMPTY_ITEMS = 10_000_000

/** The library's cursor in the bytes of a value. */
export interface Tap {
  readonly buf: Buffer
  pos: number
  /** Rounds a number beyond ±2^52. */
  readLong(): number
  readDouble(): number
  readString(): string
}

/** Reads one value, and writes what `jsonTextOf` gives for it. */
export type AvroJsonWriter = (tap: Tap, out: TextBuffer) => void

/** Reads one value with the library. */
export function readAvro(type: avsc.Type, tap: Tap): unknown {
  return (type as unknown as { _read(tap: Tap): unknown })._read(tap)
}

/** Reads a long that is exact as a number, and stays before any other. */
export function readSmallLong(tap: Tap): number | undefined {
  const start = tap.pos
  const integer = tap.readLong()
  if (Math.abs(integer) < 2 ** 52) return integer
  tap.pos = start
  return undefined
}

/** Reads which branch of a union follows. */
export function readBranch<T>(branches: readonly T[], tap: Tap): T {
  const index = tap.readLong()
  const branch = branches[index]
  if (branch === undefined) throw new InvalidInputError(`a union has no branch ${index}`)
  return branch
}

/**
 * Turns Avro into JSON without an object for a record or a list, and without a string for a text. The library reads the other types.
 *
 * @param records the writers of the records so far, because a record may contain itself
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

/** Returns false for a string that is cut off or is not UTF-8. */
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

/** An array is a series of blocks that ends with an empty one. A negative count is followed by the size of its block. */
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

/**
 * Finishes the values that the WebAssembly code `packages/loops/json-columns.c` has collected for a
 * Parquet column (formats/export/column-loop.ts), so that they are in Parquet's PLAIN encoding.
 */
import { asDataView } from '../../base/bytes/views.ts'
import { QUOTE, stringAt } from '../../base/text/json-scan.ts'
import type { ColumnType } from '../decode/types/column-type.ts'
import { normalizeJsonText } from './leaf-types.ts'

/**
 * Converts the values that the loop has only copied as text, or has read as a wider type. The
 * conversion may overwrite `values`.
 *
 * @param isNormal whether JSON text is in its canonical spelling already
 */
export function plainValuesOf({ kind }: ColumnType, values: Buffer, isNormal: boolean): Buffer {
  if (kind === 'double') return withParsedDoubles(values)
  if (kind === 'float') return narrowed(withParsedDoubles(values), true)
  if (kind === 'int' || kind === 'date') return narrowed(values, false)
  if (kind === 'bytes') return withDecodedBytes(values)
  return kind === 'json' && !isNormal ? withNormalJson(values) : values
}

/** Narrows int64 values to int32, or doubles to floats, in place. */
function narrowed(values: Buffer, areFloats: boolean): Buffer {
  const view = asDataView(values)
  for (let at = 0; at < values.length; at += 8) {
    if (areFloats) view.setFloat32(at / 2, view.getFloat64(at, true), true)
    else view.setInt32(at / 2, view.getInt32(at, true), true)
  }
  return values.subarray(0, values.length / 2)
}

/**
 * Decodes bytes from their JSON form, which is a string or `{"base64":"…"}`. Both are longer than
 * the bytes, so this can be done in place.
 */
function withDecodedBytes(values: Buffer): Buffer {
  let size = 0
  for (let end = 0; end < values.length;) {
    const start = end + 4
    end = start + values.readInt32LE(end)
    const length =
      values[start] === QUOTE
        ? values.write(stringAt(values, start, end), size + 4)
        : values.write(
            values.toString('latin1', start + '{"base64":"'.length, end - 2),
            size + 4,
            'base64',
          )
    size = values.writeInt32LE(length, size) + length
  }
  return values.subarray(0, size)
}

/**
 * Parses the numbers that the loop has left as text, in place. It marks each with a NaN, which is
 * followed by the int32 length and the text.
 */
function withParsedDoubles(values: Buffer): Buffer {
  const view = asDataView(values)
  let size = 0
  for (let at = 0; at < values.length; size += 8) {
    let number = view.getFloat64(at, true)
    at += 8
    if (Number.isNaN(number))
      number = Number(values.toString('latin1', at + 4, (at += 4 + view.getInt32(at, true))))
    view.setFloat64(size, number, true)
  }
  return values.subarray(0, size)
}

function withNormalJson(values: Buffer): Buffer {
  const texts: string[] = []
  for (let at = 0; at < values.length;)
    texts.push(
      normalizeJsonText(values.toString('utf8', at + 4, (at += 4 + values.readInt32LE(at)))),
    )
  const plain = Buffer.allocUnsafe(
    texts.reduce((sum, text) => sum + 4 + Buffer.byteLength(text), 0),
  )
  let size = 0
  for (const text of texts) {
    const length = plain.write(text, size + 4)
    size = plain.writeInt32LE(length, size) + length
  }
  return plain
}

import * as fc from 'fast-check'
import { shortestFloat } from '../../src/formats/decode/shortest-float.ts'
import { avroRecord, logical } from './schema-log.ts'

/** A type, and its values as `read` prints them. */
export type Typed<T = unknown> = readonly [type: T, values: fc.Arbitrary<unknown>]

const signed = (bits: bigint) => fc.bigInt(-(2n ** (bits - 1n)), 2n ** (bits - 1n) - 1n)
const unsigned = (bits: bigint) => fc.bigInt(0n, 2n ** bits - 1n)
const text = fc.oneof(
  fc.string({ unit: fc.constantFrom(...'a1 "\\\n{é😀') }),
  fc.constantFrom('12', '1.5', 'NaN', 'null', 'A', '2026-01-01', 'int', 'string'),
)
const price = fc.tuple(fc.integer(), fc.nat(8)).map(([digits, scale]) => digits / 10 ** scale)
const double = fc.oneof(fc.double(), price)
const float = fc.oneof(fc.float(), price.map(Math.fround)).map(shortestFloat)
const decimal = fc.stringMatching(/^-?[1-9]\d{0,24}\.\d{3}$/)
const some = <T>(items: fc.Arbitrary<T>) => fc.array(items, { maxLength: 4 })
const mapOf = (values: fc.Arbitrary<unknown>) => fc.dictionary(text, values, { maxKeys: 3 })

function objectOf<T>(fields: readonly Typed<T>[]): Typed<Record<string, T>> {
  return [
    Object.fromEntries(fields.map(([type], i) => [`f${i}`, type])),
    fc.record(Object.fromEntries(fields.map(([, values], i) => [`f${i}`, values]))),
  ]
}

function branchOf(type: unknown): unknown {
  const kind = (type as { type?: string }).type ?? type
  return kind === 'record' ? type : kind
}

function avroTypes(depth: number, isBranch = false): fc.Arbitrary<Typed> {
  const leaves = fc.constantFrom<Typed>(
    ['null', fc.constant(null)],
    ['boolean', fc.boolean()],
    ['int', signed(32n)],
    ['long', fc.oneof(signed(48n), signed(64n))],
    ['float', float],
    ['double', double],
    ['string', text],
    ['bytes', fc.uint8Array()],
    [{ type: 'enum', name: '?', symbols: ['A', 'B'] }, fc.constantFrom('A', 'B')],
    [{ type: 'fixed', name: '?', size: 2 }, fc.uint8Array({ minLength: 2, maxLength: 2 })],
    [logical('bytes', 'decimal', { precision: 28, scale: 3 }), decimal],
    [logical('fixed', 'decimal', { name: '?', size: 12, precision: 28, scale: 3 }), decimal],
    [logical('fixed', 'uuid', { name: '?', size: 16 }), fc.uuid()],
    [logical('long', 'timestamp-micros'), signed(64n)],
  )
  if (depth === 0) return leaves
  const inner = avroTypes(depth - 1)
  const others = fc.oneof(
    leaves,
    inner.map(([items, values]): Typed => [{ type: 'array', items }, some(values)]),
    inner.map(([type, values]): Typed => [{ type: 'map', values: type }, mapOf(values)]),
    some(inner)
      .map(objectOf)
      .map(([types, values]): Typed => [avroRecord(types, '?'), values]),
  )
  const unions = fc
    .uniqueArray(avroTypes(depth - 1, true), {
      minLength: 1,
      maxLength: 5,
      selector: ([type]) => branchOf(type),
    })
    .map((all): Typed => [all.map(([type]) => type), fc.oneof(...all.map(([, values]) => values))])
  return isBranch ? others : fc.oneof(others, unions)
}

function withDistinctNames([schema, values]: Typed): Typed {
  let count = 0
  return [JSON.parse(JSON.stringify(schema).replaceAll('?', () => `T${count++}`)), values]
}

/** The type is the body of a message. */
function protobufMessages(depth: number): fc.Arbitrary<Typed<string>> {
  const scalars = fc.constantFrom<Typed<string>>(
    ...[32n, 64n].flatMap((bits) => [
      ...['int', 'sint', 'sfixed'].map((name) => [name + bits, signed(bits)] as const),
      ...['uint', 'fixed'].map((name) => [name + bits, unsigned(bits)] as const),
    ]),
    ['bool', fc.boolean()],
    ['float', float],
    ['double', double],
    ['string', text],
    ['bytes', fc.uint8Array()],
    ['E', fc.constantFrom('A', 'B', 7)],
    ['google.protobuf.Timestamp', fc.record({ seconds: signed(36n), nanos: fc.nat(999_999_999) })],
    ['confluent.type.Decimal', decimal],
  )
  const types = depth === 0 ? scalars : fc.oneof(scalars, protobufMessages(depth - 1))
  const labels = fc.constantFrom('?', 'optional ?', 'repeated ?', 'map<string, ?>')
  return some(fc.tuple(types, labels)).map((all) => {
    const fields = all.map(([[type, values], label], i): Typed<string> => {
      const [nested, name] = type.startsWith('{') ? [`message M${i} ${type}`, `M${i}`] : ['', type]
      return [
        `${nested} ${label.replace('?', name)} f${i} = ${i + 1};`,
        label.startsWith('map') ? mapOf(values) : label.startsWith('rep') ? some(values) : values,
      ]
    })
    return [`{ ${fields.map(([line]) => line).join(' ')} }`, objectOf(fields)[1]]
  })
}

function jsonTypes(depth: number): fc.Arbitrary<Typed> {
  const leaves = fc.constantFrom<Typed>(
    [{ type: 'integer' }, signed(64n)],
    [{ type: 'number' }, fc.double({ noNaN: true, noDefaultInfinity: true })],
    [{ type: ['boolean', 'string'] }, fc.oneof(fc.boolean(), text)],
    [{}, text],
  )
  if (depth === 0) return leaves
  return fc.oneof(
    leaves,
    jsonTypes(depth - 1).map(([items, values]): Typed => [{ type: 'array', items }, some(values)]),
    some(jsonTypes(depth - 1))
      .map(objectOf)
      .map(([properties, values]): Typed => [{ properties, additionalProperties: false }, values]),
  )
}

const PROTO =
  'syntax = "proto3"; import "confluent/type/decimal.proto"; import "google/protobuf/timestamp.proto"; enum E { A = 0; B = 1; }'

export const AVRO_SCHEMAS = avroTypes(3).map(withDistinctNames)
export const PROTOBUF_SCHEMAS = protobufMessages(2).map(([body, all]): Typed => [
  `${PROTO} message M ${body}`,
  all,
])
export const JSON_SCHEMAS = jsonTypes(2)

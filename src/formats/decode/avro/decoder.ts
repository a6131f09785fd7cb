/**
 * Decodes Avro keys and values with the library avsc, whose longs, unions, maps and cursor are
 * adapted here. A decoded value carries its JSON and its column type. Where possible it also
 * carries a plan, with which WebAssembly decodes further records of the same schema
 * (formats/decode/loop/plan.ts).
 */
import type avsc from 'avsc'
import { encodeVarint, sizeOfVarint } from '../../../base/bytes/varint.ts'
import { InvalidInputError } from '../../../base/errors.ts'
import { QUOTE } from '../../../base/text/json-scan.ts'
import { TextBuffer } from '../../../base/text/text-buffer.ts'
import { avroJsonWriter, readAvro, readBranch, readSmallLong, type Tap } from './json-writer.ts'
import { CONVERTED, SchemaSimplifier } from './simplified-schema.ts'
import { AvroTypeNames } from './type-names.ts'
import { type ColumnType, TypedValue } from '../types/column-type.ts'
import { ID_BYTES } from '../schemas/framing.ts'
import type { Dialect } from '../types/logical-types.ts'
import { PlannedValue, type PlanNode } from '../loop/plan.ts'
import type { Schema } from '../../../kafka/schema-types/schema.ts'

/** The JSON of consecutive values is written to one buffer until that exceeds this size. */
const SHARED_BYTES = 12 * 1024
const TRUNCATED = 'truncated buffer'

/**
 * The class that {@link boundedTap} creates at its first call. All schemas share it, so that V8
 * keeps the functions that take a cursor optimized.
 */
let BoundedTap: (new (bytes: Buffer) => Tap) | undefined

/**
 * Decodes one key or value, whose schema id is removed already.
 *
 * @param isFramed whether the bytes came with a schema id in Confluent's format
 */
export type AvroDecoder = (bytes: Buffer, isFramed: boolean) => TypedValue

/**
 * Returns a decoder of Avro's binary encoding for the writer's schema. avsc is imported at the
 * first call.
 */
export async function avroDecoder(schema: Schema, dialect?: Dialect): Promise<AvroDecoder> {
  const { default: avro } = await import('avsc')
  const long = avro.types.LongType.__with({
    fromBuffer: (bytes: Buffer) => bytes.readBigInt64LE(),
    toBuffer: (value: bigint) => {
      const bytes = Buffer.allocUnsafe(8)
      bytes.writeBigInt64LE(value)
      return bytes
    },
    fromJSON: BigInt,
    toJSON: Number,
    isValid: (value: unknown) => typeof value === 'bigint',
    compare: (a: bigint, b: bigint) => (a === b ? 0 : a < b ? -1 : 1),
  })
  const registry: Record<string, avsc.Type> = { long: withQuickRead(long) }
  const logicalTypes = { [CONVERTED]: convertedClass(avro) }
  const Union = unionClass(avro)
  const AnyKeys = mapClass(avro)
  const unions: avsc.types.WrappedUnionType[] = []
  const typeHook = (each: avsc.Schema, options: unknown): avsc.Type | undefined => {
    if ((each as { type?: unknown }).type === 'map') return new AnyKeys(each, options)
    if (!Array.isArray(each)) return undefined
    const union = new Union(each, options)
    unions.push(union)
    return union
  }
  const simplifier = new SchemaSimplifier(dialect)
  const { type, column, node } = readAfterReferences(schema, (json) => {
    const reduced = simplifier.simplify(json)
    const options = { registry, logicalTypes, typeHook, assertLogicalTypes: true }
    return { ...reduced, type: avro.Type.forSchema(reduced.schema as avsc.Schema, options) }
  })
  const plan = { root: withBareTexts(node), type: column }
  // Confluent's serializers omit the length if the schema is just `bytes`.
  const isBytes = type.branchName === 'bytes'
  const mayBeBytes = (node.kind === 'union' ? node.inner : [node])?.some(
    ({ kind, size }) => kind === 'bytes' && size === undefined,
  )
  const writeJson = avroJsonWriter(type)
  const typeNames = new AvroTypeNames(unions, simplifier.originals)
  const Tap = boundedTap(avro)
  let out = new TextBuffer()
  return (given, isFramed) => {
    const bytes = isBytes && isFramed ? withLength(given) : given
    // Earlier values are views of the old buffer, so it is replaced and not reused.
    if (out.length > SHARED_BYTES) out = new TextBuffer()
    const start = out.length
    const tap = new Tap(bytes)
    writeJson(tap, out)
    if (tap.pos > bytes.length) throw new InvalidInputError(TRUNCATED)
    if (tap.pos < bytes.length) throw new InvalidInputError('trailing data')
    const written = out.since(start)
    // A string carries no JSON, because a record holds it as bare text.
    const json = written[0] === QUOTE ? undefined : written
    const read = (): unknown => readAvro(type, new Tap(bytes))
    // Only a value that can never need a type name gets a plan.
    if (!typeNames.areNeeded && !isBytes && !mayBeBytes)
      return new PlannedValue(read, plan, bytes.length, json)
    // Bytes that begin like a schema id get a type name. Without it they would be mistaken for a
    // value that was not decoded.
    const value = mayBeBytes && read()
    const ofBytes =
      value instanceof Uint8Array && value[0] === 0 && value.length >= ID_BYTES
        ? '"bytes"'
        : undefined
    return new TypedValue(read, column, json, typeNames.read(type, new Tap(bytes)) ?? ofBytes)
  }
}

/** Returns the column type of the values that {@link avroDecoder} gives for this schema. */
export function avroColumnType(schema: Schema, dialect?: Dialect): ColumnType {
  const simplifier = new SchemaSimplifier(dialect)
  return readAfterReferences(schema, (json) => simplifier.simplify(json)).column
}

/**
 * Calls `read` with the parsed JSON of each schema that this one refers to, and then with its own.
 * Returns the result of the last call.
 */
function readAfterReferences<T>(
  { text, references }: Schema,
  read: (json: unknown) => T,
  isAdded = new Set<Schema>(),
): T {
  for (const { schema } of references) {
    // Two schemas may refer to the same one.
    if (!isAdded.has(schema)) readAfterReferences(schema, read, isAdded)
    isAdded.add(schema)
  }
  return read(/^\s*[{["/]/.test(text) ? JSON.parse(text) : text.trim())
}

/** Makes a string at the top level of a value a `text` node, which is printed without quotes. */
function withBareTexts(node: PlanNode): PlanNode {
  if (node.kind === 'union') return { ...node, inner: (node.inner ?? []).map(withBareTexts) }
  return node.kind === 'string' ? { kind: 'text' } : node
}

/**
 * Returns a subclass of avsc's cursor that throws at the end of the bytes. The original reads zeros
 * there, for as many items as a damaged map claims to have.
 */
function boundedTap(avro: typeof avsc): new (bytes: Buffer) => Tap {
  // avsc does not export the class, but `fromBuffer` passes an instance to the `_read` of any type.
  const probe = { _read: (tap: Tap): unknown => tap.constructor }
  const Base = avro.Type.prototype.fromBuffer.call(probe, Buffer.alloc(0)) as new (
    bytes: Buffer,
  ) => Tap
  return (BoundedTap ??= class extends Base {
    override readLong(): number {
      if (this.pos >= this.buf.length) throw new InvalidInputError(TRUNCATED)
      return super.readLong()
    }
  })
}

/**
 * Returns a `long` type that reads small values directly. avsc allocates a buffer for each exact
 * long, which only a large one needs. Its types are frozen, so the result inherits from `long`.
 */
function withQuickRead(long: avsc.Type): avsc.Type {
  const read = (tap: Tap): unknown => {
    const integer = readSmallLong(tap)
    return integer === undefined ? readAvro(long, tap) : BigInt(integer)
  }
  return Object.create(long, { _read: { value: read } }) as avsc.Type
}

function withLength(bytes: Buffer): Buffer {
  const length = Buffer.allocUnsafe(sizeOfVarint(bytes.length))
  encodeVarint(length, 0, bytes.length)
  return Buffer.concat([length, bytes])
}

/**
 * Returns a union class that reads the bare value of a branch. avsc's own unwrapped unions reject
 * two numeric branches or two records.
 */
function unionClass(
  avro: typeof avsc,
): new (schema: avsc.Schema, options: unknown) => avsc.types.WrappedUnionType {
  return class Union extends avro.types.WrappedUnionType {
    _read(tap: Tap): unknown {
      return readAvro(readBranch(this.types, tap), tap)
    }
  }
}

/**
 * Returns a map class that keeps the key `__proto__`, which avsc's own loses. A negative count of
 * entries is followed by the block's size in bytes.
 */
function mapClass(avro: typeof avsc): new (schema: avsc.Schema, options: unknown) => avsc.Type {
  return class AnyKeys extends avro.types.MapType {
    _read(tap: Tap): unknown {
      const map = Object.create(null) as Record<string, unknown>
      for (let count = tap.readLong(); count !== 0; count = tap.readLong()) {
        if (count < 0) tap.readLong()
        for (let left = Math.abs(count); left > 0; left--)
          map[tap.readString()] = readAvro(this.valuesType as avsc.Type, tap)
      }
      return Object.setPrototypeOf(map, Object.prototype)
    }
  }
}

/**
 * Returns the class of the logical type `CONVERTED`, which passes each value through the function
 * `convert` of its schema. It only reads.
 */
function convertedClass(avro: typeof avsc): new () => avsc.types.LogicalType {
  class Converted extends avro.types.LogicalType {
    readonly #convert: (value: unknown) => unknown

    constructor(schema: avsc.Schema & { convert: (value: unknown) => unknown }, options?: unknown) {
      super(schema, options)
      this.#convert = schema.convert
    }

    protected override _fromValue(value: unknown): unknown {
      return this.#convert(value)
    }

    protected override _toValue(): undefined {
      return undefined
    }
  }
  return Converted as unknown as new () => avsc.types.LogicalType
}

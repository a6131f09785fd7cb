import { hyphenatedUuid } from '../../../base/bytes/uuid.ts'
import { decodeVarint } from '../../../base/bytes/varint.ts'
import { InvalidInputError } from '../../../base/errors.ts'
import { type ColumnType, JSON_TYPE, unifiedBranchType } from '../types/column-type.ts'
import { decimalText } from '../decimal-text.ts'
import {
  CONNECT_DECIMAL,
  type Dialect,
  primitiveColumn,
  VARIABLE_DECIMAL,
  VARIABLE_DECIMAL_TYPE,
} from '../types/logical-types.ts'
import { UNSUPPORTED_NODE, type PlanNode, symbolNode } from '../loop/plan.ts'
import { shortestFloat } from '../shortest-float.ts'

const PRIMITIVES = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string'] as const
/** The names that avsc accepts for a field or a symbol. */
const VALID_NAME = /^(?!__proto__$)[A-Za-z_]\w*$/
/** The three little-endian uint32 fields of Avro's logical type `duration`, in their order. */
export const DURATION_PARTS = ['months', 'days', 'milliseconds']
/** The kind of plan node (formats/decode/loop/plan.ts) for each primitive type of Avro. */
const PLAN_KINDS = {
  null: 'null',
  boolean: 'bool',
  int: 'sint32',
  long: 'sint64',
  double: 'double',
  bytes: 'bytes',
  string: 'string',
} as const
const STRING: ColumnType = { kind: 'string' }

/** The parts of an Avro schema that decide how it is read and written. */
export interface AvroObject {
  readonly type?: unknown
  readonly name?: string
  readonly namespace?: string | null
  readonly logicalType?: string
  readonly precision?: number
  readonly scale?: number
  readonly size?: number
  readonly fields?: readonly { readonly name: string; readonly type: unknown }[]
  readonly symbols?: readonly string[]
  readonly items?: unknown
  readonly values?: unknown
  readonly 'connect.name'?: string
  readonly 'connect.parameters'?: { readonly scale?: string }
}

/**
 * The name of our own logical type. avsc passes each value of such a type through the function
 * `convert` of its schema.
 */
export const CONVERTED = 'converted'

/**
 * The three forms that are derived from an Avro schema: the simplified `schema` for avsc, the plan
 * `node` for the decoder in WebAssembly (formats/decode/loop/plan.ts), and the type of a `column` for
 * its values.
 */
export interface SimplifiedSchema {
  readonly schema: string | object
  readonly node: PlanNode
  readonly column: ColumnType
}

/**
 * Reduces Avro schemas to the parts that reading needs. The library avsc checks defaults and names,
 * and Confluent's registry does not, so avsc rejects many schemas of Connect and Debezium. Defaults
 * are dropped, because a reader needs none. Each name that avsc might reject is replaced by a
 * generated one, and is restored in the decoded values.
 */
export class SchemaSimplifier {
  /**
   * The original definitions of the named types, with full names, keyed by their generated names.
   */
  readonly originals = new Map<string, AvroObject>()
  /** The named types that are defined so far, keyed by their full names. */
  readonly #named = new Map<string, SimplifiedSchema>()
  #namedCount = 0
  readonly #dialect: Dialect

  constructor(dialect: Dialect = 'avro') {
    this.#dialect = dialect
  }

  /**
   * Simplifies a schema that is parsed from JSON. Later calls can refer to the named types that it
   * defines. Throws InvalidInputError for an invalid schema.
   */
  simplify(schema: unknown, namespace = ''): SimplifiedSchema {
    if (typeof schema === 'string') return this.#byName(schema, namespace)
    if (Array.isArray(schema)) {
      if (schema.length === 0) return emptyTypeStandIn(`Type${this.#namedCount++}`)
      const branches = schema.map((each) => this.simplify(each, namespace))
      const column = branches.map((each) => each.column).reduce(unifiedBranchType)
      const node: PlanNode = { kind: 'union', inner: branches.map((each) => each.node) }
      return { schema: branches.map((each) => each.schema), node, column }
    }
    if (typeof schema !== 'object' || schema === null) {
      throw new InvalidInputError(`${JSON.stringify(schema)} is not a type of Avro`)
    }
    const object = schema as AvroObject
    switch (object.type) {
      case 'record':
      case 'error':
      case 'enum':
      case 'fixed':
        return this.#define(object, namespace)
      case 'array': {
        const { schema: items, node, column: item } = this.simplify(object.items, namespace)
        return {
          schema: { type: 'array', items },
          node: { kind: 'array', inner: [node] },
          column: { kind: 'list', item },
        }
      }
      case 'map': {
        const { schema: values, node, column: item } = this.simplify(object.values, namespace)
        return {
          schema: { type: 'map', values },
          node: { kind: 'map', inner: [node] },
          column: { kind: 'json', item },
        }
      }
      case 'bytes':
        return ofBytes({ type: 'bytes' }, object)
      default: {
        const plain = this.simplify(object.type, namespace)
        // Only a primitive such as `{"type":"long"}` can have a logical type for a time.
        if (object.type !== plain.column.kind) return plain
        const names = { name: object['connect.name'], logicalType: object.logicalType }
        return { ...plain, column: primitiveColumn(plain.column, names, this.#dialect) }
      }
    }
  }

  #byName(name: string, namespace: string): SimplifiedSchema {
    const kind = PRIMITIVES.find((each) => each === name)
    if (kind === 'float')
      return { schema: converted({ type: kind }, shortestFloat), node: { kind }, column: { kind } }
    if (kind !== undefined)
      return { schema: kind, node: { kind: PLAN_KINDS[kind] }, column: { kind } }
    const found = this.#named.get(fullName(name, namespace)) ?? this.#named.get(name)
    if (found === undefined) throw new InvalidInputError(`the type ${name} is not defined`)
    return found
  }

  #define(object: AvroObject, outer: string): SimplifiedSchema {
    const full = fullName(object.name ?? '', object.namespace ?? outer)
    const name = `Type${this.#namedCount++}`
    this.originals.set(name, { ...object, name: full })
    const inner: PlanNode[] = []
    // This entry serves references from inside the type itself. Such a recursive value gets a JSON
    // column.
    this.#named.set(full, { schema: name, node: { kind: 'record', inner }, column: JSON_TYPE })
    const plain =
      object.type === 'fixed'
        ? ofBytes({ type: 'fixed', name, size: object.size }, object)
        : object.type === 'enum'
          ? ofEnum(name, object.symbols ?? [])
          : this.#ofRecord(name, object, full.slice(0, Math.max(full.lastIndexOf('.'), 0)), inner)
    this.#named.set(full, { ...plain, schema: name })
    return plain
  }

  /** @param inner an empty list, to which the plan nodes of the fields are added */
  #ofRecord(
    name: string,
    object: AvroObject,
    namespace: string,
    inner: PlanNode[],
  ): SimplifiedSchema {
    if (object.fields === undefined)
      throw new InvalidInputError(`the record ${object.name} has no fields`)
    const own = object.fields.map((field) => ({
      name: field.name,
      ...this.simplify(field.type, namespace),
    }))
    const isValid = own.every((field) => VALID_NAME.test(field.name))
    const fields = own.map((field, i) => ({
      name: isValid ? field.name : `f${i}`,
      type: field.schema,
    }))
    const renamed = (value: Record<string, unknown>): object =>
      Object.fromEntries(own.map((field, i) => [field.name, value[`f${i}`]]))
    const schema = { type: 'record', name, fields }
    const isDecimal =
      (object['connect.name'] ?? this.originals.get(name)?.name) === VARIABLE_DECIMAL &&
      own.map((field) => `${field.name} ${field.node.kind}`).join() === 'scale sint32,value bytes'
    // Debezium's VariableScaleDecimal is a record of a scale and bytes. Only its own dialect turns
    // that into a decimal.
    if (isDecimal && this.#dialect === 'debezium') return ofVariableDecimal(schema)
    // A JavaScript object puts names that are integers first, and keeps a repeated name only once.
    // A field that would be printed at another position is left to TypeScript.
    const printed = Object.keys(renamed({}))
    for (const [i, field] of own.entries())
      inner.push(
        printed[i] === field.name
          ? { ...field.node, name: `${JSON.stringify(field.name)}:` }
          : UNSUPPORTED_NODE,
      )
    return {
      node: { kind: 'record', inner },
      schema: isValid ? schema : converted(schema, renamed),
      column: {
        kind: 'record',
        fields: new Map(own.map((field) => [field.name, field.column])),
        needsDebezium: isDecimal,
      },
    }
  }
}

/**
 * Returns the full name of a type that is named in `namespace`. A leading dot stands for the empty
 * namespace.
 */
function fullName(name: string, namespace: string): string {
  return (name.includes('.') ? name : `${namespace}.${name}`).replace(/^\./, '')
}

/** Returns a schema whose values avsc passes through `convert`. */
function converted<T>(schema: object, convert: (value: T) => unknown): object {
  return { ...schema, logicalType: CONVERTED, convert }
}

/**
 * Returns a stand-in for an empty union or enum, which Java accepts and avsc does not. Reading a
 * value of it throws.
 */
function emptyTypeStandIn(name: string): SimplifiedSchema {
  const refuse = (): never => {
    throw new InvalidInputError('an empty union or enum has a value')
  }
  return {
    schema: converted({ type: 'fixed', name, size: 1 }, refuse),
    node: UNSUPPORTED_NODE,
    column: STRING,
  }
}

function ofVariableDecimal(schema: object): SimplifiedSchema {
  const textOf = (it: { scale: number; value: Buffer }): string => decimalText(it.value, it.scale)
  return {
    schema: converted(schema, textOf),
    node: UNSUPPORTED_NODE,
    column: VARIABLE_DECIMAL_TYPE,
  }
}

function ofEnum(name: string, symbols: readonly string[]): SimplifiedSchema {
  if (symbols.length === 0) return emptyTypeStandIn(name)
  const schema = { type: 'enum', name, symbols: symbols.map((_, i) => `s${i}`) }
  return {
    schema: converted(schema, (symbol: string) => symbols[Number(symbol.slice(1))]),
    node: { kind: 'enum', inner: symbols.map(symbolNode) },
    column: STRING,
  }
}

/**
 * Returns the logical type of a `bytes` or `fixed` schema, or undefined if it has none that is
 * valid for it.
 */
export function logicalTypeOfBytes(
  object: AvroObject,
): 'decimal' | 'big-decimal' | 'uuid' | 'duration' | undefined {
  const { logicalType, size } = object
  if (logicalType === 'decimal' || object['connect.name'] === CONNECT_DECIMAL) return 'decimal'
  if (logicalType === 'big-decimal' || (logicalType === 'uuid' && size === 16)) return logicalType
  return logicalType === 'duration' && size === 12 ? logicalType : undefined
}

export function scaleOf(decimal: AvroObject): number {
  return Number(decimal.scale ?? decimal['connect.parameters']?.scale ?? 0)
}

function ofBytes(schema: object, object: AvroObject): SimplifiedSchema {
  const logicalType = logicalTypeOfBytes(object)
  const size = object.type === 'fixed' ? object.size : undefined
  if (logicalType === 'decimal') {
    const { precision } = object
    const scale = scaleOf(object)
    const fits = precision !== undefined && scale >= 0 && scale <= precision
    return {
      schema: converted(schema, (bytes: Buffer) => decimalText(bytes, scale)),
      node:
        size !== 0 && scale === (scale | 0) ? { kind: 'decimal', size, scale } : UNSUPPORTED_NODE,
      column: fits ? { kind: 'decimal', precision, scale } : STRING,
    }
  }
  if (logicalType === 'big-decimal')
    return { schema: converted(schema, bigDecimalText), node: UNSUPPORTED_NODE, column: STRING }
  if (logicalType === 'uuid')
    return { schema: converted(schema, hyphenatedUuid), node: UNSUPPORTED_NODE, column: STRING }
  if (logicalType === undefined)
    return {
      schema,
      node: size === 0 ? UNSUPPORTED_NODE : { kind: 'bytes', size },
      column: { kind: 'bytes' },
    }
  const duration = (bytes: Buffer): object =>
    Object.fromEntries(DURATION_PARTS.map((part, i) => [part, bytes.readUInt32LE(4 * i)]))
  return {
    schema: converted(schema, duration),
    node: UNSUPPORTED_NODE,
    column: {
      kind: 'record',
      fields: new Map(DURATION_PARTS.map((part) => [part, { kind: 'integer' }])),
    },
  }
}

/**
 * Returns the text of a `big-decimal`, which holds the unscaled value as Avro's `bytes`, and then
 * the scale as an `int`.
 */
function bigDecimalText(bytes: Buffer): string {
  const length = decodeVarint(bytes, 0, bytes.length)
  const end = length === undefined || length.value < 0 ? bytes.length : length.next + length.value
  const scale = end < bytes.length ? decodeVarint(bytes, end, bytes.length) : undefined
  if (scale === undefined) throw new InvalidInputError('a big-decimal is cut off')
  return decimalText(bytes.subarray(length?.next, end), scale.value)
}

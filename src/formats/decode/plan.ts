import type { RecordHeader } from '../../records/record.ts'
import { type ColumnType, TypedValue } from './column-type.ts'

/**
 * The kinds of `packages/loops/decode.h`, in its order. The loop declines `other`. A `text` is a
 * string without quotes. Avro's integers are Protobuf's `sint32` and `sint64`.
 */
export const KINDS = [
  ...(['other', 'null', 'bool', 'float', 'double', 'string', 'text', 'bytes', 'decimal'] as const),
  ...(['enum', 'union', 'array', 'map', 'record', 'sint32', 'sint64', 'int32', 'int64'] as const),
  ...(['uint32', 'uint64', 'fixed32', 'sfixed32', 'fixed64', 'sfixed64', 'numbered enum'] as const),
  ...([
    'decimal message',
    'message',
    'whole json',
    'whole text',
    'whole int',
    'whole long',
  ] as const),
] as const

export const LABELS = ['optional', 'required', 'repeated', 'entries'] as const

/** Tells the loop how to read a type, and what to print around it. */
export interface PlanNode {
  readonly kind: (typeof KINDS)[number]
  /** Its fields, branches, symbols or items. All uses of a type share this list, also inside it. */
  readonly inner?: readonly PlanNode[]
  /** The JSON of a field's name with its colon, or that of a symbol. */
  readonly name?: string
  /** What is printed in place of a missing Protobuf field, with a comma after it. */
  readonly unset?: string
  /** The bytes of a `fixed`. */
  readonly size?: number | undefined
  readonly scale?: number
  /** The number of a symbol or a Protobuf field. */
  readonly number?: number
  readonly label?: (typeof LABELS)[number]
  /** Protobuf's wire type. */
  readonly wire?: number
  /** The fields of a oneof have the same bit. */
  readonly oneof?: number
}

export const OTHER: PlanNode = { kind: 'other' }

export function symbolNode(symbol: string, number: number): PlanNode {
  return { ...OTHER, name: JSON.stringify(symbol), number }
}

/** How the loop decodes a whole key or value. */
export interface Plan {
  readonly root: PlanNode
  /** Absent for JSON, whose values tell their type. */
  readonly type?: ColumnType
  /** The JSON of `valueType` or `keyType`, which is the same for all its values. */
  readonly typeNames?: string | undefined
  /** The member that names the schema of the records that take this plan, or else their decoder. */
  readonly idJson?: string | undefined
}

/** A value of Avro or Protobuf, which knows how the loop would have read it. */
export class PlannedValue extends TypedValue {
  readonly plan: Plan
  /** How many bytes it was read from, without the id of its schema. */
  readonly size: number

  constructor(
    value: unknown,
    plan: Plan & { readonly type: ColumnType },
    size: number,
    json?: Buffer,
  ) {
    super(value, plan.type, json, plan.typeNames)
    this.plan = plan
    this.size = size
  }
}

/** The keys or values for which a decoder takes one plan. */
export interface PlanUse {
  readonly plan: Plan
  /** They begin with these bytes, and the plan reads the rest. */
  readonly prefix: Buffer
  /**
   * The value of their header that names a schema, and null if they have none. It is absent for a
   * decoder that knows no schemas.
   */
  readonly header?: Buffer | null
}

/** Tells from a key or value that a decoder has read which others the loop may read in its place. */
export type FindPlanUse = (
  decoded: unknown,
  bytes: Buffer,
  headers: readonly RecordHeader[],
  part: 'key' | 'value',
) => PlanUse | undefined

/**
 * A plan is a schema that is compiled for the decode loop, the WebAssembly code that turns keys and
 * values into JSON (formats/decode/loop/decode-loop.ts). It is a tree of nodes that say how to read each
 * field and what to print around it.
 *
 * The decoders in TypeScript build the plans. After one has decoded a record, it derives a rule
 * that recognizes further records with the same schema, and the loop decodes those. If the loop
 * declines a value, the decoder in TypeScript reads it, so both must print exactly the same JSON.
 */
import type { RecordHeader } from '../../../records/record.ts'
import { type ColumnType, TypedValue } from '../types/column-type.ts'

/**
 * The kinds of nodes, in the order of `packages/loops/decode.h`. The loop declines any value that
 * reaches an `other`. A `text` is a string that is printed without quotes. Avro's integers use
 * Protobuf's `sint32` and `sint64`, which have the same encoding. The `whole` kinds read an entire
 * key or value that has no schema.
 */
export const PLAN_NODE_KINDS = [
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

/**
 * The labels of Protobuf fields, in the order of `packages/loops/decode.h`. A map has the label
 * `entries`.
 */
export const LABELS = ['optional', 'required', 'repeated', 'entries'] as const

/** The instructions for one type or field: how the loop reads it, and what it prints around it. */
export interface PlanNode {
  readonly kind: (typeof PLAN_NODE_KINDS)[number]
  /**
   * The node's fields, branches, symbols or item. All uses of a named type share one list, so a
   * recursive type forms a cycle.
   */
  readonly inner?: readonly PlanNode[]
  /** The JSON of a field's name with its colon, or the JSON of an enum's symbol. */
  readonly name?: string
  /** The text that is printed in place of a missing Protobuf field, with a comma after it. */
  readonly unset?: string
  /** The size of an Avro `fixed` in bytes. */
  readonly size?: number | undefined
  readonly scale?: number
  /** The number of a symbol or a Protobuf field. */
  readonly number?: number
  readonly label?: (typeof LABELS)[number]
  /** Protobuf's wire type. */
  readonly wire?: number
  /** A bit that all fields of the same Protobuf oneof share, or 0 for any other field. */
  readonly oneof?: number
}

/** The node of a type that the loop cannot decode. */
export const UNSUPPORTED_NODE: PlanNode = { kind: 'other' }

export function symbolNode(symbol: string, number: number): PlanNode {
  return { ...UNSUPPORTED_NODE, name: JSON.stringify(symbol), number }
}

/** How the loop decodes a whole key or value. */
export interface Plan {
  readonly root: PlanNode
  /**
   * The column type of the values. It is absent for plain JSON, whose type is inferred from each
   * value.
   */
  readonly type?: ColumnType
  /**
   * The JSON of the member `valueType` or `keyType`, which is the same for all values of the plan.
   */
  readonly typeNames?: string | undefined
  /** The member of a record's JSON that names the schema of this plan, or else the decoder. */
  readonly idJson?: string | undefined
}

/**
 * A decoded Avro or Protobuf value, with the plan by which the loop can decode others of its
 * schema.
 */
export class PlannedValue extends TypedValue {
  readonly plan: Plan
  /** The number of bytes that the value was read from, without the schema id. */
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

/** A rule that recognizes the keys or values to which a plan applies. */
export interface PlanRule {
  readonly plan: Plan
  /** The bytes with which a matching key or value begins. The plan reads the bytes after them. */
  readonly prefix: Buffer
  /**
   * The value that a matching record has in its schema id header, or null if it must have no such
   * header. It is absent for a decoder without schemas, whose rule matches every record.
   */
  readonly header?: Buffer | null
}

/**
 * Derives a rule from a key or value that a decoder has read, so that the loop can decode similar
 * ones. Returns undefined if the loop must not.
 */
export type FindPlanRule = (
  decoded: unknown,
  bytes: Buffer,
  headers: readonly RecordHeader[],
  part: 'key' | 'value',
) => PlanRule | undefined

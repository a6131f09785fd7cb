/**
 * Decodes Protobuf messages with the library protobufjs. A decoded value carries its column type,
 * and a plan with which WebAssembly decodes further records of the same message
 * (formats/decode/loop/plan.ts). The schema id and the message indexes are removed earlier, in
 * formats/decode/protobuf/framing.ts.
 */
import type protobuf from 'protobufjs'
import { memoized } from '../../../base/collections/memoized.ts'
import { InvalidInputError } from '../../../base/errors.ts'
import { throwIfMachineFailure } from '../../../base/machine-failure.ts'
import type { ColumnType, TypedValue } from '../types/column-type.ts'
import { decimalText } from '../decimal-text.ts'
import { CONFLUENT_DECIMAL } from '../../../kafka/schema-types/protobuf/built-in-imports.ts'
import { findMessage, isOutermost, messageNameOf, ProtobufMessages } from './messages.ts'
import type { NoteOnce } from '../decoder-cache.ts'
import { PlannedValue, type PlanNode } from '../loop/plan.ts'
import { protobufPlan } from './plan.ts'
import { protobufColumnType } from './column-type.ts'
import { findUnknownField, protobufValue } from './value.ts'
import { UNKNOWN_FIELD } from '../schemas/ids.ts'
import type { Schema } from '../../../kafka/schema-types/schema.ts'

export interface ProtobufDecoder {
  /**
   * @param path the indexes of the message in the schema. They are ignored if the user has chosen a
   * message.
   */
  (bytes: Buffer, path: readonly number[]): TypedValue
  /** Whether the bytes parse to their end, with no unknown field at any depth. */
  readonly isWholeMessage: (bytes: Buffer, path: readonly number[]) => boolean
  readonly messages: ProtobufMessages
}

/**
 * Returns a decoder for a `.proto` schema. protobufjs is imported at the first call.
 *
 * @param message the name of the message that the user has chosen for all records, if any
 */
export async function protobufDecoder(
  schema: Schema,
  message: string | undefined,
  onNote?: NoteOnce,
): Promise<ProtobufDecoder> {
  const { default: library } = await import('protobufjs')
  Object.assign(library.wrappers, { [CONFLUENT_DECIMAL]: DECIMAL_AS_TEXT })
  const messages = await ProtobufMessages.of(schema, library)
  const chosenType =
    message === undefined
      ? undefined
      : (messages.named(message, onNote) ?? messages.root.lookupType(message))
  const byPath = new Map<string, protobuf.Type>()
  const typeAt = (path: readonly number[]): protobuf.Type => {
    const indexes = path.join('.')
    const known = byPath.get(indexes)
    if (known !== undefined) return known
    const [type, other] = messages.at(path)
    if (type === undefined)
      throw new InvalidInputError(`the schema has no message with the indexes ${indexes}`)
    if (other !== undefined) {
      onNote?.(
        `the message indexes ${indexes} are read as the message ${messageNameOf(type)}, but a serializer that normalizes schemas would mean ${messageNameOf(other)}; to choose that one, give the schema as FILE#${messageNameOf(other)}`,
      )
    }
    byPath.set(indexes, type)
    return type
  }
  const columns = new Map<protobuf.Type, ColumnType>()
  const nodes = new Map<protobuf.Type, PlanNode>()
  const planOf = memoized((type: protobuf.Type) => ({
    root: protobufPlan(type, library, nodes),
    type: protobufColumnType(type, columns),
    typeNames: findTypeName(type, [...messages.own.keys()].filter(isOutermost)),
  }))
  let isUnknownNoted = false
  const decode = (bytes: Buffer, path: readonly number[]): TypedValue => {
    const type = chosenType ?? typeAt(path)
    const parsed = type.decode(
      Object.assign(library.Reader.create(bytes), { discardUnknown: isUnknownNoted }),
    )
    const unknown = isUnknownNoted ? undefined : findUnknownField(parsed)
    if (unknown !== undefined) {
      isUnknownNoted = true
      onNote?.(
        unknownFieldNote(unknown.type, library.Reader.create(unknown.bytes).uint32() >>> 3),
        UNKNOWN_FIELD,
      )
    }
    return new PlannedValue(protobufValue(type, parsed), planOf(type), bytes.length)
  }
  const isWholeMessage = (bytes: Buffer, path: readonly number[]): boolean => {
    const reader = Object.assign(library.Reader.create(bytes), { discardUnknown: false })
    try {
      return findUnknownField((chosenType ?? typeAt(path)).decode(reader)) === undefined
    } catch (error) {
      throwIfMachineFailure(error)
      return false
    }
  }
  return Object.assign(decode, { isWholeMessage, messages })
}

/**
 * Returns the column types that {@link protobufDecoder} gives the named messages. Names that the
 * schema lacks are skipped.
 *
 * @param names the messages that records have. An undefined entry stands for the first message, and
 * so does an empty set. `message` overrides them.
 */
export async function protobufTypes(
  schema: Schema,
  message: string | undefined,
  names: ReadonlySet<string | undefined>,
): Promise<ColumnType[]> {
  const messages = await ProtobufMessages.of(schema, (await import('protobufjs')).default)
  const wanted = message === undefined && names.size > 0 ? [...names] : [message]
  return wanted.flatMap((name) => {
    const type =
      name === undefined
        ? messages.at([0])[0]
        : (findMessage(messages.root, name) ?? messages.named(name))
    return type === undefined ? [] : [protobufColumnType(type, new Map())]
  })
}

/**
 * Returns the message's name as JSON, for `valueType` or `keyType`. Returns undefined if the
 * encoder needs no name, because this is the first message and its values fit no other.
 */
function findTypeName(
  type: protobuf.Type,
  [first, ...others]: readonly protobuf.Type[],
): string | undefined {
  const printed = Object.keys(protobufValue(type, type.create()))
  const isClear =
    type === first && !others.some(({ fields }) => printed.every((name) => name in fields))
  return isClear ? undefined : JSON.stringify(messageNameOf(type))
}

function unknownFieldNote(type: protobuf.Type, number: number): string {
  const name = type.fieldsById[number]?.name
  const what = name === undefined ? `the field number ${number}` : `a value of the field ${name}`
  return `a record has ${what}, which is unknown to the schema of ${messageNameOf(type)}; decoded records lack such fields, so append would lose them`
}

/**
 * The protobufjs wrapper that converts Confluent's Decimal to text. The library calls `toObject`
 * for each such message, and needs `fromObject` to exist.
 */
const DECIMAL_AS_TEXT = {
  fromObject: (): undefined => undefined,
  toObject: ({ value, scale }: { value: Uint8Array; scale: number }): string =>
    decimalText(value, scale),
}

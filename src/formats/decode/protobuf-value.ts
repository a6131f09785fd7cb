import type protobuf from 'protobufjs'
import { shortestFloat } from './shortest-float.ts'

const correctedTypes = new WeakSet<protobuf.Type>()

/**
 * A message as a plain object. An unset field has its default only if it has no presence, because then the bytes cannot tell the two
 * apart. An unset message outside of a oneof is null, and any other unset field is absent.
 */
export function protobufValue(type: protobuf.Type, message: protobuf.Message): object {
  correct(type)
  return type.toObject(message, { longs: BigInt, enums: String, defaults: true })
}

/**
 * A field that the schema cannot read, at any depth. The reader of the message must have kept them.
 * @returns the message that has it, and its bytes from its tag on
 */
export function findUnknownField(
  value: unknown,
): { readonly type: protobuf.Type; readonly bytes: Uint8Array } | undefined {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return undefined
  const { $type: type, $unknowns } = value as { $type: protobuf.Type; $unknowns?: unknown }
  if (Array.isArray($unknowns) && $unknowns[0] instanceof Uint8Array)
    return { type, bytes: $unknowns[0] }
  for (const each of Object.values(value)) {
    const found = findUnknownField(each)
    if (found !== undefined) return found
  }
  return undefined
}

/**
 * The library widens floats, and gives defaults to the fields of proto2 and of editions too. It converts each nested message with
 * the `toObject` of its type, so that function is wrapped here.
 */
function correct(type: protobuf.Type): void {
  if (correctedTypes.has(type)) return
  correctedTypes.add(type)
  const toObject = type.setup().toObject.bind(type)
  const floats = type.fieldsArray.filter((field) => field.type === 'float')
  const withPresence: string[] = []
  for (const { name, resolvedType, hasPresence } of type.fieldsArray) {
    if (resolvedType !== null && 'fieldsArray' in resolvedType) correct(resolvedType)
    else if (hasPresence) withPresence.push(name)
  }
  if (floats.length + withPresence.length === 0) return
  type.toObject = (message, ...others) => {
    const value: Record<string, unknown> = toObject(message, ...others)
    for (const name of withPresence) if (!Object.hasOwn(message, name)) delete value[name]
    for (const { name } of floats) {
      if (Object.hasOwn(value, name)) value[name] = shortened(value[name] as Floats)
    }
    return value
  }
}

type Floats = number | number[] | Record<string, number>

function shortened(floats: Floats): Floats {
  if (typeof floats === 'number') return shortestFloat(floats)
  if (Array.isArray(floats)) return floats.map(shortestFloat)
  return Object.fromEntries(Object.entries(floats).map(([key, each]) => [key, shortestFloat(each)]))
}

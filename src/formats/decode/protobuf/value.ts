import type protobuf from 'protobufjs'
import { shortestFloat } from '../shortest-float.ts'

const patchedTypes = new WeakSet<protobuf.Type>()

/**
 * Converts a decoded message to a plain object. An unset field gets its default only if the field
 * has no presence, because the bytes then cannot distinguish the two. An unset message field
 * outside a oneof is null, and any other unset field is absent.
 */
export function protobufValue(type: protobuf.Type, message: protobuf.Message): object {
  patchToObject(type)
  return type.toObject(message, { longs: BigInt, enums: String, defaults: true })
}

/**
 * Searches a decoded message, at any depth, for a field that the schema cannot read. The message
 * must have been decoded with `discardUnknown` off.
 *
 * @returns the type of the message that has the field, and the field's bytes from its tag on, or
 * undefined if there is no such field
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
 * Patches `toObject` of a type and of all types inside it, once each. protobufjs prints floats with
 * the digits of a double, and gives defaults even to fields with presence in proto2 and in
 * editions. It converts each nested message with the `toObject` of that message's type, so each
 * must be wrapped.
 */
function patchToObject(type: protobuf.Type): void {
  if (patchedTypes.has(type)) return
  patchedTypes.add(type)
  const toObject = type.setup().toObject.bind(type)
  const floats = type.fieldsArray.filter((field) => field.type === 'float')
  const withPresence: string[] = []
  for (const { name, resolvedType, hasPresence } of type.fieldsArray) {
    if (resolvedType !== null && 'fieldsArray' in resolvedType) patchToObject(resolvedType)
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

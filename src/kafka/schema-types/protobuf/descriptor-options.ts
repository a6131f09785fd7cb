/**
 * Converts options between their form in a parsed `.proto` file and their form in a descriptor,
 * where they are fields of messages such as `FieldOptions`.
 */
import type protobuf from 'protobufjs'
import type { Option, OptionValue } from './model.ts'
import { membersIn, splitOptionName } from './option-text.ts'
import { parseIntegerLiteral, stringLiteralOf, parseStringLiteral } from './tokens.ts'

/** A message as a plain object, as `toObject` and `fromObject` of protobufjs use it. */
export type PlainMessage = Record<string, unknown>

const NOT_FINITE = new Map([
  ['inf', Infinity],
  ['-inf', -Infinity],
  ['nan', NaN],
])

/** Returns the options that a descriptor has in a message such as `FieldOptions`. */
export function readOptions(type: protobuf.Type, plain: PlainMessage = {}): Option[] {
  return membersOf(type, plain, '(', ')').flatMap(({ name, value }): Option[] => {
    if (Array.isArray(value)) return value.map((each) => ({ name, value: each }))
    // The features of an edition become one option each, such as `features.field_presence`.
    if (name !== 'features' || typeof value === 'string') return [{ name, value }]
    return value.members.map((each) => ({
      ...each,
      name: `features.${each.name.replace(/^\[(.*)\]$/, '($1)')}`,
    }))
  })
}

/**
 * Returns the fields that are set in a message as options. The name of an extension, which in
 * protobufjs begins with a dot, is put in the given brackets.
 */
function membersOf(type: protobuf.Type, plain: PlainMessage, open = '[', close = ']'): Option[] {
  return type.fieldsArray
    .filter(({ name }) => Object.hasOwn(plain, name))
    .map((field) => {
      const name = field.name.startsWith('.') ? open + field.name.slice(1) + close : field.protoName
      const one = (each: unknown): OptionValue => {
        const inner = messageOf(field)
        return inner
          ? { members: membersOf(inner, each as PlainMessage) }
          : literalOf(field.type, each)
      }
      const value = plain[field.name]
      if (!('keyType' in field))
        return { name, value: Array.isArray(value) ? value.map(one) : one(value) }
      const entries = Object.entries(value as PlainMessage).map(([key, each]) => ({
        members: [
          { name: 'key', value: literalOf(String(field.keyType), key) },
          { name: 'value', value: one(each) },
        ],
      }))
      return { name, value: entries }
    })
}

function literalOf(type: string, value: unknown): string {
  if (type === 'string' || type === 'bytes') return stringLiteralOf(value as Buffer | string)
  return [...NOT_FINITE].find(([, number]) => Object.is(number, value))?.[0] ?? String(value)
}

/**
 * Converts options to such a message, which is the reverse of {@link readOptions}. An option that
 * no file defines is left out, since it has no field number.
 *
 * @param scope The full name of the package or message in which the names of extensions are looked
 * up.
 */
export function writeOptions(
  type: protobuf.Type,
  options: readonly Option[],
  scope: string,
  into: PlainMessage = newPlain(),
): PlainMessage {
  for (const option of options) {
    const [first, rest] = splitOptionName(option.name)
    const field = fieldOf(type, first, scope)
    if (field === undefined) continue
    const inner = messageOf(field)
    const one = (value: OptionValue | undefined, before?: unknown): unknown =>
      inner
        ? writeOptions(inner, membersIn(value), scope, before as PlainMessage | undefined)
        : scalarOf(field.type, value)
    const value = rest === '' ? option.value : { members: [{ name: rest, value: option.value }] }
    for (const each of Array.isArray(value) ? value : [value]) {
      if ('keyType' in field) {
        const [key, item] = ['key', 'value'].map(
          (part) => membersIn(each).find(({ name }) => name === part)?.value,
        )
        const map = (into[field.name] ??= newPlain()) as PlainMessage
        map[String(scalarOf(String(field.keyType), key))] = one(item)
      } else if (field.repeated) ((into[field.name] ??= []) as unknown[]).push(one(each))
      else into[field.name] = one(each, into[field.name])
    }
  }
  return into
}

/**
 * Finds the field for an option's name. A name in brackets is an extension, which is looked for
 * from `scope` outwards.
 */
function fieldOf(type: protobuf.Type, name: string, scope: string): protobuf.Field | undefined {
  if (/^\w/.test(name)) return type.fieldsArray.find(({ protoName }) => protoName === name)
  const extension = name.slice(1, -1)
  if (extension.startsWith('.')) return type.fields[extension]
  const found = type.fields[`${scope}.${extension}`]
  return (
    found ??
    (scope === '' ? undefined : fieldOf(type, name, scope.slice(0, scope.lastIndexOf('.'))))
  )
}

function scalarOf(
  type: string,
  value: OptionValue | undefined,
): Buffer | boolean | number | string {
  const literal = typeof value === 'string' ? value : '""'
  if (type === 'bool') return /^"?(t|1)/i.test(literal)
  if (literal.startsWith('"'))
    return type === 'bytes' ? parseStringLiteral(literal) : String(parseStringLiteral(literal))
  if (type === 'float' || type === 'double') return NOT_FINITE.get(literal) ?? parseFloat(literal)
  const integer = parseIntegerLiteral(literal)
  return integer === undefined ? literal : type.endsWith('64') ? String(integer) : Number(integer)
}

function messageOf({ resolvedType }: protobuf.Field): protobuf.Type | undefined {
  return resolvedType !== null && 'fieldsArray' in resolvedType ? resolvedType : undefined
}

/**
 * Returns an object without a prototype, because the names of its members come from a schema and
 * may be any.
 */
function newPlain(): PlainMessage {
  return Object.create(null) as PlainMessage
}

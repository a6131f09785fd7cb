/**
 * The syntax tree of a `.proto` file, as it was written. protobufjs's own model loses labels and
 * the order of nested messages, and cannot be printed.
 */

export const MAX_FIELD_NUMBER = 2 ** 29 - 1
export const MAX_ENUM_NUMBER = 2 ** 31 - 1

/**
 * The scalar types, each mapped to its group of compatible types. A field may change its type
 * within that group.
 */
export const SCALARS: ReadonlyMap<string, string> = new Map(
  [
    'int32 int64 uint32 uint64 bool',
    'sint32 sint64',
    'string bytes',
    'fixed32 sfixed32',
    'fixed64 sfixed64',
    'float',
    'double',
  ].flatMap((group) => group.split(' ').map((type) => [type, group] as const)),
)

/** The value of an option: a literal as it is printed, a list, or a message. */
export type OptionValue = string | OptionValue[] | { readonly members: Option[] }

export interface Option {
  readonly name: string
  readonly value: OptionValue
}

export interface Element {
  readonly name: string
  readonly options: Option[]
}

/** A range of field or enum numbers. Both ends are included. */
export type Range = readonly [first: number, last: number]

export interface Reservations {
  readonly reserved: Range[]
  readonly reservedNames: string[]
}

/** The message or enum that a type name refers to. */
export interface Definition {
  readonly kind: 'message' | 'enum'
  /** The name with its package and a leading dot. */
  readonly fullName: string
  /** The name without the package. */
  readonly localName: string
  /** The message's declaration. Undefined for an enum, and for a message of a built-in import. */
  readonly message?: ProtoMessage | undefined
  readonly file?: ProtoFile | undefined
}

export interface TypeUse {
  readonly name: string
  /** The type that the name refers to. Linking sets it, unless the type is a scalar. */
  definition?: Definition
}

export interface ProtoField extends Element {
  readonly label: string | undefined
  readonly type: TypeUse
  readonly number: number
  readonly oneof?: Element | undefined
  /**
   * The message that a map or group field declares implicitly. It is also listed among the nested
   * messages, where it takes a position in the message indexes.
   */
  readonly declares?: { readonly kind: 'map' | 'group'; readonly message: ProtoMessage } | undefined
}

export interface Scope extends Element {
  readonly messages: ProtoMessage[]
  readonly enums: Enum[]
  readonly extends: { readonly type: TypeUse; readonly fields: ProtoField[] }[]
}

export interface ProtoMessage extends Scope, Reservations {
  readonly fields: ProtoField[]
  readonly oneofs: Element[]
  readonly extensionRanges: { readonly range: Range; readonly options: Option[] }[]
}

export interface Enum extends Element, Reservations {
  readonly values: (Element & { readonly number: number })[]
}

export interface Method extends Element {
  readonly request: TypeUse & { readonly isStream: boolean }
  readonly response: TypeUse & { readonly isStream: boolean }
}

/** A whole file. Its `name` is its package. */
export interface ProtoFile extends Scope {
  /** `proto2`, `proto3`, or an edition such as `2023`. */
  readonly syntax: string
  readonly imports: { readonly path: string; readonly modifier: string | undefined }[]
  readonly services: (Element & { readonly methods: Method[] })[]
}

export function isEdition({ syntax }: Pick<ProtoFile, 'syntax'>): boolean {
  return !syntax.startsWith('proto')
}

export function isMapEntry(message: ProtoMessage | undefined): boolean {
  return (
    message?.options.some(({ name, value }) => name === 'map_entry' && value === 'true') === true
  )
}

export function jsonName(field: string): string {
  return field.replace(/_+(.?)/g, (_, letter: string) => letter.toUpperCase())
}

/** Returns the name that protoc gives to the entry message of a map field. */
export function entryName(field: string): string {
  return `${jsonName(`_${field}`)}Entry`
}

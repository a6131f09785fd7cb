import type protobuf from 'protobufjs'
import {
  type Element,
  type Enum,
  type ProtoField,
  jsonName,
  MAX_FIELD_NUMBER,
  type ProtoMessage,
  type ProtoFile,
  type Range,
  type Scope,
} from './model.ts'
import { type PlainMessage, readOptions } from './descriptor-options.ts'
import { stringLiteralOf } from './tokens.ts'

type Lists =
  | 'messageType'
  | 'nestedType'
  | 'enumType'
  | 'extension'
  | 'field'
  | 'oneofDecl'
  | 'value'
  | 'service'
  | 'method'
  | 'reservedRange'
  | 'extensionRange'
type Texts =
  | 'name'
  | 'package'
  | 'syntax'
  | 'edition'
  | 'label'
  | 'type'
  | 'typeName'
  | 'extendee'
  | 'defaultValue'
  | 'jsonName'
  | 'inputType'
  | 'outputType'

/** Any message of `descriptor.proto` as a plain object. Enum values are given by their names. */
export type Descriptor = { readonly [name in Lists]?: readonly Descriptor[] } & {
  readonly [name in Texts]?: string | undefined
} & { readonly [name in 'number' | 'oneofIndex' | 'start' | 'end']?: number | undefined } & {
  readonly [name in 'proto3Optional' | 'clientStreaming' | 'serverStreaming']?: boolean | undefined
} & { readonly [name in 'dependency' | 'reservedName']?: readonly string[] } & {
  readonly [name in 'publicDependency' | 'weakDependency']?: readonly number[]
} & { readonly options?: PlainMessage | undefined }

/**
 * Decodes a `FileDescriptorProto`, in which form some serializers register a schema. The result is
 * not checked, so the caller should print it and parse that text. Maps stay explicit entry
 * messages, because Java's deserializer counts the messages of the text, and the sender has counted
 * those of the descriptor.
 *
 * @param root The protobufjs root with `descriptor.proto`, and with the extensions that define
 * custom options.
 */
export function readDescriptor(bytes: Buffer, root: protobuf.Root): ProtoFile {
  const fileType = root.lookupType('.google.protobuf.FileDescriptorProto')
  const file: Descriptor = fileType.toObject(fileType.decode(bytes), {
    enums: String,
    longs: String,
  })
  const syntax =
    file.syntax === 'editions'
      ? String(file.edition).replace('EDITION_', '')
      : file.syntax || 'proto2'

  const element = ({ name = '', options }: Descriptor, kind: string): Element => ({
    name,
    options: options
      ? readOptions(root.lookupType(`.google.protobuf.${kind}Options`), options)
      : [],
  })
  const field = (
    given: Descriptor,
    nested: Map<string, ProtoMessage>,
    oneof?: Element,
  ): ProtoField => {
    const { name, options } = element(given, 'Field')
    const { number = 0, typeName = '', defaultValue } = given
    // `LABEL_REPEATED` becomes `repeated`, and `TYPE_INT32` becomes `int32`.
    const [label = '', type = ''] = [given.label ?? '_OPTIONAL', given.type].map((each) =>
      String(each).split('_')[1]?.toLowerCase(),
    )
    if (given.jsonName !== undefined && given.jsonName !== jsonName(name))
      options.unshift({ name: 'json_name', value: stringLiteralOf(given.jsonName) })
    // The default of a `bytes` field is escaped already.
    if (defaultValue !== undefined) {
      const value =
        type === 'string'
          ? stringLiteralOf(defaultValue)
          : type === 'bytes'
            ? `"${defaultValue}"`
            : defaultValue
      options.unshift({ name: 'default', value })
    }
    // A descriptor calls every singular field optional. The text has that label only where it was
    // explicit in proto3, or outside a oneof in proto2.
    const hasLabel = label !== 'optional' || given.proto3Optional || (syntax === 'proto2' && !oneof)
    const group =
      type === 'group' && syntax === 'proto2'
        ? nested.get(typeName.slice(typeName.lastIndexOf('.') + 1))
        : undefined
    // A group's message belongs to one field, so no other may claim it.
    if (group !== undefined) nested.delete(group.name)
    return {
      name,
      options,
      number,
      oneof,
      label: hasLabel ? label : undefined,
      type: { name: typeName || type },
      declares: group && { kind: 'group', message: group },
    }
  }
  const enumOf = (given: Descriptor): Enum => ({
    ...element(given, 'Enum'),
    values: (given.value ?? []).map((each) => ({
      ...element(each, 'EnumValue'),
      number: each.number ?? 0,
    })),
    reserved: (given.reservedRange ?? []).map(({ start = 0, end = 0 }) => [start, end]),
    reservedNames: [...(given.reservedName ?? [])],
  })
  const scope = (
    given: Descriptor,
    kind: string,
  ): Scope & Pick<ProtoMessage, 'fields' | 'oneofs'> => {
    const messages = (given.messageType ?? given.nestedType ?? []).map(message)
    const nested = new Map(messages.map((each) => [each.name, each]))
    const oneofs = (given.oneofDecl ?? []).map((each) => element(each, 'Oneof'))
    const fields = (given.field ?? []).map((each) =>
      field(each, nested, each.proto3Optional ? undefined : oneofs[each.oneofIndex ?? -1]),
    )
    const extensions = Map.groupBy(given.extension ?? [], ({ extendee = '' }) => extendee)
    return {
      ...element(given, kind),
      messages,
      fields,
      oneofs: [...new Set(fields.flatMap(({ oneof }) => oneof ?? []))],
      enums: (given.enumType ?? []).map(enumOf),
      extends: Array.from(extensions, ([name, all]) => ({
        type: { name },
        fields: all.map((each) => field(each, nested)),
      })),
    }
  }
  const message = (given: Descriptor): ProtoMessage => ({
    ...scope(given, 'Message'),
    reserved: (given.reservedRange ?? []).map(rangeOf),
    reservedNames: [...(given.reservedName ?? [])],
    extensionRanges: (given.extensionRange ?? []).map((each) => ({
      ...element(each, 'ExtensionRange'),
      range: rangeOf(each),
    })),
  })

  const [isPublic, isWeak] = [new Set(file.publicDependency), new Set(file.weakDependency)]
  return {
    ...scope(file, 'File'),
    syntax,
    name: file.package ?? '',
    imports: (file.dependency ?? []).map((path, i) => ({
      path,
      modifier: isPublic.has(i) ? 'public' : isWeak.has(i) ? 'weak' : undefined,
    })),
    services: (file.service ?? []).map((service) => ({
      ...element(service, 'Service'),
      methods: (service.method ?? []).map((each) => ({
        ...element(each, 'Method'),
        request: { name: each.inputType ?? '', isStream: each.clientStreaming === true },
        response: { name: each.outputType ?? '', isStream: each.serverStreaming === true },
      })),
    })),
  }
}

/**
 * Converts a message's range, which in a descriptor excludes its end. An enum's range includes it,
 * and needs no conversion.
 */
function rangeOf({ start = 0, end = 0 }: Descriptor): Range {
  return [start, Math.min(end - 1, MAX_FIELD_NUMBER)]
}

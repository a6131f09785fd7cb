import type protobuf from 'protobufjs'
import {
  type Element,
  type Enum,
  type ProtoField,
  isEdition,
  jsonName,
  type ProtoMessage,
  type ProtoFile,
  type Range,
  type Scope,
} from './model.ts'
import { writeOptions } from './descriptor-options.ts'
import type { Descriptor } from './read-descriptor.ts'
import { parseIntegerLiteral, parseStringLiteral } from './tokens.ts'

/**
 * Encodes a `.proto` file as the `FileDescriptorProto` that protoc would make of it. Its type names
 * must have been resolved by the linker.
 *
 * @param root The protobufjs root with `descriptor.proto`, and with the extensions that define
 * custom options.
 */
export function writeDescriptor(file: ProtoFile, root: protobuf.Root): Buffer {
  const element = ({ name, options }: Element, kind: string, scope: string): Descriptor => {
    if (options.length === 0) return { name }
    const plain = writeOptions(root.lookupType(`.google.protobuf.${kind}Options`), options, scope)
    return { name, options: Object.keys(plain).length > 0 ? plain : undefined }
  }
  const isOptional = ({ label }: ProtoField): boolean =>
    file.syntax === 'proto3' && label === 'optional'
  const field = (given: ProtoField, scope: string): Descriptor => {
    const { name, number, label = 'optional', type, declares } = given
    const kind = declares?.kind === 'group' ? 'group' : (type.definition?.kind ?? type.name)
    return {
      ...element(given, 'Field', scope),
      number,
      label: `LABEL_${label.toUpperCase()}`,
      type: `TYPE_${kind.toUpperCase()}`,
      typeName: type.definition?.fullName,
      defaultValue: textOf(given, 'default', kind === 'bytes'),
      jsonName: textOf(given, 'json_name') ?? jsonName(name),
      proto3Optional: isOptional(given) || undefined,
    }
  }
  const enumOf = (given: Enum, scope: string): Descriptor => ({
    ...element(given, 'Enum', scope),
    value: given.values.map((each) => ({
      ...element(each, 'EnumValue', scope),
      number: each.number,
    })),
    reservedRange: given.reserved.map(([start, end]) => ({ start, end })),
    reservedName: given.reservedNames,
  })
  const members = (given: Scope, kind: 'File' | 'Message', scope: string): Descriptor => ({
    ...element(given, kind, scope),
    [kind === 'File' ? 'messageType' : 'nestedType']: given.messages.map((each) =>
      message(each, `${scope}.${each.name}`),
    ),
    enumType: given.enums.map((each) => enumOf(each, scope)),
    extension: given.extends.flatMap(({ type, fields }) =>
      fields.map((each) => ({ ...field(each, scope), extendee: type.definition?.fullName })),
    ),
  })
  const message = (given: ProtoMessage, scope: string): Descriptor => {
    // Each optional field of proto3 has a synthetic oneof of its own, and these come after the
    // declared ones.
    const optional = given.fields.filter(isOptional)
    const indexes = new Map([...given.oneofs, ...optional].map((each, i) => [each, i]))
    const names = new Set([...given.fields, ...given.oneofs].map(({ name }) => name))
    const synthetic = optional.map((each) => {
      let name = each.name.replace(/^_?/, '_')
      while (names.has(name)) name = `X${name}`
      names.add(name)
      return { name }
    })
    return {
      ...members(given, 'Message', scope),
      field: given.fields.map((each) => ({
        ...field(each, scope),
        oneofIndex: indexes.get(each.oneof ?? each),
      })),
      oneofDecl: [...given.oneofs.map((each) => element(each, 'Oneof', scope)), ...synthetic],
      reservedRange: given.reserved.map(rangeOf),
      reservedName: given.reservedNames,
      extensionRange: given.extensionRanges.map(({ range, options }) => ({
        ...element({ name: '', options }, 'ExtensionRange', scope),
        ...rangeOf(range),
      })),
    }
  }

  const scope = file.name === '' ? '' : `.${file.name}`
  const imported = (how: string): number[] =>
    file.imports.flatMap(({ modifier }, i) => (modifier === how ? i : []))
  const descriptor: Descriptor = {
    ...members(file, 'File', scope),
    // A registered schema has no file name, and clients substitute their own.
    name: 'default',
    package: file.name || undefined,
    ...(isEdition(file)
      ? { syntax: 'editions', edition: `EDITION_${file.syntax}` }
      : { syntax: file.syntax }),
    dependency: file.imports.map(({ path }) => path),
    publicDependency: imported('public'),
    weakDependency: imported('weak'),
    service: file.services.map((service) => ({
      ...element(service, 'Service', scope),
      method: service.methods.map((each) => ({
        ...element(each, 'Method', scope),
        inputType: each.request.definition?.fullName,
        outputType: each.response.definition?.fullName,
        clientStreaming: each.request.isStream || undefined,
        serverStreaming: each.response.isStream || undefined,
      })),
    })),
  }
  const fileType = root.lookupType('.google.protobuf.FileDescriptorProto')
  return Buffer.from(fileType.encode(fileType.fromObject(descriptor)).finish())
}

/**
 * Returns the value of `default` or `json_name`. They are written like options, but a descriptor
 * has them as text fields.
 */
function textOf({ options }: ProtoField, option: string, keepsEscapes = false): string | undefined {
  const value = options.find(({ name }) => name === option)?.value
  if (typeof value !== 'string') return undefined
  if (!value.startsWith('"')) return String(parseIntegerLiteral(value) ?? value)
  return keepsEscapes ? value.slice(1, -1) : String(parseStringLiteral(value))
}

function rangeOf([start, last]: Range): Descriptor {
  return { start, end: last + 1 }
}

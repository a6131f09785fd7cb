import type { Element, Enum, ProtoMessage, Scope } from './model.ts'
import { parseProto } from './parse.ts'
import { printProto } from './print.ts'

/** Matches the options that affect how a record is encoded or printed. */
const NEEDED_OPTION = /^(?:packed|json_name|map_entry|allow_alias|features(?:\.\w+)?)$/

/**
 * Rewrites a `.proto` text with only what is needed to encode and decode records. This is the
 * fallback for a file that protobufjs refuses, because it does not know some spellings of options,
 * services and reservations that protoc and the registry accept. Throws InvalidInputError.
 */
export function plainProto(text: string): string {
  const file = parseProto(text)
  reduceScope(file)
  return printProto({ ...file, services: [] })
}

function reduceScope(scope: Scope | ProtoMessage): void {
  const fields = scope.extends.flatMap((each) => each.fields)
  const own = 'fields' in scope ? [...scope.fields, ...scope.oneofs, ...scope.extensionRanges] : []
  const values = scope.enums.flatMap((each) => each.values)
  for (const each of [scope, ...scope.enums, ...fields, ...own, ...values]) reduce(each)
  for (const message of scope.messages) reduceScope(message)
}

function reduce(element: Pick<Element, 'options'> | Enum | ProtoMessage): void {
  const { options } = element
  for (const each of options.splice(0)) if (NEEDED_OPTION.test(each.name)) options.push(each)
  if ('reserved' in element) element.reserved.length = element.reservedNames.length = 0
}

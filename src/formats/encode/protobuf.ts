import type protobuf from 'protobufjs'
import { memoized } from '../../base/collections/memoized.ts'
import { InvalidInputError } from '../../base/errors.ts'
import type { Schema } from '../../kafka/schema-types/schema.ts'
import { writeIndexes } from '../decode/protobuf/indexes.ts'
import { isOutermost, messageNameOf, ProtobufMessages } from '../decode/protobuf/messages.ts'
import { quotedList, quotedExcerpt } from '../input/record-groups.ts'
import { GivenValue, typesNamedInRecord } from './given-value.ts'
import { ROOT } from './json-nodes.ts'
import { Mismatch } from './mismatch.ts'
import { hasFieldsOf, messageFromJson } from './protobuf-message.ts'
import { kindsOfField } from './protobuf-scalars.ts'
import type { Serializer } from './serializer.ts'

/**
 * Returns a serializer that writes JSON as Protobuf, preceded by the message indexes of Confluent's
 * wire format. Loads protobufjs, and throws for a schema that cannot be used.
 *
 * @param message The name of the message type, with or without its package. The default is the type
 * that each input record names in `valueType` or `keyType`, or else the first of the file.
 */
export async function protobufSerializer(
  schema: Schema,
  message: string | undefined,
  onNote: (text: string) => void,
): Promise<Serializer> {
  const messages = await ProtobufMessages.of(schema, (await import('protobufjs')).default)
  const all = [...messages.own.keys()]
  const defaultType = message === undefined ? all[0] : messages.named(message, onNote)
  if (defaultType === undefined || !messages.own.has(defaultType)) {
    const names = quotedList(all.map(messageNameOf))
    throw new InvalidInputError(
      `it has no message${names === '' ? '' : ` ${quotedExcerpt(message ?? '')}, only ${names}`}`,
    )
  }
  const candidates = message === undefined ? all : [defaultType]
  // The message indexes are the positions of a type and of its enclosing messages in the schema
  // file. A map field declares a hidden nested message, which may shift them.
  const indexesOf = memoized((type: protobuf.Type) => {
    const path = messages.own.get(type) ?? []
    if (messages.countsMaps(path)) {
      const [, other] = messages.at(path)
      onNote(
        `${messageNameOf(type)} gets the message indexes ${path.join('.')}, which count the maps before it; Java's deserializer may find ${other === undefined ? 'no message' : messageNameOf(other)} there, unless the schema declares its nested messages before its maps`,
      )
    }
    return writeIndexes(path)
  })
  return {
    type: 'PROTOBUF',
    kinds: ['nested'],
    fields: new Map(
      defaultType.fieldsArray.map((field) => [
        field.name,
        { kinds: kindsOfField(field), isOptional: !field.required },
      ]),
    ),
    allowsOtherMembers: false,
    write(given, out) {
      const { type, value } = chooseMessage(defaultType, candidates, given)
      if (given.typeAt(ROOT) !== undefined) given.writesAs(ROOT, messageNameOf(type))
      out.bytes(indexesOf(type))
      out.bytes(type.encode(value).finish())
    },
  }
}

const outermostOf = memoized((all: readonly protobuf.Type[]) => all.filter(isOutermost))

/**
 * Chooses the message type of a value, and converts the value to it. The type that the input record
 * names is preferred to `defaultType`.
 */
function chooseMessage(
  defaultType: protobuf.Type,
  all: readonly protobuf.Type[],
  given: GivenValue,
): { readonly type: protobuf.Type; readonly value: object } {
  const name = given.typeAt(ROOT)
  const named = name === undefined ? [] : typesNamedInRecord(name, all, messageNameOf)
  const type = named[0] ?? defaultType
  try {
    const value = messageFromJson(type, given, ROOT)
    if (given.wantsGuess(type))
      noteAmbiguousType(type, named.length > 0 ? named : outermostOf(all), given)
    return { type, value }
  } catch (error) {
    // A program may have changed the value into another message without updating its `valueType`,
    // so the other candidates are tried.
    const other = [...named, defaultType].find((each) => each !== type && fits(each, given))
    given.guesses.length = 0
    if (other !== undefined) return { type: other, value: messageFromJson(other, given, ROOT) }
    // If the value has members that the default message lacks, and nothing named a message, the
    // hint lists the others.
    const mayBeOtherMessage = error instanceof Mismatch && !hasFieldsOf(type, given.json, ROOT)
    if (!mayBeOtherMessage || named.length > 0 || all.length === 1) throw error
    const others = quotedList(
      all.filter((each) => each !== type).map((each) => `#${messageNameOf(each)}`),
    )
    throw error.withHint(
      `the first message, ${messageNameOf(type)}, was taken; for another, add one of ${others} to the subject or the file`,
    )
  }
}

/**
 * Records a guess, which becomes a note to the user, if the value also fits another of these
 * message types.
 */
function noteAmbiguousType(
  type: protobuf.Type,
  all: readonly protobuf.Type[],
  given: GivenValue,
): void {
  const alternative = all.find((each) => each !== type && fits(each, given))
  if (alternative === undefined) return
  given.guess(
    type,
    ROOT,
    () =>
      `is written as ${messageNameOf(type)}, but fits ${messageNameOf(alternative)} too; #${messageNameOf(alternative)} after the subject or the file chooses that message`,
  )
}

function fits(type: protobuf.Type, { json, notation, author }: GivenValue): boolean {
  if (!hasFieldsOf(type, json, ROOT)) return false
  try {
    messageFromJson(type, new GivenValue(json, notation, author), ROOT)
    return true
  } catch (error) {
    if (error instanceof Mismatch) return false
    throw error
  }
}

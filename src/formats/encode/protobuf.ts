import { InvalidInputError } from '../../base/errors.ts'
import type { Schema } from '../../schema-types/schema.ts'
import { writeIndexes } from '../decode/protobuf-indexes.ts'
import { nameOf, ProtobufMessages } from '../decode/protobuf-messages.ts'
import { listed, quoted } from '../input/record.ts'
import { ROOT } from './json-nodes.ts'
import { kindsOfField, messageOf } from './protobuf-message.ts'
import { Mismatch } from './mismatch.ts'
import { NO_SUCH_FIELD, type Serializer } from './serializer.ts'

/**
 * Writes JSON as Protobuf, after the indexes of its message. Loads the library, and throws for a schema that cannot be used.
 * @param message its name, which needs no package; by default the first one of the file
 */
export async function protobufSerializer(
  schema: Schema,
  message: string | undefined,
  onNote: (text: string) => void,
): Promise<Serializer> {
  const { default: library } = await import('protobufjs')
  const messages = await ProtobufMessages.of(schema, library)
  const all = [...messages.own.keys()]
  const type = message === undefined ? all[0] : messages.named(message, onNote)
  const path = type && messages.own.get(type)
  if (type === undefined || path === undefined) {
    const names = listed(all.map(nameOf))
    throw new InvalidInputError(
      `it has no message${names === '' ? '' : ` ${quoted(message ?? '')}, only ${names}`}`,
    )
  }
  const indexes = writeIndexes(path)
  return {
    kinds: ['nested'],
    fields: new Map(
      type.fieldsArray.map((field) => [
        field.name,
        { kinds: kindsOfField(field), isOptional: !field.required },
      ]),
    ),
    isOpen: false,
    write(json, out) {
      out.bytes(indexes)
      try {
        out.bytes(type.encode(messageOf(type, json, ROOT)).finish())
      } catch (error) {
        const isOwn =
          error instanceof Mismatch && error.message === NO_SUCH_FIELD && error.path.length === 1
        if (!isOwn || message !== undefined || all.length === 1) throw error
        const others = listed(all.filter((each) => each !== type).map((each) => `#${nameOf(each)}`))
        const hint = `the first message, ${nameOf(type)}, was taken; for another, add one of ${others} to the subject or the file`
        throw new Mismatch(error.message, [error.hint ?? [], hint].flat().join('; '), error.path)
      }
    },
  }
}

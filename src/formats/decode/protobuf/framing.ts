import { Reader } from '../../../base/bytes/reader.ts'
import { InvalidInputError } from '../../../base/errors.ts'
import { throwIfMachineFailure } from '../../../base/machine-failure.ts'
import { entryName } from '../../../kafka/schema-types/protobuf/model.ts'
import type { Schema } from '../../../kafka/schema-types/schema.ts'
import type { NoteOnce } from '../decoder-cache.ts'
import type { FramedBytes } from '../schemas/framing.ts'
import { protobufDecoder } from './decoder.ts'
import { LOWEST_TAG, readIndexes } from './indexes.ts'
import { messageNameOf, type ProtobufMessages } from './messages.ts'

/**
 * The indexes of a message: its position in the file, and then its position within each enclosing
 * message.
 */
type Path = readonly number[]

const FIRST: Path = [0]

/**
 * Returns a Protobuf decoder that finds out which message of the schema a record holds. Confluent's
 * serializers write the message's indexes after the schema id, AWS Glue's write a single index, and
 * those of kafkajs write nothing.
 *
 * @param message the message that the user has chosen for all records, if any
 */
export async function framedProtobufDecoder(
  schema: Schema,
  message: string | undefined,
  onNote: NoteOnce,
): Promise<(framed: FramedBytes, whole: Buffer) => unknown> {
  const decode = await protobufDecoder(schema, message, onNote)
  const { messages, isWholeMessage } = decode
  const readGlueIndex = glueIndexReader(messages, message !== undefined)
  const mayLackIndexes = (bytes: Buffer): boolean =>
    (bytes[0] ?? LOWEST_TAG) >= LOWEST_TAG && isWholeMessage(bytes, FIRST)
  /**
   * The message to name in the note on records without indexes. It is undefined if there is no
   * choice of messages, and once the note is printed.
   */
  let messageToNote =
    message === undefined && messages.at([1])[0] ? messages.at(FIRST)[0] : undefined

  return ({ bytes, schema: id, indexes, isGlue }, whole) => {
    if (id === undefined) return decode(bytes, FIRST)
    // The id is in a header, which may have no indexes after it.
    if (bytes === whole)
      return decode(bytes, indexes.length === 0 ? FIRST : readIndexes(indexes).path)
    try {
      const { path, length } = isGlue ? readGlueIndex(bytes) : readIndexes(bytes)
      // If the user has chosen a message, `decode` accepts any indexes, even bytes that are really
      // the first field. So they are checked here.
      if (!mayLackIndexes(bytes) || messages.at(path).length > 0)
        return decode(bytes.subarray(length), path)
    } catch (error) {
      throwIfMachineFailure(error)
      if (!mayLackIndexes(bytes)) throw error
    }
    // The bytes have no valid indexes but are a whole message, so they are read as the first one.
    if (messageToNote !== undefined) {
      onNote(
        `records without message indexes are read as ${messageNameOf(messageToNote)}; to choose another message, give the schema as FILE#MESSAGE`,
      )
    }
    messageToNote = undefined
    return decode(bytes, FIRST)
  }
}

/**
 * Returns a function that reads Glue's message index. Glue numbers all messages of a file in the
 * order of their full names, including the entry messages of maps.
 *
 * aws-glue-schema-registry: MessageIndexFinder.java
 */
function glueIndexReader({ own }: ProtobufMessages, isNamed: boolean): typeof readIndexes {
  const paths = new Map<string, Path | undefined>()
  for (const [{ fullName, fieldsArray }, path] of own) {
    paths.set(fullName, path)
    for (const { map, name } of fieldsArray)
      if (map) paths.set(`${fullName}.${entryName(name)}`, undefined)
  }
  const sorted = [...paths.keys()].sort().map((name) => paths.get(name))
  return (bytes) => {
    const reader = new Reader(bytes, {}, { fail: (text) => new InvalidInputError(text) })
    const index = reader.unsignedVarint()
    const path = sorted[index]
    if (path === undefined && !isNamed)
      throw new InvalidInputError(`the schema has no message with Glue's index ${index}`)
    return { path: path ?? [-1], length: reader.consumed }
  }
}

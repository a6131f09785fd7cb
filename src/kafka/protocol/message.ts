import type { MessageShape } from './message-shape.ts'
import type { ProtocolReader } from './reader.ts'
import type { ProtocolWriter } from './writer.ts'

/**
 * A message of Kafka's protocol with its codec. Each generated module in `messages/` exports one.
 * `read` and `write` throw an UnsupportedVersionError for a version outside `versions`.
 */
export interface Message<T> extends MessageShape {
  /**
   * Decodes a message. Bytes after the last field are left unread, and Buffers in the result are
   * views of the reader's buffer.
   */
  readonly read: (reader: ProtocolReader, version: number) => T
  /** Throws an UnsupportedVersionError if a field that the version lacks holds more than its default. */
  readonly write: (writer: ProtocolWriter, value: T, version: number) => void
}

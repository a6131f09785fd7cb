import { UnsupportedVersionError } from '../../base/errors.ts'

/** The `type` of a message's schema in Kafka, which says what the message is for. */
export type MessageType =
  | 'request'
  | 'response'
  | 'header'
  | 'data'
  | 'metadata'
  | 'coordinator-key'
  | 'coordinator-value'

/**
 * The description of a message without its codec, which is all that the reader and the writer need.
 */
export interface MessageShape {
  /** As in Kafka's schema, such as `FetchRequest`. */
  readonly name: string
  readonly type: MessageType
  /** Api key, or the record type of a metadata or coordinator record; −1 if the message has none. */
  readonly apiKey: number
  /** First and last version that can be read and written, both included; the last may be unstable. */
  readonly versions: readonly [first: number, last: number]
  /** First version with compact lengths and tagged fields; Infinity if there is none. */
  readonly flexibleFrom: number
}

/**
 * A field that needs special treatment when a record is printed as JSON (kafka/protocol/message-json.ts):
 * it may be left out, or it is a float.
 */
export interface ConditionalField {
  /**
   * The first and last version that have the field, both included. Absent if all versions have it.
   */
  readonly versions?: readonly [first: number, last: number]
  /** The default of a tagged field. The field is left out if it has this value. */
  readonly default?: unknown
  readonly isFloat?: boolean
}

/** Throws if the message does not have `version`. */
export function checkVersion(message: MessageShape, version: number): void {
  const [first, last] = message.versions
  if (!(version >= first && version <= last)) {
    throw new UnsupportedVersionError(message.name, version, {
      hint: `versions ${first} to ${last} are known`,
    })
  }
}

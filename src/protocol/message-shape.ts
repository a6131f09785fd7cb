import { UnsupportedVersionError } from '../base/errors.ts'

/** What a message is for: the `type` of its schema. */
export type MessageType =
  | 'request'
  | 'response'
  | 'header'
  | 'data'
  | 'metadata'
  | 'coordinator-key'
  | 'coordinator-value'

/** A message without its codec: what the reader and the writer have to know of it. */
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

/** How a field is left out of a record, or written. */
export interface ConditionalField {
  /** First and last version that has it; absent if all do. */
  readonly versions?: readonly [first: number, last: number]
  /** Of a tagged field, which is left out at this value. */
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

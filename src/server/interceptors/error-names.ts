/**
 * Parses the error that a test wants an interceptor to inject into a response
 * (server/interceptors/interceptors.ts).
 */
import { inspect } from 'node:util'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { editDistance } from '../../base/text/edit-distance.ts'

/**
 * Maps the names that kafkajs, librdkafka, kafka-python and older Java clients use for errors to
 * Kafka's names.
 */
const CLIENT_NAMES = {
  GROUP_COORDINATOR_NOT_AVAILABLE: 'COORDINATOR_NOT_AVAILABLE',
  GROUP_LOAD_IN_PROGRESS: 'COORDINATOR_LOAD_IN_PROGRESS',
  INVALID_MSG: 'CORRUPT_MESSAGE',
  INVALID_MSG_SIZE: 'INVALID_FETCH_SIZE',
  INVALID_REPLICATION_ASSIGNMENT: 'INVALID_REPLICA_ASSIGNMENT',
  INVALID_TOPIC: 'INVALID_TOPIC_EXCEPTION',
  MESSAGE_SIZE_TOO_LARGE: 'MESSAGE_TOO_LARGE',
  MSG_SIZE_TOO_LARGE: 'MESSAGE_TOO_LARGE',
  NOT_COORDINATOR_FOR_GROUP: 'NOT_COORDINATOR',
  NOT_LEADER_FOR_PARTITION: 'NOT_LEADER_OR_FOLLOWER',
  STALE_CTRL_EPOCH: 'STALE_CONTROLLER_EPOCH',
  TOPIC_EXCEPTION: 'INVALID_TOPIC_EXCEPTION',
  UNKNOWN: 'UNKNOWN_SERVER_ERROR',
  UNKNOWN_TOPIC_OR_PART: 'UNKNOWN_TOPIC_OR_PARTITION',
} as const satisfies Record<string, ErrorName>

/** An error by Kafka's name, by a client's name for it, or by its code. */
export type InjectedError = ErrorName | keyof typeof CLIENT_NAMES | number

const KAFKA_NAMES = Object.keys(ERROR_CODES) as ErrorName[]
const MAX_TYPOS = 3

/**
 * Returns Kafka's name of an {@link InjectedError}. A code may also be text, as it is in a URL.
 * NONE acknowledges a request that was not handled, so it must be asked for by name.
 * @throws InvalidArgumentError for anything else, and for the code 0
 */
export function injectedErrorOf(given: unknown): ErrorName {
  const text = typeof given === 'string' ? given : inspect(given, { depth: 0 })
  const error = Object.hasOwn(CLIENT_NAMES, text)
    ? CLIENT_NAMES[text as keyof typeof CLIENT_NAMES]
    : KAFKA_NAMES.find((name) => name === text || String(ERROR_CODES[name]) === text)
  if (error === 'NONE' && text !== error) {
    throw new InvalidArgumentError(`${text} means success, so a request cannot fail with it`, {
      hint: 'the name NONE acknowledges a request without handling it',
    })
  }
  if (error !== undefined) return error
  const typosOf = (name: string): number => editDistance(text.toUpperCase(), name)
  const [meant] = [...KAFKA_NAMES, ...Object.keys(CLIENT_NAMES)]
    .filter((name) => name !== 'NONE' && typosOf(name) <= MAX_TYPOS)
    .sort((a, b) => typosOf(a) - typosOf(b))
  throw new InvalidArgumentError(`Kafka has no error ${text}`, {
    hint:
      meant === undefined
        ? 'give a name such as NOT_LEADER_OR_FOLLOWER, or a code such as 6'
        : `did you mean ${meant}?`,
  })
}

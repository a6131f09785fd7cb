import { KafkatsError } from '../../base/errors.ts'
import { isMachineFailure } from '../../base/machine-failure.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import type { Steps } from '../../base/concurrency/steps.ts'

/** The error code and message of one part of a response, such as a topic or a partition. */
export interface ApiError {
  readonly errorCode: number
  readonly errorMessage: string | null
}

/**
 * The length to which messages are cut. A message may quote the longest string of the protocol, and
 * must itself fit into such a string.
 */
const MAX_MESSAGE_CHARS = 10_000

export const NO_ERROR: ApiError = { errorCode: ERROR_CODES.NONE, errorMessage: null }

/** @param message Kafka's own message if Kafka has one, because clients print it */
export function apiError(name: ErrorName, message: string | null = null): ApiError {
  return {
    errorCode: ERROR_CODES[name],
    errorMessage: message?.slice(0, MAX_MESSAGE_CHARS) ?? null,
  }
}

/**
 * Returns the Kafka error with which a response reports a failure of the engine. Kafka:
 * Errors.forException
 * @throws the error itself if the engine did not raise it on purpose
 */
export function errorNameOf(error: unknown): ErrorName {
  // Every client retries after this error.
  if (isMachineFailure(error)) return 'KAFKA_STORAGE_ERROR'
  if (!(error instanceof KafkatsError)) throw error
  return error.kafkaError ?? 'UNKNOWN_SERVER_ERROR'
}

/**
 * Runs work that may fail on disk, and turns a failure into the error for one part of a response.
 * @param outcomeOf converts the result of work that succeeded
 */
export function* attemptedInSteps<Result, Outcome = ApiError>(
  steps: Steps<Result>,
  outcomeOf: (result: Result) => Outcome | ApiError = () => NO_ERROR,
): Steps<Outcome | ApiError> {
  try {
    return outcomeOf(yield* steps)
  } catch (error) {
    return apiError(errorNameOf(error), messageOf(error))
  }
}

export function isApiFailure({ errorCode }: ApiError): boolean {
  return errorCode !== ERROR_CODES.NONE
}

/** Kafka's default messages of some errors. Kafka: common/protocol/Errors.java */
export const DEFAULT_MESSAGES = {
  UNKNOWN_TOPIC_OR_PARTITION: 'This server does not host this topic-partition.',
  UNKNOWN_TOPIC_ID: 'This server does not host this topic ID.',
  TOPIC_AUTHORIZATION_FAILED: 'Topic authorization failed.',
  GROUP_AUTHORIZATION_FAILED: 'Group authorization failed.',
  CLUSTER_AUTHORIZATION_FAILED: 'Cluster authorization failed.',
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: 'Transactional Id authorization failed.',
  ELECTION_NOT_NEEDED: 'Leader election not needed for topic partition.',
  INVALID_REQUEST:
    'This most likely occurs because of a request being malformed by the client library or the message was sent to an incompatible broker. See the broker logs for more details.',
} as const

/** The error for a client whose ACLs do not allow an operation on the cluster. */
export const CLUSTER_REFUSED = apiError(
  'CLUSTER_AUTHORIZATION_FAILED',
  DEFAULT_MESSAGES.CLUSTER_AUTHORIZATION_FAILED,
)

/** The error for a client whose ACLs do not allow an operation on a topic. */
export const TOPIC_REFUSED = apiError(
  'TOPIC_AUTHORIZATION_FAILED',
  DEFAULT_MESSAGES.TOPIC_AUTHORIZATION_FAILED,
)

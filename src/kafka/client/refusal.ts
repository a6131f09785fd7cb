/**
 * Builds and classifies the errors of the client. A refusal is a BrokerRefusedError: a broker has
 * answered, but with an error code.
 */
import { isErrorName } from '../../base/error-codes.ts'
import {
  BrokerRefusedError,
  BrokerUnreachableError,
  type KafkatsError,
  type KafkatsErrorOptions,
} from '../../base/errors.ts'

const NEEDED_ACLS: Readonly<Record<string, string>> = {
  TOPIC_AUTHORIZATION_FAILED: 'the user to READ the topic, or to WRITE it for an append',
  GROUP_AUTHORIZATION_FAILED: 'the user to DESCRIBE the group',
}

/** A broker has rejected a login for a temporary reason, so the login can be retried. */
export class LoginDeferredError extends BrokerUnreachableError {
  override readonly name = 'BrokerUnreachableError'
}

/**
 * A topic is missing or has another id, and the client does not wait for it. See
 * `ClusterClientOptions.outlivesTopics`.
 */
export class TopicGoneError extends BrokerRefusedError {
  override readonly name = 'BrokerRefusedError'

  constructor(bootstrap: string, topic: string | null) {
    super(`${bootstrap} has no topic ${topic}`, { kafkaError: 'UNKNOWN_TOPIC_OR_PARTITION' })
  }
}

/**
 * Returns the error for a broker's error code. A failed authorization gets a hint that names the
 * missing ACL.
 *
 * @param name the name of Kafka's error; an unknown name is appended to the message, and reported
 * as UNKNOWN_SERVER_ERROR
 */
export function refusal(
  name: string,
  message: string,
  options: Omit<KafkatsErrorOptions, 'kafkaError'> = {},
): BrokerRefusedError {
  const acl = NEEDED_ACLS[name]
  if (acl !== undefined && isErrorName(name)) {
    return new BrokerRefusedError(`${message}: the user is not authorized`, {
      hint: `the cluster's ACLs must allow ${acl}`,
      ...options,
      kafkaError: name,
    })
  }
  return isErrorName(name)
    ? new BrokerRefusedError(message, { ...options, kafkaError: name })
    : new BrokerRefusedError(`${message} (${name})`, {
        ...options,
        kafkaError: 'UNKNOWN_SERVER_ERROR',
      })
}

/**
 * Returns the result of a request, or undefined if the cluster refuses it for any reason. The
 * caller must treat undefined as unknown, not as empty.
 */
export function unlessRefused<T>(request: Promise<T>): Promise<T | undefined> {
  return request.catch((error: unknown) => {
    if (error instanceof BrokerRefusedError) return undefined
    throw error
  })
}

/**
 * Whether a broker has refused a request or not responded, as opposed to an error in local files or
 * data.
 */
export function isClusterError(error: unknown): error is KafkatsError {
  return error instanceof BrokerRefusedError || error instanceof BrokerUnreachableError
}

/** Returns a caught error if it is one of {@link isClusterError}, and throws any other. */
export function clusterError(error: unknown): KafkatsError {
  if (isClusterError(error)) return error
  throw error
}

/**
 * Returns the error for a Metadata response without brokers. Before version 13 that response has no
 * error code of its own, and a broker that is failing or starting names no brokers instead.
 */
export function noBrokers(bootstrap: string): BrokerRefusedError {
  return refusal('LEADER_NOT_AVAILABLE', `${bootstrap} does not describe its cluster`)
}

/** The error for responses without records below the log end, as from a broker whose tiered storage is down. */
export function noRecordsReturned(partition: string, offset: bigint): BrokerRefusedError {
  return refusal(
    'OFFSET_NOT_AVAILABLE',
    `${partition} has records from offset ${offset}, but the broker returns none`,
    { offset },
  )
}

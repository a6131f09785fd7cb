import { isErrorName } from '../base/error-codes.ts'
import {
  BrokerRefusedError,
  BrokerUnreachableError,
  type KafkatsError,
  type KafkatsErrorOptions,
} from '../base/errors.ts'

const NEEDED_ACLS: Readonly<Record<string, string>> = {
  TOPIC_AUTHORIZATION_FAILED: 'the user to READ the topic, or to WRITE it for an append',
  GROUP_AUTHORIZATION_FAILED: 'the user to DESCRIBE the group',
}

/** A broker has rejected a login for a reason that passes. */
export class LoginDeferredError extends BrokerUnreachableError {
  override readonly name = 'BrokerUnreachableError'
}

/** A topic is missing or has another id, and the client does not wait for it. See `ClusterOptions.outlivesTopics`. */
export class TopicGoneError extends BrokerRefusedError {
  override readonly name = 'BrokerRefusedError'

  constructor(bootstrap: string, topic: string | null) {
    super(`${bootstrap} has no topic ${topic}`, { kafkaError: 'UNKNOWN_TOPIC_OR_PARTITION' })
  }
}

/**
 * What a broker answered, as an error.
 *
 * @param name of Kafka's constant; one that Kafka does not have is part of the message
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

/** Undefined if the cluster refuses a request, for whatever reason. The caller must treat the result as unknown, not as empty. */
export function unlessRefused<T>(request: Promise<T>): Promise<T | undefined> {
  return request.catch((error: unknown) => {
    if (error instanceof BrokerRefusedError) return undefined
    throw error
  })
}

/** Whether a broker has refused a request or not responded. Such an error says nothing against the copy. */
export function isOfCluster(error: unknown): error is KafkatsError {
  return error instanceof BrokerRefusedError || error instanceof BrokerUnreachableError
}

/** Returns a caught error that {@link isOfCluster}, and throws any other. */
export function clusterError(error: unknown): KafkatsError {
  if (isOfCluster(error)) return error
  throw error
}

/** Before version 13, a response to Metadata has no error code of its own. A broker that fails, or is starting, names no brokers. */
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

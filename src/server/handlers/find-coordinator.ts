import { OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import {
  FIND_COORDINATOR_REQUEST,
  type FindCoordinatorRequest,
} from '../../kafka/protocol/messages/find-coordinator-request.ts'
import {
  FIND_COORDINATOR_RESPONSE,
  type FindCoordinatorResponse,
} from '../../kafka/protocol/messages/find-coordinator-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { BrokerServices } from '../services.ts'
import type { Endpoint } from '../network/listener.ts'
import type { RequestContext } from '../network/request-context.ts'
import { DEFAULT_MESSAGES } from '../replicas/api-error.ts'

/** The key type of a group. The next two constants are the other key types. */
const GROUP = 0
const TRANSACTION = 1
/** The key type of share groups, which have no coordinator in this broker. */
const SHARE = 2
/** Before this version a request has one key. */
const BATCH_VERSION = 4
const NO_NODE = { nodeId: -1, host: '', port: -1 }

/** The broker that coordinates a group or a transactional id. */
export type Coordinator = Endpoint & { readonly nodeId: number }
/** The reason why no coordinator can be named. */
export type CoordinatorRefusal = readonly [error: ErrorName, message: string]

/**
 * Handles FindCoordinator on a single broker, which coordinates every group and transactional id.
 * If the coordinator's internal topic is missing, the request waits until it is created, while
 * other clients are served. Kafka instead answers COORDINATOR_NOT_AVAILABLE and creates the topic
 * in the background.
 *
 * A read-only broker refuses transactional ids with an error that clients do not retry.
 */
export function findCoordinatorHandler({ metadata, topics, readOnly }: BrokerServices): ApiHandler {
  return coordinatorHandler(
    (kind, _key, advertised) => {
      if (readOnly && kind === 'transaction') {
        return ['TRANSACTIONAL_ID_AUTHORIZATION_FAILED', 'this broker is read-only']
      }
      const { host, port } = advertised
      return { nodeId: metadata.image.nodeId, host, port }
    },
    function* (kind) {
      if (readOnly) return undefined
      const failure = yield* topics.tryEnsureInternal(
        kind === 'group' ? OFFSETS_TOPIC : TRANSACTIONS_TOPIC,
      )
      return failure && ['COORDINATOR_NOT_AVAILABLE', failure.message]
    },
  )
}

/**
 * Makes a FindCoordinator handler that authorizes each key and asks `find` for its coordinator.
 *
 * Kafka: core/server/KafkaApis.scala, getCoordinator
 * @param prepare does the work that must be finished before a coordinator can be named. It runs at
 * most once for each request.
 */
export function coordinatorHandler(
  find: (
    kind: 'group' | 'transaction',
    key: string,
    advertised: Endpoint,
  ) => Coordinator | CoordinatorRefusal,
  prepare?: (kind: 'group' | 'transaction') => Steps<CoordinatorRefusal | undefined>,
): ApiHandler {
  const lookUp = (
    keyType: number,
    key: string,
    { apiVersion, advertised, rights }: RequestContext,
  ): Coordinator | CoordinatorRefusal => {
    if (keyType === GROUP) {
      return rights.may('describe', 'group', key)
        ? find('group', key, advertised)
        : unauthorized('GROUP_AUTHORIZATION_FAILED', apiVersion)
    }
    if (keyType === TRANSACTION) {
      return rights.may('describe', 'transactionalId', key)
        ? find('transaction', key, advertised)
        : unauthorized('TRANSACTIONAL_ID_AUTHORIZATION_FAILED', apiVersion)
    }
    return ['INVALID_REQUEST', keyType === SHARE ? '' : DEFAULT_MESSAGES.INVALID_REQUEST]
  }
  const answerAll = function* (
    { keyType, key: only, coordinatorKeys }: FindCoordinatorRequest,
    context: RequestContext,
  ): Steps<FindCoordinatorResponse> {
    let prepared: { readonly refusal: CoordinatorRefusal | undefined } | undefined
    const answerFor = function* (key: string): Steps<CoordinatorAnswer> {
      const found = lookUp(keyType, key, context)
      // A result with a `host` is a coordinator, and not a refusal. Only the first one runs
      // `prepare`.
      if ('host' in found && prepare !== undefined) {
        prepared ??= { refusal: yield* prepare(keyType === GROUP ? 'group' : 'transaction') }
        return answerOf(prepared.refusal ?? found)
      }
      return answerOf(found)
    }
    if (context.apiVersion < BATCH_VERSION) return { ...(yield* answerFor(only)), coordinators: [] }
    const coordinators: FindCoordinatorResponse['coordinators'][number][] = []
    for (const key of coordinatorKeys) {
      if (coordinators.length > 0) yield
      const found = yield* answerFor(key)
      const errorMessage = found.errorCode === ERROR_CODES.NONE ? '' : found.errorMessage
      coordinators.push({ ...found, key, errorMessage })
    }
    return { errorCode: ERROR_CODES.NONE, nodeId: 0, host: '', port: 0, coordinators }
  }
  return serveApi({
    api: APIS.FindCoordinator,
    request: FIND_COORDINATOR_REQUEST,
    response: FIND_COORDINATOR_RESPONSE,
    handle: answerAll,
  })
}

function answerOf(found: Coordinator | CoordinatorRefusal): CoordinatorAnswer {
  if (!('host' in found)) {
    return { ...NO_NODE, errorCode: ERROR_CODES[found[0]], errorMessage: found[1] }
  }
  const { nodeId, host, port } = found
  return { nodeId, host, port, errorCode: ERROR_CODES.NONE, errorMessage: 'NONE' }
}

/**
 * Returns an authorization error. It has no message in the versions that can carry several keys.
 */
function unauthorized(
  error: 'GROUP_AUTHORIZATION_FAILED' | 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
  apiVersion: number,
): CoordinatorRefusal {
  return [error, apiVersion < BATCH_VERSION ? DEFAULT_MESSAGES[error] : '']
}

interface CoordinatorAnswer extends Coordinator {
  readonly errorCode: number
  readonly errorMessage: string
}

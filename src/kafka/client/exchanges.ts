/**
 * Lists the Kafka APIs that the client uses. An exchange pairs the request and response messages of
 * an API with the range of versions that the caller can use.
 */
import type { Message } from '../protocol/message.ts'
import { API_VERSIONS_REQUEST } from '../protocol/messages/api-versions-request.ts'
import { API_VERSIONS_RESPONSE } from '../protocol/messages/api-versions-response.ts'
import { CREATE_TOPICS_REQUEST } from '../protocol/messages/create-topics-request.ts'
import { CREATE_TOPICS_RESPONSE } from '../protocol/messages/create-topics-response.ts'
import { DESCRIBE_CLUSTER_REQUEST } from '../protocol/messages/describe-cluster-request.ts'
import { DESCRIBE_CLUSTER_RESPONSE } from '../protocol/messages/describe-cluster-response.ts'
import { DESCRIBE_CONFIGS_REQUEST } from '../protocol/messages/describe-configs-request.ts'
import { DESCRIBE_CONFIGS_RESPONSE } from '../protocol/messages/describe-configs-response.ts'
import { FETCH_REQUEST } from '../protocol/messages/fetch-request.ts'
import { FETCH_RESPONSE } from '../protocol/messages/fetch-response.ts'
import { FIND_COORDINATOR_REQUEST } from '../protocol/messages/find-coordinator-request.ts'
import { FIND_COORDINATOR_RESPONSE } from '../protocol/messages/find-coordinator-response.ts'
import { INCREMENTAL_ALTER_CONFIGS_REQUEST } from '../protocol/messages/incremental-alter-configs-request.ts'
import { INCREMENTAL_ALTER_CONFIGS_RESPONSE } from '../protocol/messages/incremental-alter-configs-response.ts'
import { INIT_PRODUCER_ID_REQUEST } from '../protocol/messages/init-producer-id-request.ts'
import { INIT_PRODUCER_ID_RESPONSE } from '../protocol/messages/init-producer-id-response.ts'
import { LIST_GROUPS_REQUEST } from '../protocol/messages/list-groups-request.ts'
import { LIST_GROUPS_RESPONSE } from '../protocol/messages/list-groups-response.ts'
import { LIST_OFFSETS_REQUEST } from '../protocol/messages/list-offsets-request.ts'
import { LIST_OFFSETS_RESPONSE } from '../protocol/messages/list-offsets-response.ts'
import { METADATA_REQUEST } from '../protocol/messages/metadata-request.ts'
import { METADATA_RESPONSE } from '../protocol/messages/metadata-response.ts'
import { OFFSET_COMMIT_REQUEST } from '../protocol/messages/offset-commit-request.ts'
import { OFFSET_COMMIT_RESPONSE } from '../protocol/messages/offset-commit-response.ts'
import { OFFSET_FETCH_REQUEST } from '../protocol/messages/offset-fetch-request.ts'
import { OFFSET_FETCH_RESPONSE } from '../protocol/messages/offset-fetch-response.ts'
import { PRODUCE_REQUEST } from '../protocol/messages/produce-request.ts'
import { PRODUCE_RESPONSE } from '../protocol/messages/produce-response.ts'
import { SASL_AUTHENTICATE_REQUEST } from '../protocol/messages/sasl-authenticate-request.ts'
import { SASL_AUTHENTICATE_RESPONSE } from '../protocol/messages/sasl-authenticate-response.ts'
import { SASL_HANDSHAKE_REQUEST } from '../protocol/messages/sasl-handshake-request.ts'
import { SASL_HANDSHAKE_RESPONSE } from '../protocol/messages/sasl-handshake-response.ts'
import { refusal } from './refusal.ts'

/** A request of type `Q`, its response of type `A`, and the versions in which they may be sent. */
export interface Exchange<Q, A> {
  readonly request: Message<Q>
  readonly response: Message<A>
  /** The lowest usable version, if earlier versions lack something that the caller needs. */
  readonly firstVersion?: number
  /**
   * The highest usable version. Later ones may differ in ways that callers do not handle, such as
   * naming topics by id.
   */
  readonly lastVersion: number
}

/** The versions of each api that a node serves, by its key; both ends are included. */
export type ServedVersions = ReadonlyMap<number, { readonly min: number; readonly max: number }>

/**
 * The newest version of a request that both sides know.
 * @param address for the error
 * @throws BrokerRefusedError if there is none
 */
export function commonVersion<Q, A>(
  served: ServedVersions,
  { request, lastVersion, firstVersion }: Exchange<Q, A>,
  address: string,
): number {
  const theirs = served.get(request.apiKey)
  const version = Math.min(theirs?.max ?? -1, lastVersion)
  const least = firstVersion ?? request.versions[0]
  if (theirs !== undefined && version >= theirs.min && version >= least) return version
  const name = request.name.replace(/Request$/, '')
  const problem =
    theirs === undefined
      ? `does not serve ${name} requests: it is too old, or it is another kind of node`
      : version < least
        ? `is too old: it serves ${name} up to version ${theirs.max}, and this needs version ${least}`
        : `is too new: it serves ${name} from version ${theirs.min} on, and kafkats knows ${lastVersion}`
  throw refusal('UNSUPPORTED_VERSION', `${address} ${problem}`)
}

export const API_VERSIONS = {
  request: API_VERSIONS_REQUEST,
  response: API_VERSIONS_RESPONSE,
  lastVersion: 3,
} as const
export const API_VERSIONS_QUERY = {
  clientSoftwareName: 'kafkats',
  clientSoftwareVersion: '1',
  clusterId: null,
  nodeId: -1,
}
/**
 * SaslHandshake needs version 1 (Kafka 1.0), because after version 0 the SASL messages would be
 * sent without SaslAuthenticate requests around them.
 */
export const SASL_HANDSHAKE = {
  request: SASL_HANDSHAKE_REQUEST,
  response: SASL_HANDSHAKE_RESPONSE,
  firstVersion: 1,
  lastVersion: 1,
} as const
export const SASL_AUTHENTICATE = {
  request: SASL_AUTHENTICATE_REQUEST,
  response: SASL_AUTHENTICATE_RESPONSE,
  lastVersion: 2,
} as const
export const INIT_PRODUCER_ID = {
  request: INIT_PRODUCER_ID_REQUEST,
  response: INIT_PRODUCER_ID_RESPONSE,
  lastVersion: 4,
} as const
/** From version 13 on Fetch and Produce name topics by their ids. */
export const FETCH = { request: FETCH_REQUEST, response: FETCH_RESPONSE, lastVersion: 12 } as const
/** {@link FETCH} of topics by their ids, so that a topic which was created again is never taken for the old one. Kafka 3.1 has it. */
export const FETCH_BY_ID = { ...FETCH, firstVersion: 13, lastVersion: 18 } as const
export const PRODUCE = {
  request: PRODUCE_REQUEST,
  response: PRODUCE_RESPONSE,
  lastVersion: 12,
} as const
export const LIST_OFFSETS = {
  request: LIST_OFFSETS_REQUEST,
  response: LIST_OFFSETS_RESPONSE,
  // Version 9 is the last without a timeout field, which a broker on the same machine does not
  // need.
  lastVersion: 9,
} as const
export const METADATA = {
  request: METADATA_REQUEST,
  response: METADATA_RESPONSE,
  // Before version 4 (Kafka 0.11), a request could not forbid the automatic creation of its topics.
  firstVersion: 4,
  lastVersion: 12,
} as const
/** {@link METADATA} with the ids of topics. */
export const METADATA_WITH_IDS = { ...METADATA, firstVersion: 10 } as const
/** {@link METADATA} that names topics by their ids. Kafka 3.1 has it. */
export const METADATA_BY_ID = { ...METADATA, firstVersion: 12 } as const
export const DESCRIBE_CLUSTER = {
  request: DESCRIBE_CLUSTER_REQUEST,
  response: DESCRIBE_CLUSTER_RESPONSE,
  firstVersion: 1,
  lastVersion: 2,
} as const
export const DESCRIBE_CONFIGS = {
  request: DESCRIBE_CONFIGS_REQUEST,
  response: DESCRIBE_CONFIGS_RESPONSE,
  lastVersion: 4,
} as const
export const INCREMENTAL_ALTER_CONFIGS = {
  request: INCREMENTAL_ALTER_CONFIGS_REQUEST,
  response: INCREMENTAL_ALTER_CONFIGS_RESPONSE,
  lastVersion: 1,
} as const
export const CREATE_TOPICS = {
  request: CREATE_TOPICS_REQUEST,
  response: CREATE_TOPICS_RESPONSE,
  lastVersion: 7,
} as const
export const LIST_GROUPS = {
  request: LIST_GROUPS_REQUEST,
  response: LIST_GROUPS_RESPONSE,
  lastVersion: 5,
} as const
export const FIND_COORDINATOR = {
  request: FIND_COORDINATOR_REQUEST,
  response: FIND_COORDINATOR_RESPONSE,
  lastVersion: 3,
} as const
export const OFFSET_COMMIT = {
  request: OFFSET_COMMIT_REQUEST,
  response: OFFSET_COMMIT_RESPONSE,
  lastVersion: 9,
} as const
/** OffsetFetch in the versions that take several groups at once. */
export const OFFSET_FETCH = {
  request: OFFSET_FETCH_REQUEST,
  response: OFFSET_FETCH_RESPONSE,
  firstVersion: 8,
  lastVersion: 9,
} as const

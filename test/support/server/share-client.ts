/** A member of a share group that sends any request, right or wrong, to kafkats or to Kafka. */
import { errorName, type ErrorName } from '../../../src/base/error-codes.ts'
import { SHARE_ACKNOWLEDGE_REQUEST } from '../../../src/kafka/protocol/messages/share-acknowledge-request.ts'
import { SHARE_ACKNOWLEDGE_RESPONSE } from '../../../src/kafka/protocol/messages/share-acknowledge-response.ts'
import {
  SHARE_FETCH_REQUEST,
  type ShareFetchRequest,
} from '../../../src/kafka/protocol/messages/share-fetch-request.ts'
import {
  SHARE_FETCH_RESPONSE,
  type PartitionData,
} from '../../../src/kafka/protocol/messages/share-fetch-response.ts'
import {
  SHARE_GROUP_HEARTBEAT_REQUEST,
  type ShareGroupHeartbeatRequest,
} from '../../../src/kafka/protocol/messages/share-group-heartbeat-request.ts'
import {
  SHARE_GROUP_HEARTBEAT_RESPONSE,
  type ShareGroupHeartbeatResponse,
} from '../../../src/kafka/protocol/messages/share-group-heartbeat-response.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import type { RawClient } from './raw-client.ts'

const HEARTBEAT = {
  request: SHARE_GROUP_HEARTBEAT_REQUEST,
  response: SHARE_GROUP_HEARTBEAT_RESPONSE,
}
const FETCH = { request: SHARE_FETCH_REQUEST, response: SHARE_FETCH_RESPONSE }
const ACKNOWLEDGE = { request: SHARE_ACKNOWLEDGE_REQUEST, response: SHARE_ACKNOWLEDGE_RESPONSE }

export const ACKNOWLEDGE_TYPES = { gap: 0, accept: 1, release: 2, reject: 3, renew: 4 } as const
export const FINAL_EPOCH = -1

export interface OffsetRange {
  readonly first: number
  readonly last: number
}

/** A partition of a request. A batch of acknowledgements has one type, or one for each offset. */
export interface AskedPartition {
  readonly topicId: string
  readonly partition: number
  readonly acknowledgements?: readonly (OffsetRange & { readonly types: readonly number[] })[]
}

export interface AnsweredPartition {
  readonly topicId: string
  readonly partition: number
  /** The error of the fetch, which is `NONE` in a response to ShareAcknowledge. */
  readonly error: ErrorName
  readonly acknowledgeError: ErrorName
  readonly acquired: readonly (OffsetRange & { readonly deliveryCount: number })[]
  /** The offsets of the record batches that were sent. */
  readonly batches: readonly OffsetRange[]
}

export interface ShareAnswer {
  readonly error: ErrorName
  readonly lockMs: number | undefined
  readonly partitions: readonly AnsweredPartition[]
}

/** Fields that replace those of a right request. */
export type ShareFields = Partial<ShareFetchRequest> & { readonly version?: number }

/** These errors leave the session as it was. */
const REFUSALS: ReadonlySet<ErrorName> = new Set<ErrorName>([
  'INVALID_REQUEST',
  'INVALID_SHARE_SESSION_EPOCH',
  'SHARE_SESSION_NOT_FOUND',
  'SHARE_SESSION_LIMIT_REACHED',
  'GROUP_AUTHORIZATION_FAILED',
])

/** The client follows the epochs of its member and of its share session. */
export class ShareClient {
  readonly connection: RawClient
  readonly groupId: string
  readonly memberId: string
  memberEpoch = 0
  /** The epoch of the next ShareFetch or ShareAcknowledge. */
  sessionEpoch = 0

  constructor(connection: RawClient, groupId: string, memberId: string) {
    this.connection = connection
    this.groupId = groupId
    this.memberId = memberId
  }

  /** The first heartbeat joins the group, and needs `subscribedTopicNames`. */
  async heartbeat(
    fields: Partial<ShareGroupHeartbeatRequest> = {},
  ): Promise<ShareGroupHeartbeatResponse> {
    const { groupId, memberId, memberEpoch } = this
    const request = { groupId, memberId, memberEpoch, rackId: null, subscribedTopicNames: null }
    const response = await this.connection.call(HEARTBEAT, 1, { ...request, ...fields })
    if (response.errorCode === 0) this.memberEpoch = Math.max(0, response.memberEpoch)
    return response
  }

  /** Adds the partitions to the session, and fetches from all that it has. By default it does not wait. */
  async fetch(
    partitions: readonly AskedPartition[] = [],
    fields: ShareFields = {},
  ): Promise<ShareAnswer> {
    const limits = fields.isRenewAck
      ? { minBytes: 0, maxBytes: 0, maxRecords: 0, batchSize: 0 }
      : { minBytes: 1, maxBytes: 1 << 20, maxRecords: 500, batchSize: 500 }
    const request = {
      ...this.#request(partitions),
      ...limits,
      maxWaitMs: 0,
      shareAcquireMode: 0,
      forgottenTopicsData: [],
      ...fields,
    }
    const response = await this.connection.call(FETCH, fields.version ?? 2, request)
    return {
      error: this.#follow(request.shareSessionEpoch, response.errorCode),
      lockMs: response.acquisitionLockTimeoutMs,
      partitions: response.responses.flatMap(({ topicId, partitions }) =>
        partitions.map((partition) => answeredPartition(topicId, partition)),
      ),
    }
  }

  async acknowledge(
    partitions: readonly AskedPartition[] = [],
    fields: ShareFields = {},
  ): Promise<ShareAnswer> {
    const request = { ...this.#request(partitions), ...fields }
    const response = await this.connection.call(ACKNOWLEDGE, fields.version ?? 2, request)
    return {
      error: this.#follow(request.shareSessionEpoch, response.errorCode),
      lockMs: response.acquisitionLockTimeoutMs,
      partitions: response.responses.flatMap(({ topicId, partitions }) =>
        partitions.map(({ partitionIndex, errorCode }) => ({
          topicId,
          partition: partitionIndex,
          error: 'NONE' as const,
          acknowledgeError: errorName(errorCode),
          acquired: [],
          batches: [],
        })),
      ),
    }
  }

  #request(partitions: readonly AskedPartition[]) {
    const topics = Array.from(
      Map.groupBy(partitions, ({ topicId }) => topicId),
      ([topicId, ofTopic]) => ({
        topicId,
        partitions: ofTopic.map(({ partition, acknowledgements = [] }) => ({
          partitionIndex: partition,
          acknowledgementBatches: acknowledgements.map(({ first, last, types }) => ({
            firstOffset: BigInt(first),
            lastOffset: BigInt(last),
            acknowledgeTypes: types,
          })),
        })),
      }),
    )
    const { groupId, memberId, sessionEpoch } = this
    return { groupId, memberId, shareSessionEpoch: sessionEpoch, isRenewAck: false, topics }
  }

  #follow(sentEpoch: number, errorCode: number): ErrorName {
    const error = errorName(errorCode)
    if (!REFUSALS.has(error)) this.sessionEpoch = sentEpoch + 1
    return error
  }
}

function answeredPartition(topicId: string, data: PartitionData): AnsweredPartition {
  const batches = Buffer.isBuffer(data.records) ? [...batchesIn(data.records)] : []
  return {
    topicId,
    partition: data.partitionIndex,
    error: errorName(data.errorCode),
    acknowledgeError: errorName(data.acknowledgeErrorCode),
    acquired: data.acquiredRecords.map(({ firstOffset, lastOffset, deliveryCount }) => ({
      first: Number(firstOffset),
      last: Number(lastOffset),
      deliveryCount,
    })),
    batches: batches.map(({ baseOffset, lastOffset }) => ({
      first: Number(baseOffset),
      last: Number(lastOffset),
    })),
  }
}

/**
 * The work that the handlers of OffsetCommit and TxnOffsetCommit share: checking the request's
 * topics and partitions, committing the valid offsets, and building the response.
 */
import { ZERO_UUID } from '../../base/bytes/uuid.ts'
import type { MetadataImage, TopicImage } from '../../kafka/internal-topics/metadata/image.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import type { RequestedOffset } from '../groups/offset-manager.ts'
import type { Rights } from '../security/authorizer.ts'
import { mapInSteps, retryIfChanged, type Steps } from '../../base/concurrency/steps.ts'
import type { BrokerServices } from '../services.ts'

interface RequestedPartition {
  readonly partitionIndex: number
  readonly committedOffset: bigint
  readonly committedLeaderEpoch: number
  readonly committedMetadata: string | null
}

interface RequestedTopic {
  readonly name: string
  readonly topicId: string
  readonly partitions: readonly RequestedPartition[]
}

interface CommittedTopic {
  readonly name?: string
  readonly topicId?: string
  readonly partitions: readonly { readonly partitionIndex: number; readonly errorCode: number }[]
}

interface CommitInput {
  readonly topics: readonly RequestedTopic[]
  /** Whether this version of the request names topics by their ids. */
  readonly byId: boolean
  readonly rights: Rights
  /** An error with which all partitions are refused, if any. */
  readonly refused?: ErrorName | undefined
  /** The error that replaces COORDINATOR_LOAD_IN_PROGRESS in a version that does not know it. */
  readonly loading?: ErrorName
}

/**
 * Commits offsets, and must write them only in its last step. It returns one error for all offsets,
 * or a result for each.
 */
type Commit = (validOffsets: readonly RequestedOffset[]) => Steps<ErrorName | readonly ErrorName[]>

/**
 * Commits the request's offsets whose partitions exist and may be read by the client, and returns
 * the response for all of them.
 * @param commit is called only if there are such offsets
 */
export function* commitValidOffsets(
  metadata: BrokerServices['metadata'],
  input: CommitInput,
  commit: Commit,
): Steps<{ readonly throttleTimeMs: number; readonly topics: CommittedTopic[] }> {
  // Start again if a topic is deleted during a pause, because its offsets must not be written after
  // their tombstones. If the topics keep changing, a last attempt writes nothing and tells the
  // client to retry.
  const answer = yield* retryIfChanged(
    topicIdsOf(metadata, input),
    () => attempt(metadata, input, commit),
    function* () {
      return yield* yield* attempt(metadata, input, () => retryLater(input))
    },
  )
  yield
  return { throttleTimeMs: 0, topics: yield* answer }
}

/**
 * Returns a function that gives the current ids of the request's topics. Its result is not affected
 * by the creation or deletion of other topics.
 */
function topicIdsOf(
  metadata: BrokerServices['metadata'],
  input: CommitInput,
): () => readonly unknown[] {
  let seen: unknown
  let ids: readonly unknown[] = []
  return () => {
    const { image } = metadata
    if (image.topics !== seen)
      ids = input.topics.map((each) => topicOf(image, input, each)?.topicId)
    seen = image.topics
    return ids
  }
}

function topicOf(
  image: MetadataImage,
  { byId }: CommitInput,
  topic: RequestedTopic,
): TopicImage | undefined {
  return byId ? image.topicsById.get(topic.topicId) : image.topics.get(topic.name)
}

function* retryLater({ loading = 'COORDINATOR_LOAD_IN_PROGRESS' }: CommitInput): Steps<ErrorName> {
  yield
  return loading
}

/**
 * Makes one attempt at the commit, and returns the steps that build the response. Those are
 * separate so that a change of topics during them does not repeat the commit.
 */
function* attempt(
  { image }: BrokerServices['metadata'],
  input: CommitInput,
  commit: Commit,
): Steps<Steps<CommittedTopic[]>> {
  const { byId, refused, rights } = input
  const validOffsets: RequestedOffset[] = []
  const topics = yield* mapInSteps(input.topics, (requestedTopic) => {
    const { name, topicId, partitions } = requestedTopic
    const topic = topicOf(image, input, requestedTopic)
    const isAllowed = rights.may('read', 'topic', topic?.name ?? name)
    // This is the error for those of the topic's partitions whose offsets are not committed.
    const unknown =
      refused ??
      (byId && topic === undefined
        ? 'UNKNOWN_TOPIC_ID'
        : isAllowed
          ? 'UNKNOWN_TOPIC_OR_PARTITION'
          : 'TOPIC_AUTHORIZATION_FAILED')
    return {
      name,
      topicId,
      unknown,
      /**
       * `at` is the partition's index in `validOffsets`, or undefined if its offset is not
       * committed.
       */
      partitions: partitions.map((each) => {
        const { partitionIndex } = each
        const isKnown = topic?.partitions[partitionIndex] !== undefined
        if (!isKnown || !isAllowed || refused !== undefined) return { partitionIndex }
        validOffsets.push({
          topic: topic.name,
          topicId: byId ? topicId : ZERO_UUID,
          partition: partitionIndex,
          offset: each.committedOffset,
          leaderEpoch: each.committedLeaderEpoch,
          metadata: each.committedMetadata ?? '',
        })
        return { partitionIndex, at: validOffsets.length - 1 }
      }),
    } as const
  })
  const outcome = validOffsets.length === 0 ? [] : yield* commit(validOffsets)
  const errorAt = (at: number): ErrorName =>
    typeof outcome === 'string' ? outcome : (outcome[at] ?? 'UNKNOWN_SERVER_ERROR')
  return mapInSteps(topics, ({ name, topicId, unknown, partitions }) => ({
    ...(byId ? { topicId } : { name }),
    partitions: partitions.map(({ partitionIndex, at }) => ({
      partitionIndex,
      errorCode: ERROR_CODES[at === undefined ? unknown : errorAt(at)],
    })),
  }))
}

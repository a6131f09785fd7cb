/** The handlers that describe consumer groups and share groups, with their members' assignments. */
import type { Assignment } from '../../kafka/assignors/assignment.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import { ERROR_CODES, type ErrorName } from '../../base/error-codes.ts'
import {
  CONSUMER_GROUP_DESCRIBE_REQUEST,
  type ConsumerGroupDescribeRequest,
} from '../../kafka/protocol/messages/consumer-group-describe-request.ts'
import {
  CONSUMER_GROUP_DESCRIBE_RESPONSE,
  type Assignment as DescribedAssignment,
  type ConsumerGroupDescribeResponse,
  type DescribedGroup,
} from '../../kafka/protocol/messages/consumer-group-describe-response.ts'
import { SHARE_GROUP_DESCRIBE_REQUEST } from '../../kafka/protocol/messages/share-group-describe-request.ts'
import { SHARE_GROUP_DESCRIBE_RESPONSE } from '../../kafka/protocol/messages/share-group-describe-response.ts'
import { eachInSteps, filterInSteps, type Steps } from '../../base/concurrency/steps.ts'
import { serveApi, type ApiSpec, type ApiHandler } from '../network/api-handler.ts'
import { withoutRepetitions } from '../network/repetitions.ts'
import { authorizedOperations, type Rights } from '../security/authorizer.ts'
import { truncateLongName } from '../long-names.ts'
import type { BrokerServices } from '../services.ts'

/** The first version that reports which protocol each member uses. */
const MEMBER_TYPE_VERSION = 1
const MEMBER_TYPES = { classic: 0, consumer: 1 } as const

/** Kafka: core/server/KafkaApis.scala, handleConsumerGroupDescribe */
export function consumerGroupDescribeHandler(services: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.ConsumerGroupDescribe,
    request: CONSUMER_GROUP_DESCRIBE_REQUEST,
    response: CONSUMER_GROUP_DESCRIBE_RESPONSE,
    ...describing(services, 'consumer'),
  })
}

/** Kafka: core/server/KafkaApis.scala, handleShareGroupDescribe */
export function shareGroupDescribeHandler(services: BrokerServices): ApiHandler {
  return serveApi({
    api: APIS.ShareGroupDescribe,
    request: SHARE_GROUP_DESCRIBE_REQUEST,
    response: SHARE_GROUP_DESCRIBE_RESPONSE,
    ...describing(services, 'share'),
  })
}

/**
 * Returns the parts that the two handlers have in common. The response for share groups has a subset
 * of the fields, and its encoder ignores the others.
 */
function describing(
  { groups, metadata }: BrokerServices,
  type: 'consumer' | 'share',
): Pick<ApiSpec<ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse>, 'cost' | 'handle'> {
  /**
   * Describes a group as it is in the first step. The rest is done in further steps, because each
   * of thousands of members may have thousands of topics.
   */
  function* describe(groupId: string, apiVersion: number, rights: Rights): Steps<DescribedGroup> {
    if (!rights.may('describe', 'group', groupId)) {
      return refused(groupId, 'GROUP_AUTHORIZATION_FAILED')
    }
    const group =
      type === 'share' ? groups.describeShareGroup(groupId) : groups.describeConsumerGroup(groupId)
    if (group === undefined) return refused(groupId, 'GROUP_ID_NOT_FOUND', 'not found')
    if (group === 'classic' || group === 'consumer' || group === 'share') {
      return refused(groupId, 'GROUP_ID_NOT_FOUND', `is not a ${type} group`)
    }
    if (typeof group === 'string') return refused(groupId, group)
    const topics = new Set<string>()
    const members: DescribedGroup['members'][number][] = []
    for (const member of group.members) {
      yield
      members.push({
        memberId: member.memberId,
        instanceId: member.instanceId,
        rackId: member.rackId,
        memberEpoch: member.epoch,
        clientId: member.clientId,
        clientHost: member.clientHost,
        subscribedTopicNames: member.topicNames,
        subscribedTopicRegex: member.topicPattern,
        assignment: yield* describeAssignment(member.assigned, topics),
        targetAssignment: yield* describeAssignment(
          type === 'share' ? new Map() : member.target,
          topics,
        ),
        ...(apiVersion >= MEMBER_TYPE_VERSION && {
          memberType: MEMBER_TYPES[member.classic === null ? 'consumer' : 'classic'],
        }),
      })
    }
    const hidden = yield* filterInSteps(topics, (name) => !rights.may('describe', 'topic', name))
    if (hidden.length > 0)
      return { ...refused(groupId, 'TOPIC_AUTHORIZATION_FAILED'), ...HIDDEN_TOPICS }
    return {
      errorCode: ERROR_CODES.NONE,
      groupId,
      groupState: group.state,
      groupEpoch: group.epoch,
      assignmentEpoch: group.assignmentEpoch,
      assignorName: group.assignorName,
      members,
    }
  }
  /**
   * Adds the topic names to an assignment, and leaves out the topics that have been deleted.
   * @param topics collects the names of the remaining topics
   */
  function* describeAssignment(
    assignment: Assignment,
    topics: Set<string>,
  ): Steps<DescribedAssignment> {
    const topicPartitions: DescribedAssignment['topicPartitions'][number][] = []
    yield* eachInSteps(assignment, ([topicId, partitions]) => {
      const topicName = metadata.image.topicsById.get(topicId)?.name
      if (topicName === undefined) return
      topics.add(topicName)
      topicPartitions.push({ topicId, topicName, partitions })
    })
    return { topicPartitions }
  }
  return {
    cost: {
      listsAll: ({ groupIds }) => groupIds.length > 1 || groupIds.some((id) => groups.isLarge(id)),
    },
    *handle({ groupIds, includeAuthorizedOperations }, { apiVersion, rights }) {
      const described: DescribedGroup[] = []
      for (const groupId of groupIds.filter(withoutRepetitions())) {
        const group = yield* describe(groupId, apiVersion, rights)
        described.push(
          includeAuthorizedOperations && group.errorCode === ERROR_CODES.NONE
            ? { ...group, authorizedOperations: authorizedOperations(rights, 'group', groupId) }
            : group,
        )
        yield
      }
      return { throttleTimeMs: 0, groups: described }
    },
  }
}

const HIDDEN_TOPICS = {
  errorMessage: 'The group has described topic(s) that the client is not authorized to describe.',
}

function refused(groupId: string, error: ErrorName, reason?: string): DescribedGroup {
  return {
    errorCode: ERROR_CODES[error],
    errorMessage: reason === undefined ? null : `Group ${truncateLongName(groupId)} ${reason}.`,
    groupId,
    groupState: '',
    groupEpoch: 0,
    assignmentEpoch: 0,
    assignorName: '',
    members: [],
  }
}

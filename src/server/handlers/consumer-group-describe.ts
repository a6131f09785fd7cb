import type { Assignment } from '../../assignors/assignment.ts'
import { APIS } from '../../protocol/api-keys.ts'
import { ERROR_CODES, type ErrorName } from '../../error-codes.ts'
import { CONSUMER_GROUP_DESCRIBE_REQUEST } from '../../protocol/messages/consumer-group-describe-request.ts'
import {
  CONSUMER_GROUP_DESCRIBE_RESPONSE,
  type Assignment as DescribedAssignment,
  type DescribedGroup,
} from '../../protocol/messages/consumer-group-describe-response.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { withoutRepetitions } from '../network/repetitions.ts'
import { mapInSlices } from '../network/slices.ts'
import { authorizedOperations, type Rights } from '../security/authorizer.ts'
import type { BrokerServices } from './broker-services.ts'

const MEMBER_TYPE_VERSION = 1
const MEMBER_TYPES = { classic: 0, consumer: 1 } as const

/** Kafka: core/server/KafkaApis.scala, handleConsumerGroupDescribe */
export function consumerGroupDescribeHandler({ groups, metadata }: BrokerServices): ApiHandler {
  const describe = (groupId: string, apiVersion: number, rights: Rights): DescribedGroup => {
    if (!rights.may('describe', 'group', groupId)) {
      return refused(groupId, 'GROUP_AUTHORIZATION_FAILED')
    }
    const group = groups.describeConsumerGroup(groupId)
    if (group === undefined) return refused(groupId, 'GROUP_ID_NOT_FOUND', 'not found')
    if (group === 'classic') {
      return refused(groupId, 'GROUP_ID_NOT_FOUND', 'is not a consumer group')
    }
    if (typeof group === 'string') return refused(groupId, group)
    const topicIds = group.members.flatMap(({ assigned, target }) => [
      ...assigned.keys(),
      ...target.keys(),
    ])
    const isHidden = [...new Set(topicIds)].some((id) => {
      const name = metadata.image.topicsById.get(id)?.name
      return name !== undefined && !rights.may('describe', 'topic', name)
    })
    if (isHidden) return { ...refused(groupId, 'TOPIC_AUTHORIZATION_FAILED'), ...HIDDEN_TOPICS }
    return {
      errorCode: ERROR_CODES.NONE,
      groupId,
      groupState: group.state,
      groupEpoch: group.epoch,
      assignmentEpoch: group.assignmentEpoch,
      assignorName: group.assignorName,
      members: group.members.map((member) => ({
        memberId: member.memberId,
        instanceId: member.instanceId,
        rackId: member.rackId,
        memberEpoch: member.epoch,
        clientId: member.clientId,
        clientHost: member.clientHost,
        subscribedTopicNames: member.topicNames,
        subscribedTopicRegex: member.topicPattern,
        assignment: named(member.assigned),
        targetAssignment: named(member.target),
        ...(apiVersion >= MEMBER_TYPE_VERSION && {
          memberType: MEMBER_TYPES[member.classic === null ? 'consumer' : 'classic'],
        }),
      })),
    }
  }
  /** Without the topics that are gone. */
  const named = (assignment: Assignment): DescribedAssignment => ({
    topicPartitions: [...assignment].flatMap(([topicId, partitions]) => {
      const topicName = metadata.image.topicsById.get(topicId)?.name
      return topicName === undefined ? [] : [{ topicId, topicName, partitions }]
    }),
  })
  return serveApi({
    api: APIS.ConsumerGroupDescribe,
    request: CONSUMER_GROUP_DESCRIBE_REQUEST,
    response: CONSUMER_GROUP_DESCRIBE_RESPONSE,
    listsAll: true,
    handle: ({ groupIds, includeAuthorizedOperations }, { apiVersion, connection, rights }) => {
      const one = (groupId: string): DescribedGroup => {
        const group = describe(groupId, apiVersion, rights)
        return includeAuthorizedOperations && group.errorCode === ERROR_CODES.NONE
          ? { ...group, authorizedOperations: authorizedOperations(rights, 'group', groupId) }
          : group
      }
      return mapInSlices(connection, groupIds.filter(withoutRepetitions()), one, (groups) => ({
        throttleTimeMs: 0,
        groups,
      }))
    },
  })
}

const HIDDEN_TOPICS = {
  errorMessage: 'The group has described topic(s) that the client is not authorized to describe.',
}

function refused(groupId: string, error: ErrorName, reason?: string): DescribedGroup {
  return {
    errorCode: ERROR_CODES[error],
    errorMessage: reason === undefined ? null : `Group ${groupId} ${reason}.`,
    groupId,
    groupState: '',
    groupEpoch: 0,
    assignmentEpoch: 0,
    assignorName: '',
    members: [],
  }
}

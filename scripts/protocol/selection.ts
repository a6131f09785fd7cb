import type { Schema } from './schema.ts'

/** The APIs whose requests and responses nothing reads or writes. They appear in `api-keys.ts`, but get no codecs. */
const UNUSED_APIS = [
  'Vote',
  'BeginQuorumEpoch',
  'EndQuorumEpoch',
  'AddRaftVoter',
  'RemoveRaftVoter',
  'UpdateRaftVoter',
  'ControllerRegistration',
  'UnregisterController',
  'GetTelemetrySubscriptions',
  'PushTelemetry',
  'InitializeShareGroupState',
  'ReadShareGroupState',
  'WriteShareGroupState',
  'DeleteShareGroupState',
  'ReadShareGroupStateSummary',
  'StreamsGroupHeartbeat',
  'StreamsGroupTopologyDescriptionUpdate',
]

/** Records of `__consumer_offsets`, by the name in front of `Key` and `Value`. */
export const GROUP_RECORDS = [
  'LegacyOffsetCommit',
  'OffsetCommit',
  'GroupMetadata',
  'ConsumerGroupMetadata',
  'ConsumerGroupPartitionMetadata',
  'ConsumerGroupMemberMetadata',
  'ConsumerGroupTargetAssignmentMetadata',
  'ConsumerGroupTargetAssignmentMember',
  'ConsumerGroupCurrentMemberAssignment',
  'ShareGroupMemberMetadata',
  'ShareGroupMetadata',
  'ShareGroupTargetAssignmentMetadata',
  'ShareGroupTargetAssignmentMember',
  'ShareGroupCurrentMemberAssignment',
  'ShareGroupStatePartitionMetadata',
  'ConsumerGroupRegularExpression',
  'StreamsGroupMetadata',
  'StreamsGroupMemberMetadata',
  'StreamsGroupTargetAssignmentMetadata',
  'StreamsGroupTargetAssignmentMember',
  'StreamsGroupCurrentMemberAssignment',
  'StreamsGroupTopology',
] as const

/** Records of `__remote_log_metadata`, whose schemas call themselves metadata too. */
export const REMOTE_LOG_RECORDS = [
  'RemoteLogSegmentMetadataRecord',
  'RemoteLogSegmentMetadataUpdateRecord',
  'RemotePartitionDeleteMetadataRecord',
  'RemoteLogSegmentMetadataSnapshotRecord',
] as const

const isRemote = ({ name }: Schema): boolean => REMOTE_LOG_RECORDS.some((each) => each === name)

/** The records of `__cluster_metadata` among messages. */
export const metadataRecords = (all: Iterable<Schema>): Schema[] =>
  [...all].filter((schema) => schema.type === 'metadata' && !isRemote(schema)).sort(byKey)

/** Every message in use that is neither a request, a response, a group record nor a metadata record. */
const OTHERS = [
  'RequestHeader',
  'ResponseHeader',
  'TransactionLogKey',
  'TransactionLogValue',
  'ShareSnapshotKey',
  'ShareSnapshotValue',
  'ShareUpdateKey',
  'ShareUpdateValue',
  'ConsumerProtocolSubscription',
  'ConsumerProtocolAssignment',
  'LeaderChangeMessage',
  'KRaftVersionRecord',
  'VotersRecord',
  'DefaultPrincipalData',
] as const

const byKey = (a: Schema, b: Schema): number => a.apiKey - b.apiKey

/**
 * The messages that get a codec.
 *
 * @throws Error if one that is listed here is missing
 */
export function selectMessages(all: ReadonlyMap<string, Schema>): readonly Schema[] {
  const schemaOf = (name: string): Schema => {
    const schema = all.get(name)
    if (schema === undefined) throw new Error(`there is no message ${name}`)
    return schema
  }
  const ofType = (wanted: string): Schema[] =>
    [...all.values()].filter(({ type }) => type === wanted).sort(byKey)
  const unused = new Set(UNUSED_APIS.map((api) => schemaOf(`${api}Request`)))
  const requests = ofType('request').filter((request) => !unused.has(request))
  return [
    ...requests.flatMap((request) => [
      request,
      schemaOf(request.name.replace(/Request$/, 'Response')),
    ]),
    ...GROUP_RECORDS.flatMap((name) => [schemaOf(`${name}Key`), schemaOf(`${name}Value`)]),
    ...OTHERS.map(schemaOf),
    ...metadataRecords(all.values()),
    ...REMOTE_LOG_RECORDS.map(schemaOf),
  ]
}

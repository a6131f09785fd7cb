/**
 * `kafkats/operations`: commands as functions. Each takes paths, returns what its command prints with `--json`, and prints
 * nothing. All that is exported here is promised; see "Compatibility" in CONTRIBUTING.md.
 */
export type { DecodingOptions } from '../formats/decode/decoding.ts'
export type { ErrorJson, PartitionError } from '../sources/error-json.ts'
export type { ExportResult } from './export/run.ts'
export type { Finding } from '../sources/finding.ts'
export { exportRecords, type ExportOptions } from './library/export-records.ts'
export { groups, type GroupsOptions } from './library/groups.ts'
export { info } from './library/info.ts'
export type { OperationOptions, Progress } from '../sources/operation.ts'
export type { ReadingOptions, WithTopics } from './library/call-source.ts'
export {
  type DecodedRecordJson,
  type RecordJson,
  type RecordOf,
  readRecords,
} from './library/read-records.ts'
export type { RecordsOptions } from './library/record-selection.ts'
export { recover, type RecoverOptions } from './library/recover.ts'
export { topics, type TopicsOptions } from './library/topics.ts'
export { verify, type VerifyOptions } from './library/verify.ts'
export type { RepairResult } from './repair/result.ts'
export type { GroupSummary } from './groups/list-groups.ts'
export type { CheckedInfo } from './summary/info.ts'
export type { BrokerSummary, LogDirSummary } from './summary/replica-sizes.ts'
export type { ReplicatedTopic, TopicSummary } from './summary/topics.ts'
export type { VerifyResult } from './verify/source.ts'

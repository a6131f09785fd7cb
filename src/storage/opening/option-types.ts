/**
 * The types of the options of a `Log`, which are checked at run time for programs that do not use
 * TypeScript.
 */
import { parseUuid, ZERO_UUID } from '../../base/bytes/uuid.ts'
import {
  BIGINT,
  BOOLEAN,
  FUNCTION,
  internal,
  NUMBER,
  OBJECT,
  oneOf,
  type OptionType,
  type OptionTypes,
  STRING,
  WHOLE_NUMBER,
} from '../../base/text/options.ts'
import { KAFKA_VERSIONS } from '../config/kafka-version.ts'
import type { FileSystem } from '../files/file-system.ts'
import type { IterateOptions, LogOptions, ReadOptions } from './options.ts'

export const FILE_SYSTEM: OptionType = {
  expected: 'a FileSystem, such as diskFileSystem',
  accepts: (value) => typeof (value as Partial<FileSystem> | null)?.syncDirectory === 'function',
}

const TOPIC_ID: OptionType = {
  expected: '22 characters of base64url, as randomUuid makes them',
  accepts: (value) =>
    typeof value === 'string' && parseUuid(value) !== undefined && value !== ZERO_UUID,
}

const LIST: OptionType = { expected: 'a list', accepts: Array.isArray }
const ISOLATION = oneOf(['log_end', 'read_uncommitted', 'read_committed'])

export const LOG_OPTION_TYPES: OptionTypes<LogOptions> = {
  config: OBJECT,
  readOnly: BOOLEAN,
  create: BOOLEAN,
  acceptLoss: BOOLEAN,
  onLoss: FUNCTION,
  fs: FILE_SYSTEM,
  kafkaVersion: oneOf(KAFKA_VERSIONS),
  topicId: TOPIC_ID,
  highWatermark: oneOf(['logEndOffset', 'manual']),
  logStartOffset: BIGINT,
  recoveryPoint: BIGINT,
  alwaysRebuilds: internal(BOOLEAN),
  isSynced: internal(BOOLEAN),
  backgroundSync: internal(OBJECT),
  beforeLoad: internal(FUNCTION),
  beforeTruncation: internal(FUNCTION),
  cleanShutdown: internal(BOOLEAN),
  clockSkew: internal(FUNCTION),
  hasTooManySegments: internal(FUNCTION),
  ignoresLostOffsets: internal(BOOLEAN),
  isTiered: internal(BOOLEAN),
  keptProof: internal(LIST),
  knownTopicId: internal(STRING),
  lock: internal(OBJECT),
  looksClosed: internal(BOOLEAN),
  lostSegments: internal(LIST),
  maxDecompressedBytes: internal(WHOLE_NUMBER),
  now: internal(FUNCTION),
  producerIdExpirationMs: internal({
    expected: 'a bigint or a function',
    accepts: (value) => BIGINT.accepts(value) || FUNCTION.accepts(value),
  }),
  random: internal(FUNCTION),
  isLogDirLocked: internal(BOOLEAN),
  syncedPart: internal(OBJECT),
  updateLogStart: internal(FUNCTION),
  usesUntrimmedIndexes: internal(BOOLEAN),
  verifiedLogs: internal(OBJECT),
}

export const ITERATE_OPTION_TYPES: OptionTypes<IterateOptions> = {
  startOffset: BIGINT,
  endOffset: BIGINT,
  isolation: ISOLATION,
  checkCrcs: BOOLEAN,
  reuseBuffer: BOOLEAN,
}

export const READ_OPTION_TYPES: OptionTypes<ReadOptions> = {
  maxBytes: NUMBER,
  minOneMessage: BOOLEAN,
  isolation: ISOLATION,
  unpacks: internal(BOOLEAN),
}

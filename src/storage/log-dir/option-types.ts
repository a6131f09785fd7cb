import {
  BOOLEAN,
  FUNCTION,
  internal,
  NUMBER,
  OBJECT,
  type OptionType,
  type OptionTypes,
  required,
  WHOLE_NUMBER,
} from '../../base/text/options.ts'
import { FILE_SYSTEM } from '../opening/option-types.ts'
import type { LogManagerOptions } from './managed-log.ts'

const MAP: OptionType = { expected: 'a map', accepts: (value) => typeof value === 'object' }

/**
 * The types of the options of a `LogManager`, which are checked at run time for programs that do
 * not use TypeScript.
 */
export const MANAGER_OPTION_TYPES: OptionTypes<LogManagerOptions> = {
  configOf: required(FUNCTION),
  readOnly: BOOLEAN,
  acceptLoss: BOOLEAN,
  onLoss: FUNCTION,
  fs: FILE_SYSTEM,
  brokerIsStopped: BOOLEAN,
  maxOpenFiles: WHOLE_NUMBER,
  ahead: internal(FILE_SYSTEM),
  alwaysRebuilds: internal(BOOLEAN),
  isSynced: internal(BOOLEAN),
  areReplicas: internal(BOOLEAN),
  backgroundSync: internal(BOOLEAN),
  clockSkew: internal(FUNCTION),
  dedupeBufferBytes: internal(NUMBER),
  ignoresLostOffsets: internal(BOOLEAN),
  isMirror: internal(BOOLEAN),
  keepsTopic: internal(FUNCTION),
  knownOffline: internal(MAP),
  knownWaiting: internal(MAP),
  lockProbe: internal(OBJECT),
  now: internal(FUNCTION),
  onLateFailure: internal(FUNCTION),
  onLocked: internal(FUNCTION),
  onSegmentLimit: internal(FUNCTION),
  permit: internal(OBJECT),
  producerIdExpirationMs: internal(FUNCTION),
  toEnd: internal(FUNCTION),
  verifiedLogs: internal(OBJECT),
}

import { CorruptCheckpointError } from '../../../base/errors.ts'
import { parseUuid, ZERO_UUID } from '../../../base/bytes/uuid.ts'
import { type FileSystem, replaceFile } from '../../../storage/index.ts'

/**
 * The contents of the metadata log's file `quorum-state`, which records the leader and its epoch.
 * The file is one line of JSON without a newline. Version 0 belongs to a cluster whose settings
 * name its voters, and version 1 to one whose log names them (kraft.version 1).
 *
 *    0  {"clusterId":"","leaderId":1,"leaderEpoch":3,"votedId":-1,"appliedOffset":0,"currentVoters":[{"voterId":1}],"data_version":0}
 *    1  {"leaderId":1,"leaderEpoch":3,"votedId":-1,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAA","data_version":1}
 *
 * Kafka: raft/FileQuorumStateStore.java, QuorumStateData.json
 */
export interface QuorumState {
  readonly version: 0 | 1
  /** The leader's node id, or −1 if no leader is known. */
  readonly leaderId: number
  readonly leaderEpoch: number
  /** The node ids of the voters. Empty in version 1. */
  readonly voters: readonly number[]
}

const HINT =
  'restore the file from a backup; if the cluster has no other controller, you can remove it, because the metadata log has the epoch too'
export const QUORUM_STATE_NAME = 'quorum-state'
const MAX_QUORUM_STATE_BYTES = 1024 * 1024

type Kind = 'leader' | 'epoch' | 'int32' | 'int64' | 'text' | 'uuid' | 'voters'

/**
 * The fields of each version, with the kind of value that Kafka accepts in each. Kafka refuses the
 * file if one is missing.
 *
 * Kafka: QuorumStateDataJsonConverter.java, ElectionState.fromQuorumStateData
 */
const FIELDS: Readonly<Record<0 | 1, Readonly<Record<string, Kind>>>> = {
  0: {
    clusterId: 'text',
    leaderId: 'leader',
    leaderEpoch: 'epoch',
    votedId: 'int32',
    appliedOffset: 'int64',
    currentVoters: 'voters',
  },
  1: { leaderId: 'int32', leaderEpoch: 'epoch', votedId: 'int32', votedDirectoryId: 'uuid' },
}
const VALIDATORS: Readonly<Record<Kind, (value: unknown) => boolean>> = {
  leader: (value) => isInt32(value) && value >= -1,
  // The epoch must leave room for the next election's.
  epoch: (value) => isInt32(value) && value < 0x7fffffff,
  int32: isInt32,
  int64: Number.isInteger,
  text: (value) => typeof value === 'string',
  uuid: (value) => typeof value === 'string' && parseUuid(value) !== undefined,
  voters: (value) => Array.isArray(value) && value.every((voter) => isInt32(voterIdOf(voter))),
}

function isInt32(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value === (value | 0)
}

function voterIdOf(voter: unknown): unknown {
  return typeof voter === 'object' && voter !== null && 'voterId' in voter && voter.voterId
}

/**
 * Reads the file as Kafka does, which takes the first JSON object of the first line.
 * @throws CorruptCheckpointError if there is no such object, or a field is missing or invalid
 */
export function readQuorumState(fs: FileSystem, path: string): QuorumState {
  const fail = (message: string): CorruptCheckpointError =>
    new CorruptCheckpointError(`${QUORUM_STATE_NAME}: ${message}`, { file: path, hint: HINT })
  const text = fs.readFile(path, MAX_QUORUM_STATE_BYTES).toString('utf8')
  let value: unknown
  try {
    value = JSON.parse(firstObject(text.split(/\r\n|\n|\r/, 1)[0] ?? ''))
  } catch (error) {
    throw new CorruptCheckpointError(`${QUORUM_STATE_NAME} is not valid JSON`, {
      file: path,
      hint: HINT,
      cause: error,
    })
  }
  if (typeof value !== 'object' || value === null) throw fail('an object is needed')
  const fields = value as Record<string, unknown>
  if (!('data_version' in fields)) throw fail('data_version is missing')
  // Kafka reads a version that is not a number as 0.
  const version = typeof fields['data_version'] === 'number' ? fields['data_version'] : 0
  if (version !== 0 && version !== 1) throw fail(`version ${version} is not known`)
  for (const [name, kind] of Object.entries(FIELDS[version])) {
    if (!(name in fields)) throw fail(`${name} is missing`)
    if (!VALIDATORS[kind](fields[name])) throw fail(`${name} is ${JSON.stringify(fields[name])}`)
  }
  const {
    leaderId,
    leaderEpoch,
    currentVoters = [],
  } = fields as {
    readonly leaderId: number
    readonly leaderEpoch: number
    readonly currentVoters?: readonly unknown[]
  }
  const voters = currentVoters.map(voterIdOf) as number[]
  return { version, leaderId, leaderEpoch: Math.max(leaderEpoch, 0), voters }
}

/**
 * Returns the text up to the brace that closes the first opening brace, or the whole text if none
 * does.
 */
function firstObject(text: string): string {
  let depth = 0
  for (const { 0: token, index } of text.matchAll(/"(?:[^"\\]|\\.)*"|[{}]/g)) {
    if (token === '{') depth++
    else if (token === '}' && --depth === 0) return text.slice(0, index + 1)
  }
  return text
}

/** Replaces the file atomically and durably. */
export function writeQuorumState(fs: FileSystem, path: string, state: QuorumState): void {
  const { leaderId, leaderEpoch, version } = state
  const fields =
    version === 0
      ? {
          clusterId: '',
          leaderId,
          leaderEpoch,
          votedId: -1,
          appliedOffset: 0,
          currentVoters: state.voters.map((voterId) => ({ voterId })),
          data_version: 0,
        }
      : { leaderId, leaderEpoch, votedId: -1, votedDirectoryId: ZERO_UUID, data_version: 1 }
  replaceFile(fs, path, Buffer.from(JSON.stringify(fields)))
}

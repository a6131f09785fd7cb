/**
 * Loads a metadata log in the way that a starting broker does, even if it is damaged, so that
 * `verify` and the repairs can predict what the broker would know. It also reports the problems of
 * that log as findings (sources/finding.ts).
 */
import { join, resolve } from 'node:path'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { CorruptSnapshotError, KafkatsError } from '../../base/errors.ts'
import { isFailedRead, throwIfMachineFailure } from '../../base/machine-failure.ts'
import type { KnownTopics } from '../../kafka/internal-topics/misnamed-partition-dir.ts'
import {
  isCoveredBySnapshot,
  walkMetadataFile,
} from '../../kafka/internal-topics/metadata/walk-metadata-file.ts'
import {
  METADATA_DIR_NAME,
  METADATA_TOPIC,
  METADATA_TOPIC_ID,
} from '../../kafka/internal-topics/metadata/metadata-log.ts'
import {
  QUORUM_STATE_NAME,
  readQuorumState,
} from '../../kafka/internal-topics/metadata/quorum-state.ts'
import { METADATA_VERSION_FEATURE } from '../../kafka/internal-topics/metadata/releases.ts'
import { MetadataReplay } from '../../kafka/internal-topics/metadata/replay.ts'
import type {
  MetadataState,
  TopicState,
} from '../../kafka/internal-topics/metadata/metadata-state.ts'
import type { Batch } from '../../records/batch.ts'
import {
  readFailureOf,
  type FileSystem,
  KRAFT_SNAPSHOT_SUFFIX,
  logFileName,
  osErrorCode,
  segmentBases,
} from '../../storage/index.ts'
import { type FindingReporter, offsetsAre } from '../finding.ts'
import type { TopicIdSource } from '../locate/partition/topic-ids.ts'
import { newestSnapshot, snapshotProblem, readMetadataFile } from './metadata-files.ts'
import { type NewerKafka, newerKafkaOf } from './newer-kafka.ts'
import { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import { usesZooKeeper } from '../../kafka/internal-topics/placement/zookeeper.ts'
import { adoptNodeCommand } from '../../kafka/internal-topics/placement/adopt-hint.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

/** The metadata that a broker has after loading the metadata log of a log directory. */
export interface LoadedMetadata {
  readonly state: MetadataState
  /** The topics, keyed by name. */
  readonly topics: ReadonlyMap<string, TopicState>
  /** The ids of the controllers. Empty if no file names them. */
  readonly voters: readonly number[]
  /**
   * The first range of offsets that neither the log nor its newest snapshot has, or undefined if
   * there is none.
   */
  readonly gap: MetadataGap | undefined
  /**
   * The reason why not all records of the newest snapshot and the log were applied, if they were
   * not. A broker would fail too, unless this is `newer.firstUnknown`.
   */
  readonly failure: KafkatsError | undefined
  /**
   * The parts of the metadata that kafkats does not know. Undefined unless a newer Kafka wrote it.
   */
  readonly newer: NewerKafka | undefined
  /** Whether a skipped record of a newer Kafka may have changed a config. */
  readonly mayLackConfigs: boolean
  /**
   * Whether no partition is created after the batch that has failed. Truncating the log there would
   * then not turn any other topic's partitions into strays.
   */
  readonly isFailureLast: boolean
  /** Whether the log is damaged, so that a broker would truncate it at the damage. */
  readonly isCut: boolean
}

export function knownTopicsOf({ topics, state }: LoadedMetadata): KnownTopics {
  return { byName: topics, byId: state.topics }
}

interface MetadataGap {
  /** The segment in which the log continues after the gap. */
  readonly file: string
  readonly position: number
  /** The first offset that is missing. */
  readonly offset: bigint
  /** The offset after the last missing one. */
  readonly end: bigint
}

/**
 * Reads the newest snapshot and the records that follow it in the log, up to the first damage,
 * where a broker would truncate the log. Missing offsets do not stop the reading, because a broker
 * does not check for them. Returns undefined if there is no metadata log, or if the broker is in
 * ZooKeeper mode.
 *
 * Kafka: KafkaMetadataLog, MetadataLoader
 */
export function loadMetadata(fs: FileSystem, logDir: string): LoadedMetadata | undefined {
  const dir = join(logDir, METADATA_DIR_NAME)
  if (fs.stat(dir)?.isDirectory !== true || usesZooKeeper(fs, logDir)) return undefined
  const snapshot = newestSnapshot(fs, dir)
  const read = snapshot && readMetadataFile(fs, snapshot.file, { checksums: true })
  const replay = read?.replay ?? new MetadataReplay({ skipsUnknown: true })
  const problem = read && snapshotProblem(read)
  const { gap, failure, isCut } =
    problem === undefined
      ? replayLog(fs, dir, snapshot?.offset, replay)
      : { ...UNREAD, failure: new CorruptSnapshotError(problem, { file: snapshot?.file }) }
  const { state } = replay
  return {
    state,
    topics: new Map(Array.from(state.topics.values(), (topic) => [topic.name, topic])),
    voters: replay.voters.length > 0 ? replay.voters : votersOf(fs, dir),
    gap,
    failure: replay.refusal ?? failure ?? replay.firstUnknown,
    newer: newerKafkaOf(replay),
    mayLackConfigs: replay.mayLackConfigs,
    isCut,
    isFailureLast:
      replay.refusal?.offset !== undefined &&
      (failure ?? replay.firstUnknown) === undefined &&
      replay.lastCreationOffset <= replay.refusal.offset,
  }
}

/**
 * Like {@link loadMetadata}, but also returns undefined after a failed read, which the check of
 * that file reports.
 */
export function readableMetadata(fs: FileSystem, logDir: string): LoadedMetadata | undefined {
  try {
    return loadMetadata(fs, logDir)
  } catch (error) {
    if (isFailedRead(error)) return undefined
    throw error
  }
}

/** A function that returns the {@link readableMetadata} of a log directory. */
export type MetadataLogs = (logDir: string) => LoadedMetadata | undefined

/** Creates a {@link MetadataLogs} that reads the metadata log of each log directory only once. */
export function metadataLogs(fs: FileSystem): MetadataLogs {
  const logs = new Map<string, LoadedMetadata | undefined>()
  return (logDir) => {
    const key = resolve(logDir)
    if (!logs.has(key)) logs.set(key, readableMetadata(fs, logDir))
    return logs.get(key)
  }
}

/**
 * Returns the layout of a node as a starting broker would see it, from as much of a possibly
 * damaged metadata log as it can load.
 */
export function loadedNode(
  fs: FileSystem,
  logDirs: readonly string[],
  logs: MetadataLogs,
): NodeLayout {
  // Metadata that may lack configs is not used. A topic whose `cleanup.policy` was skipped would
  // appear to have lost the records that the cleaner removed.
  const stateOf = (logDir: string): MetadataState | undefined =>
    logs(logDir)?.mayLackConfigs === true ? undefined : logs(logDir)?.state
  return new NodeLayout(logDirs, { fs, stateOf })
}

const UNREAD = { gap: undefined, isCut: false }

function votersOf(fs: FileSystem, dir: string): readonly number[] {
  const path = join(dir, QUORUM_STATE_NAME)
  if (!fs.exists(path) || readFailureOf(fs, path, readQuorumState) !== undefined) return []
  return readQuorumState(fs, path).voters
}

/** @param from the offset at which the snapshot ends, or undefined if there is no snapshot */
function replayLog(
  fs: FileSystem,
  dir: string,
  from: bigint | undefined,
  replay: MetadataReplay,
): Pick<LoadedMetadata, 'gap' | 'failure' | 'isCut'> {
  const bases = segmentBases(fs, dir)
  let expected = from ?? bases[0] ?? 0n
  let gap: MetadataGap | undefined
  const visit = (batch: Batch): void => {
    if (batch.lastOffset < expected) return
    if (batch.baseOffset > expected) {
      const { file = dir, position = 0 } = batch.place
      gap ??= { file, position, offset: expected, end: batch.baseOffset }
    }
    expected = batch.lastOffset + 1n
    replay.add(batch)
  }
  let isCut = false
  try {
    for (const base of bases) {
      const path = join(dir, logFileName(base))
      // A running broker may have removed an old segment since the listing.
      if (!fs.exists(path)) continue
      const { fault } = walkMetadataFile(fs, path, base, visit, { gapsBelow: MAX_INT64 })
      isCut = fault !== undefined
      if (isCut) break
    }
    return { gap, failure: undefined, isCut }
  } catch (error) {
    throwIfMachineFailure(error)
    if (isFailedRead(error)) throw error
    // A path that is not a readable file is reported by the check of its partition.
    if (osErrorCode(error) !== undefined) return { gap, failure: undefined, isCut }
    if (error instanceof KafkatsError) return { gap, failure: error, isCut }
    throw error
  }
}

/**
 * Whether the snapshot that ends at `offset` contains the records that the first damage of the log
 * has destroyed.
 */
export function isDamageCoveredBySnapshot(fs: FileSystem, dir: string, offset: bigint): boolean {
  for (const base of segmentBases(fs, dir)) {
    const path = join(dir, logFileName(base))
    const end = walkMetadataFile(fs, path, base, () => undefined, { gapsBelow: offset })
    if (end.fault !== undefined) return isCoveredBySnapshot(end, offset)
  }
  return false
}

/**
 * Returns the ids of all nodes that the metadata mentions: controllers, registered brokers, and
 * brokers that have replicas.
 */
export function nodesIn({
  voters,
  state,
}: Pick<LoadedMetadata, 'voters' | 'state'>): readonly number[] {
  return [...new Set([...voters, ...state.brokers.keys(), ...state.replicaBrokers()])]
}

/**
 * Returns a function that looks up topic ids in the metadata log of a log directory, and reads each
 * log only once.
 */
export function topicIdsInLogs(fs: FileSystem): TopicIdSource {
  const logs = new Map<string, LoadedMetadata | undefined>()
  return (logDir, topic) => {
    if (topic === METADATA_TOPIC) return METADATA_TOPIC_ID
    if (logDir === undefined) return undefined
    if (!logs.has(logDir)) logs.set(logDir, loadMetadata(fs, logDir))
    const log = logs.get(logDir)
    // A damaged log gives no id, because the topic may have been created again after the damage.
    return log?.isCut === false ? log.topics.get(topic)?.topicId : undefined
  }
}

/**
 * Reports what would keep a broker from using the metadata log of a log directory, and the offsets
 * that are missing from it.
 *
 * Kafka: MetadataLoader, QuorumController
 *
 * @param logDir the directory and the id of its node. A node that is not a controller fetches the
 * records that it lacks again.
 */
export function checkMetadataLog(
  fs: FileSystem,
  metadata: LoadedMetadata,
  logDir: { readonly dir: string; readonly nodeId: number | undefined },
  reporter: FindingReporter,
): void {
  const { state, voters, gap, newer, isFailureLast } = metadata
  const failure = metadata.failure === newer?.firstUnknown ? undefined : metadata.failure
  // A problem in a snapshot is reported by the check of that snapshot.
  if (failure?.file?.endsWith(KRAFT_SNAPSHOT_SUFFIX) === true) return
  const { dir, nodeId = voters[0] } = logDir
  const cure = (): string => metadataCure(fs, dir, voters, nodeId)
  const lacksVersion = gap !== undefined && !state.features.has(METADATA_VERSION_FEATURE)
  const reason = failure?.message ?? (lacksVersion ? 'Unknown metadata version' : undefined)
  const isController = nodeId === undefined || voters.length === 0 || voters.includes(nodeId)
  if (reason !== undefined && isController) {
    const { file = join(dir, METADATA_DIR_NAME), position, offset } = failure ?? gap ?? {}
    reporter.report(
      'K22-metadata-records',
      { file, position, offset },
      `a broker does not start, because it cannot apply the metadata: ${reason}`,
      isFailureLast && gap === undefined
        ? advice`${kafkats('truncate', { dirs: [join(dir, METADATA_DIR_NAME)], flags: ['--to-offset', String(offset)] })} removes the record and all later changes; do so on every node that has the record`
        : cure(),
    )
  } else if (gap !== undefined) {
    const { file, position, offset, end } = gap
    reporter.report(
      'K23-metadata-gap',
      { file, position, offset },
      `part of the metadata log is missing, and no snapshot covers it: ${offsetsAre(offset, end - 1n, 'gone')}`,
      cure(),
    )
  } else if (failure !== undefined) {
    const { file = join(dir, METADATA_DIR_NAME), position, offset } = failure
    reporter.report(
      'K33-metadata-refused',
      { file, position, offset },
      `this node is no voter, but a controller would not start with its copy of the metadata: ${failure.message}`,
      'run verify on the log directories of the controllers',
    )
  }
}

/**
 * Words the hint for a metadata log that has lost records.
 *
 * @param logDir the log directory as the user named it
 */
export function metadataCure(
  fs: FileSystem,
  logDir: string,
  voters: readonly number[],
  nodeId: number | undefined,
): string {
  const hasOthers = nodeId === undefined ? voters.length > 1 : voters.some((id) => id !== nodeId)
  return hasOthers
    ? `move ${join(logDir, METADATA_DIR_NAME)} away: the node fetches the log again from the other controllers`
    : `restore ${METADATA_DIR_NAME} from a backup; without one, ${adoptNodeCommand(fs, [logDir])} makes a new log directory of the partitions`
}

/**
 * Runs `diff` on the log directories of several brokers: it compares all replicas of each
 * partition, and gives each a state. operations/diff/two-paths.ts compares two paths.
 */
import { join } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { byTopicAndNumber } from '../../kafka/internal-topics/internal-topics.ts'
import { METADATA_TOPIC } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { namesText, remoteNotes } from '../../kafka/internal-topics/placement/notes.ts'
import type { ClusterPaths } from '../../sources/locate/cluster/cluster-paths.ts'
import type { PartitionReplicas, RankedReplica } from '../../sources/locate/cluster/replicas.ts'
import { isChosen, requireChosen, Source, type TopicChoice } from '../../sources/locate/source.ts'
import { countedAfter, type OperationOptions, walkToEnd } from '../../sources/operation.ts'
import { type Loss, replicaLosses, type ReplicaVerdict } from './replica-losses.ts'
import type { LogDirDiff } from './two-paths.ts'
import {
  PartitionDeletedError,
  walkOnListings,
} from '../../sources/locate/partition/live-partition.ts'
import { survey } from '../../sources/locate/survey.ts'

export interface ReplicaState extends Omit<ReplicaVerdict, 'state'> {
  /**
   * The broker's id, or null if the `meta.properties` of the replica's log directory cannot be
   * read.
   */
  readonly broker: number | null
  /** The partition directory, or null if there is none. */
  readonly path: string | null
  /** Whether this is the replica that the reading commands choose. */
  readonly isBest: boolean
  /**
   * Whether the metadata log places the partition on this broker. Null if the metadata log lacks
   * the partition.
   */
  readonly isAssigned: boolean | null
  /**
   * The first that applies of `missing`, `other-topic` (it has another topic id), `damaged`, `diverged`, `incomplete` (records are
   * gone from intact segments, as after an erasure), `behind` and `complete`.
   */
  readonly state: ReplicaVerdict['state'] | 'missing' | 'other-topic'
  /**
   * The extent of the log, or null if the replica is missing. `lastEpoch` is the leader epoch of
   * the last batch, or -1.
   */
  readonly log: {
    readonly topicId: string | null
    readonly logStartOffset: bigint
    readonly logEndOffset: bigint
    readonly lastEpoch: number
  } | null
}

export interface PartitionStates {
  /** The partition's name, such as `orders-0`. */
  readonly partition: string
  /** Whether every replica is complete, and no offset is unreadable. */
  readonly same: boolean
  /** The replicas, ranked with the best first. */
  readonly replicas: readonly ReplicaState[]
  /**
   * The brokers whose replica was not compared, because its log directory was not among the paths.
   */
  readonly unnamedBrokers: readonly number[]
  /**
   * The number of offsets that the best replica once had and that are intact in no replica. No
   * count of lost records includes them.
   */
  readonly unreadableOffsets: bigint
}

export interface ClusterDiff extends Pick<LogDirDiff, 'failures'> {
  readonly partitions: readonly PartitionStates[]
}

/**
 * Compares the replicas of each partition of a cluster. Throws InvalidArgumentError unless the
 * paths belong to several of its nodes.
 */
export async function clusterDiffOf(
  source: Source,
  options: OperationOptions,
): Promise<ClusterDiff> {
  const whole = withLogDirectories(source)
  const cluster = requireCluster(whole)
  const chosen = partitionsToCompare(cluster, whole)
  requireChosen(whole, chosen, source.paths.join(', '))
  survey(source, 'metadata')
  for (const text of notesOn(cluster, chosen)) source.note(text)
  const totalBytes = chosen.reduce((sum, each) => sum + bytesOf(each), 0)
  const partitions: PartitionStates[] = []
  const failures: ClusterDiff['failures'][number][] = []
  let doneBytes = 0
  for (const each of chosen) {
    try {
      const walk = countedAfter(doneBytes, statesOf(each, cluster))
      const states = await walkToEnd(walk, { ...options, totalBytes })
      if (states.replicas.length > 0) partitions.push(states)
    } catch (error) {
      if (error instanceof PartitionDeletedError) source.note(error.message)
      else failures.push({ partition: each.name, error })
    }
    doneBytes += bytesOf(each)
  }
  return { partitions, failures }
}

/**
 * If the paths are directories of the same partition, returns a source of their log directories
 * that selects this partition. Any other source is returned unchanged.
 */
function withLogDirectories(source: Source): Source {
  const { named, paths, fs } = source
  const replicas = named.filter((each) => each.kind === 'partition')
  const [first] = replicas
  if (first === undefined || named.length !== paths.length) return source
  if (replicas.some(({ name, logDir }) => name !== first.name || logDir === undefined))
    return source
  requireChosen(source, replicas, paths.join(', '))
  const logDirs = paths.map((path, at) =>
    named[at]?.kind === 'partition' ? join(path, '..') : path,
  )
  return new Source(fs, logDirs, { topic: first.topic, partition: first.partition })
}

function requireCluster({ cluster, clusters, named }: Source): ClusterPaths {
  if (cluster !== undefined) return cluster
  const hint =
    'name two paths to compare, or the log directories of several brokers of one cluster, or their parent'
  const fail = (text: string): never => {
    throw new InvalidArgumentError(text, { hint })
  }
  if (named.length === 1) return fail(`there is nothing to compare ${named[0]?.displayPath} with`)
  const other = named.find(({ kind }) => kind !== 'data-root')
  if (other !== undefined) return fail(`${other.displayPath} is not a log directory`)
  const logDirs = clusters[0]?.logDirs
  if (logDirs === undefined)
    return fail('no two of the log directories are of different nodes of one cluster')
  const foreign = named.find(
    (each) => !logDirs.some(({ displayPath }) => displayPath === each.displayPath),
  )
  return fail(`${foreign?.displayPath} is not of the same cluster as ${logDirs[0]?.displayPath}`)
}

/**
 * Returns the partitions to compare. The metadata log is compared only if it is asked for, because
 * the nodes of a healthy cluster stop at different offsets of it.
 */
function partitionsToCompare(
  cluster: ClusterPaths,
  choice: TopicChoice,
): readonly PartitionReplicas[] {
  const absent = cluster.layout.absentPartitions().map(({ name, topic, partition }) => ({
    name,
    topic,
    partition,
    replicas: [],
    best: undefined,
  }))
  return [...cluster.replicas(choice.topic), ...absent]
    .filter((each) =>
      choice.topic === undefined ? each.topic !== METADATA_TOPIC : isChosen(choice, each),
    )
    .sort(byTopicAndNumber)
}

function notesOn(cluster: ClusterPaths, chosen: readonly PartitionReplicas[]): readonly string[] {
  const { layout } = cluster
  const notes = [
    ...layout.metadataNotes,
    ...remoteNotes(
      chosen.flatMap(({ best }) => best?.path ?? []),
      'are left out',
    ),
  ]
  if (layout.metadata.found === undefined) {
    notes.push(
      "without a readable metadata log, missing replicas are not found; name a controller's log directory too",
    )
  }
  const unnamed = chosen.flatMap((each) =>
    placementOf(each, cluster).unnamed.map((broker) => ({ broker, name: each.name })),
  )
  for (const [broker, all] of Map.groupBy(unnamed, ({ broker }) => broker)) {
    const names = namesText(all.map(({ name }) => name))
    notes.push(
      `broker ${broker} has ${names} in a log directory that was not named, and may have more records`,
    )
  }
  return notes
}

function isCompared({ path, isOfOtherTopic }: RankedReplica): boolean {
  return path.hasLog && !isOfOtherTopic
}

function bytesOf({ replicas }: PartitionReplicas): number {
  return replicas.filter(isCompared).reduce((sum, { bytes }) => sum + bytes, 0)
}

/**
 * The brokers to which the metadata log assigns a partition, and those whose replica was not found:
 * `missing` if the log directory that should have it was named, and otherwise `unnamed`.
 */
interface Placement {
  readonly assigned: readonly number[] | undefined
  readonly missing: readonly number[]
  readonly unnamed: readonly number[]
}

function placementOf(found: PartitionReplicas, { layout, nodes }: ClusterPaths): Placement {
  const assigned = layout.topic(found.topic)?.partitions.get(found.partition)?.replicas
  const absent = (assigned ?? [])
    .filter((id) => !found.replicas.some(({ brokerId }) => brokerId === id))
    .sort((a, b) => a - b)
  const isNamed = (id: number): boolean =>
    nodes.some(
      ({ node }) =>
        node.nodeId === id && node.absenceOf(found)?.location.kind !== 'other-directory',
    )
  return { assigned, missing: absent.filter(isNamed), unnamed: absent.filter((id) => !isNamed(id)) }
}

/** Compares the replicas of one partition, and yields the number of bytes read so far. */
function* statesOf(
  found: PartitionReplicas,
  cluster: ClusterPaths,
): Generator<number, PartitionStates, void> {
  const { best } = found
  const compared = found.replicas.filter(isCompared)
  const losses = yield* walkOnListings(
    compared.map(({ path }) => path),
    (listed) =>
      replicaLosses(compared.map((each, at) => ({ ...each, path: listed[at] ?? each.path }))),
    ({ verdicts }) => verdicts.flatMap(({ damage }) => damage)[0]?.message,
  )
  const { assigned, missing, unnamed } = placementOf(found, cluster)
  const present = found.replicas.map((replica): ReplicaState => {
    const {
      brokerId: broker = null,
      path,
      topicId = null,
      logStartOffset,
      logEndOffset,
      lastEpoch,
    } = replica
    return {
      // Each spread overrides the one before it. A directory without a log stays `missing`. One
      // with a log is `other-topic` unless it was compared, and so has a verdict.
      ...missingReplica(broker, losses.everything),
      path: path.displayPath,
      isBest: replica === best && path.hasLog,
      isAssigned: broker === null ? null : (assigned?.includes(broker) ?? null),
      ...(path.hasLog && {
        state: 'other-topic',
        log: { topicId, logStartOffset, logEndOffset, lastEpoch },
      }),
      ...losses.verdicts[compared.indexOf(replica)],
    }
  })
  const replicas = [...present, ...missing.map((id) => missingReplica(id, losses.everything))]
  // The offsets that the best replica should have beyond its log end are unreadable too.
  const lostEndOffsets = best === undefined ? 0n : best.expectedEndOffset - best.logEndOffset
  const unreadableOffsets = losses.unreadableOffsets + lostEndOffsets
  const same = unreadableOffsets === 0n && replicas.every(({ state }) => state === 'complete')
  return { partition: found.name, same, replicas, unnamedBrokers: unnamed, unreadableOffsets }
}

function missingReplica(broker: number | null, lost: Loss): ReplicaState {
  return {
    broker,
    path: null,
    isBest: false,
    isAssigned: true,
    state: 'missing',
    log: null,
    divergence: null,
    lost,
    removedRecords: 0,
    damage: [],
    moreDamage: 0,
    repairFrom: [],
  }
}

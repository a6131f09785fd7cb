/**
 * Runs `diff` on two paths, which are two partition directories or two log directories.
 * operations/diff/cluster.ts compares all replicas of a cluster.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import {
  isKafkaInternalTopic,
  OFFSETS_TOPIC,
  SCHEMAS_TOPIC,
} from '../../kafka/internal-topics/internal-topics.ts'
import { METADATA_TOPIC } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import {
  hasRegistryBackup,
  mirrorKindOf,
} from '../../kafka/internal-topics/placement/mirror-state.ts'
import {
  currentPartitions,
  type LogDirPath,
  logBytesOf,
  requireLog,
  type PartitionPath,
  type ResolvedPath,
} from '../../sources/locate/resolve-path.ts'
import { Source } from '../../sources/locate/source.ts'
import { countedAfter, type OperationOptions, walkToEnd } from '../../sources/operation.ts'
import { diffReplicas, type PartitionDiff, type ReplicaDiff } from './replica-diff.ts'
import { PinnedTopics } from '../../sources/locate/partition/pinned-topics.ts'
import {
  type ListedPartition,
  PartitionDeletedError,
  walkOnListings,
} from '../../sources/locate/partition/live-partition.ts'
import { reportMissing } from '../../sources/losses/loss-report.ts'
import { survey } from '../../sources/locate/survey.ts'

const PAIR_HINT = 'name two partition directories, such as …/orders-0, or two log directories'

/** The replicas of a partition in two log directories. */
interface ReplicaPair {
  /** The name of the partition directory, such as `orders-0`. */
  readonly name: string
  readonly a: PartitionPath | undefined
  readonly b: PartitionPath | undefined
}

/** The result of comparing two log directories. */
export interface LogDirDiff {
  readonly partitions: readonly PartitionDiff[]
  readonly failures: readonly { readonly partition: string; readonly error: unknown }[]
}

/**
 * If a source names a partition and a log directory, returns a source in which that directory's
 * replica of the partition replaces the directory. An archive of one partition is such a log
 * directory too. Any other source is returned unchanged.
 *
 * Throws InvalidArgumentError if the log directory has no such replica.
 */
export function narrowToReplica(source: Source): Source {
  const { fs, chosen, omissions } = source
  const partition = chosen.find((found) => found.kind === 'partition')
  const logDir = chosen.find((found) => found.kind === 'data-root')
  if (partition === undefined || logDir === undefined) return source
  const replica = currentPartitions(logDir).find(({ name }) => name === partition.name)
  if (replica === undefined) {
    throw new InvalidArgumentError(`${logDir.displayPath} has no partition ${partition.name}`, {
      file: logDir.displayPath,
      hint: PAIR_HINT,
    })
  }
  const paths = chosen.map((found) => (found === logDir ? replica : found).displayPath)
  return new Source(fs, paths, { allReplicas: true, omissions, onNote: (it) => source.note(it) })
}

/** Compares the two paths of a source. Throws InvalidArgumentError unless both are partitions, or both are log directories. */
export async function diffOf(
  source: Source,
  options: OperationOptions,
): Promise<ReplicaDiff | LogDirDiff> {
  const [a, b] = source.chosen
  if (a === undefined || b === undefined)
    throw new InvalidArgumentError('only one of the two paths has the chosen partition')
  const areLogDirs = a.kind === 'data-root' && b.kind === 'data-root'
  const pairs = areLogDirs
    ? replicaPairs(a, b, source)
    : [{ name: '', a: replicaAt(a), b: replicaAt(b) }]
  survey(source, 'replicas')
  const totalBytes = pairs.reduce((sum, pair) => sum + bytesOf(pair), 0)
  const partitions: PartitionDiff[] = []
  const failures: LogDirDiff['failures'][number][] = []
  const both = pairs.filter((pair) => pair.a !== undefined && pair.b !== undefined)
  // The files of both sides are pinned, so that retention cannot delete them during the comparison.
  const pinnedA = PinnedTopics.of(both.flatMap((pair) => pair.a ?? []))
  const pinnedB = PinnedTopics.of(both.flatMap((pair) => pair.b ?? []))
  let doneBytes = 0
  try {
    for (const pair of pairs) {
      const { name: partition } = pair
      if (pair.a === undefined || pair.b === undefined) {
        partitions.push({ partition, onlyIn: pair.b === undefined ? 'a' : 'b' })
        continue
      }
      try {
        const walk = walkOnListings(
          [pinnedA.begin(pair.a), pinnedB.begin(pair.b)],
          (listed) => diffReplicas(...(listed as [ListedPartition, ListedPartition])),
          ({ damage }) => damage[0]?.message,
        )
        const diff = await walkToEnd(countedAfter(doneBytes, walk), { ...options, totalBytes })
        for (const each of [pair.a, pair.b]) reportMissing(source.omissions, each)
        if (!areLogDirs) return diff
        partitions.push({ partition, ...diff })
      } catch (error) {
        if (!areLogDirs) throw error
        // A failure of one partition does not stop the others. One that was deleted meanwhile is
        // reported for the side that lost it.
        if (!(error instanceof PartitionDeletedError)) failures.push({ partition, error })
        else if (error.file === pair.a.displayPath)
          pinnedA.reportDeleted(pair.a, error, source.omissions)
        else pinnedB.reportDeleted(pair.b, error, source.omissions)
      }
      pinnedA.release(pair.a)
      pinnedB.release(pair.b)
      doneBytes += bytesOf(pair)
    }
  } finally {
    pinnedA.close()
    pinnedB.close()
  }
  return { partitions, failures }
}

function bytesOf({ a, b }: Pick<ReplicaPair, 'a' | 'b'>): number {
  return [a, b].reduce((sum, each) => sum + (each === undefined ? 0 : logBytesOf(each)), 0)
}

function replicaAt(found: ResolvedPath): PartitionPath {
  if (found.kind === 'partition') return requireLog(found)
  throw new InvalidArgumentError(`${found.displayPath} is not a partition directory`, {
    file: found.displayPath,
    hint: PAIR_HINT,
  })
}

/**
 * Returns a test for the topics that a log directory does not copy if it is a mirror, so that they
 * are not compared. A mirror writes its own metadata log, its own backup of a schema registry, and
 * without `--internal` its own offsets of groups.
 */
export function uncopiedTopics(
  { fs }: Source,
  { dir, partitions }: LogDirPath,
): (topic: string) => boolean {
  const kind = mirrorKindOf(fs, dir)
  const present = new Set(partitions.map(({ topic }) => topic))
  const hasOwnSchemas = hasRegistryBackup(fs, dir)
  return (topic) =>
    (hasOwnSchemas && topic === SCHEMAS_TOPIC) ||
    (kind !== undefined && topic === METADATA_TOPIC) ||
    (kind === 'plain' &&
      isKafkaInternalTopic(topic) &&
      (topic === OFFSETS_TOPIC || !present.has(topic)))
}

/** Pairs the partitions of two log directories by name. Those that only B has come last. */
function replicaPairs(a: LogDirPath, b: LogDirPath, source: Source): readonly ReplicaPair[] {
  const uncopied =
    source.topic === undefined ? [a, b].map((logDir) => uncopiedTopics(source, logDir)) : []
  const [inA, inB] = [a, b].map(
    (logDir) =>
      new Map(
        currentPartitions(logDir)
          .filter(
            ({ hasLog, topic }) => hasLog && !uncopied.some((isUncopied) => isUncopied(topic)),
          )
          .map((partition) => [partition.name, partition]),
      ),
  )
  const names = new Set([...(inA?.keys() ?? []), ...(inB?.keys() ?? [])])
  return [...names].map((name) => ({ name, a: inA?.get(name), b: inB?.get(name) }))
}

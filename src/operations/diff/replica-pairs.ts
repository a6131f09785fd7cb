/**
 * Runs `diff` on two paths, which are two partition directories or two log directories.
 * operations/diff/replica-states.ts compares all replicas of a cluster.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import { isKafkasOwn, OFFSETS_TOPIC } from '../../internal-topics/internal-topics.ts'
import { METADATA_TOPIC } from '../../internal-topics/metadata/log.ts'
import { mirrorKindOf } from '../../internal-topics/placement/mirror-state.ts'
import {
  currentPartitions,
  type DataRootPath,
  logBytesOf,
  needLog,
  type PartitionPath,
  type ResolvedPath,
} from '../../sources/locate/resolve-path.ts'
import { Source } from '../../sources/locate/source.ts'
import { countedAfter, type OperationOptions, walkToEnd } from '../../sources/operation.ts'
import { diffReplicas, type PartitionDiff, type ReplicaDiff } from './replica-diff.ts'
import { HeldTopics } from '../../sources/locate/held-topics.ts'
import {
  type ListedPartition,
  PartitionDeletedError,
  walkOnListings,
} from '../../sources/locate/live-partition.ts'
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
export interface RootDiff {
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
export function withReplicas(source: Source): Source {
  const { fs, chosen, omissions } = source
  const partition = chosen.find((found) => found.kind === 'partition')
  const root = chosen.find((found) => found.kind === 'data-root')
  if (partition === undefined || root === undefined) return source
  const replica = currentPartitions(root).find(({ name }) => name === partition.name)
  if (replica === undefined) {
    throw new InvalidArgumentError(`${root.shown} has no partition ${partition.name}`, {
      file: root.shown,
      hint: PAIR_HINT,
    })
  }
  const paths = chosen.map((found) => (found === root ? replica : found).shown)
  return new Source(fs, paths, { allReplicas: true, omissions, onNote: (it) => source.note(it) })
}

/** Compares the two paths of a source. Throws InvalidArgumentError unless both are partitions, or both are log directories. */
export async function diffOf(
  source: Source,
  options: OperationOptions,
): Promise<ReplicaDiff | RootDiff> {
  const [a, b] = source.chosen
  if (a === undefined || b === undefined)
    throw new InvalidArgumentError('only one of the two paths has the chosen partition')
  const areRoots = a.kind === 'data-root' && b.kind === 'data-root'
  const pairs = areRoots
    ? replicaPairs(a, b, source)
    : [{ name: '', a: replicaAt(a), b: replicaAt(b) }]
  survey(source, 'replicas')
  const totalBytes = pairs.reduce((sum, pair) => sum + bytesOf(pair), 0)
  const partitions: PartitionDiff[] = []
  const failures: RootDiff['failures'][number][] = []
  const both = pairs.filter((pair) => pair.a !== undefined && pair.b !== undefined)
  const heldA = HeldTopics.of(both.flatMap((pair) => pair.a ?? []))
  const heldB = HeldTopics.of(both.flatMap((pair) => pair.b ?? []))
  let done = 0
  try {
    for (const pair of pairs) {
      const { name: partition } = pair
      if (pair.a === undefined || pair.b === undefined) {
        partitions.push({ partition, onlyIn: pair.b === undefined ? 'a' : 'b' })
        continue
      }
      try {
        const walk = walkOnListings(
          [heldA.begin(pair.a), heldB.begin(pair.b)],
          (listed) => diffReplicas(...(listed as [ListedPartition, ListedPartition])),
          ({ damage }) => damage[0]?.message,
        )
        const diff = await walkToEnd(countedAfter(done, walk), { ...options, totalBytes })
        for (const each of [pair.a, pair.b]) reportMissing(source.omissions, each)
        if (!areRoots) return diff
        partitions.push({ partition, ...diff })
      } catch (error) {
        if (!areRoots) throw error
        if (!(error instanceof PartitionDeletedError)) failures.push({ partition, error })
        else if (error.file === pair.a.shown) heldA.reportDeleted(pair.a, error, source.omissions)
        else heldB.reportDeleted(pair.b, error, source.omissions)
      }
      heldA.release(pair.a)
      heldB.release(pair.b)
      done += bytesOf(pair)
    }
  } finally {
    heldA.close()
    heldB.close()
  }
  return { partitions, failures }
}

function bytesOf({ a, b }: Pick<ReplicaPair, 'a' | 'b'>): number {
  return [a, b].reduce((sum, each) => sum + (each === undefined ? 0 : logBytesOf(each)), 0)
}

function replicaAt(found: ResolvedPath): PartitionPath {
  if (found.kind === 'partition') return needLog(found)
  throw new InvalidArgumentError(`${found.shown} is not a partition directory`, {
    file: found.shown,
    hint: PAIR_HINT,
  })
}

/**
 * Returns a test for the topics that a log directory does not copy if it is a mirror, so that they
 * are not compared. A mirror writes its own metadata log, and without `--internal` its own offsets
 * of groups.
 */
function uncopiedTopics(
  { fs }: Source,
  { dir, partitions }: DataRootPath,
): (topic: string) => boolean {
  const kind = mirrorKindOf(fs, dir)
  const present = new Set(partitions.map(({ topic }) => topic))
  return (topic) =>
    (kind !== undefined && topic === METADATA_TOPIC) ||
    (kind === 'plain' && isKafkasOwn(topic) && (topic === OFFSETS_TOPIC || !present.has(topic)))
}

/** Pairs the partitions of two log directories by name. Those that only B has come last. */
function replicaPairs(a: DataRootPath, b: DataRootPath, source: Source): readonly ReplicaPair[] {
  const uncopied =
    source.topic === undefined ? [a, b].map((root) => uncopiedTopics(source, root)) : []
  const [inA, inB] = [a, b].map(
    (root) =>
      new Map(
        currentPartitions(root)
          .filter(
            ({ hasLog, topic }) => hasLog && !uncopied.some((isUncopied) => isUncopied(topic)),
          )
          .map((partition) => [partition.name, partition]),
      ),
  )
  const names = new Set([...(inA?.keys() ?? []), ...(inB?.keys() ?? [])])
  return [...names].map((name) => ({ name, a: inA?.get(name), b: inB?.get(name) }))
}

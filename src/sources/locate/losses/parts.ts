/**
 * Decides whether a source is whole enough for a command whose result would be taken for all of it.
 * What such a source lacks is not lost, so the user can name it, or say that the part will do.
 */
import { InvalidArgumentError } from '../../../base/errors.ts'
import { ifReadable } from '../../../base/machine-failure.ts'
import { shellQuoted } from '../../../base/text/shell-quoted.ts'
import { NodeInCluster } from '../../../internal-topics/placement/cluster-layout.ts'
import type { AbsentPartition, NodeLayout } from '../../../internal-topics/placement/node-layout.ts'
import { absenceNotes, REMOTE_HINT, remoteNotes } from '../../../internal-topics/placement/notes.ts'
import { remoteOffsetsOf } from '../../../internal-topics/placement/tiering.ts'
import { offsetOfFileName } from '../../../storage/index.ts'
import { readOnlyContext } from '../../scan/partition-walk.ts'
import { searchTime } from '../../scan/time-search.ts'
import { groupByNode, type NodePaths } from '../nodes.ts'
import type { PartitionPath, ResolvedPath } from '../resolve-path.ts'
import { partitionsAt, type Source } from '../source.ts'
import { layoutsOf, numberGaps } from './lacks.ts'
import type { PartitionFilter } from './lost-partitions.ts'

/** What a command needs of its source. */
export interface Need {
  /** How the user tells the command that the part will do. It ends the hint. */
  readonly otherwise: string
  /** The partitions that it needs; those that the source chooses by default. */
  readonly isWanted?: PartitionFilter | undefined
  /** The replica on another broker cannot stand in for that of a named one. */
  readonly needsEveryReplica?: boolean | undefined
  /** Where reading begins. The reader itself refuses an offset that is not on the disk. */
  readonly startAt?: bigint | 'earliest' | 'latest' | undefined
  readonly startTimestamp?: bigint | undefined
}

/** {@link Need.otherwise} of the commands that have `--skip-damaged`. */
export const SKIPPING = '--skip-damaged takes only what is here'

/**
 * Throws InvalidArgumentError if wanted records are in another log directory of a named node, or
 * only in remote storage. The partitions of other brokers are not asked for.
 */
export function requireWhole(source: Source, need: Need): void {
  requireAllDirectories(source, need)
  requireOnDisk(wholePartitionsOf(source.best()), need)
}

/** Throws InvalidArgumentError if wanted partitions are in another log directory of a named node. */
export function requireAllDirectories(source: Source, need: Need): void {
  const { isWanted = source.chooses, needsEveryReplica = source.allReplicas } = need
  const { named } = source
  const here = namesAt(needsEveryReplica ? named.filter(({ kind }) => kind !== 'data-root') : named)
  const absent = nodesOf(source)
    .filter((node) => node.hasOtherDirectories)
    .flatMap((node) => node.absentPartitions())
    .filter(({ whereabouts }) => whereabouts.kind === 'other-directory')
    .filter((each) => !here.has(each.name) && isWanted(each))
  if (absent.length === 0) return
  const found = new Set(
    absent.flatMap(({ whereabouts }) => ('path' in whereabouts ? (whereabouts.path ?? []) : [])),
  )
  const paths = [...source.paths, ...found].map(shellQuoted).join(' ')
  const hint = `name all log directories of the node${found.size > 0 ? `: ${paths}` : ''}`
  throw partError(absenceNotes(distinct(absent)), hint, need)
}

/**
 * Throws InvalidArgumentError if the named log directories lack wanted partitions, wherever those
 * are. Without a metadata log, only a gap in their numbers shows that.
 */
export function requireAllPartitions(source: Source, need: Need): void {
  const { isWanted = source.chooses } = need
  const here = namesAt(source.named)
  const layouts = layoutsOf(source)
  const absent = layouts
    .flatMap((node) => node.absentPartitions())
    .filter((each) => !here.has(each.name) && isWanted(each))
  const lacks = [
    ...absenceNotes(distinct(absent)),
    ...numberGaps(source, { isChosen: isWanted, created: [] }, layouts),
  ]
  if (lacks.length > 0) throw partError(lacks, 'name the log directories of all brokers', need)
}

/** Throws InvalidArgumentError if the records from the start on are not all on the disk. */
export function requireOnDisk(partitions: readonly PartitionPath[], need: Need): void {
  const tiered = partitions.filter((each) => needsRemote(each, need))
  if (tiered.length > 0)
    throw partError(remoteNotes(tiered, 'would be left out'), REMOTE_HINT, need)
}

/** Whether a read from a start on needs offsets that are only in a bucket which was not given. */
export function needsRemote(
  { fs, node, dir, logNames }: PartitionPath,
  { startAt = 'earliest', startTimestamp }: Pick<Need, 'startAt' | 'startTimestamp'>,
): boolean {
  if (startAt !== 'earliest') return false
  const tiering = remoteOffsetsOf(node, dir, offsetOfFileName(logNames[0] ?? ''))
  // What a given bucket lacks is reported as damage where its segments are joined.
  if (tiering === undefined || fs.mounts?.remotePartOf(dir) !== undefined) return false
  if (startTimestamp === undefined) return true
  const range = { startOffset: tiering.localLogStartOffset }
  const first = ifReadable(() => searchTime(readOnlyContext(fs, dir), 0n, range).found)
  return first === undefined || startTimestamp < first.timestamp
}

/** Each node whose log directories are named, with the newest metadata of its cluster. */
function nodesOf(source: Source): readonly NodeLayout[] {
  const roots = source.named.filter((found) => found.kind === 'data-root')
  const alone = roots.filter((root) => source.clusterOf(root) === undefined)
  const dirsOf = (node: NodePaths): string[] => node.roots.map(({ dir }) => dir)
  return [
    ...groupByNode(alone, source.fs).map(({ node }) => node),
    ...source.clusters.flatMap(({ nodes, layout }) =>
      nodes.map((node) => new NodeInCluster(dirsOf(node), layout)),
    ),
  ]
}

/** A segment that is named by itself lacks nothing. */
function wholePartitionsOf(named: readonly ResolvedPath[]): readonly PartitionPath[] {
  return named.filter(({ kind }) => kind !== 'file').flatMap(partitionsAt)
}

function namesAt(named: readonly ResolvedPath[]): ReadonlySet<string> {
  return new Set(wholePartitionsOf(named).map(({ name }) => name))
}

/** Several nodes may lack the same partition. */
function distinct(absent: readonly AbsentPartition[]): readonly AbsentPartition[] {
  return [...new Map(absent.map((each) => [each.name, each])).values()]
}

function partError(
  lacks: readonly string[],
  hint: string,
  { otherwise }: Need,
): InvalidArgumentError {
  return new InvalidArgumentError(`the source is incomplete: ${lacks.join('; ')}`, {
    hint: `${hint}; ${otherwise}`,
  })
}

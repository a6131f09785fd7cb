/** What a source lacks, by what a command takes of it. */
import { resolve } from 'node:path'
import { metadataFileNotes } from '../../internal-topics/metadata/read-metadata-image.ts'
import {
  mirrorNotes,
  replacedTopicNotes,
} from '../../internal-topics/placement/mirror-directory.ts'
import { absenceNotes, gapNotes, remoteNotes } from '../../internal-topics/placement/notes.ts'
import { damageNotes } from './damage-notes.ts'
import { groupByNode } from './nodes.ts'
import { currentPartitions, type PartitionPath, type ResolvedPath } from './resolve-path.ts'
import type { FileSystem, TopicPartition } from '../../storage/index.ts'
import type { ClusterPaths } from './cluster-paths.ts'
import type { NodeLayout } from '../../internal-topics/placement/node-layout.ts'

/** What the notes need of a `Source`. */
interface Named {
  readonly fs: FileSystem
  readonly paths: readonly string[]
  readonly topic: string | undefined
  readonly partition: number | undefined
  readonly named: readonly ResolvedPath[]
  readonly clusters: readonly ClusterPaths[]
  clusterOf(found: ResolvedPath): ClusterPaths | undefined
}

/** What a command takes of it. */
interface Taken {
  readonly isChosen: (partition: TopicPartition) => boolean
  /** The whole partitions that it reads. */
  readonly read: () => readonly PartitionPath[]
  /** Those that it creates if they are absent. */
  readonly created: readonly PartitionPath[]
}

type Notes = (source: Named, taken: Taken) => readonly string[]

/** The files beside a metadata log that are damaged and done without. */
const metadataFiles: Notes = ({ named, fs }) =>
  named.flatMap((found) => (found.kind === 'data-root' ? metadataFileNotes(found.dir, fs) : []))

/** The same for the files beside the other logs. */
const sideFiles: Notes = (source, { isChosen }) => {
  const all = source.named.flatMap((found) =>
    found.kind === 'data-root' ? found.partitions : found.kind === 'file' ? found.partition : found,
  )
  return damageNotes(all.filter(isChosen))
}

/** A layout for each cluster, and for each other node, whose log directories are named. */
function layoutsOf(source: Named): readonly NodeLayout[] {
  const roots = source.named.filter((found) => found.kind === 'data-root')
  const alone = roots.filter((root) => source.clusterOf(root) === undefined)
  return groupByNode(alone, source.fs)
    .map(({ node }) => node)
    .concat(source.clusters.map(({ layout }) => layout))
}

/** Without a metadata log, only the numbers of the partitions show that some are absent. */
function numberGaps(
  source: Named,
  { isChosen, created }: Taken,
  layouts: readonly NodeLayout[],
): readonly string[] {
  const unlisted = layouts.flatMap((node) => node.partitionsWithoutMetadata()).filter(isChosen)
  const topics = new Set(unlisted.map(({ topic }) => topic))
  const others = [...source.named.filter((found) => found.kind === 'partition'), ...created]
  return source.partition === undefined
    ? gapNotes([...unlisted, ...others.filter(({ topic }) => topics.has(topic))])
    : []
}

/** The same for a command that reads the metadata logs by itself. */
const gapsAlone: Notes = (source, taken) =>
  numberGaps(
    source,
    taken,
    layoutsOf(source).filter(({ metadataDir }) => metadataDir === undefined),
  )

/** The partitions that the metadata log has and the named log directories lack, and what a mirror has set aside. */
const absentPartitions: Notes = (source, taken) => {
  const { isChosen, created } = taken
  const { fs, named, topic } = source
  const roots = named.filter((found) => found.kind === 'data-root')
  const here = new Set([...roots.flatMap(currentPartitions), ...created].map(({ name }) => name))
  const layouts = layoutsOf(source)
  const absent = layouts
    .flatMap((node) => node.absentPartitions())
    .filter((each) => !here.has(each.name) && isChosen(each))
  return [
    ...absenceNotes([...new Map(absent.map((each) => [each.name, each])).values()]),
    ...numberGaps(source, taken, layouts),
    ...roots.flatMap((root) => mirrorNotes(fs, root, topic)),
  ]
}

const remoteOffsets: Notes = (_, { read }) => remoteNotes(read(), 'are left out')

/** The log directories inside a mirror. */
const replacedTopics: Notes = ({ fs, paths }) =>
  paths.flatMap((shown) => replacedTopicNotes(fs, { dir: resolve(shown), shown }))

/** What is noted for each use of a source, and whether a partition whose whole log is gone is an error of the command. */
export const LACKS = {
  /** Records or offsets. Their readers name the remote offsets of their own range. */
  records: { notes: [sideFiles, absentPartitions], hasLostLogs: true },
  /** Segments as they lie on the disk. */
  files: { notes: [absentPartitions, remoteOffsets], hasLostLogs: true },
  /** The batches of logs that the command has chosen by itself. */
  batches: { notes: [sideFiles, absentPartitions, remoteOffsets], hasLostLogs: false },
  /** Replicas that are compared. The comparison tells which of them are absent. */
  replicas: { notes: [sideFiles, remoteOffsets], hasLostLogs: false },
  /** What the metadata log and the coordinators say of a node. */
  metadata: { notes: [metadataFiles, sideFiles], hasLostLogs: false },
  /** Partitions whose faults the command finds, repairs or lists by itself. */
  partitions: { notes: [absentPartitions], hasLostLogs: false },
  /** Whole log directories that are checked with all they hold. */
  directories: { notes: [replacedTopics, gapsAlone], hasLostLogs: false },
} as const satisfies Record<
  string,
  { readonly notes: readonly Notes[]; readonly hasLostLogs: boolean }
>

export type SourceUse = keyof typeof LACKS

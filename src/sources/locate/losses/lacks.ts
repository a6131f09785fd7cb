/** What a source lacks, by what a command takes of it. */
import { resolve } from 'node:path'
import { metadataFileNotes } from '../../../internal-topics/metadata/read-metadata-image.ts'
import {
  mirrorNotes,
  replacedTopicNotes,
} from '../../../internal-topics/placement/mirror-directory.ts'
import { absenceNotes, gapNotes, remoteNotes } from '../../../internal-topics/placement/notes.ts'
import { damageNotes } from '../damage-notes.ts'
import { mirrorGapNotes } from './mirror-gaps.ts'
import type { TakingCommand } from '../passed-over-note.ts'
import { groupByNode } from '../nodes.ts'
import { currentPartitions, type PartitionPath, type ResolvedPath } from '../resolve-path.ts'
import type { FileSystem, TopicPartition } from '../../../storage/index.ts'
import type { ClusterPaths } from '../cluster-paths.ts'
import type { NodeLayout } from '../../../internal-topics/placement/node-layout.ts'
import type { TopicSelection } from '../topic-selection.ts'

/** What the notes need of a `Source`. */
interface Named {
  readonly fs: FileSystem
  readonly paths: readonly string[]
  readonly topics: TopicSelection | undefined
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
  /** The chosen partitions that are named as a whole, with all their replicas. */
  readonly whole: readonly PartitionPath[]
  /** Those that it creates if they are absent. */
  readonly created: readonly PartitionPath[]
}

type Notes = (source: Named, taken: Taken) => readonly string[]

/** The files beside a metadata log that are damaged and done without. */
const metadataFiles: Notes = ({ named, fs }) =>
  named.flatMap((found) => (found.kind === 'data-root' ? metadataFileNotes(found.dir, fs) : []))

/** The same for the files beside the other logs. */
const sideFiles: Notes = ({ named, topics }, { isChosen }) =>
  damageNotes(
    named.flatMap((found) => {
      if (found.kind === 'data-root') return found.partitions.filter(isChosen)
      // An internal partition that is named by itself is read without being chosen.
      const partition = found.kind === 'file' ? found.partition : found
      return topics === undefined || isChosen(partition) ? partition : []
    }),
  )

/** A layout for each cluster, and for each other node, whose log directories are named. */
export function layoutsOf(source: Named): readonly NodeLayout[] {
  const roots = source.named.filter((found) => found.kind === 'data-root')
  const alone = roots.filter((root) => source.clusterOf(root) === undefined)
  return groupByNode(alone, source.fs)
    .map(({ node }) => node)
    .concat(source.clusters.map(({ layout }) => layout))
}

/** Without a metadata log, only the numbers of the partitions show that some are absent. */
export function numberGaps(
  source: Named,
  { isChosen, created }: Pick<Taken, 'isChosen' | 'created'>,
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
  const { fs, named, topics } = source
  const roots = named.filter((found) => found.kind === 'data-root')
  const here = new Set([...roots.flatMap(currentPartitions), ...created].map(({ name }) => name))
  const layouts = layoutsOf(source)
  const absent = layouts
    .flatMap((node) => node.absentPartitions())
    .filter((each) => !here.has(each.name) && isChosen(each))
  return [
    ...absenceNotes([...new Map(absent.map((each) => [each.name, each])).values()]),
    ...numberGaps(source, taken, layouts),
    ...roots.flatMap((root) => mirrorNotes(fs, root, (topic) => topics?.has(topic) ?? true)),
  ]
}

const remoteOffsets: Notes = (_, { read }) => remoteNotes(read(), 'are left out')

/** The log directories inside a mirror. */
const replacedTopics: Notes = ({ fs, paths }) =>
  paths.flatMap((shown) => replacedTopicNotes(fs, { dir: resolve(shown), shown }))

const mirrorGaps: Notes = ({ fs }, { whole }) => mirrorGapNotes(fs, whole)

interface Lacks {
  readonly notes: readonly Notes[]
  readonly hasLostLogs: boolean
  /** What the note on logs that are passed over proposes; `read` by default. */
  readonly command?: TakingCommand
}

/** What is noted for each use of a source beside what it passes over, and whether a partition whose whole log is gone is an error of the command. */
const LACKS = {
  /** Records or offsets. Their readers name the remote offsets of their own range. */
  records: { notes: [sideFiles, absentPartitions, mirrorGaps], hasLostLogs: true },
  /** Segments as they lie on the disk. */
  files: { notes: [absentPartitions, remoteOffsets, mirrorGaps], hasLostLogs: true },
  /** The batches of logs that the command has chosen by itself. */
  batches: { notes: [sideFiles, absentPartitions, remoteOffsets, mirrorGaps], hasLostLogs: false },
  /** Replicas that are compared. The comparison tells which of them are absent. */
  replicas: { notes: [sideFiles, remoteOffsets, mirrorGaps], hasLostLogs: false },
  /** What the metadata log and the coordinators say of a node. */
  metadata: { notes: [metadataFiles, sideFiles], hasLostLogs: false },
  /** Partitions whose faults the command finds, repairs or lists by itself. */
  partitions: { notes: [absentPartitions, mirrorGaps], hasLostLogs: false },
  /** Partitions that are sent to a cluster. The restore tells all that a mirror lacks of its topics. */
  restored: { notes: [absentPartitions], hasLostLogs: false },
  /** The partitions of a topic that are checked. */
  checked: { notes: [absentPartitions, mirrorGaps], hasLostLogs: false, command: 'verify' },
  /** Whole log directories that are checked with all they hold. */
  directories: {
    notes: [replacedTopics, gapsAlone, mirrorGaps],
    hasLostLogs: false,
    command: 'verify',
  },
  /** Logs whose user says by itself where the partitions of a node are. */
  logs: { notes: [mirrorGaps], hasLostLogs: false },
} as const satisfies Record<string, Lacks>

export type SourceUse = keyof typeof LACKS

export function lacksOf(use: SourceUse): Lacks {
  return LACKS[use]
}

/**
 * Finds what the named paths do not hold, before a command works on them. If its answer would be taken for all records, that is an
 * omission. A command that describes or repairs the files that are named gets a note, because its answer is whole.
 */
import { join, resolve } from 'node:path'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { metadataFileNotes } from '../../internal-topics/metadata/read-metadata-image.ts'
import { NodeInCluster } from '../../internal-topics/placement/cluster-layout.ts'
import {
  replacedTopicsIn,
  setAsideIn,
  setAsideNotes,
} from '../../internal-topics/placement/mirror-directory.ts'
import type { AbsentPartition, NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import { absenceNotes, gapNotes, remoteNotes } from '../../internal-topics/placement/notes.ts'
import { isLogInUse, type TopicPartition } from '../../storage/index.ts'
import { type Omission, readOrOmit } from '../omission.ts'
import { damageNotes } from './damage-notes.ts'
import {
  elsewhere,
  type Reading,
  remoteOmissions,
  unreadIn,
  unreadOmissions,
  wholeIn,
} from './elsewhere.ts'
import { lostLogs } from '../losses/loss-report.ts'
import type { PartitionFilter } from '../losses/lost-partitions.ts'
import {
  gapOmissions,
  mirrorGapNotes,
  unfinishedTopics,
  unplacedGapNotes,
} from '../losses/mirror-omissions.ts'
import type { NodePaths } from './nodes.ts'
import type { TakingCommand } from './passed-over-note.ts'
import type { PartitionPath } from './resolve-path.ts'
import { partitionsAt, type Source } from './source.ts'
import { bestEffort } from '../../base/machine-failure.ts'

/** Absent partitions that a command cannot do without. */
export interface Need {
  readonly isNeeded: (absent: AbsentPartition) => boolean
  /** Tells the same of a partition that only a gap in the numbers shows, because there is no metadata log. */
  readonly isNumbered?: PartitionFilter
  /** It ends the hint, in place of {@link Reading.otherwise}. */
  readonly otherwise?: string
}

export interface SurveyOptions extends Reading {
  /** The partitions that the command creates if they are absent. */
  readonly created?: readonly PartitionPath[]
  /** By default a whole answer needs the chosen partitions of the named nodes, and not those of other brokers. */
  readonly needs?: readonly Need[]
  /** The replica on another broker cannot stand in for that of a named one. */
  readonly needsEveryReplica?: boolean
  /** The command also takes the earlier copies that a mirror has set aside. */
  readonly takesEarlier?: boolean
}

interface Survey extends SurveyOptions {
  /** The answer would be taken for all records, and the user has not said that a part will do. */
  readonly isWhole: boolean
  /** So many of the copies that a mirror has set aside get a note with their commands. One short note names the others. */
  readonly copiesInFull: number
}

/** A string is a note. */
type Finder = (source: Source, survey: Survey) => readonly (string | Omission)[]

/** The files beside a metadata log that are damaged and done without. */
const metadataFiles: Finder = ({ named, fs }) =>
  named.flatMap((found) => (found.kind === 'data-root' ? metadataFileNotes(found.dir, fs) : []))

/** The same for the files beside the other logs. */
const sideFiles: Finder = ({ named, topics, chooses }) =>
  damageNotes(
    named.flatMap((found) => {
      if (found.kind === 'data-root') return found.partitions.filter(chooses)
      // An internal partition that is named by itself is read without being chosen.
      const partition = found.kind === 'file' ? found.partition : found
      return topics === undefined || chooses(partition) ? partition : []
    }),
  )

/** The gaps in the numbers of partitions, for a command that reads the metadata logs by itself. */
const gapsAlone: Finder = (source) =>
  numberGaps(
    source,
    source.chooses,
    source.nodeLayouts().filter((it) => it.metadataDir === undefined),
  )

/** What the named mirrors keep outside of their partitions. */
const setAside: Finder = ({ fs, named, topics }, survey) =>
  named.flatMap((found) => {
    if (found.kind !== 'data-root') return []
    const isWanted = (topic: string): boolean => topics?.has(topic) ?? true
    const { takesEarlier = false } = survey
    const all = bestEffort(() => setAsideIn(fs, found, isWanted, takesEarlier)) ?? []
    const inFull = all.slice(0, survey.copiesInFull).map(({ text }) => text)
    return [...inFull, ...setAsideNotes(found.shown, all.slice(inFull.length))]
  })

/** The partitions that the metadata log has and the named log directories lack, and what a mirror has set aside. */
const absentPartitions: Finder = (source, survey) => {
  const { named, chooses } = source
  const { isWhole, created = [] } = survey
  const layouts = source.nodeLayouts()
  const here = new Set([...wholeIn(named), ...created].map(({ name }) => name))
  const absent = layouts
    .flatMap((it) => it.absentPartitions())
    .filter(({ name }) => !here.has(name))
  const candidates = isWhole ? distinct([...absent, ...onOtherDisks(source, survey, layouts)]) : []
  const omitted = new Set<string>()
  const omissions = (isWhole ? (survey.needs ?? [needOfNodes(source)]) : []).flatMap((need) => {
    const needed = candidates.filter((each) => !omitted.has(each.name) && need.isNeeded(each))
    for (const { name } of needed) omitted.add(name)
    const gaps = need.isNumbered ? numberGaps(source, need.isNumbered, layouts) : []
    return elsewhere([...absenceNotes(needed), ...gaps], absenceHint(source, needed), {
      ...survey,
      ...need,
    })
  })
  return [
    ...omissions,
    ...absenceNotes(distinct(absent).filter((each) => chooses(each) && !omitted.has(each.name))),
    ...(omissions.length > 0 ? [] : numberGaps(source, chooses, layouts, created)),
    ...setAside(source, survey),
  ]
}

/** The offsets that a whole answer needs of a bucket. Otherwise a reader names those of its own range. */
const neededOffsets: Finder = (source, survey) =>
  survey.isWhole ? remoteOmissions(survey.read ?? wholeIn(source.best()), survey) : []

/** The offsets that are only in a bucket, for a command that has no reader of records. */
const remoteOffsets: Finder = (source, survey) => {
  const needed = neededOffsets(source, survey)
  if (needed.length > 0) return needed
  return remoteNotes(wholeIn(source.allReplicas ? source.chosen : source.best()), 'are left out')
}

/** The log directories inside a mirror. */
const replacedTopics: Finder = ({ fs, paths }) =>
  paths.flatMap((shown) => {
    const replaced = bestEffort(() => replacedTopicsIn(fs, { dir: resolve(shown), shown }))
    return setAsideNotes(shown, replaced ?? [])
  })

/** What mirrors have recorded of the records that they lack, for a command whose answer is about the files. */
const mirrorFacts: Finder = (source) => mirrorGapNotes(source.wholePartitions())

/** The topics of which a mirror has only a part. A pass over records finds the gaps in its own range. */
const mirrorParts: Finder = (source, survey) => {
  const read = survey.read ?? source.wholePartitions()
  return [...unfinishedTopics(read, survey), ...unplacedGapNotes(read)]
}

/** The gaps of mirrors, for a command that has no such pass. */
const mirrorGaps: Finder = (source, survey) =>
  gapOmissions(survey.read ?? source.wholePartitions(), survey)

/** A whole log that is gone is an omission of any answer about its offsets, also of one that describes files. */
const goneLogs: Finder = (source) => source.lostLogs()

interface Use {
  readonly finders: readonly Finder[]
  readonly isWhole?: boolean
  /** The answer lacks the records in files and directories that are passed over. */
  readonly needsAllFiles?: boolean
  /** See {@link Reading}. */
  readonly needsPartitionNames?: boolean
  readonly copiesInFull?: number
  /** What the note on logs that are passed over proposes; `read` by default. */
  readonly command?: TakingCommand
}

/** What a command takes of its source. */
const USES = {
  /** Records. */
  records: {
    finders: [sideFiles, absentPartitions, neededOffsets, mirrorParts, goneLogs],
    isWhole: true,
    needsAllFiles: true,
  },
  /** Partitions that are adopted. The adoption asks for consent to their losses. */
  adopted: {
    finders: [sideFiles, absentPartitions, remoteOffsets, mirrorParts, mirrorGaps],
    isWhole: true,
    needsAllFiles: true,
    needsPartitionNames: true,
  },
  /** Partitions that are sent to a cluster. */
  restored: {
    finders: [absentPartitions, neededOffsets, mirrorParts, mirrorGaps],
    copiesInFull: 1,
    isWhole: true,
    needsAllFiles: true,
    needsPartitionNames: true,
  },
  /** The partitions of a topic from which records are erased. */
  erased: { finders: [absentPartitions, mirrorFacts], isWhole: true },
  /** The offsets, epochs or producers of each partition that is there. */
  offsets: { finders: [sideFiles, absentPartitions, mirrorFacts, goneLogs] },
  /** Segments as they lie on the disk. */
  files: { finders: [absentPartitions, remoteOffsets, mirrorFacts, goneLogs] },
  /** The batches of a log that are sent as they are. */
  streamed: {
    finders: [sideFiles, absentPartitions, neededOffsets, mirrorParts, mirrorGaps],
    isWhole: true,
    needsAllFiles: true,
  },
  /** The batches of logs that the command has chosen by itself. */
  batches: { finders: [sideFiles, absentPartitions, remoteOffsets, mirrorFacts] },
  /** Replicas that are compared. The comparison tells which of them are absent. */
  replicas: { finders: [sideFiles, remoteOffsets, mirrorFacts] },
  /** What the metadata log and the coordinators say of a node. */
  metadata: { finders: [metadataFiles, sideFiles] },
  /** Partitions whose faults the command finds, repairs or lists by itself. */
  partitions: { finders: [absentPartitions, mirrorFacts] },
  /** The partitions of a topic that are checked. */
  checked: { finders: [absentPartitions, mirrorFacts], needsAllFiles: true, command: 'verify' },
  /** Whole log directories that are checked with all they hold. */
  directories: {
    finders: [replacedTopics, gapsAlone, mirrorFacts],
    needsAllFiles: true,
    command: 'verify',
  },
  /** What `info` describes. The notes of other commands refer to it. */
  described: { finders: [setAside], copiesInFull: Infinity },
  /** Logs whose user says by itself where the partitions of a node are. */
  logs: { finders: [mirrorFacts] },
} as const satisfies Record<string, Use>

/** Adds what a source does not hold for a use to its omissions, or notes it. */
export function survey(source: Source, name: keyof typeof USES, options: SurveyOptions = {}): void {
  const {
    finders,
    isWhole = false,
    needsAllFiles = false,
    needsPartitionNames = false,
    copiesInFull = 0,
    command,
  }: Use = USES[name]
  const isExcused = source.omissions.isExcused('elsewhere')
  const asked = { ...options, copiesInFull, isWhole: isWhole && !isExcused }
  const { add } = source.omissions
  const unread =
    needsAllFiles && !isExcused ? (readOrOmit(add, () => unreadIn(source, options)) ?? []) : []
  const except = [...unread.map(({ path }) => path), ...(options.taken ?? []).map(({ dir }) => dir)]
  source.notePassedOver({ command, except })
  unreadOmissions(source, unread, { ...options, needsPartitionNames }, command).forEach(add)
  for (const find of finders)
    for (const found of readOrOmit(add, () => find(source, asked)) ?? [])
      if (typeof found === 'string') source.note(found)
      else add(found)
}

/** The node of a source, after the notes on what its metadata lacks. */
export function notedNodeOf(source: Source): NodePaths {
  const found = source.node()
  survey(source, 'metadata')
  return found
}

/** A copy of a log directory may have only some of its topics, but then it needs all partitions that the node has of them. */
function needOfNodes(source: Source): Need {
  const roots = source.named.filter((found) => found.kind === 'data-root')
  const topics = new Set(roots.flatMap(partitionsAt).map(({ topic }) => topic))
  let lost: ReadonlySet<string> | undefined
  const isMissing = ({ name, topic }: AbsentPartition): boolean =>
    topics.has(topic) &&
    source.partition === undefined &&
    // A broker creates and deletes directories a moment apart from their metadata records.
    !roots.some(({ dir }) => isLogInUse(source.fs, join(dir, name), dir)) &&
    // The others are delivered before a loss is reported.
    !(lost ??= new Set(lostLogs(source, source.chooses).map(({ path }) => path.name))).has(name)
  return {
    isNeeded: (each) =>
      source.chooses(each) &&
      (each.whereabouts.kind === 'other-directory' ||
        (each.whereabouts.kind === 'missing' && isMissing(each))),
  }
}

/** The partitions on those disks of the named nodes that are not named. The layout of a cluster does not tell its disks apart. */
function onOtherDisks(
  { named, clusters, allReplicas }: Source,
  { needsEveryReplica = allReplicas }: Survey,
  layouts: readonly NodeLayout[],
): readonly AbsentPartition[] {
  const standIns = named.filter(({ kind }) => !needsEveryReplica || kind !== 'data-root')
  const here = new Set(wholeIn(standIns).map(({ name }) => name))
  const inClusters = clusters.flatMap(({ nodes, layout }) =>
    nodes.map(
      ({ roots }) =>
        new NodeInCluster(
          roots.map(({ dir }) => dir),
          layout,
        ),
    ),
  )
  return [...layouts.filter((it) => !clusters.some(({ layout }) => layout === it)), ...inClusters]
    .filter((node) => node.hasOtherDirectories)
    .flatMap((node) => node.absentPartitions())
    .filter(({ name, whereabouts }) => whereabouts.kind === 'other-directory' && !here.has(name))
}

/** Without a metadata log, only the numbers of the partitions show that some are absent. */
function numberGaps(
  source: Source,
  isWanted: PartitionFilter,
  layouts: readonly NodeLayout[],
  created: readonly TopicPartition[] = [],
): readonly string[] {
  const unlisted = layouts.flatMap((node) => node.partitionsWithoutMetadata()).filter(isWanted)
  const topics = new Set(unlisted.map(({ topic }) => topic))
  const others = [...source.named.filter((found) => found.kind === 'partition'), ...created]
  return source.partition === undefined
    ? gapNotes([...unlisted, ...others.filter(({ topic }) => topics.has(topic))])
    : []
}

function absenceHint({ paths }: Source, absent: readonly AbsentPartition[]): string {
  const places = absent.map(({ whereabouts }) => whereabouts)
  if (places.length > 0 && places.every(({ kind }) => kind === 'missing'))
    return `put ${places.length === 1 ? 'its directory' : 'their directories'} here too, or name the partitions that you want`
  if (!places.some(({ kind }) => kind === 'other-directory'))
    return 'name the log directories of all brokers'
  const found = new Set(places.flatMap((each) => ('path' in each ? (each.path ?? []) : [])))
  const all = [...paths, ...found].map(shellQuoted).join(' ')
  return `name all log directories of the node${found.size > 0 ? `: ${all}` : ''}`
}

/** Several nodes may lack the same partition. The last of them counts. */
function distinct(absent: readonly AbsentPartition[]): readonly AbsentPartition[] {
  return [...new Map(absent.map((each) => [each.name, each])).values()]
}

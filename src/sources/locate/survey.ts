/**
 * The survey of a source: a check, before a command starts its work, for everything that the named
 * paths lack. Examples are partitions on other disks, offsets in tiered storage, files that are
 * skipped, and the gaps of a mirror (a log directory that `kafkats mirror` maintains).
 *
 * If the user would take the command's answer for all the records, each missing part becomes an
 * omission, which fails the command (sources/omission.ts). A command that only describes or repairs
 * the named files gets a note instead, because its answer is still complete. `USES` lists the
 * checks for each kind of command.
 */
import { join, resolve } from 'node:path'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { metadataFileNotes } from '../../kafka/internal-topics/metadata/read-metadata-image.ts'
import { NodeInCluster } from '../../kafka/internal-topics/placement/cluster-layout.ts'
import {
  replacedTopicsIn,
  retiredRecordsIn,
  retiredRecordsNotes,
} from '../../kafka/internal-topics/placement/mirror-retired-records.ts'
import type {
  AbsentPartition,
  NodeLayout,
} from '../../kafka/internal-topics/placement/node-layout.ts'
import { absenceNotes, gapNotes, remoteNotes } from '../../kafka/internal-topics/placement/notes.ts'
import { isLogInUse, type TopicPartition } from '../../storage/index.ts'
import { type Omission, readOrOmit } from '../omission.ts'
import { damagedSideFileNotes } from './partition/damaged-side-files.ts'
import {
  elsewhereOmissions,
  type ReadScope,
  remoteOmissions,
  skippedWithRecords,
  unreadOmissions,
  wholePartitionsIn,
} from './skipped/elsewhere-omissions.ts'
import { lostLogs } from '../losses/loss-report.ts'
import type { TopicPartitionFilter } from '../losses/lost-partitions.ts'
import {
  gapOmissions,
  mirrorGapNotes,
  unfinishedTopics,
  unplacedGapNotes,
} from '../losses/mirror-omissions.ts'
import type { NodePaths } from './cluster/nodes.ts'
import type { ProposedCommand } from './skipped/skipped-entry-notes.ts'
import type { PartitionPath } from './resolve-path.ts'
import { partitionsAt, type Source } from './source.ts'
import { bestEffort } from '../../base/machine-failure.ts'

/** Selects the absent partitions without which a command's answer is incomplete. */
export interface PartitionNeed {
  readonly isNeeded: (absent: AbsentPartition) => boolean
  /**
   * The same test for a partition whose absence only a gap in the partition numbers shows, because
   * there is no metadata log.
   */
  readonly isNumbered?: TopicPartitionFilter
  /** The last part of the hint, which overrides {@link ReadScope.otherwise}. */
  readonly otherwise?: string
}

export interface SurveyOptions extends ReadScope {
  /** The partitions that the command creates if they are absent. */
  readonly created?: readonly PartitionPath[]
  /**
   * The absent partitions that count as omissions. By default those are the chosen partitions of
   * the named nodes, and not those of other brokers.
   */
  readonly needs?: readonly PartitionNeed[]
  /**
   * Whether each named broker's own replica is needed, so that the replica on another broker cannot
   * stand in for it.
   */
  readonly needsEveryReplica?: boolean
  /** Whether the command also reads the earlier copies of a topic that a mirror has retired. */
  readonly takesEarlier?: boolean
}

interface Survey extends SurveyOptions {
  /**
   * Whether the answer would be taken for all records, and the user has not accepted a partial one.
   * Missing parts are then omissions, and otherwise notes.
   */
  readonly isWhole: boolean
  /**
   * The number of a mirror's retired copies that get a full note with commands. One short note
   * names the others.
   */
  readonly copiesInFull: number
}

/**
 * One check of the survey. It returns a string for each note, and an `Omission` for each omission.
 */
type Finder = (source: Source, survey: Survey) => readonly (string | Omission)[]

/** Notes the damaged side files of a metadata log, without which the command continues. */
const metadataFiles: Finder = ({ named, fs }) =>
  named.flatMap((found) => (found.kind === 'data-root' ? metadataFileNotes(found.dir, fs) : []))

/** Notes the damaged side files of the other logs. */
const sideFiles: Finder = ({ named, topics, chooses }) =>
  damagedSideFileNotes(
    named.flatMap((found) => {
      if (found.kind === 'data-root') return found.partitions.filter(chooses)
      // An internal partition that is named by itself is read without being chosen.
      const partition = found.kind === 'file' ? found.partition : found
      return topics === undefined || chooses(partition) ? partition : []
    }),
  )

/**
 * Notes the gaps in the partition numbers of nodes without a metadata log, for a command that
 * checks the metadata logs itself.
 */
const gapsWithoutMetadata: Finder = (source) =>
  numberGaps(
    source,
    source.chooses,
    source.nodeLayouts().filter((it) => it.metadataDir === undefined),
  )

/**
 * Notes the retired copies of topics that the named mirrors keep outside their current partitions.
 */
const retiredCopies: Finder = ({ fs, named, topics }, survey) =>
  named.flatMap((found) => {
    if (found.kind !== 'data-root') return []
    const isWanted = (topic: string): boolean => topics?.has(topic) ?? true
    const { takesEarlier = false } = survey
    const all = bestEffort(() => retiredRecordsIn(fs, found, isWanted, takesEarlier)) ?? []
    const inFull = all.slice(0, survey.copiesInFull).map(({ text }) => text)
    return [...inFull, ...retiredRecordsNotes(found.displayPath, all.slice(inFull.length))]
  })

/**
 * Finds the partitions that the metadata log lists and the named log directories lack, and the
 * retired copies of mirrors.
 */
const absentPartitions: Finder = (source, survey) => {
  const { named, chooses } = source
  const { isWhole, created = [] } = survey
  const layouts = source.nodeLayouts()
  const here = new Set([...wholePartitionsIn(named), ...created].map(({ name }) => name))
  const absent = layouts
    .flatMap((it) => it.absentPartitions())
    .filter(({ name }) => !here.has(name))
  const candidates = isWhole ? distinct([...absent, ...onOtherDisks(source, survey, layouts)]) : []
  // An absent partition becomes an omission of the first need that selects it. The other chosen
  // ones get only a note.
  const omitted = new Set<string>()
  const omissions = (isWhole ? (survey.needs ?? [needOfNodes(source)]) : []).flatMap((need) => {
    const needed = candidates.filter((each) => !omitted.has(each.name) && need.isNeeded(each))
    for (const { name } of needed) omitted.add(name)
    const gaps = need.isNumbered ? numberGaps(source, need.isNumbered, layouts) : []
    return elsewhereOmissions([...absenceNotes(needed), ...gaps], absenceHint(source, needed), {
      ...survey,
      ...need,
    })
  })
  return [
    ...omissions,
    ...absenceNotes(distinct(absent).filter((each) => chooses(each) && !omitted.has(each.name))),
    ...(omissions.length > 0 ? [] : numberGaps(source, chooses, layouts, created)),
    ...retiredCopies(source, survey),
  ]
}

/**
 * Finds the offsets that a complete answer needs from tiered storage. If the answer need not be
 * complete, each reader notes those in its own range.
 */
const neededOffsets: Finder = (source, survey) =>
  survey.isWhole ? remoteOmissions(survey.read ?? wholePartitionsIn(source.best()), survey) : []

/**
 * Finds the offsets that are only in tiered storage, for a command that has no record reader to
 * note them.
 */
const remoteOffsets: Finder = (source, survey) => {
  const needed = neededOffsets(source, survey)
  if (needed.length > 0) return needed
  return remoteNotes(
    wholePartitionsIn(source.allReplicas ? source.chosen : source.best()),
    'are left out',
  )
}

/**
 * Notes the topics that a mirror keeps in nested log directories, because other topics have
 * replaced them.
 */
const replacedTopics: Finder = ({ fs, paths }) =>
  paths.flatMap((displayPath) => {
    const replaced = bestEffort(() =>
      replacedTopicsIn(fs, { dir: resolve(displayPath), displayPath }),
    )
    return retiredRecordsNotes(displayPath, replaced ?? [])
  })

/**
 * Notes the records that mirrors are recorded to lack, for a command whose answer is about the
 * files.
 */
const notedMirrorGaps: Finder = (source) => mirrorGapNotes(source.wholePartitions())

/**
 * Finds the topics of which a mirror has only a part. Gaps are left to the record reader, which
 * finds those in its own range.
 */
const partlyMirroredTopics: Finder = (source, survey) => {
  const read = survey.read ?? source.wholePartitions()
  return [...unfinishedTopics(read, survey), ...unplacedGapNotes(read)]
}

/** Finds the gaps of mirrors, for a command that has no record reader. */
const mirrorGaps: Finder = (source, survey) =>
  gapOmissions(survey.read ?? source.wholePartitions(), survey)

/**
 * Finds the logs that are gone entirely. Each is an omission of any answer about its offsets, even
 * of one that only describes files.
 */
const goneLogs: Finder = (source) => source.lostLogs()

/**
 * The checks and settings of the survey for one kind of command. `isWhole` and `copiesInFull` are
 * explained in {@link Survey}.
 */
interface Use {
  readonly finders: readonly Finder[]
  readonly isWhole?: boolean
  /** Whether the records in skipped files and directories count as missing from the answer. */
  readonly needsAllFiles?: boolean
  /** See {@link ReadScope}. */
  readonly needsPartitionNames?: boolean
  readonly copiesInFull?: number
  /** The command that the note on skipped logs proposes. The default is `read`. */
  readonly command?: ProposedCommand
}

/** The survey for each way in which a command uses its source. */
const USES = {
  /** The command reads records. */
  records: {
    finders: [sideFiles, absentPartitions, neededOffsets, partlyMirroredTopics, goneLogs],
    isWhole: true,
    needsAllFiles: true,
  },
  /** The command adopts partitions. It asks for consent to their losses itself. */
  adopted: {
    finders: [sideFiles, absentPartitions, remoteOffsets, partlyMirroredTopics, mirrorGaps],
    isWhole: true,
    needsAllFiles: true,
    needsPartitionNames: true,
  },
  /** The command restores partitions to a cluster. */
  restored: {
    finders: [absentPartitions, neededOffsets, partlyMirroredTopics, mirrorGaps],
    copiesInFull: 1,
    isWhole: true,
    needsAllFiles: true,
    needsPartitionNames: true,
  },
  /** The command erases records from the partitions of a topic. */
  erased: { finders: [absentPartitions, notedMirrorGaps], isWhole: true },
  /** The command reports the offsets, epochs or producers of each partition that is present. */
  offsets: { finders: [sideFiles, absentPartitions, notedMirrorGaps, goneLogs] },
  /** The command describes segments as they are on the disk. */
  files: { finders: [absentPartitions, remoteOffsets, notedMirrorGaps, goneLogs] },
  /** The command sends the batches of a log unchanged. */
  streamed: {
    finders: [sideFiles, absentPartitions, neededOffsets, partlyMirroredTopics, mirrorGaps],
    isWhole: true,
    needsAllFiles: true,
  },
  /** The command reads the batches of logs that it has chosen itself. */
  batches: { finders: [sideFiles, absentPartitions, remoteOffsets, notedMirrorGaps] },
  /** The command compares replicas, and reports the absent ones itself. */
  replicas: { finders: [sideFiles, remoteOffsets, notedMirrorGaps] },
  /** The command reads the metadata log and the coordinators' topics of a node. */
  metadata: { finders: [metadataFiles, sideFiles] },
  /** The command finds, repairs or lists the faults of partitions itself. */
  partitions: { finders: [absentPartitions, notedMirrorGaps] },
  /** The command verifies the partitions of a topic. */
  checked: { finders: [absentPartitions, notedMirrorGaps], needsAllFiles: true, command: 'verify' },
  /** The command verifies whole log directories with all their contents. */
  directories: {
    finders: [replacedTopics, gapsWithoutMetadata, notedMirrorGaps],
    needsAllFiles: true,
    command: 'verify',
  },
  /**
   * The command is `info`, which gives the full details to which the notes of other commands refer.
   */
  described: { finders: [retiredCopies], copiesInFull: Infinity },
  /** The command reads logs, and reports itself where the other partitions of a node are. */
  logs: { finders: [notedMirrorGaps] },
} as const satisfies Record<string, Use>

/**
 * Surveys a source for the use `name`. Each missing part is added to the source's omissions or
 * emitted as a note.
 */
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
  const settings = { ...options, copiesInFull, isWhole: isWhole && !isExcused }
  const { add } = source.omissions
  const unread =
    needsAllFiles && !isExcused
      ? (readOrOmit(add, () => skippedWithRecords(source, options)) ?? [])
      : []
  const except = [...unread.map(({ path }) => path), ...(options.taken ?? []).map(({ dir }) => dir)]
  source.noteSkippedEntries({ command, except })
  unreadOmissions(source, unread, { ...options, needsPartitionNames }, command).forEach(add)
  for (const find of finders)
    for (const found of readOrOmit(add, () => find(source, settings)) ?? [])
      if (typeof found === 'string') source.note(found)
      else add(found)
}

/**
 * Returns the node of a source, and emits the notes on the damaged side files of its metadata log
 * and its partitions.
 */
export function surveyedNodeOf(source: Source): NodePaths {
  const found = source.node()
  survey(source, 'metadata')
  return found
}

/**
 * Returns the default need: the chosen partitions on other disks of the named nodes, and the
 * missing partitions of topics that are present. A copy of a log directory may have only some
 * topics, but must then have all the node's partitions of those topics.
 */
function needOfNodes(source: Source): PartitionNeed {
  const logDirs = source.named.filter((found) => found.kind === 'data-root')
  const topics = new Set(logDirs.flatMap(partitionsAt).map(({ topic }) => topic))
  let lost: ReadonlySet<string> | undefined
  const isMissing = ({ name, topic }: AbsentPartition): boolean =>
    topics.has(topic) &&
    source.partition === undefined &&
    // A broker creates and deletes directories a moment apart from their metadata records.
    !logDirs.some(({ dir }) => isLogInUse(source.fs, join(dir, name), dir)) &&
    // A lost log is reported separately, after the records of the other partitions have been
    // delivered.
    !(lost ??= new Set(lostLogs(source, source.chooses).map(({ path }) => path.name))).has(name)
  return {
    isNeeded: (each) =>
      source.chooses(each) &&
      (each.location.kind === 'other-directory' ||
        (each.location.kind === 'missing' && isMissing(each))),
  }
}

/**
 * Returns the partitions that are on disks of the named nodes which the user did not name. The
 * layout of a cluster does not distinguish its nodes' disks, so each node gets a layout of its own
 * here.
 */
function onOtherDisks(
  { named, clusters, allReplicas }: Source,
  { needsEveryReplica = allReplicas }: Survey,
  layouts: readonly NodeLayout[],
): readonly AbsentPartition[] {
  // A partition that is present at one of these paths is not missed on another disk. If every
  // replica is needed, another broker's log directory does not count.
  const standIns = named.filter(({ kind }) => !needsEveryReplica || kind !== 'data-root')
  const here = new Set(wholePartitionsIn(standIns).map(({ name }) => name))
  const inClusters = clusters.flatMap(({ nodes, layout }) =>
    nodes.map(
      ({ logDirs }) =>
        new NodeInCluster(
          logDirs.map(({ dir }) => dir),
          layout,
        ),
    ),
  )
  return [...layouts.filter((it) => !clusters.some(({ layout }) => layout === it)), ...inClusters]
    .filter((node) => node.hasOtherDirectories)
    .flatMap((node) => node.absentPartitions())
    .filter(({ name, location }) => location.kind === 'other-directory' && !here.has(name))
}

/**
 * Words notes on the gaps in the partition numbers of each topic. Without a metadata log, only
 * those gaps show that partitions are absent.
 */
function numberGaps(
  source: Source,
  isWanted: TopicPartitionFilter,
  layouts: readonly NodeLayout[],
  created: readonly TopicPartition[] = [],
): readonly string[] {
  const withoutMetadata = layouts
    .flatMap((node) => node.partitionsWithoutMetadata())
    .filter(isWanted)
  const topics = new Set(withoutMetadata.map(({ topic }) => topic))
  const others = [...source.named.filter((found) => found.kind === 'partition'), ...created]
  return source.partition === undefined
    ? gapNotes([...withoutMetadata, ...others.filter(({ topic }) => topics.has(topic))])
    : []
}

function absenceHint({ paths }: Source, absent: readonly AbsentPartition[]): string {
  const places = absent.map(({ location }) => location)
  if (places.length > 0 && places.every(({ kind }) => kind === 'missing'))
    return `put ${places.length === 1 ? 'its directory' : 'their directories'} here too, or name the partitions that you want`
  if (!places.some(({ kind }) => kind === 'other-directory'))
    return 'name the log directories of all brokers'
  const found = new Set(places.flatMap((each) => ('path' in each ? (each.path ?? []) : [])))
  const all = [...paths, ...found].map(shellQuoted).join(' ')
  return `name all log directories of the node${found.size > 0 ? `: ${all}` : ''}`
}

/**
 * Removes duplicates, because several nodes may lack the same partition. The last entry for each is
 * kept.
 */
function distinct(absent: readonly AbsentPartition[]): readonly AbsentPartition[] {
  return [...new Map(absent.map((each) => [each.name, each])).values()]
}

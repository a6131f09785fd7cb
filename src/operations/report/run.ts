/**
 * Gathers the data for the `report` command, which writes an HTML page about a partition or a node.
 * A picture is the data from which the page draws one partition (operations/report/partition-picture.ts).
 */
import { resolve } from 'node:path'
import { bestEffort } from '../../base/machine-failure.ts'
import { KafkatsError, NotAPartitionError } from '../../base/errors.ts'
import { requireLog, type PartitionPath } from '../../sources/locate/resolve-path.ts'
import { usedBytesOf } from '../../sources/locate/partition/used-sizes.ts'
import {
  byTopicAndNumber,
  isKafkaInternalTopic,
} from '../../kafka/internal-topics/internal-topics.ts'
import type { OpenedSource } from '../../sources/mount/open-source.ts'
import { type OperationOptions, walkToEnd } from '../../sources/operation.ts'
import { readNodeGroups, type NodeGroups, groupsReading } from '../groups/list-groups.ts'
import { infoOf, type PathInfo } from '../summary/info.ts'
import { inspectOffsets, type OffsetsLookup } from '../summary/offsets.ts'
import {
  mergeRate,
  newRate,
  type RateStats,
  rateStats,
  type RateSums,
} from '../summary/record-rate.ts'
import { summarizeTopics, type TopicSummary } from '../summary/topics.ts'
import type { VerifyPathsOptions, VerifyTotals } from '../verify/run.ts'
import { verifySource } from '../verify/source.ts'
import { FindingList, type FindingSummary } from '../../sources/finding-list.ts'
import { partitionPicture, type PartitionPicture } from './partition-picture.ts'
import { lastSamples } from './samples.ts'
import { WatchedLog } from './watched-log.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import {
  PartitionDeletedError,
  walkOnListing,
} from '../../sources/locate/partition/live-partition.ts'

/**
 * The maximum number of partitions that a report draws. Those with findings come first, and then
 * the largest.
 */
const MAX_PICTURES = 30

export interface TopicRow extends TopicSummary {
  readonly rate: RateStats | null
}

/**
 * Everything that a report shows. Its size depends on the number of topics and groups, and not on
 * the size of the logs.
 */
export interface Report {
  readonly info: PathInfo
  readonly madeAt: bigint
  readonly verified: VerifyTotals
  /** The findings of `verify`. */
  readonly found: FindingSummary
  /**
   * The topics of a log directory. This and `groups` are undefined in the report on a single
   * partition.
   */
  readonly topics: readonly TopicRow[] | undefined
  readonly groups: NodeGroups | undefined
  readonly partitions: readonly PartitionPicture[]
  readonly partitionsLeftOut: number
  /** The errors for what could not be read. */
  readonly errors: readonly KafkatsError[]
}

export interface ReportOptions {
  /** The current time in milliseconds, by which committed offsets count as expired. */
  readonly now: bigint
  /** The number of records of each drawn partition whose contents are shown. */
  readonly samples: number
  /** Runs one part of the work, and shows its progress under the label `text`. */
  readonly run: <T>(text: string, work: (options: OperationOptions) => Promise<T>) => Promise<T>
}

/**
 * Examines a partition directory or the log directories of a node, as the commands `info`,
 * `verify`, `topics`, `groups`, `segments` and `transactions` do.
 */
export async function collectReport(source: OpenedSource, options: ReportOptions): Promise<Report> {
  const { now, run } = options
  const [target] = source.chosen
  if (target?.kind === 'file') {
    const path = target.displayPath
    throw new NotAPartitionError(`${path} is a file`, {
      file: path,
      hint:
        target.partition.origin.standaloneFile !== undefined
          ? `a report needs a directory; "kafkats info ${shellQuoted(source.toDisplayText(path))}" describes this file`
          : `run "kafkats report ${shellQuoted(target.partition.displayPath)}" to report on its directory`,
    })
  }
  if (target?.kind === 'partition') requireLog(target)
  const info = infoOf(source, now)
  const found = new FindingList()
  const all = source.isList
    ? source
        .chosenNode()
        .logDirs.flatMap((logDir) => logDir.partitions)
        .sort(byTopicAndNumber)
    : source.partitions()
  const { watch, watched } = watchersFor(all, new Set(choosePartitionsToDraw(all, found)))
  const verified = await run('Verifying', (progress) =>
    verifySource(source, { ...progress, watch }, (finding) => void found.add(finding)),
  )
  const errors: KafkatsError[] = []
  let topics: readonly TopicRow[] | undefined
  let groups: NodeGroups | undefined
  if (source.isList) {
    const rates = new Map<string, RateSums>()
    const rateOf = (topic: string): RateSums => {
      const rate = rates.get(topic) ?? newRate()
      rates.set(topic, rate)
      return rate
    }
    const walk = summarizeTopics(source.chosenNode(), {
      count: true,
      internal: true,
      onRate: (topic, rate) => mergeRate(rateOf(topic), rate),
      knownCount: ({ dir }, logStartOffset) => watched.get(dir)?.countFrom(logStartOffset),
    })
    const counted = await run('Counting', (progress) =>
      walkToEnd(walk, { ...progress, totalBytes: verified.bytes }),
    )
    topics = counted.topics.map((topic) => {
      return { ...topic, rate: rateStats(rateOf(topic.topic)) }
    })
    const offsetsAt: OffsetsLookup = (partition) =>
      inspectOffsets(partition, { plainEnd: watched.get(partition.dir)?.plainEnd })
    const read = await run('Reading groups', (progress) =>
      walkToEnd(readNodeGroups(source.node(), now, { topics: [source], offsetsAt }), progress),
    )
    groups = { ...read, groups: groupsReading(read.groups, [source]) }
    errors.push(...counted.errors, ...groups.errors)
  }
  // The partitions are chosen a second time, because the findings are known now.
  const chosen = choosePartitionsToDraw(all, found)
  const partitions: PartitionPicture[] = []
  for (const partition of chosen) {
    try {
      partitions.push(await draw(partition, watched.get(partition.dir), found, options))
    } catch (error) {
      if (!(error instanceof PartitionDeletedError && source.isList)) throw error
      source.note(error.message)
    }
  }
  const partitionsLeftOut = all.length - partitions.length
  for (const error of [...errors, ...partitions.flatMap((each) => each.errors)])
    source.toDisplayError(error)
  const madeAt = now
  return { info, madeAt, verified, found, topics, groups, partitions, partitionsLeftOut, errors }
}

/**
 * Returns the hook through which the report collects each partition's figures while `verify` reads
 * it, and the map that receives them.
 * @param largest the partitions that will be drawn unless others have findings
 */
function watchersFor(
  partitions: readonly PartitionPath[],
  largest: ReadonlySet<PartitionPath>,
): Pick<VerifyPathsOptions, 'watch'> & { readonly watched: ReadonlyMap<string, WatchedLog> } {
  const byPath = new Map(partitions.map((each) => [resolve(each.displayPath), each]))
  const watched = new Map<string, WatchedLog>()
  const watch = (path: string): WatchedLog | undefined => {
    const partition = byPath.get(resolve(path))
    if (partition === undefined) return undefined
    // If this fails, the log is read again later, and the error is reported then.
    const log = bestEffort(() => new WatchedLog(partition, { isDrawn: largest.has(partition) }))
    if (log !== undefined) watched.set(partition.dir, log)
    return log
  }
  return { watch, watched }
}

async function draw(
  partition: PartitionPath,
  watched: WatchedLog | undefined,
  found: FindingList,
  { samples, run }: ReportOptions,
): Promise<PartitionPicture> {
  let known = watched
  const walk = walkOnListing(
    partition,
    (listed) => {
      const options = {
        findings: found.findings,
        watched: known?.picture,
        plainEnd: known?.plainEnd,
      }
      // The figures from `verify` are used only once, because a repeated walk means that the log
      // has changed.
      known = undefined
      return partitionPicture(listed.fs, listed, options)
    },
    ({ errors }) => errors[0]?.message,
  )
  const picture = await run(`Drawing ${partition.name}`, (progress) => walkToEnd(walk, progress))
  const counts = found.countsFor(partition.name)
  try {
    const count = isKafkaInternalTopic(partition.topic) ? 0 : samples
    const records = await lastSamples(partition, count)
    return { ...picture, found: counts, samples: records }
  } catch (error) {
    if (!(error instanceof KafkatsError)) throw error
    return { ...picture, found: counts, samples: [], errors: [...picture.errors, error] }
  }
}

/** Chooses the partitions to draw: those with findings, and the largest. They keep their order. */
function choosePartitionsToDraw(
  partitions: readonly PartitionPath[],
  found: FindingList,
): PartitionPath[] {
  const ranked = partitions
    .filter(({ hasLog }) => hasLog)
    .map((partition) => {
      const { fatal, error, warning } = found.countsFor(partition.name)
      const hasFindings = fatal + error + warning > 0
      const bytes = usedBytesOf(partition)
      return {
        partition,
        // Partitions with findings rank first, and Kafka's internal topics last.
        rank: hasFindings ? 2 : isKafkaInternalTopic(partition.topic) ? 0 : 1,
        bytes,
      }
    })
    .filter(({ rank, bytes }) => rank > 1 || bytes > 0)
    .sort((a, b) => b.rank - a.rank || b.bytes - a.bytes)
    .slice(0, MAX_PICTURES)
  const chosen = new Set(ranked.map(({ partition }) => partition))
  return partitions.filter((partition) => chosen.has(partition))
}

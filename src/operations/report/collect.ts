import { availableParallelism } from 'node:os'
import { KafkatsError, NotAPartitionError } from '../../errors.ts'
import { diskFileSystem } from '../../storage/index.ts'
import { needLog, resolvePath, type PartitionPath } from '../locate/resolve-path.ts'
import { isKafkasOwn } from '../../internal-topics/internal-topics.ts'
import { logBytesIn } from '../summary/log-bytes.ts'
import { groupsOf, type GroupsOfRoot } from '../summary/groups.ts'
import { infoOf, type PathInfo } from '../summary/info.ts'
import {
  addRate,
  newRate,
  type RateStats,
  rateStats,
  type RateSums,
} from '../summary/stats-rate.ts'
import { topicsOf, type TopicSummary } from '../summary/topics.ts'
import { THREADS_FROM_BYTES } from '../parallel/chunks.ts'
import { bytesToVerify } from '../verify/plan.ts'
import { verify, type VerifyTotals } from '../verify/run.ts'
import { verifyInThreads } from '../verify/threads.ts'
import { FindingList, type FoundList } from './findings.ts'
import { partitionPicture, type PartitionPicture } from './partition.ts'
import { lastSamples } from './samples.ts'
import { shellQuoted } from '../../text/shell-quoted.ts'
import { nodeOfRoot } from '../locate/nodes.ts'

/** Of a log directory this many partitions are drawn: first those with something wrong, then the largest. */
const MAX_PICTURES = 30

export interface TopicRow extends TopicSummary {
  readonly rate: RateStats | null
}

/** Everything that a report shows. Its size depends on the number of topics and groups, not on that of the logs. */
export interface Report {
  readonly info: PathInfo
  readonly madeAt: bigint
  readonly verified: VerifyTotals
  readonly found: FoundList
  /** Of a log directory, and undefined for a partition; so are groups. */
  readonly topics: readonly TopicRow[] | undefined
  readonly groups: GroupsOfRoot | undefined
  readonly partitions: readonly PartitionPicture[]
  readonly partitionsLeftOut: number
  /** What could not be read. */
  readonly errors: readonly KafkatsError[]
}

type Walk<T> = Iterator<number, T, void> | AsyncIterator<number, T, void>

export interface ReportOptions {
  /** In milliseconds, for offsets that expire. */
  readonly now: bigint
  /** Records of each drawn partition whose contents are shown. */
  readonly samples: number
  /** Runs a walk that yields the bytes it has passed, and shows them. */
  readonly run: <T>(
    shown: { readonly text: string; readonly totalBytes?: number },
    walk: Walk<T>,
  ) => Promise<T>
  readonly yieldToEventLoop: () => Promise<void> | undefined
}

/** Looks at a partition directory or a log directory, as info, verify, topics, groups, segments and transactions do. */
export async function collectReport(path: string, options: ReportOptions): Promise<Report> {
  const { now, run } = options
  const target = resolvePath(path)
  if (target.kind === 'file') {
    throw new NotAPartitionError(`${path} is a file`, {
      file: path,
      hint: `run "kafkats report ${shellQuoted(target.partition.shown)}" to report on its directory`,
    })
  }
  if (target.kind === 'partition') needLog(target)
  const info = infoOf(path, diskFileSystem, now)
  const found = new FindingList()
  const totalBytes = bytesToVerify(diskFileSystem, [path])
  const verified = await run(
    { text: 'Verifying', totalBytes },
    verification(path, totalBytes, found),
  )
  const errors: KafkatsError[] = []
  let topics: readonly TopicRow[] | undefined
  let groups: GroupsOfRoot | undefined
  if (target.kind === 'data-root') {
    const rates = new Map<string, RateSums>()
    const counted = await run(
      { text: 'Counting', totalBytes },
      topicsOf(nodeOfRoot(target), {
        count: true,
        internal: true,
        onRecords: (topic, timestamp, records) => {
          const rate = rates.get(topic) ?? newRate()
          rates.set(topic, rate)
          addRate(rate, timestamp, records)
        },
      }),
    )
    topics = counted.topics.map((topic) => {
      return { ...topic, rate: rateStats(rates.get(topic.topic) ?? newRate()) }
    })
    groups = await run({ text: 'Reading groups', totalBytes: 0 }, groupsOf(nodeOfRoot(target), now))
    errors.push(...counted.errors, ...groups.errors)
  }
  const all = target.kind === 'partition' ? [target] : target.partitions
  const chosen = toDraw(all, found)
  const partitions: PartitionPicture[] = []
  for (const partition of chosen) partitions.push(await draw(partition, found, options))
  const partitionsLeftOut = all.length - chosen.length
  const madeAt = now
  return { info, madeAt, verified, found, topics, groups, partitions, partitionsLeftOut, errors }
}

function verification(path: string, bytes: number, found: FindingList): Walk<VerifyTotals> {
  const options = { deep: false, onFinding: found.add.bind(found) }
  return bytes < THREADS_FROM_BYTES.plain
    ? verify([path], { ...options, fileSystem: diskFileSystem })
    : verifyInThreads([path], { ...options, threads: availableParallelism() })
}

async function draw(
  partition: PartitionPath,
  found: FindingList,
  { samples, run, yieldToEventLoop }: ReportOptions,
): Promise<PartitionPicture> {
  const walk = partitionPicture(diskFileSystem, partition, { findings: found.findings })
  const picture = await run({ text: `Drawing ${partition.name}` }, walk)
  const counts = found.of(partition.name)
  try {
    const count = isKafkasOwn(partition.topic) ? 0 : samples
    const records = await lastSamples(partition.shown, count, yieldToEventLoop)
    return { ...picture, found: counts, samples: records }
  } catch (error) {
    if (!(error instanceof KafkatsError)) throw error
    return { ...picture, found: counts, samples: [], errors: [...picture.errors, error] }
  }
}

/** Those with findings and the largest, in the order of the log directory. */
function toDraw(partitions: readonly PartitionPath[], found: FindingList): PartitionPath[] {
  const ranked = partitions
    .filter(({ hasLog }) => hasLog)
    .map((partition) => {
      const { fatal, error, warning } = found.of(partition.name)
      const isWrong = fatal + error + warning > 0
      const bytes = logBytesIn(partition.dir)
      return {
        partition,
        rank: isWrong ? 2 : isKafkasOwn(partition.topic) ? 0 : 1,
        bytes,
      }
    })
    .filter(({ rank, bytes }) => rank > 1 || bytes > 0)
    .sort((a, b) => b.rank - a.rank || b.bytes - a.bytes)
    .slice(0, MAX_PICTURES)
  const chosen = new Set(ranked.map(({ partition }) => partition))
  return partitions.filter((partition) => chosen.has(partition))
}

/**
 * The work of the `info` command. It describes a log directory, a partition directory or a file on
 * one screen, and suggests the commands to run next.
 */
import { basename, dirname, join } from 'node:path'
import { type KafkatsError, NotAPartitionError } from '../../base/errors.ts'
import { METADATA_FOLDER } from '../../internal-topics/metadata/log.ts'
import { levelName, METADATA_VERSION_FEATURE } from '../../internal-topics/metadata/releases.ts'
import {
  CLEAN_SHUTDOWN_NAME,
  hasLiveWriter,
  mayBrokerRun,
  isLivePartitionFolder,
  type Log,
  META_PROPERTIES_NAME,
  originOf,
  readMetaProperties,
  wasClosedCleanly,
} from '../../storage/index.ts'
import { dumpEntries } from '../dump/entries.ts'
import { EXPIRY_HINT } from '../../sources/hints.ts'
import { dumpTarget, type DumpKind } from '../../sources/locate/file-target.ts'
import { inspectLog } from '../../sources/locate/partition-log.ts'
import type { FilePath, PartitionPath } from '../../sources/locate/resolve-path.ts'
import { usedBytesOf } from '../../sources/locate/used-sizes.ts'
import type { Source, TopicChoice } from '../../sources/locate/source.ts'
import { topicSettings } from '../../sources/locate/topic-settings.ts'
import { segmentFiles } from '../../sources/locate/segment-files.ts'
import { type OperationOptions, resultOf, walkToEnd } from '../../sources/operation.ts'
import { FindingList, type SeverityCounts } from '../../sources/finding-list.ts'
import type { Finding } from '../../sources/finding.ts'
import { findFullDisks, RETAIN_PURPOSE } from '../verify/full-disk.ts'
import { bytesToVerify } from '../verify/plan.ts'
import { verify } from '../verify/run.ts'
import { zooKeeperReleases } from '../verify/writer-era.ts'
import { attempt } from '../../sources/attempt.ts'
import { segmentStats } from './segment-stats.ts'
import { bashQuoted, shellQuoted } from '../../base/text/shell-quoted.ts'
import { livePartitions, needDataRoot } from '../../sources/locate/nodes.ts'
import { placementNotes, remoteNotes } from '../../internal-topics/placement/notes.ts'
import { expiryText, expiryTimeOf } from '../../sources/start-checks/expiry.ts'
import {
  lackNotes,
  type MirrorState,
  readMirrorState,
} from '../../internal-topics/placement/mirror-state.ts'
import { stillLostIn } from '../../sources/losses/mirror-gaps.ts'
import { offsetsOf } from './offsets.ts'
import { isKafkasOwn } from '../../internal-topics/internal-topics.ts'
import { metadataFileNotes } from '../../internal-topics/metadata/read-metadata-image.ts'
import { checkTopicPlacement } from '../verify/topic-placement.ts'
import { verifiedNodes } from '../verify/nodes.ts'
import { onListing } from '../../sources/locate/live-partition.ts'
import { metadataModeOf } from '../../internal-topics/placement/zookeeper.ts'
import { namedTarget } from '../dump/named-files.ts'
import { survey } from '../../sources/locate/survey.ts'

/** The value of one fact about a path. */
export type Fact =
  | string
  | number
  | bigint
  | boolean
  | null
  | Readonly<Record<string, string>>
  | readonly string[]

/** A short description of a path. */
export interface PathInfo {
  readonly path: string
  readonly kind: 'data-root' | 'partition' | 'file'
  /**
   * The facts, by their names in camel case. A name with `Timestamp` has milliseconds, and one with
   * `bytes` has bytes.
   */
  readonly facts: Readonly<Record<string, Fact>>
  /** The problems that show without reading whole logs. `verify` checks everything. */
  readonly problems: readonly string[]
  /**
   * Facts that matter but are no damage: an open transaction, data that is not on this disk, and
   * records that a broker would soon delete.
   */
  readonly notes: readonly string[]
  /**
   * The completeness of a mirror, absent for any other path. If a topic is selected, it lists only
   * that topic.
   */
  readonly mirror?: MirrorState
  /** Commands that give more detail, the most useful first. */
  readonly next: readonly { readonly command: string; readonly why: string }[]
}

/** A description of a path, with the result of verifying its logs if they are small. */
export interface CheckedInfo extends PathInfo {
  /**
   * The number of findings of `verify` by severity, or null if the logs are too large for a quick
   * check.
   */
  readonly found: SeverityCounts | null
  /** Set if the disk of a log directory is full. The first of `problems` then says so. */
  readonly isDiskFull?: true
}

/**
 * `info` verifies the logs only if they have at most this many bytes, in at most
 * {@link MAX_VERIFIED_PARTITIONS} partitions.
 */
const VERIFIED_BYTES = 64 * 1024 * 1024
const VERIFIED_PARTITIONS = 500
const SHOWN_FINDINGS = 5

type Quote = (word: string) => string

/**
 * Returns the result of {@link infoOf}, and adds full disks and the findings of `verify` if the
 * logs are small.
 * @param quote quotes the words of the commands in `next`. Programs run those commands, so the
 * default does not depend on the user's shell.
 */
export async function checkedInfoOf(
  source: Source,
  options: OperationOptions = {},
  quote: Quote = bashQuoted,
): Promise<CheckedInfo> {
  const info = await verifiedInfoOf(source, options, quote)
  const full = findFullDisks(source)
  if (full.length === 0) return info
  const retain = full.map(({ retainWords }) => ({
    command: retainWords.map(quote).join(' '),
    why: RETAIN_PURPOSE,
  }))
  return {
    ...info,
    isDiskFull: true,
    problems: [full.map(({ message }) => message).join('; '), ...info.problems],
    next: [...retain, ...info.next],
  }
}

async function verifiedInfoOf(
  source: Source,
  options: OperationOptions,
  quote: Quote,
): Promise<CheckedInfo> {
  const { fs, chosenTargets: paths } = source
  options.signal?.throwIfAborted()
  const info = infoOf(source, BigInt(Date.now()), quote)
  const hasLogs = info.kind !== 'file' || info.facts['fileKind'] === 'log'
  if (!hasLogs || Number(info.facts['partitions'] ?? 1) > VERIFIED_PARTITIONS) {
    return { ...info, found: null }
  }
  if (bytesToVerify(fs, paths) > VERIFIED_BYTES) return { ...info, found: null }
  const list = new FindingList()
  await walkToEnd(
    verify(paths, {
      fileSystem: fs,
      deep: false,
      nodes: verifiedNodes(source),
      onFinding: list.add.bind(list),
    }),
    options,
  )
  checkTopicPlacement(source, list.add.bind(list))
  const worst = ['fatal', 'error', 'warning'].flatMap((severity) =>
    list.findings.filter((finding) => finding.severity === severity),
  )
  const known = info.problems.filter(
    (problem) => !worst.some(({ message }) => source.shown(message) === problem),
  )
  const problems = [
    ...known,
    ...worst.slice(0, SHOWN_FINDINGS).map((each) => source.shown(problemText(each, source))),
  ]
  if (worst.length > SHOWN_FINDINGS) problems.push(`and ${worst.length - SHOWN_FINDINGS} more`)
  const others = info.next.filter(({ command }) => !command.startsWith('verify '))
  const next = problems.length === 0 ? others : withVerify(wordsOf(source, quote), problems, others)
  return { ...info, problems, next, found: list.counts }
}

function problemText({ message, file }: Finding, source: Source): string {
  return `${message} (${source.cluster === undefined ? basename(source.shown(file)) : file})`
}

/**
 * Describes a path without reading whole logs. Throws NotAPartitionError for a path that is none of
 * Kafka's files or directories.
 */
export function infoOf(
  source: Source,
  now = BigInt(Date.now()),
  quote: Quote = shellQuoted,
): PathInfo {
  const [only] = source.isList
    ? []
    : source
        .best()
        .flatMap<PartitionPath | FilePath>((found) =>
          found.kind === 'data-root' ? found.partitions : found,
        )
  survey(source, 'described')
  let info: PathInfo
  if (only === undefined) info = nodeInfo(source, now, quote)
  else if (only.kind === 'file') info = fileInfo(only, source, wordsOf(source, quote))
  else info = onListing(only, (listed) => partitionInfo(listed, wordsOf(source, quote), now))
  if (only?.kind !== 'file') info = withMirror(info, source, only)
  const shown = (text: string): string => source.shown(text)
  return {
    ...info,
    path: shown(info.path),
    problems: info.problems.map(shown),
    notes: info.notes.map(shown),
  }
}

function withMirror(info: PathInfo, source: Source, only: PartitionPath | undefined): PathInfo {
  const root = only === undefined ? source.chosenNode().roots[0]?.dir : only.root
  const state = root === undefined ? undefined : readMirrorState(source.fs, root)
  if (root === undefined || state === undefined) return info
  const { topic } = only ?? source
  const mirror = {
    ...state,
    topics: state.topics.filter((each) => each.topic === (topic ?? each.topic)),
  }
  return {
    ...info,
    mirror,
    notes: [
      ...lackNotes(state, {
        topics: mirror.topics.map((each) => each.topic),
        isLost: stillLostIn(source.fs, root),
      }),
      ...info.notes,
    ],
  }
}

/** Returns the quoted arguments with which another command reads the same source. */
function wordsOf(source: Source, quote: Quote, { topic, partition }: TopicChoice = source): string {
  const words = [
    ...(source.cluster === undefined
      ? source.named.map(({ shown }) => source.shown(shown))
      : source.paths.map((path) => source.shown(path))),
    ...(topic === undefined ? [] : ['--topic', topic]),
    ...(partition === undefined ? [] : ['--partition', String(partition)]),
    ...source.remoteFlags,
  ]
  return words.map(quote).join(' ')
}

function nodeInfo(source: Source, now: bigint, quote: Quote): PathInfo {
  const { fs, cluster } = source
  const { node, roots } = source.chosenNode()
  const { dir = '', shown = '' } = roots[0] ?? {}
  const { found, error } = node.metadata
  const metaPath = join(dir, META_PROPERTIES_NAME)
  // The error is dropped here, because `metadataFileNotes` reports it among the problems.
  const meta = fs.exists(metaPath) ? attempt([], () => readMetaProperties(fs, metaPath)) : undefined
  const partitions = livePartitions({ roots })
  const readable = partitions.filter(({ denial }) => denial === undefined)
  const level = found?.image.features.get(METADATA_VERSION_FEATURE)
  const others = (cluster === undefined ? roots : source.chosen.map(needDataRoot))
    .flatMap((root) => root.partitions)
    .filter(({ name }) => !isLivePartitionFolder(name))
  const own = partitions.filter(({ topic }) => isKafkasOwn(topic))
  const mode = metadataModeOf(fs, dir, { state: found?.state })
  const isBroker = meta !== undefined
  // Kafka leaves no marker of a clean shutdown in a directory that has only the metadata log.
  const wasClosed = (cluster ?? source.node()).roots
    .filter(
      (root) =>
        roots.length === 1 || root.partitions.map(({ name }) => name).join() !== METADATA_FOLDER,
    )
    .every((root) => fs.exists(join(root.dir, CLEAN_SHUTDOWN_NAME)))
  const isRunning = readable.some((each) => hasLiveWriter(fs, each.dir, dirname(each.dir)))
  const mayRun = !isRunning && roots.some((root) => mayBrokerRun(fs, root.dir))
  const problems = roots.flatMap((root) => metadataFileNotes(root.dir, fs))
  if (error !== undefined) problems.push(error.message)
  if (isBroker && !wasClosed && !isRunning) {
    problems.push(
      mayRun
        ? 'it is unknown whether a broker runs here or has crashed, because this system does not show locks: logs may end inside a batch'
        : `${cluster === undefined ? 'the' : 'a'} broker was not shut down cleanly, so logs may end inside a batch`,
    )
  }
  const words = wordsOf(source, quote)
  return {
    path: cluster === undefined ? shown : source.shown(source.paths[0] ?? ''),
    kind: 'data-root',
    facts: {
      ...(roots.length > 1 && { logDirectories: roots.map((root) => root.shown) }),
      clusterId: meta?.clusterId ?? null,
      nodeId: cluster === undefined ? (meta?.nodeId ?? null) : null,
      ...(cluster !== undefined && { nodeIds: cluster.layout.nodeIds.map(String) }),
      kafkaRelease:
        isBroker && mode === 'zookeeper'
          ? (zooKeeperReleases(fs, dir, { mode, meta }) ?? null)
          : null,
      metadataVersion: level === undefined ? null : levelName(level),
      isRunning: mayRun ? null : isRunning,
      closedCleanly: wasClosed,
      topics: new Set(partitions.map(({ topic }) => topic)).size,
      internalTopics: new Set(own.map(({ topic }) => topic)).size,
      partitions: partitions.length,
      internalPartitions: own.length,
      bytes: readable.reduce((sum, partition) => sum + usedBytesOf(partition), 0),
      beingDeletedOrStray: others.map(({ name }) => name),
    },
    problems,
    notes: [...placementNotes(node), ...notesOn(readable, now)],
    next: withVerify(words, problems, [
      { command: `topics ${words}`, why: 'lists the topics and their configs' },
      {
        command: `groups ${wordsOf(source, quote, { topic: source.topic })}`,
        why: 'lists the consumer groups and their lag',
      },
      {
        command: `transactions ${words}`,
        why: 'shows which transactions block consumers',
      },
    ]),
  }
}

function partitionInfo(partition: PartitionPath, words: string, now: bigint): PathInfo {
  const { fs, shown, dir, topic, root } = partition
  const errors: KafkatsError[] = []
  const isBeingWritten = hasLiveWriter(fs, dir, root)
  const facts: Record<string, Fact> = { topic, partition: partition.partition, isBeingWritten }
  const problems: string[] = []
  const notes: string[] = []
  if (!partition.hasLog) problems.push('the directory has no .log file')
  else {
    const isClosed =
      root === undefined ? wasClosedCleanly(fs, dir) : fs.exists(join(root, CLEAN_SHUTDOWN_NAME))
    if (!isClosed && !isBeingWritten) {
      problems.push('its writer did not close it: the log may end inside a batch')
    }
    attempt(errors, () => {
      inspectLog(partition, (log) => {
        const { highWatermark, lastStableOffset } = log
        Object.assign(facts, {
          closedCleanly: isClosed,
          segments: log.segments.length,
          bytes: log.sizeInBytes,
          ...offsetsOf(log),
          leaderEpoch: log.leaderEpochs.latestEpoch ?? null,
          newestTimestamp: newestTimestamp(log),
          settings: topicSettings(fs)(dir).own,
        })
        problems.push(...log.loadFindings.map(({ message }) => message))
        if (lastStableOffset < highWatermark) {
          notes.push(`a transaction is open since offset ${lastStableOffset}`)
        }
      })
    })
  }
  problems.push(...errors.map(({ message }) => message))
  return {
    path: shown,
    kind: 'partition',
    facts,
    problems,
    notes: partition.hasLog ? [...notes, ...notesOn([partition], now)] : [],
    next: withVerify(words, problems, [
      { command: `read ${words} --last 5`, why: 'its newest records' },
      { command: `stats ${words}`, why: 'sizes, codecs, keys' },
      { command: `segments ${words}`, why: 'lists its segments' },
    ]),
  }
}

/**
 * Returns notes on the offsets of these partitions that are only in remote storage, and on the
 * partitions that a broker's retention would soon empty.
 */
function notesOn(partitions: readonly PartitionPath[], now: bigint): string[] {
  const expired = partitions.filter((each) => isExpired(each, now)).map(({ name }) => name)
  return [
    ...remoteNotes(partitions, 'were not looked at'),
    ...(expired.length === 0 ? [] : [`${expiryText(expired)}; ${EXPIRY_HINT}`]),
  ]
}

function isExpired(partition: PartitionPath, now: bigint): boolean {
  const limit = partition.node && expiryTimeOf(partition.node, partition.topic, now)
  if (limit === undefined) return false
  const isOld = (log: Log): boolean => {
    // The newest segment is checked first, because in a log that is in use it settles the answer.
    const filled = log.segments.filter(({ size }) => size > 0).reverse()
    return filled.length > 0 && filled.every(({ largestTimestamp }) => largestTimestamp < limit)
  }
  return attempt([], () => inspectLog(partition, isOld)) === true
}

/**
 * Returns the largest timestamp of all segments. The last segment alone does not suffice: it may
 * have no batch yet, and after a crash a time index full of zeros.
 */
function newestTimestamp({ segments }: Log): bigint | null {
  const newest = segments.reduce((max, { largestTimestamp: each }) => (each > max ? each : max), 0n)
  return newest === 0n ? null : newest
}

/**
 * Adds `verify` to the suggested commands, in first place if something looks wrong. It is suggested
 * even without problems, because no record was read.
 */
function withVerify(
  words: string,
  problems: readonly string[],
  others: PathInfo['next'],
): PathInfo['next'] {
  const command = `verify ${words}`
  return problems.length > 0
    ? [{ command, why: 'shows exactly what is wrong' }, ...others]
    : [...others, { command, why: 'checks every batch' }]
}

const INDEX_KINDS: readonly DumpKind[] = ['offset-index', 'time-index', 'txn-index']

function fileInfo(file: FilePath, source: Source, words: string): PathInfo {
  const { fs } = file.partition
  const { shown } = file
  const target = dumpTarget(shown)
  if (target === undefined) {
    throw new NotAPartitionError(`${shown} is not a Kafka file`, {
      file: shown,
      hint: `"kafkats info ${shellQuoted(dirname(shown))}" looks at its directory`,
    })
  }
  const { kind, baseOffset } = target
  const errors: KafkatsError[] = []
  const facts: Record<string, Fact> = { fileKind: kind, bytes: fs.stat(shown)?.size ?? 0 }
  const { path, name } = namedTarget(source, target)
  if (baseOffset !== undefined && originOf(fs, shown).looseFile?.hasOffset !== false)
    facts['baseOffset'] = baseOffset
  if (kind === 'log' && baseOffset !== undefined) {
    attempt(errors, () => {
      const { stats, error } = resultOf(segmentStats(fs, segmentFiles(dirname(shown), baseOffset)))
      const { batches, records, lastOffset, firstTimestamp, lastTimestamp, compression } = stats
      const codecs = Object.keys(compression)
      Object.assign(facts, {
        bytes: stats.size,
        batches,
        records,
        lastOffset,
        firstTimestamp,
        lastTimestamp,
        codecs,
      })
      if (error !== undefined) errors.push(error)
    })
  } else if (kind !== 'log' && kind !== 'kraft-snapshot') {
    attempt(errors, () => {
      const all = dumpEntries(fs, target, { asKafka: false })
      let entries = 0
      while (all.next().done !== true) entries++
      facts['entries'] = entries
    })
  }
  const problems = errors.map(({ message }) => message)
  const index = INDEX_KINDS.includes(kind)
    ? [
        {
          command: `dump-index ${words} --check`,
          why: `checks ${name} against its log`,
        },
      ]
    : []
  return {
    path,
    kind: 'file',
    facts,
    problems,
    notes: [],
    next: [...index, { command: `dump ${words}`, why: 'everything in it' }],
  }
}

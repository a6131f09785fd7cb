/**
 * The work of the `info` command. It describes a log directory, a partition directory or a file on
 * one screen, and suggests the commands to run next.
 */
import { basename, dirname, join } from 'node:path'
import { type KafkatsError, NotAPartitionError } from '../../base/errors.ts'
import { METADATA_DIR_NAME } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import {
  levelName,
  METADATA_VERSION_FEATURE,
} from '../../kafka/internal-topics/metadata/releases.ts'
import {
  CLEAN_SHUTDOWN_NAME,
  hasLiveWriter,
  mayBrokerRun,
  isLivePartitionDir,
  type Log,
  META_PROPERTIES_NAME,
  originOf,
  readMetaProperties,
  wasClosedCleanly,
} from '../../storage/index.ts'
import { dumpEntries } from '../dump/entries.ts'
import { EXPIRY_HINT } from '../../sources/hints.ts'
import { dumpTarget, type DumpKind } from '../../sources/locate/files/dump-target.ts'
import { inspectLog } from '../../sources/locate/partition/inspect-log.ts'
import type { FilePath, PartitionPath } from '../../sources/locate/resolve-path.ts'
import { usedBytesOf } from '../../sources/locate/partition/used-sizes.ts'
import type { Source, TopicChoice } from '../../sources/locate/source.ts'
import { topicSettings } from '../../sources/locate/partition/topic-settings.ts'
import { segmentPaths } from '../../sources/locate/files/segment-paths.ts'
import { type OperationOptions, walkToEndSync, walkToEnd } from '../../sources/operation.ts'
import { FindingList, type SeverityCounts } from '../../sources/finding-list.ts'
import type { Finding } from '../../sources/finding.ts'
import { findFullDisks, RETAIN_PURPOSE } from '../verify/full-disk.ts'
import { bytesToVerify } from '../verify/thread-plan.ts'
import { verifyPaths } from '../verify/run.ts'
import { zooKeeperReleases } from '../verify/older-releases.ts'
import { collectDataError } from '../../sources/collect-data-error.ts'
import { segmentStats } from './segment-stats.ts'
import { bashQuoted, shellQuoted } from '../../base/text/shell-quoted.ts'
import { livePartitions, requireResolvedLogDir } from '../../sources/locate/cluster/nodes.ts'
import { placementNotes, remoteNotes } from '../../kafka/internal-topics/placement/notes.ts'
import { expiryText, expiryTimeOf } from '../../sources/start-checks/expiry.ts'
import {
  mirrorLackNotes,
  type MirrorState,
  readMirrorState,
} from '../../kafka/internal-topics/placement/mirror-state.ts'
import { stillLostIn } from '../../sources/losses/mirror-gaps.ts'
import { offsetsOfLog } from './offsets.ts'
import { isKafkaInternalTopic } from '../../kafka/internal-topics/internal-topics.ts'
import { metadataFileNotes } from '../../kafka/internal-topics/metadata/read-metadata-image.ts'
import { checkTopicPlacement } from '../verify/topic-placement.ts'
import { logDirsByNode } from '../verify/nodes.ts'
import { onListing } from '../../sources/locate/partition/live-partition.ts'
import { metadataModeOf } from '../../kafka/internal-topics/placement/zookeeper.ts'
import { displayTarget } from '../dump/display-paths.ts'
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
const MAX_VERIFIED_BYTES = 64 * 1024 * 1024
const MAX_VERIFIED_PARTITIONS = 500
const MAX_LISTED_FINDINGS = 5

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
  const retain = full.map(({ retainArguments }) => ({
    command: retainArguments.map(quote).join(' '),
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
  if (!hasLogs || Number(info.facts['partitions'] ?? 1) > MAX_VERIFIED_PARTITIONS) {
    return { ...info, found: null }
  }
  if (bytesToVerify(fs, paths) > MAX_VERIFIED_BYTES) return { ...info, found: null }
  const list = new FindingList()
  await walkToEnd(
    verifyPaths(paths, {
      fileSystem: fs,
      deep: false,
      nodes: logDirsByNode(source),
      onFinding: list.add.bind(list),
    }),
    options,
  )
  checkTopicPlacement(source, list.add.bind(list))
  // A problem that `verify` has found too is listed only once, as its finding.
  const messages = worstOf(list.findings).map(({ message }) => source.toDisplayText(message))
  const problems = [
    ...info.problems.filter((problem) => !messages.includes(problem)),
    ...worstFindingTexts(list.findings, (each) => source.toDisplayText(problemText(each, source))),
  ]
  const others = info.next.filter(({ command }) => !command.startsWith('verify '))
  const next =
    problems.length === 0 ? others : withVerify(argumentsOf(source, quote), problems, others)
  return { ...info, problems, next, found: list.counts }
}

/** Returns the findings that are no mere notes, the most severe first. */
function worstOf(findings: readonly Finding[]): Finding[] {
  return ['fatal', 'error', 'warning'].flatMap((severity) =>
    findings.filter((finding) => finding.severity === severity),
  )
}

/** Words the worst findings for a list of problems, and counts those that do not fit on a screen. */
export function worstFindingTexts(
  findings: readonly Finding[],
  textOf: (finding: Finding) => string,
): string[] {
  const worst = worstOf(findings)
  const more = worst.length - MAX_LISTED_FINDINGS
  return [
    ...worst.slice(0, MAX_LISTED_FINDINGS).map(textOf),
    ...(more > 0 ? [`and ${more} more`] : []),
  ]
}

function problemText({ message, file }: Finding, source: Source): string {
  return `${message} (${source.cluster === undefined ? basename(source.toDisplayText(file)) : file})`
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
  // `only` is the single partition or file to describe, and undefined if a whole node or cluster is
  // described.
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
  else if (only.kind === 'file') info = fileInfo(only, source, argumentsOf(source, quote))
  else info = onListing(only, (listed) => partitionInfo(listed, argumentsOf(source, quote), now))
  if (only?.kind !== 'file') info = withMirror(info, source, only)
  const toDisplayText = (text: string): string => source.toDisplayText(text)
  return {
    ...info,
    path: toDisplayText(info.path),
    problems: info.problems.map(toDisplayText),
    notes: info.notes.map(toDisplayText),
  }
}

function withMirror(info: PathInfo, source: Source, only: PartitionPath | undefined): PathInfo {
  const logDir = only === undefined ? source.chosenNode().logDirs[0]?.dir : only.logDir
  const state = logDir === undefined ? undefined : readMirrorState(source.fs, logDir)
  if (logDir === undefined || state === undefined) return info
  const { topic } = only ?? source
  const mirror = {
    ...state,
    topics: state.topics.filter((each) => each.topic === (topic ?? each.topic)),
  }
  return {
    ...info,
    mirror,
    notes: [
      ...mirrorLackNotes(state, {
        topics: mirror.topics.map((each) => each.topic),
        isLost: stillLostIn(source.fs, logDir),
      }),
      ...info.notes,
    ],
  }
}

/** Returns the quoted arguments with which another command reads the same source. */
function argumentsOf(
  source: Source,
  quote: Quote,
  { topic, partition }: TopicChoice = source,
): string {
  const words = [
    ...(source.cluster === undefined
      ? source.named.map(({ displayPath }) => source.toDisplayText(displayPath))
      : source.paths.map((path) => source.toDisplayText(path))),
    ...(topic === undefined ? [] : ['--topic', topic]),
    ...(partition === undefined ? [] : ['--partition', String(partition)]),
    ...source.remoteFlags,
  ]
  return words.map(quote).join(' ')
}

function nodeInfo(source: Source, now: bigint, quote: Quote): PathInfo {
  const { fs, cluster } = source
  const { node, logDirs } = source.chosenNode()
  const { dir = '', displayPath = '' } = logDirs[0] ?? {}
  const { found, error } = node.metadata
  const metaPath = join(dir, META_PROPERTIES_NAME)
  // The error is dropped here, because `metadataFileNotes` reports it among the problems.
  const meta = fs.exists(metaPath)
    ? collectDataError([], () => readMetaProperties(fs, metaPath))
    : undefined
  const partitions = livePartitions({ logDirs })
  const readable = partitions.filter(({ listingError }) => listingError === undefined)
  const level = found?.image.features.get(METADATA_VERSION_FEATURE)
  const others = (cluster === undefined ? logDirs : source.chosen.map(requireResolvedLogDir))
    .flatMap((logDir) => logDir.partitions)
    .filter(({ name }) => !isLivePartitionDir(name))
  const internal = partitions.filter(({ topic }) => isKafkaInternalTopic(topic))
  const mode = metadataModeOf(fs, dir, { state: found?.state })
  const isBroker = meta !== undefined
  // Kafka leaves no marker of a clean shutdown in a directory that has only the metadata log.
  const wasClosed = (cluster ?? source.node()).logDirs
    .filter(
      (logDir) =>
        logDirs.length === 1 ||
        logDir.partitions.map(({ name }) => name).join() !== METADATA_DIR_NAME,
    )
    .every((logDir) => fs.exists(join(logDir.dir, CLEAN_SHUTDOWN_NAME)))
  const isRunning = readable.some((each) => hasLiveWriter(fs, each.dir, dirname(each.dir)))
  const mayRun = !isRunning && logDirs.some((logDir) => mayBrokerRun(fs, logDir.dir))
  const problems = logDirs.flatMap((logDir) => metadataFileNotes(logDir.dir, fs))
  if (error !== undefined) problems.push(error.message)
  if (isBroker && !wasClosed && !isRunning) {
    problems.push(
      mayRun
        ? 'it is unknown whether a broker runs here or has crashed, because this system does not show locks: logs may end inside a batch'
        : `${cluster === undefined ? 'the' : 'a'} broker was not shut down cleanly, so logs may end inside a batch`,
    )
  }
  const words = argumentsOf(source, quote)
  return {
    path: cluster === undefined ? displayPath : source.toDisplayText(source.paths[0] ?? ''),
    kind: 'data-root',
    facts: {
      ...(logDirs.length > 1 && { logDirectories: logDirs.map((logDir) => logDir.displayPath) }),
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
      internalTopics: new Set(internal.map(({ topic }) => topic)).size,
      partitions: partitions.length,
      internalPartitions: internal.length,
      bytes: readable.reduce((sum, partition) => sum + usedBytesOf(partition), 0),
      beingDeletedOrStray: others.map(({ name }) => name),
    },
    problems,
    notes: [...placementNotes(node), ...notesOn(readable, now)],
    next: withVerify(words, problems, [
      { command: `topics ${words}`, why: 'lists the topics and their configs' },
      {
        command: `groups ${argumentsOf(source, quote, { topic: source.topic })}`,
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
  const { fs, displayPath, dir, topic, logDir } = partition
  const errors: KafkatsError[] = []
  const isBeingWritten = hasLiveWriter(fs, dir, logDir)
  const facts: Record<string, Fact> = { topic, partition: partition.partition, isBeingWritten }
  const problems: string[] = []
  const notes: string[] = []
  if (!partition.hasLog) problems.push('the directory has no .log file')
  else {
    const isClosed =
      logDir === undefined
        ? wasClosedCleanly(fs, dir)
        : fs.exists(join(logDir, CLEAN_SHUTDOWN_NAME))
    if (!isClosed && !isBeingWritten) {
      problems.push('its writer did not close it: the log may end inside a batch')
    }
    collectDataError(errors, () => {
      inspectLog(partition, (log) => {
        const { highWatermark, lastStableOffset } = log
        Object.assign(facts, {
          closedCleanly: isClosed,
          segments: log.segments.length,
          bytes: log.sizeInBytes,
          ...offsetsOfLog(log),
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
    path: displayPath,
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
  return collectDataError([], () => inspectLog(partition, isOld)) === true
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
  const { displayPath } = file
  const target = dumpTarget(displayPath)
  if (target === undefined) {
    throw new NotAPartitionError(`${displayPath} is not a Kafka file`, {
      file: displayPath,
      hint: `"kafkats info ${shellQuoted(dirname(displayPath))}" looks at its directory`,
    })
  }
  const { kind, baseOffset } = target
  const errors: KafkatsError[] = []
  const facts: Record<string, Fact> = { fileKind: kind, bytes: fs.stat(displayPath)?.size ?? 0 }
  const { path, name } = displayTarget(source, target)
  if (baseOffset !== undefined && originOf(fs, displayPath).standaloneFile?.hasOffset !== false)
    facts['baseOffset'] = baseOffset
  if (kind === 'log' && baseOffset !== undefined) {
    collectDataError(errors, () => {
      const { stats, error } = walkToEndSync(
        segmentStats(fs, segmentPaths(dirname(displayPath), baseOffset)),
      )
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
    collectDataError(errors, () => {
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

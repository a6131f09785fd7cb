/**
 * Plans `recover --only-voter`, which revives a dynamic KRaft quorum that has lost its majority by
 * making one controller its only voter. The plan chooses the newest copy of the metadata log among
 * the node's own and those given with `--from`, and the epoch with which the new quorum starts.
 */
import { join } from 'node:path'
import { CorruptBatchError, InvalidArgumentError, type KafkatsError } from '../../../base/errors.ts'
import { ifIntact } from '../../../base/machine-failure.ts'
import {
  METADATA_DIR_NAME,
  type MetadataLog,
  readMetadataLog,
} from '../../../kafka/internal-topics/metadata/metadata-log.ts'
import { NewerMetadataError } from '../../../kafka/internal-topics/metadata/newer-records.ts'
import { quorumOf, type QuorumVoter } from '../../../kafka/internal-topics/metadata/quorum.ts'
import {
  QUORUM_STATE_NAME,
  readQuorumState,
} from '../../../kafka/internal-topics/metadata/quorum-state.ts'
import { logDirectoryAt } from '../../../kafka/internal-topics/placement/node-log-dirs.ts'
import { MetadataChoice } from '../../../sources/locate/metadata/metadata-choice.ts'
import {
  clusterIdOf,
  metadataCopiesIn,
  withCopiesBelow,
} from '../../../sources/locate/metadata/find-copies.ts'
import { MetadataCopy, newestFirst } from '../../../sources/locate/metadata/metadata-copy.ts'
import { requireResolvedLogDir, nodeOf } from '../../../sources/locate/cluster/nodes.ts'
import {
  type LogDirPath,
  type PartitionPath,
  partitionPath,
  resolvePath,
} from '../../../sources/locate/resolve-path.ts'
import type { Source } from '../../../sources/locate/source.ts'
import { RepairRefusedError } from '../../../sources/start-checks/refusal.ts'
import {
  dryRunOf,
  ensureNoBroker,
  hasMounts,
  logFileName,
  META_PROPERTIES_NAME,
  parseFileName,
} from '../../../storage/index.ts'
import type { RepairOptions } from '../../repair/run-repair.ts'
import { refuseRunningBrokers } from '../../repair/target.ts'
import { highest } from '../../../base/collections/highest.ts'
import { advice, kafkats } from '../../../base/text/advice.ts'

/**
 * The amount by which the new quorum's epoch exceeds every known one. Lost voters that return can
 * elect a leader among themselves, and must not reach the epoch of the new quorum.
 */
const EPOCH_MARGIN = 1000

const FORMAT_HINT =
  'name the log directory of a controller, or format a new one with "kafka-storage.sh format --standalone" and the old cluster id, and give this one with --from'

export interface OnlyVoter extends QuorumVoter {
  readonly directoryId: string
}

/** The metadata with which a node becomes the only voter. */
export interface RevivalPlan {
  /** The node's metadata log, whose directory may be missing. */
  readonly target: PartitionPath
  readonly voter: OnlyVoter
  /** The ranking of all copies of the metadata log, of which `best` is the first. */
  readonly choice: MetadataChoice
  readonly best: MetadataCopy
  /** The contents of `best`. */
  readonly log: MetadataLog
  /** All log directories that the user named or that were found nearby. */
  readonly logDirs: readonly LogDirPath[]
  /** Whether the node already has the best copy, and that copy names it as the only voter. */
  readonly isOnlyVoter: boolean
  /** The last epoch of the log after the repair. */
  readonly epoch: number
  /**
   * The node's own copy if an earlier revival took it and `best` is newer, and otherwise undefined.
   * It is not part of `choice`.
   */
  readonly outdated: MetadataCopy | undefined
}

/**
 * Ranks the copies of the metadata log and returns the plan, without changing anything. Throws
 * PartitionLockedError for a running node, RepairRefusedError if the best copy is damaged, and
 * InvalidArgumentError for a copy from another cluster, a static quorum, or a node that cannot be a
 * voter.
 */
export function planRevival(
  source: Source,
  from: Source | undefined,
  options: RepairOptions,
): RevivalPlan {
  const { fs } = source
  const { logDirs: named, node } = nodeOf(source.named, fs)
  const logDir = named.find(({ dir }) => dir === (node.metadataDir ?? dir))
  if (logDir === undefined) {
    throw new InvalidArgumentError(`the metadata log of this node is in ${node.metadataDir}`, {
      hint: 'name that log directory too',
    })
  }
  const target = partitionPath(
    fs,
    join(logDir.dir, METADATA_DIR_NAME),
    join(logDir.displayPath, METADATA_DIR_NAME),
    node,
  )
  refuseRunningBrokers([target], options)
  const others = from && withCopiesBelow(from)
  const nearby = node.nearbyDirectories.map((dir) => requireResolvedLogDir(resolvePath(dir, fs)))
  const all = [...(others?.named ?? []), ...nearby, ...named].filter(
    (found) => found.kind === 'data-root',
  )
  const logDirs = [...new Map(all.map((each) => [each.dir, each])).values()]
  const copies = otherCopies(others, target, options)
  const ranking = new MetadataChoice([target, ...copies], logDirs)
  clusterIdOf(ranking, 'a new controller must be formatted with the old cluster id')
  const outdated = findOutdatedRevival(ranking, target)
  const choice = outdated === undefined ? ranking : new MetadataChoice(copies, logDirs)
  const { best, log } = soundBest(choice, target)
  const { kind, voters } = quorumOf(log)
  if (kind === 'static') throw staticQuorumError(best, target)
  const voter = voterAt(logDir, log)
  const isOnlyVoter = best.path === target && voters.every((each) => isSame(each, voter))
  const epoch = isOnlyVoter
    ? log.lastEpoch
    : Math.max(...ranking.copies.map(highestEpoch)) + EPOCH_MARGIN
  return { target, voter, choice, best, log, logDirs, isOnlyVoter, epoch, outdated }
}

/**
 * Returns the node's own copy if it ranks above a newer one only because an earlier revival raised
 * its epoch.
 */
function findOutdatedRevival(
  { copies }: MetadataChoice,
  target: PartitionPath,
): MetadataCopy | undefined {
  const [best] = copies
  if (best?.path !== target) return undefined
  const own = beforeRevival(best)
  if (own === best) return undefined
  return newestFirst([own, ...copies.slice(1).map(beforeRevival)])[0] === own ? undefined : own
}

/**
 * Returns a copy as it was before the voters record of a revival, if that is still its last record.
 * Any other copy is returned unchanged.
 */
function beforeRevival(copy: MetadataCopy): MetadataCopy {
  const endOffset = copy.endOffset - 1n
  if (endOffset <= 0n) return copy
  const lastEpoch =
    copy.findBatch(endOffset - 1n)?.epoch ?? copy.snapshots.at(-1)?.epoch ?? copy.lastEpoch
  // A revival puts its voters record into a segment of its own, and raises the epoch by at least
  // `EPOCH_MARGIN`.
  const isRevived =
    copy.path.logNames.includes(logFileName(endOffset)) &&
    copy.lastEpoch - lastEpoch >= EPOCH_MARGIN
  return isRevived ? new MetadataCopy(copy.path, { lastEpoch, endOffset }) : copy
}

function otherCopies(
  others: Source | undefined,
  target: PartitionPath,
  { fs: own }: RepairOptions,
): readonly PartitionPath[] {
  if (others === undefined) return []
  const copies = metadataCopiesIn(others)
  if (copies.length === 0) {
    throw new InvalidArgumentError(
      others.toDisplayText(`${others.paths.join(', ')} has no metadata log`),
      {
        hint: `give --from the log directory that holds ${METADATA_DIR_NAME}, or a copy of that`,
      },
    )
  }
  // A running node is refused, because it may still receive newer metadata. The lock that a crashed
  // node has left does not prevent reading.
  for (const { fs, logDir } of copies)
    if (logDir !== undefined)
      ensureNoBroker(dryRunOf(own) && !hasMounts(fs) ? own : fs, logDir, { brokerIsStopped: true })
  return copies.filter(({ dir }) => dir !== target.dir)
}

function soundBest(
  { copies: [best] }: MetadataChoice,
  target: PartitionPath,
): Pick<RevivalPlan, 'best' | 'log'> {
  const { log, error } = best?.contents ?? {}
  const damage = error ?? (best && log && lostEnd(best, log))
  if (error instanceof NewerMetadataError) throw error
  if (best !== undefined && damage !== undefined) throw damagedCopy(best, damage)
  if (best !== undefined && log !== undefined) return { best, log }
  throw new InvalidArgumentError(`${target.displayPath} has no metadata`, {
    file: target.displayPath,
    hint: 'give --from the copies of the other nodes, brokers included',
  })
}

/**
 * Returns the refusal for a best copy that is damaged, so that a controller would fail on it or
 * lose metadata.
 */
export function damagedCopy(
  { path: { displayPath } }: MetadataCopy,
  damage: KafkatsError,
): RepairRefusedError {
  return new RepairRefusedError(
    `nothing was changed, because the newest metadata, in ${displayPath}, is damaged`,
    damage,
    advice`${kafkats('recover', { dirs: [displayPath], flags: ['--from', 'OTHER'] })} repairs it from another node; to use an older copy instead, move this one away`,
  )
}

/**
 * Returns an error if the copy has lost its end. A reader takes a damaged last batch for a torn
 * write, but a producer snapshot after it shows that it was once complete.
 */
function lostEnd(copy: MetadataCopy, log: MetadataLog): CorruptBatchError | undefined {
  const { fs, dir } = copy.path
  const reachedOffset = highest(
    copy.withLostEnd().endOffset,
    ...fs
      .list(dir)
      .map(parseFileName)
      .map((file) =>
        file?.kind === 'snapshot' && file.suffix === '' ? file.baseOffset : undefined,
      ),
  )
  if (log.endOffset >= reachedOffset && log.lastEpoch >= copy.lastEpoch) return undefined
  return new CorruptBatchError(
    `it ends at offset ${log.endOffset} in epoch ${log.lastEpoch}, but had reached offset ${reachedOffset} and epoch ${copy.lastEpoch}`,
    { file: dir },
  )
}

function staticQuorumError({ path }: MetadataCopy, target: PartitionPath): InvalidArgumentError {
  const copy =
    path === target
      ? ''
      : `replace ${target.displayPath} with a copy of ${path.displayPath}, which is newer, and `
  return new InvalidArgumentError(
    'the quorum is static, so the config names its voters, and the metadata log needs no repair',
    {
      file: path.displayPath,
      hint: `${copy}name only this node in controller.quorum.voters on every node; keep the lost controllers off`,
    },
  )
}

/**
 * Returns the identity and the listeners of the node as a voter. Outdated listeners are good
 * enough, because Kafka corrects them once it has elected the voter.
 */
function voterAt({ dir, displayPath, node: { fs } }: LogDirPath, log: MetadataLog): OnlyVoter {
  const { nodeId: id, directoryId } = logDirectoryAt(fs, dir).meta ?? {}
  if (id === undefined || directoryId === undefined) {
    throw new InvalidArgumentError(
      `${displayPath} has no ${META_PROPERTIES_NAME} with a node id and a directory id`,
      { file: displayPath, hint: FORMAT_HINT },
    )
  }
  const own = ifIntact(() => readMetadataLog(fs, dir, { withoutQuorumState: true }))
  const voters = [log, own].flatMap((each) => (each === undefined ? [] : quorumOf(each).voters))
  const knownVoter = voters.find((each) => isSame(each, { id, directoryId }))
  if (knownVoter !== undefined) return { ...knownVoter, directoryId }
  // A controller's registration counts only if the directory has a metadata log. Otherwise it may
  // be another disk of the node, and Kafka does not start with two such logs.
  const registered = fs.exists(join(dir, METADATA_DIR_NAME))
    ? log.state.controllers.get(id)
    : undefined
  if (registered === undefined) {
    throw new InvalidArgumentError(
      `the metadata knows no controller ${id} with the directory id of ${displayPath}`,
      { file: displayPath, hint: FORMAT_HINT },
    )
  }
  return {
    id,
    directoryId,
    listeners: registered.endPoints.map(({ name, host, port }) => ({ name, host, port })),
  }
}

function isSame(a: QuorumVoter, b: Omit<QuorumVoter, 'listeners'>): boolean {
  return a.id === b.id && a.directoryId === b.directoryId
}

/**
 * Returns the highest epoch that a node has seen. Failed elections raise the epoch in
 * `quorum-state` without leaving a record.
 */
function highestEpoch({ lastEpoch, path: { fs, dir } }: MetadataCopy): number {
  const state = ifIntact(() => readQuorumState(fs, join(dir, QUORUM_STATE_NAME)))
  return Math.max(lastEpoch, state?.leaderEpoch ?? 0)
}

/**
 * Reads the cluster's metadata from files for the `metadata` command, whose result
 * operations/summary/metadata.ts builds.
 */
import { basename, dirname } from 'node:path'
import { quorumOf } from '../../kafka/internal-topics/metadata/quorum.ts'
import { usesZooKeeper } from '../../kafka/internal-topics/placement/zookeeper.ts'
import { MetadataChoice } from '../../sources/locate/metadata/metadata-choice.ts'
import type { Source } from '../../sources/locate/source.ts'
import { type ClusterMetadata, metadataOfNode, type MetadataCopySummary } from './metadata.ts'
import {
  clusterIdOf,
  metadataCopiesIn,
  absentCopyNotes,
  withCopiesBelow,
} from '../../sources/locate/metadata/find-copies.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import {
  METADATA_DIR_NAME,
  readFirstSegments,
  readStandaloneSnapshot,
} from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { parseSnapshotName } from '../../kafka/internal-topics/metadata/snapshot-files.ts'
import { dumpTarget } from '../../sources/locate/files/dump-target.ts'
import type { FilePath, ResolvedPath } from '../../sources/locate/resolve-path.ts'
import { findDecoders } from '../../read/print/internal-topic-hint.ts'
import { segmentBases, topicIdIn } from '../../storage/index.ts'

/**
 * Returns the metadata of the best copy among log directories and copies of `__cluster_metadata-0`,
 * with its quorum and the ranking of the copies. The paths may also be one snapshot file, or the
 * first segments of the log.
 * @throws InvalidArgumentError for other paths, or for several clusters
 * @throws the damage of the best copy, if no other copy makes up for it
 */
export function storedMetadata(given: Source): ClusterMetadata {
  const source = withCopiesBelow(given)
  const { fs, named } = source
  if (named.every(isSegments)) return metadataOfSegments(given)
  const file = named.find((found) => found.kind === 'file')
  if (file !== undefined) return metadataOfFile(file, given)
  const choice = new MetadataChoice(
    metadataCopiesIn(source),
    named.filter((found) => found.kind === 'data-root'),
  )
  const { copies, log } = choice
  const [best] = copies
  const clusterId = clusterIdOf(choice, 'run the command once for each cluster') ?? null
  const error = best?.contents.error
  if (error !== undefined && (log === undefined || copies.length === 1)) throw choice.loss ?? error
  if (best === undefined || log === undefined) return metadataOfNode(source.node())
  const unseen = copies.length > 1 ? absentCopyNotes(choice) : []
  for (const text of [...choice.notes, ...unseen]) source.note(text)
  if (usesZooKeeper(fs, dirname(best.path.dir), log.state))
    source.note(
      'ZooKeeper has the metadata of this broker; this log comes from a migration to KRaft, and is outdated if that was rolled back',
    )
  return {
    clusterId,
    leaderId: null,
    end: { offset: log.endOffset, epoch: log.lastEpoch },
    state: log.state,
    newerRecords: log.newerRecords,
    stored: { quorum: quorumOf(log), copies: summariesOf(choice, source) },
  }
}

/**
 * Returns whether a path is a `.log` file, or a directory of renamed ones that nothing marks as a
 * copy of the metadata log.
 */
function isSegments(found: ResolvedPath): boolean {
  if (found.kind === 'file') return dumpTarget(found.displayPath)?.kind === 'log'
  if (found.kind !== 'partition' || !found.origin.isJoined) return false
  return found.name !== METADATA_DIR_NAME && topicIdIn(found.fs, found.dir) === undefined
}

function metadataOfSegments(given: Source): ClusterMetadata {
  // `--topic` selects among the topics in the metadata, so it must not filter the files.
  const source = given.with({ topic: undefined, partition: undefined })
  const [file = ''] = source.paths
  const refusal = (why: string): InvalidArgumentError =>
    new InvalidArgumentError(why, {
      file,
      hint: 'name a log directory, a copy of __cluster_metadata-0, its segments from offset 0 on, or one of its .checkpoint files',
    })
  const [only, ...others] = source.wholeLogs()
  if (only === undefined || others.length > 0)
    throw refusal('the files are not the segments of one log')
  const { fs, dir, name } = only.partition
  if (name !== METADATA_DIR_NAME && findDecoders(only)?.includes('metadata') !== true)
    throw refusal(`${file} does not begin with records of the metadata log`)
  const segments = only.segment === undefined ? segmentBases(fs, dir) : [only.segment]
  if (segments[0] !== 0n)
    throw refusal(
      `${file} has only the changes from offset ${segments[0]} on, and not the state before`,
    )
  const [joined] = source.joinedLogs()
  const [gap] = joined?.gaps() ?? []
  if (gap !== undefined)
    throw refusal(`the files lack the changes at offsets ${gap.from} to ${gap.to - 1n}`)
  const log = readFirstSegments(fs, dir, segments)
  const { state, newerRecords, endOffset, lastEpoch } = log
  source.note(`this is the state before offset ${endOffset}; any later segment has newer changes`)
  const end = { offset: endOffset, epoch: lastEpoch }
  const stored = { quorum: quorumOf(log), copies: [] }
  return { clusterId: null, leaderId: null, end, state, newerRecords, stored }
}

function metadataOfFile({ displayPath }: FilePath, source: Source): ClusterMetadata {
  const isSnapshot = dumpTarget(displayPath)?.kind === 'kraft-snapshot'
  if (!isSnapshot || source.paths.length > 1) {
    const why = isSnapshot
      ? 'can only be read by itself'
      : 'is not a log directory or a snapshot of the metadata'
    throw new InvalidArgumentError(`${displayPath} ${why}`, {
      file: displayPath,
      hint: 'name log directories, copies of __cluster_metadata-0, or its first segments or one .checkpoint file',
    })
  }
  const snapshot = readStandaloneSnapshot(source.fs, displayPath)
  const { state, newerRecords } = snapshot
  const end = parseSnapshotName(basename(source.toDisplayText(displayPath))) ?? {
    offset: -1n,
    epoch: -1,
  }
  const stored = { quorum: quorumOf(snapshot), copies: [] }
  return { clusterId: null, leaderId: null, end, state, newerRecords, stored }
}

function summariesOf({ copies, conflicts }: MetadataChoice, source: Source): MetadataCopySummary[] {
  return copies.map((copy) => ({
    path: source.toDisplayText(copy.path.displayPath),
    nodeId: copy.meta?.nodeId ?? null,
    lastEpoch: copy.lastEpoch,
    endOffset: copy.endOffset,
    snapshotOffset: copy.snapshots.at(-1)?.offset ?? null,
    damage: copy.contents.error?.message ?? null,
    conflict: conflicts.get(copy) ?? null,
  }))
}

/**
 * Writes the metadata log for `recover --only-voter`, which revives a KRaft quorum by making one
 * node its only voter. The new files are first drafted in memory, and then put on the disk one
 * whole file at a time.
 */
import { basename, join } from 'node:path'
import { closeAfter } from '../../../base/close-after.ts'
import { onlyVoterBatch } from '../../../kafka/internal-topics/metadata/kraft-control.ts'
import { METADATA_TOPIC_ID } from '../../../kafka/internal-topics/metadata/metadata-log.ts'
import {
  QUORUM_STATE_NAME,
  writeQuorumState,
} from '../../../kafka/internal-topics/metadata/quorum-state.ts'
import {
  copyInto,
  type FileChange,
  type FileSystem,
  KRAFT_SNAPSHOT_SUFFIX,
  LOG_SUFFIX,
  logFileName,
  type OverlayFileSystem,
  parseFileName,
  type Permitted,
  TMP_SUFFIX,
} from '../../../storage/index.ts'
import type { RepairOptions } from '../../repair/run-repair.ts'
import { withWriter } from '../../repair/with-writer.ts'
import { damagedCopy, type RevivalPlan } from './plan.ts'
import { CorruptBatchError } from '../../../base/errors.ts'

/**
 * Drafts the node's new metadata log in memory: the best copy of the log, a voters record that
 * names only this node, and its `quorum-state`.
 * @returns the log start offset
 */
export function draftRevival(
  { fs, permit }: Permitted<OverlayFileSystem>,
  plan: RevivalPlan,
  options: RepairOptions,
): bigint {
  const {
    target,
    best,
    voter,
    epoch,
    log: { endOffset, snapshotOffset = 0n },
  } = plan
  if (best.path !== target) takeBestCopy(fs, plan)
  const logStartOffset = withWriter(
    { fs, permit },
    target,
    options,
    ({ log }) => {
      // A node that has just fetched a snapshot may not have emptied its log yet.
      if (log.logEndOffset < snapshotOffset) log.truncateFullyAndStartAt(snapshotOffset)
      if (log.logEndOffset !== endOffset) {
        const message = `recovery ends it at offset ${log.logEndOffset} instead of ${endOffset}`
        throw damagedCopy(best, new CorruptBatchError(message, { file: best.path.dir }))
      }
      if (!plan.isOnlyVoter) {
        // The voters record gets a segment of its own, so that a single rename makes it appear.
        if (log.segments.at(-1)?.baseOffset !== endOffset) log.roll()
        const place = { baseOffset: endOffset, epoch, timestamp: options.now }
        log.appendAsFollower(
          onlyVoterBatch(place, {
            voterId: voter.id,
            voterDirectoryId: voter.directoryId,
            endpoints: voter.listeners,
          }),
        )
      }
      return log.logStartOffset
    },
    { create: true, cleanShutdown: false, topicId: METADATA_TOPIC_ID },
  )
  writeQuorumState(fs, join(target.dir, QUORUM_STATE_NAME), {
    version: 1,
    leaderId: -1,
    leaderEpoch: epoch,
    voters: [],
  })
  return logStartOffset
}

/**
 * Replaces the segments, indexes and snapshots of the node's log with those of the best copy.
 * `place` only links a file into the draft, and copies no bytes.
 */
function takeBestCopy(fs: OverlayFileSystem, { target, best: { path: from } }: RevivalPlan): void {
  for (const name of fs.list(target.dir))
    if (parseFileName(name) !== undefined) fs.remove(join(target.dir, name))
  for (const name of from.fs.list(from.dir)) {
    if (parseFileName(name)?.suffix !== '') continue
    const path = join(from.dir, name)
    fs.place(join(target.dir, name), {
      size: from.fs.stat(path)?.size ?? 0,
      open: () => from.fs.open(path, 'read'),
    })
  }
}

/**
 * Writes the changes of a draft to the disk. The order ensures that after a crash the log is a
 * prefix of one history, and names the new voter only if all its segments and snapshots are there.
 */
export function writeRevival(
  fs: FileSystem,
  draft: FileSystem,
  changes: readonly FileChange[],
  { target, best, log }: RevivalPlan,
): void {
  // The order is: existing segments and KRaft snapshots, the segment with the voters record, side
  // files, `quorum-state`.
  const stageOf = ({ path }: FileChange): number => {
    const name = basename(path)
    if (name === QUORUM_STATE_NAME) return 3
    if (name === logFileName(log.endOffset)) return 1
    return name.endsWith(LOG_SUFFIX) || name.endsWith(KRAFT_SNAPSHOT_SUFFIX) ? 0 : 2
  }
  // The temporary files of an interrupted run must not be taken for the new files.
  const isLeftover = ({ path }: FileChange): boolean => path.endsWith(TMP_SUFFIX)
  for (const { path } of changes.filter(isLeftover)) fs.remove(path)
  const ordered = changes
    .filter((each) => !isLeftover(each))
    .sort((a, b) => stageOf(a) - stageOf(b))
  const written = ordered.filter(({ sizeAfter }) => sizeAfter !== undefined)
  // All files are first written under temporary names, so that a full disk is noticed before
  // anything has changed.
  try {
    for (const { path } of written) copyAcross(draft, fs, path)
  } catch (error) {
    for (const { path } of written) fs.remove(path + TMP_SUFFIX)
    throw error
  }
  // Old files are removed in reverse order, before any new one appears. A file goes if the draft
  // deletes it (`sizeAfter` is undefined), or if another node's copy replaces it and none of its
  // bytes stay. `quorum-state` is left for the last rename to replace.
  for (const { path, sizeAfter, keptBytes } of ordered.toReversed()) {
    const isReplaced =
      best.path !== target && keptBytes === 0 && basename(path) !== QUORUM_STATE_NAME
    if (sizeAfter === undefined || isReplaced) fs.remove(path)
  }
  fs.syncDirectory(target.dir)
  for (const { path } of written) {
    fs.rename(path + TMP_SUFFIX, path)
    fs.syncDirectory(target.dir)
  }
}

/** Writes a file of the draft durably under its temporary name. */
function copyAcross(draft: FileSystem, fs: FileSystem, path: string): void {
  fs.remove(path + TMP_SUFFIX)
  closeAfter(fs.open(path + TMP_SUFFIX, 'create-new'), (file) => {
    copyInto(draft, path, file, 0)
    file.sync()
  })
}

/**
 * The checks that `verify` adds for sources in buckets and archives. These are mounted, so that
 * their segments can be verified like files on a disk (storage/files/mounts.ts). This file checks
 * the remote objects that such a walk does not see, and rewrites findings to name the objects.
 */
import { resolve } from 'node:path'
import { remoteSegmentsOf } from '../../sources/tiered/bucket.ts'
import { validEnd } from '../../sources/tiered/segment-chain.ts'
import type { PartitionView } from '../../sources/tiered/partition-view.ts'
import {
  remoteSegmentDamage,
  type PlacedSegment,
  RemoteGapError,
} from '../../sources/tiered/remote-log.ts'
import type { RemoteSegment } from '../../sources/tiered/remote-segment.ts'
import { remoteSegmentFiles, withDirectory } from '../../sources/tiered/remote-files.ts'
import { REQUESTS_AT_ONCE } from '../../sources/objects/store.ts'
import { type Finding, FindingReporter, isAtLeast } from '../../sources/finding.ts'
import type { TieredPartitions } from '../../sources/mount/tiered-partitions.ts'
import type { MountedPaths } from '../../sources/mount/mounted-paths.ts'
import { verifyPartition } from './partition.ts'

export interface BucketCheckOptions {
  readonly deep: boolean
  readonly onFinding: (finding: Finding) => void
}

/** The additional steps of `verify` for buckets and archives. */
export interface BucketChecks {
  verify(options: BucketCheckOptions): Generator<number, void, void>
  /** Returns the finding with the names that the user knows, in place of the mounted paths. */
  forDisplay(finding: Finding): Finding
}

export function bucketChecks(mounted: MountedPaths): BucketChecks {
  return {
    verify: (options) => verifyBuckets(mounted, options),
    forDisplay: (finding) => findingOfObject(mounted, finding),
  }
}

/**
 * Checks what the walk over the partitions of tiered storage has not seen: whether each segment has
 * all its objects, the segments that the log uses only in part, and the objects that nothing needs.
 * It then reports the symbolic links in archives, and the damage that any read has found. Call it
 * after that walk.
 */
function* verifyBuckets(
  mounted: MountedPaths,
  options: BucketCheckOptions,
): Generator<number, void, void> {
  const reporter = new FindingReporter(options.onFinding)
  const damage = mounted.damage
  for (const [dir, view] of mounted.views) {
    const { segments } = view.source
    const { links, candidates } = view.log
    // `candidates` are the remote segments with their offsets, and `links` are the ranges of them
    // from which the log is put together. `linkEnds` has the offset up to which the log uses each
    // segment.
    const candidatesByRemote = new Map(candidates.map((each) => [each.remote, each]))
    const linkEnds = new Map(links.map(({ segment, endOffset }) => [segment?.remote, endOffset]))
    for (const [i, segment] of segments.entries()) {
      for (const upcoming of segments.slice(i, i + REQUESTS_AT_ONCE))
        if (upcoming.isComplete) upcoming.prefetch()
      const linkEnd = linkEnds.get(segment)
      const why =
        linkEnd === undefined
          ? whyUnused(view, segment, candidatesByRemote.get(segment))
          : undefined
      if (why !== undefined) {
        reportUnused(
          reporter,
          segment.name,
          `${why}; its objects have ${segment.storedBytes} bytes`,
        )
        continue
      }
      // A segment with all its objects is verified by itself, unless the log uses it up to its end,
      // in which case the walk has done that.
      const error = remoteSegmentDamage(segment)
      if (error !== undefined) damage.set(error.message, error)
      else if (linkEnd !== segment.facts().lastOffset + 1n)
        yield* verifyAlone(segment, dir, options)
    }
  }
  for (const joined of mounted.joinedLogDirs) reportOtherTopics(mounted, joined, reporter)
  for (const file of mounted.links) {
    const hint = 'create the archive with "tar -h", which stores what links lead to'
    reporter.report('N5-not-followed', { file }, 'it is a symbolic link', hint)
  }
  for (const error of damage.values()) {
    const { file = '', position, message, hint } = error
    const code = error instanceof RemoteGapError ? 'R1-remote-gap' : 'R2-damaged-object'
    reporter.report(code, { file, position }, message, hint)
  }
  reporter.flush()
}

/**
 * Rewrites a finding for display. A finding in a file of a remote segment gets the name of its
 * object, and loses its hint, because no command can repair that file.
 */
function findingOfObject(mounted: MountedPaths, finding: Finding): Finding {
  const object = mounted.objectOf(finding.file)
  const { hint, ...others } = finding
  return {
    ...others,
    file: mounted.asNamed(object ?? finding.file),
    message: mounted.asNamed(finding.message),
    ...(object === undefined && hint !== undefined && { hint: mounted.asNamed(hint) }),
  }
}

/**
 * Returns the reason why a remote segment that is not part of the log is unused. Returns undefined
 * if it should be part of the log, or will be once its local copy is deleted.
 */
function whyUnused(
  view: PartitionView,
  segment: RemoteSegment,
  placed: PlacedSegment | undefined,
): string | undefined {
  const { logStartOffset, endOffset, history, links } = view.log
  const state = view.source.local?.metadata?.get(segment.id ?? '')?.state
  if (state?.startsWith('DELETE') === true) return 'the deletion of this segment has not finished'
  if (!segment.isComplete) {
    return state === 'COPY_SEGMENT_FINISHED'
      ? undefined
      : 'the upload of this segment has not finished'
  }
  if (placed === undefined) {
    const isFailed =
      state === 'COPY_SEGMENT_STARTED' && links.every((link) => link.segment !== undefined)
    return isFailed ? 'Kafka considers the upload of this segment failed' : undefined
  }
  const { baseOffset, lastOffset } = placed
  const offsets = `offsets ${baseOffset} to ${lastOffset}`
  if (lastOffset < logStartOffset) return `${offsets} are below the log start ${logStartOffset}`
  const from = baseOffset > logStartOffset ? baseOffset : logStartOffset
  const end = validEnd(placed, history, from)
  if (end === from)
    return `${offsets} were written by a leader whose log was discarded in an unclean election`
  return end > endOffset ? undefined : `other segments have ${offsets} too`
}

/** Verifies one remote segment with its indexes, apart from the rest of its log. */
function* verifyAlone(
  segment: RemoteSegment,
  partitionDir: string,
  { deep, onFinding }: BucketCheckOptions,
): Generator<number, void, void> {
  const dir = resolve(partitionDir)
  const files = remoteSegmentFiles(segment)
  const reporter = new FindingReporter(({ hint: _, ...finding }) => {
    const object = files.get(finding.file.slice(dir.length + 1))?.object
    if (object !== undefined && isAtLeast(finding.severity, 'warning'))
      onFinding({ ...finding, file: object })
  })
  const task = { dir, deep, logDir: undefined, onlySegment: segment.baseOffset }
  const walk = verifyPartition(withDirectory(dir, files), task, reporter)
  while (walk.next().done !== true) yield 0
}

/**
 * Reports the objects of topics that the metadata log does not know. Only that log knows all topics
 * of a cluster, so nothing is reported without it.
 */
function reportOtherTopics(
  { remote }: MountedPaths,
  { node }: TieredPartitions,
  reporter: FindingReporter,
): void {
  const known = new Set(node?.topicNames.map((name) => node.topic(name)?.topicId))
  if (remote === undefined || known.size === 0) return
  for (const topicId of remote.topicIds.filter((id) => !known.has(id))) {
    const partitions = remote.partitionsOfId(topicId)
    const bytes = remoteSegmentsOf(partitions).reduce(
      (sum, { storedBytes }) => sum + storedBytes,
      0,
    )
    const [first] = partitions
    if (first === undefined || bytes === 0) continue
    const message = `the metadata log has no topic of the id ${topicId}, which was deleted or is of another cluster; its objects have ${bytes} bytes`
    reportUnused(reporter, first.dir.store.nameOf(first.dir.key), message)
  }
}

function reportUnused(reporter: FindingReporter, file: string, message: string): void {
  reporter.report('R3-unused-objects', { file }, message)
}

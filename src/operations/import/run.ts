/**
 * The work of the `import` command. It opens files of records or tables, and appends their rows to
 * a directory or a cluster. An import of files into a directory is all or nothing: it writes a
 * rollback journal (operations/append/all-or-nothing.ts), which undoes it after a failure or a kill.
 */
import { type ImportInput, type ImportOptions, openImport } from './open-input.ts'
import { type PreviewRecord, withPreview } from './preview.ts'
import { destinationOf } from '../../sources/locate/destinations/append-destination.ts'
import type { AppendContext } from '../append/context.ts'
import { exportedPartitionCount } from '../append/default-partitions.ts'
import {
  appendToDisk,
  type Destination,
  type DiskDestination,
  producerOptionsOf,
} from '../append/destination.ts'
import { countFeedRecords } from '../append/dry-run.ts'
import { type FeedOptions, recordFeed } from '../append/record-feed.ts'
import type { PartitionAppendOptions } from '../append/partition-dir.ts'
import { pacedFeed } from '../append/paced-feed.ts'
import { type ChooserOptions, PartitionChooser } from '../append/partition-chooser.ts'
import {
  type AppendedTotals,
  type FeedOutcome,
  type FeedPreview,
  recordCountOf,
} from '../append/sink.ts'
import { limitOf } from '../append/throughput.ts'

/** The command line of `import`, after it has been parsed and checked. */
export interface ImportRequest {
  readonly target: Destination
  readonly paths: readonly string[]
  readonly reading: Omit<ImportOptions, 'onNote'>
  /** A callback that runs once the input is open and its format is known. */
  readonly onOpened: (decisions: ImportInput['decisions']) => void
  /** Whether somebody types the input on the terminal, where a progress line would be in the way. */
  readonly isTyped: boolean
  readonly records: Pick<FeedOptions, 'encoding' | 'now' | 'newTimestamps'>
  /** The maximum number of records per second, or undefined for no limit. */
  readonly throughput: number | undefined
  readonly partitioner: ChooserOptions['named']
  /** Whether `--merge` puts the rows of several partitions into one. */
  readonly mergesIntoOne: boolean
  /** The number of partitions that the topic is to have. */
  readonly partitions: number | undefined
  readonly writing: Omit<PartitionAppendOptions, 'onNote'>
  /** The text that identifies this command in its journal. It is undefined for a cluster. */
  readonly journalKey: string | undefined
  /** A new directory, which becomes one log instead of a log directory if the rows name no topic. */
  readonly newDir: string | undefined
  readonly followLinks: boolean
  /** Whether the user chose no codec, so that a record that is too large may be compressed. */
  readonly mayCompress: boolean
  readonly isDryRun: boolean
}

/** The result of `import --dry-run`. */
export interface ImportDryRun {
  readonly dryRun: true
  readonly records: number
  readonly layout: ImportInput['decisions']
  readonly firstRecords: readonly PreviewRecord[]
}

type Outcome = FeedOutcome<AppendedTotals>

/**
 * Imports the files. A dry run returns the number, layout and first few of the records, or the
 * outcome of the append if that was refused.
 */
export async function runImport(
  request: ImportRequest,
  context: AppendContext,
): Promise<Outcome | ImportDryRun> {
  const { target, partitions, writing, isDryRun } = request
  const { signal, onNote } = context
  const input = await openImport(request.paths, { ...request.reading, onNote })
  const { sizeInBytes } = input
  const isFile = sizeInBytes !== undefined
  const feeding = { ...request.records, signal }
  const preview = isFile ? previewOf(input, feeding) : undefined
  const chooser = new PartitionChooser({
    named: request.partitioner,
    // The order of a key's values shows only in their own timestamps, so the chooser's preview
    // keeps them even with --new-timestamps.
    preview: previewOf(input, { ...feeding, newTimestamps: false }),
    isPipe: !isFile,
    onNote,
  })
  request.onOpened(input.decisions)
  const sample: PreviewRecord[] = []
  const groups = isDryRun ? withPreview(input.groups, sample) : input.groups
  const limit = isDryRun ? undefined : limitOf(request.throughput, signal)

  /** Returns only the number of records for a dry run against a cluster. */
  const append = async (onProgress: (doneBytes: number) => void): Promise<Outcome | number> => {
    if (request.mergesIntoOne) await chooser.checkOnePartition()
    const records = await recordFeed(groups, {
      ...feeding,
      onProgress: () => onProgress(input.doneBytes()),
      onNote,
    })
    const feed = pacedFeed(records, limit, feeding.now)
    if (target.kind !== 'cluster') {
      const options = {
        ...writing,
        ...(isDryRun && { fs: context.openDryRun() }),
        partitions,
        defaultPartitions: preview && (() => exportedPartitionCount(preview)),
        chooser,
        file: preview && { preview, sizeInBytes: sizeInBytes ?? 0 },
        // A pipe cannot be read again, so its records stay after a failure.
        journalKey: isFile ? request.journalKey : undefined,
        isLive: !isFile,
        judgesSize: isFile,
      }
      return appendToDisk(newLogOf(request, input) ?? target, options, feed, context)
    }
    if (isDryRun) {
      onNote('a dry run checks only the input; it does not ask the cluster')
      return countFeedRecords(feed)
    }
    // The client is loaded here, so that an import into a directory starts without it.
    const { copyToCluster } = await import('../cluster/append.ts')
    const options = {
      ...producerOptionsOf(target.cluster, writing, chooser),
      partitions,
      configs: writing.config,
      mayCompress: request.mayCompress,
      preview,
      now: feeding.now,
      onNote,
    }
    return copyToCluster(target.cluster, options, context.interruptible(feed))
  }

  const line = { text: 'Importing', totalBytes: sizeInBytes, isHidden: request.isTyped }
  const outcome = await context.withProgress(line, append).finally(input.close)
  // A real import, and a dry run that was refused, return the outcome of the append.
  if (typeof outcome !== 'number' && (!isDryRun || outcome.failure !== undefined)) return outcome
  return {
    dryRun: true,
    records: recordCountOf(outcome),
    layout: input.decisions,
    firstRecords: sample.map((it) => (feeding.newTimestamps ? { ...it, timestamp: null } : it)),
  }
}

/** Returns the new directory as the destination of one log, if the first row names no topic. */
function newLogOf(
  { newDir, followLinks }: ImportRequest,
  input: ImportInput,
): DiskDestination | undefined {
  if (newDir === undefined || !input.isWithoutTopic) return undefined
  return { kind: 'partition-dir', dir: destinationOf(newDir, { followLinks }) }
}

/** Returns a preview, which reads the input once more without notes, for the checks before a write. */
function previewOf(
  input: ImportInput,
  feeding: Omit<FeedOptions, 'onNote' | 'onProgress'>,
): FeedPreview {
  const ignore = (): undefined => undefined
  return () => recordFeed(input.readAgain(), { ...feeding, onNote: ignore, onProgress: ignore })
}

/**
 * The work of the `append` command. It opens the input, turns it into a feed, which is a function
 * that adds all records to a sink, and runs that feed against a directory or a cluster.
 */
import { InvalidInputError } from '../../base/errors.ts'
import { SpooledPipes } from '../../formats/input/spooled-pipes.ts'
import type { InputFiles } from '../../formats/input/input-files.ts'
import type { OpenInput } from '../../formats/input/input.ts'
import { InvalidLineError, type RecordGroups } from '../../formats/input/record-groups.ts'
import { Inputs } from '../../sources/locate/destinations/inputs.ts'
import { batchFeed } from './batch-feed.ts'
import type { AppendContext } from './context.ts'
import {
  appendToDisk,
  beforeFirstWrite,
  type Destination,
  producerOptionsOf,
} from './destination.ts'
import { type FeedOptions, recordFeed } from './record-feed.ts'
import { appendToPartitionDir, type PartitionAppendOptions } from './partition-dir.ts'
import { refuseOwnInput } from './own-input.ts'
import { type ChooserOptions, PartitionChooser } from './partition-chooser.ts'
import type { AppendedTotals, FeedOutcome, FeedPreview, RecordFeed } from './sink.ts'
import { limitOf } from './throughput.ts'

/**
 * The start of a pipe is spooled, so that the choice of a partitioner can read it a second time. A
 * pipe may never end, so its records wait no longer than this.
 */
const MAX_SPOOL_MS = 3000

/**
 * The records of the input, and the files from which they will be read. There are no files if
 * `--value` gives the records.
 */
export interface AppendInput {
  readonly groups: RecordGroups
  readonly files?: InputFiles
}

/** The command line of `append`, after it has been parsed and checked. */
export interface AppendRequest {
  readonly target: Destination
  /** The input files, in which `-` stands for stdin. It is empty if `--value` gives the records. */
  readonly paths: readonly string[]
  /** Opens the input in the format that the flags name. It may be called more than once. */
  readonly openInput: (options: {
    readonly open: OpenInput | undefined
    readonly onNote: (text: string) => void
  }) => Promise<AppendInput>
  /** Whether the input is NDJSON, the only format in which records name their times and partitions. */
  readonly isNdjson: boolean
  /** Whether somebody types the input on the terminal, where a progress line would be in the way. */
  readonly isTyped: boolean
  /**
   * The options for an input of encoded batches, which are appended as they are. Undefined for any
   * other input.
   */
  readonly batches: Pick<Parameters<typeof batchFeed>[1], 'as' | 'allowLowerEpoch'> | undefined
  /**
   * The fields that are added to each record, and how long a record may wait for its batch to fill.
   */
  readonly records: Omit<FeedOptions, 'now' | 'limit' | 'signal' | 'onProgress' | 'onNote'>
  /** The timestamp of records that have none. The default is the current time. */
  readonly timestamp: bigint | undefined
  /** The maximum number of records per second, or undefined for no limit. */
  readonly throughput: number | undefined
  readonly partitioning: Pick<ChooserOptions, 'named' | 'preferred' | 'onPreferred'>
  /** Whether the user has named the one partition that gets all records. */
  readonly isOnePartition: boolean
  /** The number of partitions that the topic is to have. */
  readonly partitions: number | undefined
  /** Whether the user has given configs or a number of partitions for the topic. */
  readonly changesTopic: boolean
  readonly writing: Omit<PartitionAppendOptions, 'onNote'>
  readonly now: () => bigint
}

type Outcome = FeedOutcome<AppendedTotals>

/**
 * Appends the input. If the append ends early, the outcome has the error and the totals of the
 * records that remain in the log.
 */
export async function runAppend(request: AppendRequest, context: AppendContext): Promise<Outcome> {
  const { target, paths, isNdjson, now } = request
  const { signal, onNote } = context
  if (target.kind !== 'cluster')
    refuseOwnInput(target, new Inputs(paths), 'append a copy of that file')
  const pipes = isNdjson ? new SpooledPipes({ maxWaitMs: MAX_SPOOL_MS }) : undefined
  const { files, groups } = await request.openInput({ open: pipes?.open, onNote })
  const limit = limitOf(request.throughput, signal)
  const totalBytes = files?.sizeInBytes
  const isOfFiles = totalBytes !== undefined && !paths.includes('-')
  /** Whether the input can pause, so that records must not wait for a full batch without a limit. */
  const isLive = totalBytes === undefined || limit !== undefined

  const previewWith = (newTimestamps: boolean | undefined): FeedPreview =>
    previewOf(request, pipes?.openAgain, { now, newTimestamps, signal })
  const preview = isOfFiles && isNdjson ? previewWith(request.records.newTimestamps) : undefined
  const chooser = new PartitionChooser({
    ...request.partitioning,
    // The order of a key's values shows only in their own timestamps, so the chooser's preview
    // keeps them even with --new-timestamps.
    preview: pipes && previewWith(false),
    isPipe: !isOfFiles,
    onNote,
  })

  const append = async (onProgress: (doneBytes: number) => void): Promise<Outcome> => {
    const records = await recordFeed(groups, {
      ...request.records,
      now: () => request.timestamp ?? now(),
      lingerMs: isLive ? request.records.lingerMs : undefined,
      limit,
      signal,
      onProgress: () => onProgress(files?.doneBytes ?? 0),
      onNote,
    })
    const feed = request.isOnePartition ? chooser.guardOnePartition(records) : records
    if (target.kind === 'cluster')
      return appendToCluster(target, request, { feed, preview, chooser }, context)
    const writing = { ...request.writing, isRepeatable: isOfFiles || paths.length === 0, isLive }
    // Records take the common path. Only encoded batches for one partition directory need their own
    // feed below.
    if (target.kind === 'log-dir' || request.batches === undefined || files === undefined) {
      const options = { ...writing, partitions: request.partitions, chooser, rehearsal: preview }
      return appendToDisk(target, options, feed, context)
    }
    beforeFirstWrite(target, context)
    const batches = batchFeed(files, { ...request.batches, limit, onProgress, signal })
    return appendToPartitionDir(target.dir, { ...writing, onNote }, batches)
  }

  // Under a throughput limit, the bytes that have been read say little about the progress.
  const isHidden = request.isTyped || limit !== undefined
  return context.withProgress({ text: 'Appending', totalBytes, isHidden }, append).finally(() => {
    limit?.close()
    pipes?.close()
    files?.close()
  })
}

/** Returns a preview, which reads the input once more without notes, for the checks before a write. */
function previewOf(
  { openInput }: AppendRequest,
  open: OpenInput | undefined,
  options: Pick<FeedOptions, 'now' | 'newTimestamps' | 'signal'>,
): FeedPreview {
  const ignore = (): void => undefined
  const feed: RecordFeed = async (sink) => {
    const { groups, files } = await openInput({ open, onNote: ignore })
    try {
      const records = await recordFeed(groups, { ...options, onNote: ignore, onProgress: ignore })
      await records(sink)
    } catch (error) {
      // The append itself ends at an invalid record, and keeps those before it.
      if (!(error instanceof InvalidLineError || error instanceof InvalidInputError)) throw error
    } finally {
      files?.close()
    }
  }
  return () => Promise.resolve(feed)
}

async function appendToCluster(
  { cluster }: Extract<Destination, { readonly kind: 'cluster' }>,
  { writing, isNdjson, changesTopic, partitions, now }: AppendRequest,
  input: {
    readonly feed: RecordFeed
    readonly preview: FeedPreview | undefined
    readonly chooser: PartitionChooser
  },
  { interruptible, onNote }: AppendContext,
): Promise<Outcome> {
  // The client is loaded here, so that an append to a directory starts without it.
  const { appendToTopic, copyToCluster } = await import('../cluster/append.ts')
  const { preview, chooser } = input
  const feed = interruptible(input.feed)
  const options = { ...producerOptionsOf(cluster, writing, chooser), onNote }
  // Records without timestamps of their own are new, so the topic's retention needs no check.
  if (!isNdjson && !changesTopic) return appendToTopic(cluster, options, feed)
  const topic = { partitions, configs: writing.config, mayCompress: false, keepsEarlier: true }
  return copyToCluster(cluster, { ...options, ...topic, preview, now }, feed)
}

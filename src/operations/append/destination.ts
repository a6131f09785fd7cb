/**
 * Defines the destinations to which `append`, `import` and `copy` can write, and appends to those
 * that are on disk. A feed is a function that pushes the input's records into the destination
 * (operations/append/sink.ts).
 */
import { dirname } from 'node:path'
import type { ClusterClientOptions } from '../../kafka/client/cluster.ts'
import { redpandaNote } from '../../sources/locate/nested-log-dirs.ts'
import type { AppendContext } from './context.ts'
import { isDryRun } from './dry-run.ts'
import { appendToPartitionDir, type PartitionAppendOptions } from './partition-dir.ts'
import type { PartitionChooser } from './partition-chooser.ts'
import { RetentionError } from './retention-limits.ts'
import { appendToLogDir, type PartitionCount, type LogDirAppendOptions } from './log-dir.ts'
import type { AppendedTotals, FeedOutcome, FeedPreview, RecordFeed } from './sink.ts'
import { hasStoredLimit } from './stored-retention.ts'
import { allOrNothing } from './all-or-nothing.ts'

/** A topic of a running cluster, or one of its partitions. */
interface ClusterPartitions extends ClusterClientOptions {
  readonly topic: string
  readonly partition: number | undefined
}

/** One partition directory, or the partitions of a log directory. */
export type DiskDestination =
  | { readonly kind: 'partition-dir'; readonly dir: string }
  /** Without a topic, each record goes to the partition that it was exported from. */
  | { readonly kind: 'log-dir'; readonly logDir: string; readonly topic: string | undefined }

export type Destination =
  | DiskDestination
  | { readonly kind: 'cluster'; readonly cluster: ClusterPartitions }

export interface DiskAppendOptions extends Omit<LogDirAppendOptions, 'onNote'>, PartitionCount {
  readonly chooser: PartitionChooser
  /**
   * Makes the append all or nothing. The text goes into the rollback journal, so that a second run
   * of the same command recognizes the journal as its own.
   */
  readonly journalKey?: string | undefined
  /**
   * Reads the input a second time, for an append without a journal. A dry run then finds out before
   * the first write whether retention would delete the records.
   */
  readonly rehearsal?: FeedPreview | undefined
}

/** Appends the records of a feed to a partition directory, or to the partitions of a log directory. */
export async function appendToDisk(
  target: DiskDestination,
  given: DiskAppendOptions,
  feed: RecordFeed,
  context: AppendContext,
): Promise<FeedOutcome<AppendedTotals>> {
  const { partitions, defaultPartitions, chooser, journalKey, rehearsal, ...options } = given
  beforeFirstWrite(target, context)
  const prefix = isDryRun(options) ? 'without --dry-run: ' : ''
  const optionsWithNotes = { ...options, onNote: (text: string) => context.onNote(prefix + text) }
  const append = (
    writing: LogDirAppendOptions,
    records = feed,
  ): Promise<FeedOutcome<AppendedTotals>> => {
    if (target.kind === 'partition-dir') return appendToPartitionDir(target.dir, writing, records)
    const { logDir, topic } = target
    const destination =
      topic === undefined ? 'as-exported' : { topic, partitions, defaultPartitions, chooser }
    return appendToLogDir(logDir, destination, writing, records)
  }
  // If the topic has a retention limit, a silent dry run goes first. Only its refusal by retention
  // is thrown, and any other failure is left to the real append.
  if (rehearsal !== undefined && options.acceptLoss !== true && hasStoredLimit(target)) {
    const rehearsalOptions = {
      ...options,
      fs: context.openDryRun(),
      judgesSize: true,
      onNote: () => undefined,
    }
    const { failure } = await append(rehearsalOptions, await rehearsal())
    if (failure instanceof RetentionError) throw failure
  }
  if (journalKey === undefined || isDryRun(options)) return append(optionsWithNotes)
  return allOrNothing(target, journalKey, optionsWithNotes, (journal) =>
    append({ ...optionsWithNotes, fs: journal, journal }),
  )
}

/** Defers signals, and prints a note if the directory belongs to Redpanda, whose files differ. */
export function beforeFirstWrite(target: DiskDestination, context: AppendContext): void {
  const note = redpandaNote(target.kind === 'log-dir' ? target.logDir : dirname(target.dir))
  if (note !== undefined) context.onNote(note)
  context.deferSignals()
}

/** Picks the options of an append that also apply to the producer for a cluster's topic. */
export function producerOptionsOf(
  { partition }: ClusterPartitions,
  { batchBytes, compressionType, acceptLoss = false }: Omit<PartitionAppendOptions, 'onNote'>,
  chooser: PartitionChooser,
): ProducerOptions {
  return { partition, chooser, batchBytes, compressionType, acceptLoss }
}

interface ProducerOptions extends Pick<PartitionAppendOptions, 'batchBytes' | 'compressionType'> {
  readonly partition: number | undefined
  readonly chooser: PartitionChooser
  readonly acceptLoss: boolean
}

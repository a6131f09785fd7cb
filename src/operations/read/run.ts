/**
 * The work of the `read` command, once operations/read/open.ts has opened the selected records. It
 * puts the partitions in order, and counts their records or hands them to a printer. A
 * `PartitionSource` (read/partition-source.ts) gives the selected records of one partition, and the
 * files in `src/read/` do the reading, decoding and filtering behind it.
 */
import { yieldToEventLoop } from '../../sources/operation.ts'
import { countSelectedRecords } from '../../read/count.ts'
import { decoderNotes } from '../../read/print/internal-topic-hint.ts'
import { mergedSource } from '../../read/merged-source.ts'
import type { PartitionSource } from '../../read/partition-source.ts'
import type { OpenedSelection } from './open.ts'

export interface RunReadOptions extends Omit<
  Parameters<typeof countSelectedRecords>[1],
  'yieldToEventLoop'
> {
  /** Whether the user has named a log directory or several paths, and not just one partition. */
  readonly isList: boolean
  /** Whether `--topic` has several names or an expression. */
  readonly hasSeveralTopics: boolean
  /** The order of `--merge`. Without it, partitions are merged only if they are followed. */
  readonly merge: Parameters<typeof mergedSource>[1] | undefined
  /** Whether a note should name the internal topics whose records are decoded without being asked. */
  readonly notesDecoders: boolean
  readonly onNote: (text: string) => void
}

/** The receiver of the answer, which is either the records or their number. */
export type ReadOutput =
  | { readonly print: (partitions: OrderedPartitions) => Promise<void> }
  | { readonly onCount: (count: number) => void }

/** The partitions in the order in which their records are printed. */
export interface OrderedPartitions {
  /** A merge counts as one source, whose batches each name their own partition. */
  readonly sources: readonly PartitionSource[]
  /**
   * Whether there is `one` partition, or several that are read `in-turn` or `merged` into one
   * order.
   */
  readonly layout: 'one' | 'in-turn' | 'merged'
  /** Returns whether a partition has appeared after the read began. */
  readonly isAdded: (name: string) => boolean
  /** Waits until more records may have arrived. Undefined if the source does not report changes. */
  readonly wait: ((ms: number) => Promise<void>) | undefined
}

/** Prints or counts the records, and closes them. */
export async function runRead(
  records: OpenedSelection,
  options: RunReadOptions,
  output: ReadOutput,
): Promise<void> {
  try {
    if (options.notesDecoders)
      for (const text of decoderNotes(records.sources)) options.onNote(text)
    const partitions = inOrder(records, options)
    if ('print' in output) await output.print(partitions)
    else
      output.onCount(
        await countSelectedRecords(partitions.sources, { ...options, yieldToEventLoop }),
      )
    await records.noteFindings()
  } finally {
    await records.close()
  }
}

/**
 * Decides whether the partitions are read one after the other or merged. `changes` watches for new
 * partitions, and is present for a cluster and for log directories in which several topics are
 * followed.
 */
function inOrder(
  { sources, changes }: OpenedSelection,
  { isList, hasSeveralTopics, merge, selection }: RunReadOptions,
): OrderedPartitions {
  const follows = selection.follow === true
  // The layout must not depend on how many topics an expression finds.
  const isOne = sources.length <= 1 && !(hasSeveralTopics && isList)
  const isMerged = !isOne && (merge !== undefined || follows)
  // A single partition is merged too, if others can appear while it is followed.
  const mayGrow = follows && changes !== undefined && isList
  const added = (): readonly PartitionSource[] => changes?.added() ?? []
  return {
    sources: isMerged || mayGrow ? [mergedSource(sources, merge ?? 'time', added)] : sources,
    layout: isOne ? 'one' : isMerged ? 'merged' : 'in-turn',
    // Every partition but the first counts as added. That is exact if the read began with one
    // partition, and with more the layout is `merged` in any case.
    isAdded: (name) => mayGrow && name !== sources[0]?.name,
    wait: changes && ((ms) => changes.wait(ms)),
  }
}

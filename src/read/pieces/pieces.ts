/**
 * Reads large partitions on several threads, with a result that does not depend on their number.
 *
 * A piece is a byte range of a partition's `.log` files. read/pieces/plan-pieces.ts divides a
 * partition into pieces by its files alone. The command still makes its one pass over the
 * partition, the ordered walk in which every decision is made. Worker threads only work ahead of
 * that pass:
 *
 * 1. The command gives the workers orders for the pieces ahead of it. Each order names a job, which
 *    has the selection, the filter, the decoders and the output to make.
 * 2. A worker reads its piece and makes the output, such as printed lines, a Parquet row group or a
 *    count. If the job has no output, it is a search, and the worker finds the ranges without a
 *    selected record.
 * 3. Before each piece, the command's pass stops and emits a cut (read/pieces/piece-cut.ts). If
 *    the worker's result is usable, the pass takes it and skips the range. Otherwise it just reads
 *    on.
 *
 * A worker decides nothing. It gives up a piece at any note, error or new finding of the filter or
 * the decoders, so all messages come from the command, in order. It guesses the outcomes of
 * transactions from the indexes, and opens files by name. The pass skips a range only after it has
 * confirmed those guesses, and that the files are the same.
 *
 * Cuts are made even without workers, because Parquet's row groups and gzip's blocks end there. A
 * pass that follows the log has no pieces.
 */
import type { DecodingMessage } from '../decoding.ts'
import type { InternalForm } from '../filter/filtered-source.ts'
import type { PartitionPass, SourceSelection } from '../partition/listing-pass.ts'
import { derivedSource, type PartitionSource, sizeOfSources } from '../partition-source.ts'
import { type PieceCut, type OutputJob, type PieceOutput, pieceSize } from './piece-cut.ts'
import { findingsVersion, type PartitionPiece, type SharedJob } from './job.ts'
import { JobSize } from './job-size.ts'
import { PiecedPass } from './pieced-pass.ts'
import { type PlannedPiece, planPieces } from './plan-pieces.ts'
import { PiecePool, type PiecePoolOptions } from './pool.ts'
import { PieceQueue } from './queue.ts'
import { WholePartitions } from './whole-partitions.ts'

export interface PiecesOptions extends PiecePoolOptions {
  /** The sources of all stored partitions that the command reads. */
  readonly sources: readonly PartitionSource[]
  /** The end offset of the command's selection. */
  readonly endOffset: bigint | undefined
  readonly formOf: (source: PartitionSource) => InternalForm
}

/** The queue and the current job that the passes of one consumer share. */
interface ConsumerState {
  readonly output: PieceOutput | undefined
  readonly queue: PieceQueue
  job?: {
    readonly shared: SharedJob
    readonly output: OutputJob | undefined
    readonly version: string
  }
}

/** Wraps the sources of a read so that workers read ahead of their passes. Close it. */
export class Pieces {
  readonly #options: PiecesOptions
  readonly #pool: PiecePool
  readonly #size: JobSize
  #consumer: ConsumerState | undefined
  #whole: WholePartitions | undefined

  constructor(options: PiecesOptions) {
    this.#options = options
    this.#pool = new PiecePool(options)
    this.#size = new JobSize(() => sizeOfSources(options.sources) ?? 0)
  }

  /**
   * Wraps decoded sources. The workers make the consumer's output or, if it has none for them, find
   * the ranges that the filter lets the pass skip. Without `decoding`, the decoders cannot run in a
   * worker, and the sources stay as they are.
   */
  selected(
    sources: readonly PartitionSource[],
    decoding: DecodingMessage | undefined,
  ): readonly PartitionSource[] {
    return decoding === undefined ? sources : this.#wrap(sources, decoding)
  }

  /**
   * Wraps stored sources. The workers find the ranges that a filter lets the pass skip, unless
   * {@link selected} already handles that pass.
   */
  searched(sources: readonly PartitionSource[]): readonly PartitionSource[] {
    return this.#wrap(sources, undefined)
  }

  /**
   * Wraps stored sources so that each partition is a single piece of the job `output`. The first
   * passes of `--latest-per-key` use this.
   */
  readonly whole = (
    sources: readonly PartitionSource[],
    output: OutputJob,
  ): readonly PartitionSource[] => {
    if (sources.length < 2 || sources.some(({ segment }) => segment !== undefined)) return sources
    let job: SharedJob | undefined
    const whole = (this.#whole = new WholePartitions(
      sources,
      this.#pool,
      (source, selection, cut) => {
        const { at: from, startOffset, endOffset } = cut
        const piece = {
          partition: this.#partitionOf(source),
          from,
          to: undefined,
          isLast: true,
          startOffset,
          endOffset,
        }
        return this.#pool.order((job ??= this.#share(selection, undefined, output)), piece)
      },
    ))
    return sources.map((source, index) =>
      derivedSource(source, {
        open: async (selection) => {
          const [first] = planPieces(source, undefined, {
            recordBytes: Infinity,
          })
          this.#pool.growFor(first && isFromStart(selection) ? this.#size.addPlanned(first) : 0)
          return (await whole.open(index, selection)) ?? source.open(selection)
        },
      }),
    )
  }

  close(): Promise<void> {
    this.#whole?.close()
    return this.#pool.close()
  }

  #wrap(
    sources: readonly PartitionSource[],
    decoding: DecodingMessage | undefined,
  ): PartitionSource[] {
    return sources.map((source, index) =>
      derivedSource(source, {
        open: async ({ output: given, ...selection }): Promise<PartitionPass> => {
          const output = decoding && given
          // The pass needs no pieces here if an outer wrapper already cuts it, or if the workers
          // would have neither an output nor a filter.
          if (selection.hasCuts === true || (output ?? selection.filter) === undefined)
            return source.open(selection)
          const pass = await source.open({ ...selection, hasCuts: true })
          const consumer = this.#consumerOf(output)
          const { queue } = consumer
          this.#pool.growFor(0)
          return new PiecedPass(pass, {
            pool: this.#pool,
            queue,
            output,
            endOffset: this.#options.endOffset,
            advance: (cut) =>
              queue.advance(source, cut, output?.sizing.scale, () =>
                piecesFrom(sources, index, cut, { ...selection, output }),
              ),
            order: ({ chosen }) =>
              queue.order(
                this.#jobOf(consumer, selection, decoding),
                ({ source: its, from, to, isLast }) => ({
                  partition: this.#partitionOf(its),
                  from,
                  to,
                  isLast,
                  chosen: chosen?.list,
                }),
                output?.job() !== undefined && output.needsNext?.() === true,
              ),
            onDone: (piece) => {
              output?.sizing.addRecords?.(piece.recordBytes)
              this.#pool.growFor(this.#size.addFinished(piece))
            },
          })
        },
      }),
    )
  }

  /**
   * Returns the state for a pass. An output reads one partition after the other, so its passes
   * share a queue. Other passes may be open at the same time, so each gets its own.
   */
  #consumerOf(output: PieceOutput | undefined): ConsumerState {
    if (output === undefined) return { output, queue: new PieceQueue(this.#pool) }
    if (this.#consumer?.output === output) return this.#consumer
    this.#consumer?.queue.close()
    return (this.#consumer = { output, queue: new PieceQueue(this.#pool) })
  }

  /**
   * Returns the job for a consumer's next orders, which is serialized anew when the output or the
   * findings have changed; undefined if the workers have nothing to do.
   */
  #jobOf(
    consumer: ConsumerState,
    selection: SourceSelection,
    decoding: DecodingMessage | undefined,
  ): SharedJob | undefined {
    const output = consumer.output?.job()
    if ((output ?? selection.filter) === undefined) return undefined
    const version = findingsVersion(selection.filter, decoding)
    if (consumer.job?.version !== version || consumer.job.output !== output)
      consumer.job = { shared: this.#share(selection, decoding, output), output, version }
    return consumer.job.shared
  }

  #share(
    all: SourceSelection,
    decoding: DecodingMessage | undefined,
    output: OutputJob | undefined,
  ): SharedJob {
    const { startTimestamp, endTimestamp, isolation, control, maxDecompressedBytes, filter } = all
    const selection = { startTimestamp, endTimestamp, isolation, control, maxDecompressedBytes }
    return this.#pool.share({ selection, filter: filter?.message, decoding, output })
  }

  #partitionOf(source: PartitionSource): PartitionPiece['partition'] {
    const { name, topic, partition, partitionDir } = source
    return {
      name,
      topic,
      partition,
      dir: partitionDir?.dir ?? '',
      form: this.#options.formOf(source),
    }
  }
}

/**
 * Yields the pieces from a cut on, and then those of the later partitions if it is known where
 * their passes will begin.
 */
function* piecesFrom(
  sources: readonly PartitionSource[],
  index: number,
  cut: PieceCut,
  selection: SourceSelection,
): Generator<PlannedPiece, void, void> {
  const { output, filter } = selection
  const recordBytes = pieceSize.bytes * (output?.sizing.scale ?? 1)
  const readsHeaders = filter === undefined && output?.job()?.kind === 'count'
  const options = { recordBytes, beginsSmall: filter !== undefined, readsHeaders }
  const continues = output !== undefined && cut.chosen === undefined && isFromStart(selection)
  for (let at = index, source; (source = sources[at]) && (continues || at === index); at++)
    yield* planPieces(source, at === index ? cut.at : undefined, options)
}

function isFromStart({ startAt = 'earliest', startTimestamp, last }: SourceSelection): boolean {
  return startAt === 'earliest' && (startTimestamp ?? last) === undefined
}

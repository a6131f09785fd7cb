/**
 * The worker thread's side of reading in pieces, which are byte ranges of a partition
 * (read/pieces/pieces.ts). For each order it reads the piece with the same code as the
 * command, and runs the job's output function on the records. To give up a piece means to return no
 * result, so that the command reads it itself.
 */
import { dirname } from 'node:path'
import { deserialize } from 'node:v8'
import { nodeLookup } from '../../kafka/internal-topics/placement/node-layout.ts'
import { copyShared } from '../../records/codec-tasks.ts'
import { diskFileSystem } from '../../storage/index.ts'
import { partitionPath } from '../../sources/locate/resolve-path.ts'
import { ChosenOffsets } from '../selection/chosen-offsets.ts'
import { consume, type ConsumeOptions } from '../consume.ts'
import { countSelectedRecords } from '../count.ts'
import type { Decoding, DecodingMessage } from '../decoding.ts'
import { RecordFilter } from '../filter/record-filter.ts'
import { filteredSource } from '../filter/filtered-source.ts'
import type { LatestJob } from '../latest/latest-keys.ts'
import type { PartitionSource, SourceSelection } from '../partition-source.ts'
import type { NextView } from '../selection/record-view.ts'
import { viewsOf } from '../selection/selected-records.ts'
import type { OutputJob } from './piece-cut.ts'
import {
  findingsVersion,
  giveUp,
  MAX_BATCH_BYTES,
  type OrderMessage,
  type PartitionPiece,
  type PieceJob,
  type PieceResult,
  type SharedJob,
} from './job.ts'
import { PieceReader } from './piece-reader.ts'

/**
 * The maximum number of keys that a worker collects for `--latest-per-key`, which take 30 MB. The
 * command builds larger tables itself, one at a time.
 */
const MAX_KEYS = 1_000_000
/**
 * The largest decompressed batch that a worker decodes. It is lower than for plain records, because
 * a decoded record can take many times the memory of its bytes.
 */
const MAX_DECODED_BATCH_BYTES = MAX_BATCH_BYTES / 4
/**
 * The smallest range that a search reports, as a share of a full-sized piece. The command reads a
 * smaller one sooner than it skips it.
 */
const LEAST_RANGE_SHARE = 1 / 256

/**
 * The options with which a worker reads a piece. Any note or omission gives the piece up, because
 * only the command may report one.
 */
export interface PieceReading extends Pick<ConsumeOptions, 'skipDamaged' | 'yieldToEventLoop'> {
  readonly selection: SourceSelection
  readonly maxRecords: number
  readonly maxTotal: number
  readonly onNote: () => never
  readonly onOmission: () => never
  readonly write: (bytes: Uint8Array) => true
}

/** Makes the output of one piece. */
export type MakeOutput = (
  source: PartitionSource,
  reading: PieceReading,
) => Promise<Pick<PieceResult, 'records' | 'facts'>>

/**
 * The decoders and output formats that jobs can ask for. They are passed in, because they belong to
 * layers that this one may not import.
 */
export interface Makers {
  decodingOf(message: DecodingMessage): Promise<Decoding>
  outputOf(job: OutputJob): Promise<MakeOutput>
}

/** A job that has been deserialized, with its filter, decoders and output function. */
interface PreparedJob {
  readonly id: number
  readonly selection: SourceSelection
  readonly decoding: Decoding | undefined
  readonly make: MakeOutput
}

/**
 * Carries out the orders of one worker thread, one at a time. It decides nothing: at any note,
 * error or new finding of the filter or the decoders, it gives the piece up.
 */
export class PieceMaker {
  readonly #makers: Makers
  readonly #nodes = nodeLookup(diskFileSystem)
  /** The last job of each kind. */
  readonly #prepared = new Map<SharedJob['kind'], PreparedJob>()
  #reader: PieceReader | undefined

  constructor(makers: Makers) {
    this.#makers = makers
  }

  /** Returns the result of an order; undefined if the piece is left to the command. */
  async make(order: OrderMessage): Promise<PieceResult | undefined> {
    try {
      return await this.#make(order, await this.#prepare(order.job))
    } catch {
      // The error is dropped. If its cause matters, the command runs into it too when it reads the
      // piece, and reports it in order.
      this.#prepared.delete(order.job.kind)
      this.close()
      return undefined
    }
  }

  async #prepare({ id, kind, bytes }: SharedJob): Promise<PreparedJob> {
    const known = this.#prepared.get(kind)
    if (known?.id === id) return known
    // The bytes are copied first, because the findings in the job become views of them, and must
    // not be shared with other threads.
    const { selection, filter, decoding, output } = deserialize(Buffer.from(bytes)) as PieceJob
    const prepared = {
      id,
      selection: { ...selection, filter: filter && RecordFilter.fromMessage(filter) },
      decoding: decoding && (await this.#makers.decodingOf(decoding)),
      make: await this.#outputOf(output),
    }
    this.#prepared.set(kind, prepared)
    return prepared
  }

  async #outputOf(job: OutputJob | undefined): Promise<MakeOutput> {
    if (job === undefined) return findSelected
    if (job.kind === 'count') return count
    return job.kind === 'latest' ? latestMaker(job as LatestJob) : this.#makers.outputOf(job)
  }

  async #make(
    { job, piece, pieceBytes, memory }: OrderMessage,
    { selection, decoding, make }: PreparedJob,
  ): Promise<PieceResult> {
    const isSearch = job.kind === 'search'
    const version = findingsVersion(selection.filter, decoding?.message)
    const { source: stored, marks } = this.#readerFor(piece).read(piece, isSearch)
    const decoded = decoding?.decoded([stored]) ?? [stored]
    // `chosen` has the latest offsets for `--latest-per-key`, which also leaves out the keys whose
    // decoded values mark them as deleted.
    const [source = giveUp()] = (piece.chosen && decoding?.withoutDeleted?.(decoded)) ?? decoded
    const maxDecompressedBytes = Math.min(
      selection.maxDecompressedBytes ?? Infinity,
      source === stored ? MAX_BATCH_BYTES : MAX_DECODED_BATCH_BYTES,
    )
    const output = memory && Buffer.from(memory)
    let outputBytes = 0
    const { records, facts } = await make(filteredSource(source, piece.partition.form), {
      selection: {
        ...selection,
        maxDecompressedBytes,
        chosen: piece.chosen && new ChosenOffsets(piece.chosen),
      },
      maxRecords: Infinity,
      maxTotal: Infinity,
      skipDamaged: false,
      onNote: giveUp,
      onOmission: giveUp,
      yieldToEventLoop: () => undefined,
      write: (bytes) => {
        outputBytes = copyShared(bytes, output ?? giveUp(), outputBytes)
        return true
      },
    })
    if (findingsVersion(selection.filter, decoding?.message) !== version) giveUp()
    if (!isSearch) return { ranges: [marks.whole()], outputBytes, records, facts }
    const ranges = marks.rangesWithout(facts as number[], pieceBytes * LEAST_RANGE_SHARE)
    return { ranges, outputBytes, records }
  }

  #readerFor(piece: PartitionPiece): PieceReader {
    if (this.#reader?.canContinueWith(piece) === true) return this.#reader
    this.close()
    const { dir } = piece.partition
    const partitionDir = partitionPath(diskFileSystem, dir, dir, this.#nodes(dirname(dir)))
    return (this.#reader = new PieceReader(partitionDir, piece))
  }

  /** Closes the files. The next order opens them again. */
  close(): void {
    this.#reader?.close()
    this.#reader = undefined
  }
}

const count: MakeOutput = async (source, reading) => ({
  records: await countSelectedRecords([source], reading),
})

/** The output function of a search. Its facts are the offsets of the selected records. */
const findSelected: MakeOutput = async (source, reading) => {
  const offsets: number[] = []
  const take = (next: NextView): true => {
    for (let view = next(); view !== undefined; view = next()) offsets.push(Number(view.offset))
    return true
  }
  await consume(await source.open(reading.selection), source, {
    ...reading,
    take: (selected) => take(viewsOf(selected)),
    takeWindow: (window) => take(window.next),
  })
  return { records: offsets.length, facts: offsets }
}

async function latestMaker(job: LatestJob): Promise<MakeOutput> {
  const { readLatestKeys } = await import('../latest/latest-keys.ts')
  return async (source, reading) => {
    const facts = await readLatestKeys(await source.open(reading.selection), source, job, {
      ...reading,
      isWanted: ({ keyCount }) => keyCount <= MAX_KEYS,
    })
    return { records: facts?.offsets.to ?? giveUp(), facts }
  }
}

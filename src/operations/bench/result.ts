/**
 * The types that the benchmarks share, and the calculation of a result. A mode (`BenchMode`) is one
 * combination of settings to measure. Its subject (`BenchSubject`) is the object that does the
 * work, and a round (`Round`) is one timed repetition of that work. The result of a mode
 * (`BenchResult`) reports its median round. operations/bench/run.ts drives them.
 */
import { hostCores } from '../../base/platform/machine-limits.ts'
import type { CompressionType } from '../../records/compression.ts'
import type { Headers } from '../../records/input-table.ts'
import { LatencyHistogram, type LatencyMs } from './latency.ts'
import type { LogSample } from './log-sample.ts'
import type { Payload } from './payload.ts'
import { headersSizeOf } from './workload.ts'

export const BENCHES = ['write', 'read', 'verify', 'open'] as const

export type Bench = (typeof BENCHES)[number]

/**
 * The values of `bench write --from`. With `records`, encoding and compressing each batch is
 * measured too. With `batches`, only the append of an encoded batch is measured, which is a
 * broker's work for a producer.
 */
export const SOURCES = ['records', 'batches'] as const

/**
 * The values of `bench write --fsync`. `never` measures only the page cache, `batch` syncs after
 * each append, and `end` syncs once in each round, within the measured time.
 */
export const FSYNC_MODES = ['never', 'batch', 'end'] as const

/**
 * The values of `bench open --state`, which say how the partition was left. With `clean` the log
 * was closed. With `unclean` its writer has crashed, so that every batch is checked. `no-indexes`
 * is the same with the index files removed.
 */
export const DIR_STATES = ['clean', 'unclean', 'no-indexes'] as const

export type DirState = (typeof DIR_STATES)[number]

/** One combination of settings to measure. A command line with lists of values gives several. */
export interface BenchMode {
  readonly bench: Bench
  /** The number of log bytes that a round writes, reads or opens. */
  readonly size: number
  /**
   * The number of records after which a round of `write` ends, if one was given. `size` is then
   * only the size of their data.
   */
  readonly records?: number
  /** The size of each value in bytes, or the rounded mean for a payload file or a replayed log. */
  readonly recordSize: number
  /** The number of records in each batch, or the rounded mean for a replayed log. */
  readonly recordsPerBatch: number
  readonly compression: CompressionType
  /** The level of gzip or zstd, if one was given. Only `write` has it. */
  readonly compressionLevel?: number
  /** Whether `write` starts from records or from encoded batches. */
  readonly from?: (typeof SOURCES)[number]
  /** When `write` syncs the log. */
  readonly fsync?: (typeof FSYNC_MODES)[number]
  /**
   * The user's own values for `write`. A round also ends when they amount to `size` before
   * compression.
   */
  readonly payload?: Payload
  /**
   * The beginning of the log that `write` replays. A round also ends when its records amount to
   * `size` before compression.
   */
  readonly sample?: LogSample
  /** The number of different keys that `write` uses, if the records have keys. */
  readonly keys?: number
  /** The headers that `write` adds to every record. */
  readonly headers?: Headers
  /** The fixed rate of `write` in records per second, if there is one. */
  readonly throughput?: number
  /** The number of partitions to which `write` appends in turn, if there are several. */
  readonly partitions?: number
  /** The state in which `open` finds the partition. */
  readonly state?: DirState
  /** The `segment.bytes` of the partition that `open` opens. */
  readonly segmentSize?: number
}

/**
 * The settings in a printed result: those of the mode, and those that were decided during the run.
 */
export interface BenchConfig extends Omit<BenchMode, 'bench' | 'payload' | 'sample' | 'headers'> {
  /** The number of headers that each record was given, if any. */
  readonly headers?: number
  /** The total size of those headers' keys and values. */
  readonly headerBytes?: number
  /** A hash that identifies the values of a payload file, or the records of a replayed log. */
  readonly payloadDigest?: string
  /** The number of bytes that were processed as a warm-up, and are not counted. */
  readonly warmUpBytes: number
  /** The number of times that the whole log was read or opened in the median round. */
  readonly passes?: number
}

/**
 * The description of the log that `write` has replayed, with an estimate of its size under the
 * mode's codec.
 */
export interface ReplayedLog {
  readonly partition: string
  /** The codecs of the replayed batches, as they are stored. */
  readonly codecs: readonly CompressionType[]
  /** The codecs that occur only in the rest of the log, if there are any. */
  readonly otherCodecs?: readonly CompressionType[]
  /** The present size of the whole log. */
  readonly bytes: number
  /** The part of that size which was read as the sample. */
  readonly sampledBytes: number
  /**
   * The size that the log would have with the mode's codec, if the rest compresses as the sample
   * does.
   */
  readonly predictedBytes: number
}

/** The location to which a benchmark has written. */
export interface BenchPlace {
  /** The directory of `--dir`, or else the parent of the temporary directory. */
  readonly directory: string
  /** The type of the file system, such as `ext4` or `tmpfs`, or `unknown`. */
  readonly fileSystem: string
}

/**
 * The result of one mode, as `bench … --json` prints it. The amounts, the time and the rates are
 * all those of the median round, so they agree with each other.
 */
export interface BenchResult extends BenchPlace {
  readonly bench: Bench
  /** The size of the batches as they are stored in the log, after compression. */
  readonly bytes: number
  /**
   * The size of the values from a payload file, or of a replayed log's uncompressed records. It is
   * absent for generated values, each of which has `config.recordSize`.
   */
  readonly payloadBytes?: number
  readonly records: number
  readonly batches: number
  readonly seconds: number
  readonly mibPerSecond: number
  readonly recordsPerSecond: number
  /**
   * The latency of one batch, over all rounds. For `write` it runs from the batch's records or
   * bytes to the end of the append and its fsync, and at a fixed rate from the time at which the
   * batch was due. For `read` and `verify` it is the time to decode or check the batch, and for
   * `open` that of one opening.
   */
  readonly latencyMs: LatencyMs
  /**
   * The MiB/s of each round, in the order in which they ran. The rounds of several modes took
   * turns.
   */
  readonly rounds: readonly number[]
  readonly log?: ReplayedLog
  readonly config: BenchConfig
  /** Node's version. */
  readonly node: string
  /** The number of processors that the machine has. */
  readonly cpus: number
}

/**
 * The hooks that the caller gives a benchmark: `start` opens a progress line, and
 * `yieldToEventLoop` lets signals be handled during the long synchronous loops.
 */
export interface BenchWatch {
  start(text: string, totalBytes: number): Promise<{ update(bytes: number): void; stop(): void }>
  yieldToEventLoop(): Promise<void> | undefined
}

/** The running totals of a round or of a warm-up. */
export class Tally {
  bytes = 0
  payloadBytes = 0
  records = 0
  batches = 0
  /**
   * The time between batches that the benchmark spent on its own work, and that is subtracted from
   * the round.
   */
  unmeasuredMs = 0
  readonly latency: LatencyHistogram

  /**
   * @param latency the histogram that gets the duration of each batch. Several rounds may share
   * one.
   */
  constructor(latency = new LatencyHistogram()) {
    this.latency = latency
  }

  add(bytes: number, records: number, ms: number): void {
    this.bytes += bytes
    this.records += records
    this.batches++
    this.latency.add(ms)
  }
}

/**
 * The totals of one timed round. `passes` is the number of times that it read or opened the whole
 * log.
 */
export interface Round {
  readonly bytes: number
  readonly records: number
  readonly batches: number
  readonly payloadBytes?: number
  readonly ms: number
  readonly warmUpBytes: number
  readonly passes?: number
}

/** The object that measures one mode. It is prepared once, and then runs one round at a time. */
export interface BenchSubject {
  readonly mode: BenchMode
  /**
   * The size that the mode's replayed sample has with the mode's codec. {@link prepare} sets it,
   * and only for a replayed log.
   */
  readonly storedBytes?: number | undefined
  /**
   * Does the untimed setup, such as writing the log that is to be read or opened, and warming up.
   */
  prepare(): Promise<void>
  /**
   * Runs one timed round.
   * @param text the label for the progress line, such as `round 2 of 5`
   * @param latency the histogram that all rounds of this mode share
   */
  round(text: string, latency: LatencyHistogram): Promise<Round>
  close(): void
}

/**
 * Builds the result of a mode from its finished rounds, of which there must be at least one.
 * @param storedBytes see {@link BenchSubject.storedBytes}
 */
export function benchResultOf(
  mode: BenchMode,
  rounds: readonly Round[],
  latency: LatencyHistogram,
  storedBytes = 0,
): Omit<BenchResult, keyof BenchPlace> {
  const { bench, payload, sample, headers, ...given } = mode
  const payloadDigest = (payload ?? sample)?.digest
  const { bytes, payloadBytes = 0, records, batches, ms, warmUpBytes, passes } = medianRound(rounds)
  const seconds = ms / 1000
  return {
    bench,
    bytes,
    ...(payloadDigest !== undefined && { payloadBytes }),
    records,
    batches,
    seconds: Math.round(seconds * 1e6) / 1e6,
    mibPerSecond: rateOf({ bytes, ms }),
    recordsPerSecond:
      mode.throughput === undefined
        ? Math.round(records / seconds)
        : roundedRate(records / seconds),
    latencyMs: latency.summary(),
    rounds: rounds.map(rateOf),
    ...(sample !== undefined && { log: replayedLog(sample, storedBytes) }),
    config: {
      ...given,
      ...(headers !== undefined && {
        headers: headers.length,
        headerBytes: headersSizeOf(headers),
      }),
      ...(payloadDigest !== undefined && { payloadDigest }),
      warmUpBytes,
      ...(passes !== undefined && { passes }),
    },
    node: process.version,
    cpus: hostCores(),
  }
}

function replayedLog(sample: LogSample, storedBytes: number): ReplayedLog {
  const { partition, codecs, otherCodecs, logBytes: bytes, storedBytes: sampledBytes } = sample
  const predictedBytes = Math.round(storedBytes * (bytes / sampledBytes))
  return {
    partition,
    codecs,
    ...(otherCodecs.length > 0 && { otherCodecs }),
    bytes,
    sampledBytes,
    predictedBytes,
  }
}

/**
 * Returns the median round by rate. With an even number it takes the slower of the two in the
 * middle, and not their mean, so that the result is that of a real round.
 */
function medianRound(rounds: readonly Round[]): Round {
  const sorted = rounds.toSorted((x, y) => x.bytes / x.ms - y.bytes / y.ms)
  const median = sorted[Math.floor((sorted.length - 1) / 2)]
  if (median === undefined) throw new RangeError('a result needs at least one round')
  return median
}

/** Returns the rate in MiB/s. */
function rateOf({ bytes, ms }: { readonly bytes: number; readonly ms: number }): number {
  return roundedRate(bytes / 2 ** 20 / (ms / 1000))
}

/** Rounds to a hundredth, but keeps three digits of a low rate, which could otherwise become 0. */
function roundedRate(rate: number): number {
  return rate < 1 ? Number(rate.toPrecision(3)) : Math.round(rate * 100) / 100
}

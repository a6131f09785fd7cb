import { hostCores } from '../../base/platform/machine-limits.ts'
import type { CompressionType } from '../../records/compression.ts'
import type { Headers } from '../../records/input-table.ts'
import { LatencyHistogram, type LatencyMs } from './latency.ts'
import type { LogSample } from './log-sample.ts'
import type { Payload } from './payload.ts'
import { headerBytesOf } from './workload.ts'

export const BENCHES = ['write', 'read', 'verify', 'open'] as const

export type Bench = (typeof BENCHES)[number]

/** `records`: encoding and compressing are measured too. `batches`: what a broker does with a producer's batch. */
export const SOURCES = ['records', 'batches'] as const

/** `never`: the page cache. `batch`: after each append. `end`: once a round, within the measured time. */
export const FSYNC_MODES = ['never', 'batch', 'end'] as const

/**
 * How the directory was left that is opened. `clean`: the log was closed. `unclean`: its writer died, and everything is
 * checked. `no-indexes`: the same, with the index files gone.
 */
export const FOLDER_STATES = ['clean', 'unclean', 'no-indexes'] as const

export type FolderState = (typeof FOLDER_STATES)[number]

export interface BenchMode {
  readonly bench: Bench
  /** Bytes of log that a round writes, reads or opens. */
  readonly size: number
  /** Of `write` alone: a round ends after this many records, and `size` is only that of their data. */
  readonly records?: number
  /** The bytes of each value, or their rounded mean for a payload file or a log. */
  readonly recordSize: number
  /** For a log it is the rounded mean. */
  readonly recordsPerBatch: number
  readonly compression: CompressionType
  /** Of `write` alone: the level of gzip or zstd, if one was given. */
  readonly compressionLevel?: number
  /** Of `write` alone. */
  readonly from?: (typeof SOURCES)[number]
  /** Of `write` alone. */
  readonly fsync?: (typeof FSYNC_MODES)[number]
  /** Of `write` alone: the user's values. A round also ends when they amount to `size`. */
  readonly payload?: Payload
  /** Of `write` alone: the log that is replayed. A round also ends when its records amount to `size`. */
  readonly sample?: LogSample
  /** Of `write` alone: the number of different keys, if the records have any. */
  readonly keys?: number
  /** Of `write` alone: every record has these. */
  readonly headers?: Headers
  /** Of `write` alone: the fixed rate in records per second, if there is one. */
  readonly throughput?: number
  /** Of `write` alone: the number of partitions, if there are several. */
  readonly partitions?: number
  /** Of `open` alone. */
  readonly state?: FolderState
  /** Of `open` alone: `segment.bytes`. */
  readonly segmentSize?: number
}

/** The mode, and what else was decided for the run. */
export interface BenchConfig extends Omit<BenchMode, 'bench' | 'payload' | 'sample' | 'headers'> {
  /** The number of headers that each record was given, if any. */
  readonly headers?: number
  /** The size of their keys and values together. */
  readonly headerBytes?: number
  /** Identifies the values of a payload file, or the records of a log. */
  readonly payloadDigest?: string
  /** Bytes that went first and are not counted. */
  readonly warmUpBytes: number
  /** How often the whole log was read or opened in the median round. */
  readonly passes?: number
}

/** The log that `write` has replayed. */
export interface ReplayedLog {
  readonly partition: string
  /** Those of the replayed batches. */
  readonly codecs: readonly CompressionType[]
  /** The codecs that only the rest of the log has, if there are any. */
  readonly otherCodecs?: readonly CompressionType[]
  /** What its batches take now. */
  readonly bytes: number
  /** How much of that was read. */
  readonly sampledBytes: number
  /** What they would take with the codec of the run, if the rest compresses as the part that was read does. */
  readonly predictedBytes: number
}

/** Where a run has written. */
export interface BenchPlace {
  /** That of `--dir`, or the one that held the temporary directory. */
  readonly directory: string
  /** Such as `ext4` or `tmpfs`, or `unknown`. */
  readonly fileSystem: string
}

/** What `bench … --json` prints. Amounts, time and rates are those of the median round, so they belong together. */
export interface BenchResult extends BenchPlace {
  readonly bench: Bench
  /** Of batches, as they are in the log. */
  readonly bytes: number
  /** The bytes of the values from a payload file, or of a log's uncompressed records. Otherwise each record has `config.recordSize`. */
  readonly payloadBytes?: number
  readonly records: number
  readonly batches: number
  readonly seconds: number
  readonly mibPerSecond: number
  readonly recordsPerSecond: number
  /**
   * Over all rounds. Of one batch: from its records (or bytes) to the end of the append and its fsync; or of decoding or
   * checking it. For `open` of one opening. At a fixed rate it counts from when the batch was due.
   */
  readonly latencyMs: LatencyMs
  /** MiB/s of each round, as they went; those of several modes took turns. */
  readonly rounds: readonly number[]
  readonly log?: ReplayedLog
  readonly config: BenchConfig
  /** Node's version. */
  readonly node: string
  /** How many processors the machine has. */
  readonly cpus: number
}

/** Observers of a run: a progress line, and time for signals in the long synchronous loops. */
export interface BenchWatch {
  start(text: string, totalBytes: number): Promise<{ update(bytes: number): void; stop(): void }>
  yieldToEventLoop(): Promise<void> | undefined
}

/** What was done so far. */
export class Tally {
  bytes = 0
  payloadBytes = 0
  records = 0
  batches = 0
  /** The time that the benchmark took for itself between the batches. */
  unmeasuredMs = 0
  readonly latency: LatencyHistogram

  /** @param latency counts the durations; several rounds may share it */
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

/** One measured stretch. */
export interface Round {
  readonly bytes: number
  readonly records: number
  readonly batches: number
  readonly payloadBytes?: number
  readonly ms: number
  readonly warmUpBytes: number
  readonly passes?: number
}

/** One mode of a run, prepared once and measured round by round. */
export interface BenchSubject {
  readonly mode: BenchMode
  /** After {@link prepare}: what the mode's sample takes with its codec. */
  readonly storedBytes?: number | undefined
  /** Makes what is to be read or opened, and warms up; nothing of it is counted. */
  prepare(): Promise<void>
  /** @param text for the progress line, such as `round 2 of 5` */
  round(text: string, latency: LatencyHistogram): Promise<Round>
  close(): void
}

/** The result of a mode whose rounds are over; there is at least one. */
export function resultOf(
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
        headerBytes: headerBytesOf(headers),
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

/** The median round by rate; of two in the middle the slower, because it should be a real round. */
function medianRound(rounds: readonly Round[]): Round {
  const sorted = rounds.toSorted((x, y) => x.bytes / x.ms - y.bytes / y.ms)
  const median = sorted[Math.floor((sorted.length - 1) / 2)]
  if (median === undefined) throw new RangeError('a result needs at least one round')
  return median
}

/** In MiB/s. */
function rateOf({ bytes, ms }: { readonly bytes: number; readonly ms: number }): number {
  return roundedRate(bytes / 2 ** 20 / (ms / 1000))
}

/** Rounds to a hundredth, but keeps three digits of a low rate, which could otherwise become 0. */
function roundedRate(rate: number): number {
  return rate < 1 ? Number(rate.toPrecision(3)) : Math.round(rate * 100) / 100
}

/**
 * Words the notes that `bench` prints about its settings and results. A mode is one combination of
 * settings, and it is measured in one or more rounds.
 */
import type { BenchMode, BenchResult } from '../../operations/bench/result.ts'
import { readyKeyCountOf, valueCountOf } from '../../operations/bench/workload.ts'
import { formatDuration, plural } from '../format.ts'
import { formatRecordRate, nameWith, DISTINGUISHING_SETTINGS } from './layout.ts'

const LONG_ROUND_MS = 30_000
/**
 * The share of the requested rate at which that rate counts as reached. A round ends after its last
 * batch was due, so it always stays a little below the rate.
 */
const REACHED_SHARE = 0.95

/** Returns the caveats that are printed before a mode is measured. */
export function modeNotes(mode: BenchMode): readonly string[] {
  const { size, recordSize, recordsPerBatch, compression, payload, throughput = Infinity } = mode
  const notes: string[] = []
  const valueCount = mode.sample?.recordCount ?? valueCountOf(mode)
  if (compression !== 'none' && valueCount < Math.min(recordsPerBatch, mode.records ?? Infinity)) {
    const origin = payload === undefined ? 'the benchmark generates' : 'the payload file has'
    notes.push(
      `${origin} only ${plural(valueCount, 'value')} for batches of ${plural(recordsPerBatch, 'record')}, so values repeat within a batch and may compress far better than real data`,
    )
  }
  if (mode.from === 'batches' && readyKeyCountOf(mode) < (mode.keys ?? 0)) {
    notes.push(
      `--from batches keeps its batches in memory, so they have only ${plural(readyKeyCountOf(mode), 'key')}`,
    )
  }
  const roundMs = (1000 * (mode.records ?? size / Math.max(1, recordSize))) / throughput
  if (roundMs > LONG_ROUND_MS) {
    notes.push(
      `at this rate a round takes about ${formatDuration(roundMs)}; --records sets its length`,
    )
  }
  return notes
}

/**
 * Returns a note if a mode cannot show the cost of `--compression-level`. Call it only if that flag
 * was given.
 */
export function levelNotes({ compression, compressionLevel, from }: BenchMode): readonly string[] {
  if (compressionLevel !== undefined) {
    return from === 'batches'
      ? [
          '--from batches leaves compressing out of the time; --from records shows what a level costs',
        ]
      : []
  }
  const reason =
    compression === 'lz4'
      ? 'unlike Kafka, kafkats has one compressor for all its levels'
      : 'it applies to gzip and zstd'
  return [`--compression-level has no effect with --compression ${compression}; ${reason}`]
}

/** Returns a note for each way in which a run did not have the requested load. */
export function resultNotes(run: BenchResult): readonly string[] {
  const { throughput = 0, partitions = 1, keys = 0 } = run.config
  const notes: string[] = []
  if (run.recordsPerSecond < REACHED_SHARE * throughput) {
    notes.push(
      `the rate of ${formatRecordRate(throughput)} records/s was not reached (${nameWith(run, DISTINGUISHING_SETTINGS)}); the latency includes the wait behind earlier batches`,
    )
  }
  if (run.records < keys) {
    notes.push(
      `a round has fewer records than the ${plural(keys, 'key')}; give a larger --size or --records to write all of them`,
    )
  }
  if (run.batches < partitions) {
    notes.push(
      `a round has only ${plural(run.batches, 'batch', 'batches')} for ${plural(partitions, 'partition')}; give a larger --size or --records to measure all of them`,
    )
  }
  return notes
}

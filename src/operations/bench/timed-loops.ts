/**
 * The timed loops and the setup that the benchmarks share. `repeat` runs a step that appends one
 * batch, and `walk` drives a pass that reads one batch at a time. A mode is one combination of
 * settings to measure (operations/bench/result.ts).
 */
import { Log, permitWithoutCuts } from '../../storage/index.ts'
import type { BenchDir } from './bench-dir.ts'
import { ReplayWorkload } from './replay-workload.ts'
import { Tally, type BenchMode, type BenchWatch } from './result.ts'
import { BenchWorkload, type Workload } from './workload.ts'

const MAX_WARM_UP_BYTES = 64 * 1024 * 1024
/**
 * The smallest warm-up at a fixed rate. The usual quarter of a round would be too little to warm up
 * the JIT compiler if the rate is low.
 */
const MIN_PACED_WARM_UP_BYTES = 16 * 1024 * 1024
/**
 * The number of log bytes between two checks in a loop, at which it updates the progress line, lets
 * signals be handled and tests its time limit. Appends with fsync are slow, so the appending loop
 * checks more often than the reading one.
 */
const APPEND_CHECK_BYTES = 64 * 1024
const READ_CHECK_BYTES = 1024 * 1024

/** The objects that all modes of one benchmark run share. */
export interface BenchResources {
  readonly benchDir: BenchDir
  readonly workloads: BenchWorkloads
  readonly watch: BenchWatch
}

/**
 * A cache of workloads (operations/bench/workload.ts) by their content. Modes that differ only in
 * something else, such as fsync, share one workload and its memory.
 */
export class BenchWorkloads {
  readonly #workloads = new Map<string, Workload>()

  of(mode: BenchMode): Workload {
    const key = keyOf(mode)
    let workload = this.#workloads.get(key)
    if (workload === undefined) {
      workload =
        mode.sample !== undefined
          ? new ReplayWorkload(mode.sample, mode)
          : new BenchWorkload({ ...mode, now: BigInt(Date.now()) })
      this.#workloads.set(key, workload)
    }
    return workload
  }

  /** Drops the workload of a mode that no longer needs it, to free its memory. */
  forget(mode: BenchMode): void {
    this.#workloads.delete(keyOf(mode))
  }
}

function keyOf(mode: BenchMode): string {
  const { recordSize, recordsPerBatch, compression, compressionLevel, keys, headers } = mode
  const digest = (mode.payload ?? mode.sample)?.digest
  return JSON.stringify([
    recordSize,
    recordsPerBatch,
    compression,
    compressionLevel,
    digest,
    keys,
    headers,
  ])
}

/**
 * Returns the number of bytes that are processed as an untimed warm-up. That is a quarter of a
 * round, and at most 64 MiB.
 */
export function warmUpBytes({ size, throughput }: BenchMode): number {
  const least = throughput === undefined ? 0 : MIN_PACED_WARM_UP_BYTES
  return Math.min(MAX_WARM_UP_BYTES, Math.max(least, Math.ceil(size / 4)))
}

/**
 * Returns the topic configs of a benchmark's log. `segment.bytes` is Kafka's default unless the
 * mode sets it, and batches may have any size.
 */
export function logConfigOf({ segmentSize }: BenchMode): Record<string, string> {
  return {
    'max.message.bytes': '2147483647',
    ...(segmentSize !== undefined && { 'segment.bytes': String(segmentSize) }),
  }
}

/**
 * Calls `step` until `bytes` are done, or `records` if that is given, or until `maxMs` have passed.
 * Each step must add its batch to the tally. Returns the tally and the elapsed milliseconds.
 */
export async function repeat(
  step: (tally: Tally) => Promise<void> | void,
  options: {
    readonly text: string
    readonly watch: BenchWatch
    readonly bytes: number
    readonly records?: number | undefined
    readonly maxMs?: number
    readonly tally?: Tally
  },
): Promise<{ readonly tally: Tally; readonly ms: number }> {
  const { watch, bytes, records, maxMs = Infinity, tally = new Tally() } = options
  const progress = await watch.start(options.text, bytes)
  const startedAt = performance.now()
  let nextCheckAt = 0
  let doneBytes = 0
  try {
    while (records === undefined ? doneBytes < bytes : tally.records < records) {
      const waiting = step(tally)
      if (waiting !== undefined) await waiting
      // The payload's size before compression counts too, because it can compress so well that the
      // log would hardly grow.
      doneBytes = Math.max(tally.bytes, tally.payloadBytes)
      // The checks are skipped between two marks, unless there is a time limit or the step has
      // waited anyway.
      if (doneBytes < nextCheckAt && maxMs === Infinity && waiting === undefined) continue
      nextCheckAt = doneBytes + APPEND_CHECK_BYTES
      progress.update(
        records === undefined ? doneBytes : Math.round((bytes * tally.records) / records),
      )
      await watch.yieldToEventLoop()
      if (performance.now() - startedAt > maxMs) break
    }
    return { tally, ms: performance.now() - startedAt }
  } finally {
    progress.stop()
  }
}

/** The size and the number of records of one batch that a pass has read. */
export interface Step {
  bytes: number
  records: number
}

/**
 * Takes batches from `steps` until about `bytes` are done or none is left, and adds each to the
 * tally with its duration. Returns the elapsed milliseconds.
 */
export async function walk(
  steps: Generator<Step, void, void>,
  tally: Tally,
  options: { readonly text: string; readonly watch: BenchWatch; readonly bytes: number },
): Promise<number> {
  const { watch, bytes } = options
  const progress = await watch.start(options.text, bytes)
  const startedAt = performance.now()
  const from = tally.bytes
  let nextCheckAt = from
  try {
    let before = startedAt
    for (let step = steps.next(); step.done !== true; step = steps.next()) {
      const now = performance.now()
      tally.add(step.value.bytes, step.value.records, now - before)
      before = now
      if (tally.bytes < nextCheckAt) continue
      if (tally.bytes - from >= bytes) break
      nextCheckAt = tally.bytes + READ_CHECK_BYTES
      progress.update(tally.bytes - from)
      await watch.yieldToEventLoop()
      before = performance.now()
    }
    return performance.now() - startedAt
  } finally {
    steps.return()
    progress.stop()
  }
}

/**
 * Writes a partition of the mode's size from pre-encoded batches, and closes it. The benchmarks
 * that read or open a log use it as their setup. Returns the totals of what it wrote.
 */
export async function writePartition(
  partition: string,
  mode: BenchMode,
  { workloads, watch }: BenchResources,
): Promise<Tally> {
  const workload = workloads.of(mode)
  const log = Log.load(partition, { config: logConfigOf(mode), permit: permitWithoutCuts() })
  try {
    const { tally } = await repeat(
      (prepared) => {
        const batch = workload.readyBatch()
        log.appendAsLeader(batch)
        prepared.add(batch.length, mode.recordsPerBatch, 0)
      },
      { text: 'Preparing', watch, bytes: mode.size },
    )
    return tally
  } finally {
    log.close()
    workloads.forget(mode)
  }
}

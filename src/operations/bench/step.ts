import { Log, permitWithoutCuts } from '../../storage/index.ts'
import type { BenchFolder } from './folder.ts'
import { Replay } from './replay.ts'
import { Tally, type BenchMode, type BenchWatch } from './result.ts'
import { BenchWorkload, type Workload } from './workload.ts'

const MAX_WARM_UP_BYTES = 64 * 1024 * 1024
/** A round at a low rate is too small to warm up the compiler with a quarter of it. */
const MIN_PACED_WARM_UP_BYTES = 16 * 1024 * 1024
/** Of the log, between two checks of the clock and of signals. Appends with fsync are slow, so they check more often. */
const LOOK_UP_APPENDING_BYTES = 64 * 1024
const LOOK_UP_WALKING_BYTES = 1024 * 1024

/** What a mode is measured with. */
export interface BenchResources {
  readonly folder: BenchFolder
  readonly workloads: BenchWorkloads
  readonly watch: BenchWatch
}

/** Workloads by what is in them, so that modes which differ by something else share the memory. */
export class BenchWorkloads {
  readonly #made = new Map<string, Workload>()

  of(mode: BenchMode): Workload {
    const key = keyOf(mode)
    let workload = this.#made.get(key)
    if (workload === undefined) {
      workload =
        mode.sample !== undefined
          ? new Replay(mode.sample, mode)
          : new BenchWorkload({ ...mode, now: BigInt(Date.now()) })
      this.#made.set(key, workload)
    }
    return workload
  }

  /** Releases the memory of one that is no longer needed. */
  forget(mode: BenchMode): void {
    this.#made.delete(keyOf(mode))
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

/** How much is processed first and not counted. */
export function warmUpBytes({ size, throughput }: BenchMode): number {
  const least = throughput === undefined ? 0 : MIN_PACED_WARM_UP_BYTES
  return Math.min(MAX_WARM_UP_BYTES, Math.max(least, Math.ceil(size / 4)))
}

/** `segment.bytes` is Kafka's default unless the mode sets it; batches may have any size. */
export function logConfigOf({ segmentSize }: BenchMode): Record<string, string> {
  return {
    'max.message.bytes': '2147483647',
    ...(segmentSize !== undefined && { 'segment.bytes': String(segmentSize) }),
  }
}

/** Does `step` until `bytes` are done, or `records` if they are given, or until `maxMs` are over. */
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
  let lookUpAt = 0
  let doneBytes = 0
  try {
    while (records === undefined ? doneBytes < bytes : tally.records < records) {
      const waiting = step(tally)
      if (waiting !== undefined) await waiting
      // A payload can compress so well that the log would hardly grow.
      doneBytes = Math.max(tally.bytes, tally.payloadBytes)
      if (doneBytes < lookUpAt && maxMs === Infinity && waiting === undefined) continue
      lookUpAt = doneBytes + LOOK_UP_APPENDING_BYTES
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

/** What a pass did with one batch. */
export interface Step {
  bytes: number
  records: number
}

/** Takes batches until `bytes` are done or none is left; returns the milliseconds. */
export async function walk(
  steps: Generator<Step, void, void>,
  tally: Tally,
  options: { readonly text: string; readonly watch: BenchWatch; readonly bytes: number },
): Promise<number> {
  const { watch, bytes } = options
  const progress = await watch.start(options.text, bytes)
  const startedAt = performance.now()
  const from = tally.bytes
  let lookUpAt = from
  try {
    let before = startedAt
    for (let step = steps.next(); step.done !== true; step = steps.next()) {
      const now = performance.now()
      tally.add(step.value.bytes, step.value.records, now - before)
      before = now
      if (tally.bytes < lookUpAt) continue
      if (tally.bytes - from >= bytes) break
      lookUpAt = tally.bytes + LOOK_UP_WALKING_BYTES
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

/** Writes a partition of ready batches and closes it; returns what is in it. */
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

/**
 * Implements `bench write`. A mode is one combination of settings, and a round is one timed
 * repetition (operations/bench/result.ts). In each round, `WriteSubject` opens new logs, warms up,
 * and then times a loop of `appendStep`, which takes one batch from the workload
 * (operations/bench/workload.ts) and passes it to `Log.appendAsLeader`.
 */
import assert from 'node:assert/strict'
import { Log, permitWithoutCuts } from '../../storage/index.ts'
import type { LatencyHistogram } from './latency.ts'
import { RateSchedule } from './rate-schedule.ts'
import { ReplayWorkload } from './replay-workload.ts'
import { Tally, type BenchMode, type BenchSubject, type Round } from './result.ts'
import { logConfigOf, repeat, warmUpBytes, type BenchResources } from './timed-loops.ts'
import { dataBytesOf, type Workload } from './workload.ts'

const MAX_WARM_UP_MS = 1000

/**
 * Measures appends for one mode, with every check that a leader makes. Each round writes new
 * partitions. A temporary round's files are removed at its end, so that no mode writes while the
 * disk is still busy with the data of another, and the disk needs space for only one round.
 */
export class WriteSubject implements BenchSubject {
  readonly mode: BenchMode
  storedBytes: number | undefined
  readonly #resources: BenchResources
  readonly #workload: Workload
  #partitions: readonly string[] = []

  constructor(mode: BenchMode, resources: BenchResources) {
    this.mode = mode
    this.#resources = resources
    this.#workload = resources.workloads.of(mode)
  }

  async prepare(): Promise<void> {
    const { partitions: length = 1, from } = this.mode
    this.#partitions = Array.from({ length }, () =>
      this.#resources.benchDir.nextPartition(this.#bytesOfRound),
    )
    if (!(this.#workload instanceof ReplayWorkload)) return
    this.storedBytes = await this.#workload.storedBytes(this.#resources.watch)
    if (from === 'batches') await this.#workload.makeReadyBatches(this.#resources.watch)
  }

  async round(text: string, latency: LatencyHistogram): Promise<Round> {
    const { mode } = this
    const { benchDir, watch } = this.#resources
    const logs: Log[] = []
    let isDone = false
    try {
      benchDir.renew(this.#partitions, this.#bytesOfRound)
      const warmUpBytes = await this.#openAndWarmUp(logs, text)
      // Sync the warm-up now, so that the first measured fsync does not have to write it.
      if (mode.fsync !== 'never') await this.#flush(logs)
      const measured = { text: `Writing, ${text}`, watch, bytes: mode.size, records: mode.records }
      const step = paced(appendStep(mode, this.#workload, logs, mode.records), mode, this.#workload)
      const { tally, ms } = await repeat(step, { ...measured, tally: new Tally(latency) })
      const flushMs = mode.fsync === 'end' ? await this.#flush(logs) : 0
      isDone = true
      const { bytes, payloadBytes, records, batches } = tally
      return {
        bytes,
        payloadBytes,
        records,
        batches,
        ms: ms - tally.unmeasuredMs + flushMs,
        warmUpBytes,
      }
    } finally {
      for (const log of logs) {
        // A temporary or failed log is abandoned, because it is never read again and closing would
        // sync it.
        if (benchDir.isTemporary || !isDone) log.abandon()
        else log.close()
      }
      for (const partition of this.#partitions) benchDir.discard(partition)
    }
  }

  close(): void {
    this.#partitions = []
  }

  /**
   * Opens the partitions, and writes the untimed warm-up. Each log is added to `logs`, which the
   * caller closes even after a failure. Returns the number of bytes that were written.
   */
  async #openAndWarmUp(logs: Log[], text: string): Promise<number> {
    const { mode } = this
    const { watch } = this.#resources
    const step = appendStep(mode, this.#workload, logs)
    const tally = new Tally()
    for (const partition of this.#partitions) {
      logs.push(Log.load(partition, { config: logConfigOf(mode), permit: permitWithoutCuts() }))
      // The first append to a log syncs its leader epoch checkpoint, so every log gets one batch,
      // however short the warm-up is.
      step(tally)
      await watch.yieldToEventLoop()
    }
    const limits = { bytes: warmUpBytes(mode), maxMs: MAX_WARM_UP_MS }
    if (tally.bytes < limits.bytes)
      await repeat(step, { text: `Warming up, ${text}`, watch, tally, ...limits })
    return tally.bytes
  }

  /** Syncs all logs, and returns the milliseconds that this took. */
  async #flush(logs: readonly Log[]): Promise<number> {
    const startedAt = performance.now()
    for (const log of logs) {
      await this.#resources.watch.yieldToEventLoop()
      log.flush()
    }
    return performance.now() - startedAt
  }

  /** The disk space that a round needs, including its warm-up. */
  get #bytesOfRound(): number {
    const { size, partitions = 1, recordsPerBatch } = this.mode
    return (
      size + Math.max(warmUpBytes(this.mode), partitions * dataBytesOf(this.mode) * recordsPerBatch)
    )
  }
}

/**
 * Appends one batch, and adds it to the tally. Its latency counts from `dueAt`, which defaults to
 * the time of the call.
 */
type AppendStep = (tally: Tally, dueAt?: number) => void

/**
 * Returns the step that appends the workload's next batch to the next of the logs, which take
 * turns. The workload is rewound first, so that all rounds and modes write the same records.
 * @param records the exact number of records to write, if it is limited. The last batch is made
 * smaller if necessary.
 */
function appendStep(
  mode: BenchMode,
  workload: Workload,
  logs: readonly Log[],
  records = Infinity,
): AppendStep {
  const { from = 'records', fsync = 'never' } = mode
  const hasPayload = (mode.payload ?? mode.sample) !== undefined
  // Encode that smaller last batch in advance, because `--from batches` has no ready batch of its
  // size.
  const lastBatchCount = records === Infinity ? 0 : workload.seekBatchOf(records)
  const lastBatch =
    lastBatchCount > 0
      ? Buffer.from(workload.pooledBatch(BigInt(Date.now()), lastBatchCount))
      : undefined
  const lastBatchPayloadBytes = workload.lastPayloadBytes
  workload.seekBatchOf(0)
  workload.decodeNext?.()
  return (tally, dueAt = performance.now()) => {
    const count = Math.min(workload.nextCount, records - tally.records)
    const last = count < workload.nextCount ? lastBatch : undefined
    const log = logs[tally.batches % logs.length]
    assert(log !== undefined)
    const batch =
      from === 'records'
        ? workload.pooledBatch(BigInt(Date.now()), count)
        : (last ?? workload.readyBatch())
    log.appendAsLeader(batch)
    if (fsync === 'batch') log.flush()
    const doneAt = performance.now()
    tally.add(batch.length, count, doneAt - dueAt)
    if (hasPayload)
      tally.payloadBytes += last === undefined ? workload.lastPayloadBytes : lastBatchPayloadBytes
    if (from === 'records' && workload.decodeNext !== undefined) {
      workload.decodeNext()
      // Decoding the replayed records is left out of the round's time. At a fixed rate nothing is
      // subtracted, because that work only shortens the wait for the next batch.
      if (mode.throughput === undefined) tally.unmeasuredMs += performance.now() - doneAt
    }
  }
}

/**
 * Wraps a step so that, at a fixed rate, each batch waits until its last record is due. Without a
 * rate it returns the step unchanged.
 */
function paced(
  step: AppendStep,
  { throughput, records = Infinity }: BenchMode,
  workload: Workload,
): (tally: Tally) => Promise<void> | void {
  if (throughput === undefined) return step
  const pace = new RateSchedule(throughput)
  return async (tally) =>
    step(tally, await pace.waitFor(Math.min(records, tally.records + workload.nextCount)))
}

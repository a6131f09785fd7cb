import assert from 'node:assert/strict'
import { Log } from '../../storage/index.ts'
import type { LatencyHistogram } from './latency.ts'
import { Pace } from './pace.ts'
import { Tally, type BenchMode, type BenchSubject, type Round } from './result.ts'
import { logConfigOf, repeat, warmUpBytes, type BenchRoom } from './step.ts'

const MAX_WARM_UP_MS = 1000

/**
 * Appending as a leader does, with every check. Each round has new partitions, so that no mode writes while the disk
 * still takes in what another one left, and the space of one round is enough.
 */
export class WriteSubject implements BenchSubject {
  readonly mode: BenchMode
  readonly #room: BenchRoom
  #partitions: readonly string[] = []

  constructor(mode: BenchMode, room: BenchRoom) {
    this.mode = mode
    this.#room = room
    room.workloads.of(mode) // refuses here what it cannot make
  }

  prepare(): Promise<void> {
    const { partitions: length = 1 } = this.mode
    this.#partitions = Array.from({ length }, () =>
      this.#room.folder.nextPartition(this.#bytesOfRound),
    )
    return Promise.resolve()
  }

  async round(text: string, latency: LatencyHistogram): Promise<Round> {
    const { mode } = this
    const { folder, watch } = this.#room
    const logs: Log[] = []
    let isDone = false
    try {
      folder.renew(this.#partitions, this.#bytesOfRound)
      const warmUpBytes = await this.#openAndWarmUp(logs, text)
      // The first fsync that counts must not write what the warm-up left in the page cache.
      if (mode.fsync !== 'never') await this.#flush(logs)
      const measured = { text: `Writing, ${text}`, watch, bytes: mode.size, records: mode.records }
      const step = paced(appendStep(mode, this.#room, logs, mode.records), mode)
      const { tally, ms } = await repeat(step, { ...measured, tally: new Tally(latency) })
      const flushMs = mode.fsync === 'end' ? await this.#flush(logs) : 0
      isDone = true
      const { bytes, payloadBytes, records, batches } = tally
      return { bytes, payloadBytes, records, batches, ms: ms + flushMs, warmUpBytes }
    } finally {
      for (const log of logs) {
        // A temporary one is never read again, and closing it would flush it.
        if (folder.isTemporary || !isDone) log.abandon()
        else log.close()
      }
      for (const partition of this.#partitions) folder.discard(partition)
    }
  }

  close(): void {
    this.#partitions = []
  }

  /** Adds each log to `logs`, which the caller closes even after a failure. Returns the bytes that were written. */
  async #openAndWarmUp(logs: Log[], text: string): Promise<number> {
    const { mode } = this
    const { watch } = this.#room
    const step = appendStep(mode, this.#room, logs)
    const tally = new Tally()
    for (const partition of this.#partitions) {
      logs.push(Log.open(partition, { config: logConfigOf(mode) }))
      // The first append to a log syncs its leader epoch, so each log gets a batch, however short the warm-up is.
      step(tally)
      await watch.yieldToEventLoop()
    }
    const limits = { bytes: warmUpBytes(mode), maxMs: MAX_WARM_UP_MS }
    if (tally.bytes < limits.bytes)
      await repeat(step, { text: `Warming up, ${text}`, watch, tally, ...limits })
    return tally.bytes
  }

  /** Returns the milliseconds that it took. */
  async #flush(logs: readonly Log[]): Promise<number> {
    const startedAt = performance.now()
    for (const log of logs) {
      await this.#room.watch.yieldToEventLoop()
      log.flush()
    }
    return performance.now() - startedAt
  }

  get #bytesOfRound(): number {
    const { size, partitions = 1, recordSize, recordsPerBatch } = this.mode
    return size + Math.max(warmUpBytes(this.mode), partitions * recordSize * recordsPerBatch)
  }
}

/** Appends one batch, and counts its latency from `dueAt`, which is now by default. */
type AppendStep = (tally: Tally, dueAt?: number) => void

/**
 * The logs take turns. The values begin with the first, so that all rounds and modes write the same records.
 * @param records the last batch is smaller if that makes exactly this many
 */
function appendStep(
  mode: BenchMode,
  room: BenchRoom,
  logs: readonly Log[],
  records = Infinity,
): AppendStep {
  const { recordsPerBatch, payload, from = 'records', fsync = 'never' } = mode
  const workload = room.workloads.of(mode)
  const rest = records % recordsPerBatch
  let readyRest: Buffer | undefined
  if (rest > 0) {
    workload.seek(records - rest)
    readyRest = workload.encodeBatch(BigInt(Date.now()), rest)
  }
  const restValueBytes = workload.lastValueBytes
  workload.seek(0)
  return (tally, dueAt = performance.now()) => {
    const count = Math.min(recordsPerBatch, records - tally.records)
    const last = count < recordsPerBatch ? readyRest : undefined
    const log = logs[tally.batches % logs.length]
    assert(log !== undefined)
    const batch =
      from === 'records'
        ? workload.pooledBatch(BigInt(Date.now()), count)
        : (last ?? workload.readyBatch())
    log.appendAsLeader(batch)
    if (fsync === 'batch') log.flush()
    tally.add(batch.length, count, performance.now() - dueAt)
    if (payload !== undefined)
      tally.payloadBytes += last === undefined ? workload.lastValueBytes : restValueBytes
  }
}

/** At a fixed rate, a batch waits until its last record is due. */
function paced(
  step: AppendStep,
  { throughput, recordsPerBatch, records = Infinity }: BenchMode,
): (tally: Tally) => Promise<void> | void {
  if (throughput === undefined) return step
  const pace = new Pace(throughput)
  return async (tally) =>
    step(tally, await pace.waitFor(Math.min(records, tally.records + recordsPerBatch)))
}

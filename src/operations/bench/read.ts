import { crcMismatch } from '../../records/batch-view.ts'
import { Log } from '../../storage/index.ts'
import type { LatencyHistogram } from './latency.ts'
import { Tally, type BenchMode, type BenchSubject, type Round } from './result.ts'
import { walk, warmUpBytes, writePartition, type BenchResources, type Step } from './timed-loops.ts'

/**
 * A round reads the whole log repeatedly until that has taken this long, because one pass over a
 * small log is too short to measure.
 */
const MIN_ROUND_MS = 200

/**
 * The subject of `bench read` and `bench verify` (see `BenchSubject` in
 * operations/bench/result.ts). It writes and closes a log once, and then measures passes over it.
 * `read` decodes every record, and `verify` computes the checksum of every batch.
 */
export class ReadSubject implements BenchSubject {
  readonly mode: BenchMode
  readonly #resources: BenchResources
  #log: Log | undefined
  #bytes = 0
  #warmUpBytes = 0

  constructor(mode: BenchMode, resources: BenchResources) {
    this.mode = mode
    this.#resources = resources
    // The workload is built here, so that an impossible one is refused before any measurement.
    resources.workloads.of(mode)
  }

  async prepare(): Promise<void> {
    const { benchDir, watch } = this.#resources
    const partition = benchDir.nextPartition(this.mode.size)
    this.#bytes = (await writePartition(partition, this.mode, this.#resources)).bytes
    this.#log = Log.load(partition, { readOnly: true })
    const warmUp = new Tally()
    const bytes = warmUpBytes(this.mode)
    await walk(this.#pass(this.#log), warmUp, { text: 'Warming up', watch, bytes })
    this.#warmUpBytes = warmUp.bytes
  }

  async round(text: string, latency: LatencyHistogram): Promise<Round> {
    const { mode } = this
    const log = this.#log
    if (log === undefined) throw new TypeError('a round before there is a log')
    const tally = new Tally(latency)
    let ms = 0
    let passes = 0
    while (ms < MIN_ROUND_MS) {
      ms += await walk(this.#pass(log), tally, {
        text: `${mode.bench === 'read' ? 'Reading' : 'Verifying'}, ${text}`,
        watch: this.#resources.watch,
        bytes: this.#bytes,
      })
      passes++
    }
    const { bytes, records, batches } = tally
    return { bytes, records, batches, ms, warmUpBytes: this.#warmUpBytes, passes }
  }

  close(): void {
    this.#log?.close()
  }

  #pass(log: Log): Generator<Step, void, void> {
    return this.mode.bench === 'read' ? decodeRecords(log) : checkBatches(log)
  }
}

function* decodeRecords(log: Log): Generator<Step, void, void> {
  const step = { bytes: 0, records: 0 }
  for (const batch of log.uncheckedBatches()) {
    let records = 0
    for (const record of batch.records()) {
      if (record.value !== null) records++
    }
    step.bytes = batch.sizeInBytes
    step.records = records
    yield step
  }
}

function* checkBatches(log: Log): Generator<Step, void, void> {
  const step = { bytes: 0, records: 0 }
  for (const segment of log.segments) {
    using scanner = segment.scanner({ read: 'headers' })
    for (let batch = scanner.nextLazy(); batch !== undefined; batch = scanner.nextLazy()) {
      const computed = scanner.computeCrc(batch)
      if (computed !== batch.crc) throw crcMismatch(batch.crc, computed, batch.place)
      step.bytes = batch.sizeInBytes
      step.records = batch.count ?? 0
      yield step
    }
  }
}

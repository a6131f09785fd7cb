import { Log } from '../../storage/index.ts'
import type { LatencyHistogram } from './latency.ts'
import { Tally, type BenchMode, type BenchSubject, type Round } from './result.ts'
import { logConfigOf, repeat, warmUpBytes, type BenchRoom } from './step.ts'

const MAX_WARM_UP_MS = 1000

/**
 * Appending as a leader does, with every check. Each round has a new partition, so that no mode writes while the disk
 * still takes in what another one left, and the space of one round is enough.
 */
export class WriteSubject implements BenchSubject {
  readonly mode: BenchMode
  readonly #room: BenchRoom
  #partition: string | undefined

  constructor(mode: BenchMode, room: BenchRoom) {
    this.mode = mode
    this.#room = room
    room.workloads.of(mode) // refuses here what it cannot make
  }

  prepare(): Promise<void> {
    this.#partition = this.#room.folder.nextPartition(this.#bytesOfRound)
    return Promise.resolve()
  }

  async round(text: string, latency: LatencyHistogram): Promise<Round> {
    const { mode } = this
    const { folder, watch } = this.#room
    const partition = this.#partition
    if (partition === undefined) throw new TypeError('a round before there is a partition')
    folder.renew(partition, this.#bytesOfRound)
    const log = Log.open(partition, { config: logConfigOf(mode) })
    let isDone = false
    try {
      const warmUp = await repeat(appendStep(mode, this.#room, log), {
        text: `Warming up, ${text}`,
        watch,
        bytes: warmUpBytes(mode),
        maxMs: MAX_WARM_UP_MS,
      })
      // The first fsync that counts must not write what the warm-up left in the page cache.
      if (mode.fsync !== 'never') log.flush()
      const measured = { text: `Writing, ${text}`, watch, bytes: mode.size, records: mode.records }
      const step = appendStep(mode, this.#room, log, mode.records)
      const { tally, ms } = await repeat(step, { ...measured, tally: new Tally(latency) })
      const flushFrom = performance.now()
      if (mode.fsync === 'end') log.flush()
      const flushMs = mode.fsync === 'end' ? performance.now() - flushFrom : 0
      isDone = true
      const { bytes, records, batches } = tally
      return { bytes, records, batches, ms: ms + flushMs, warmUpBytes: warmUp.tally.bytes }
    } finally {
      // A temporary one is never read again, and closing it would flush it.
      if (folder.isTemporary || !isDone) log.abandon()
      else log.close()
      folder.discard(partition)
    }
  }

  close(): void {
    this.#partition = undefined
  }

  get #bytesOfRound(): number {
    return this.mode.size + warmUpBytes(this.mode)
  }
}

/** @param records the last batch is smaller if that makes exactly this many */
function appendStep(
  mode: BenchMode,
  room: BenchRoom,
  log: Log,
  records = Infinity,
): (tally: Tally) => void {
  const { recordsPerBatch, from = 'records', fsync = 'never' } = mode
  const workload = room.workloads.of(mode)
  const rest = records % recordsPerBatch
  const readyRest = rest > 0 ? workload.encodeBatch(BigInt(Date.now()), rest) : undefined
  return (tally) => {
    const count = Math.min(recordsPerBatch, records - tally.records)
    const last = count < recordsPerBatch ? readyRest : undefined
    const startedAt = performance.now()
    const batch =
      from === 'records'
        ? workload.encodeBatch(BigInt(Date.now()), count)
        : (last ?? workload.readyBatch())
    log.appendAsLeader(batch)
    if (fsync === 'batch') log.flush()
    tally.add(batch.length, count, performance.now() - startedAt)
  }
}

import assert from 'node:assert/strict'
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import {
  diskFileSystem,
  Log,
  OFFSET_INDEX_SUFFIX,
  permitWithoutCuts,
  snapshotFileName,
  TIME_INDEX_SUFFIX,
  TXN_INDEX_SUFFIX,
  wasClosedCleanly,
} from '../../storage/index.ts'
import type { LatencyHistogram } from './latency.ts'
import type { BenchMode, BenchSubject, DirState, Round, Tally } from './result.ts'
import { logConfigOf, writePartition, type BenchResources } from './timed-loops.ts'

/**
 * A round opens the log repeatedly until that has taken this long, because one opening of a cleanly
 * closed log is too fast to measure.
 */
const MIN_ROUND_MS = 200
const MAX_OPENINGS = 100
const INDEX_SUFFIXES = [OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX, TXN_INDEX_SUFFIX]

/**
 * The subject of `bench open` (see `BenchSubject` in operations/bench/result.ts). It writes a
 * partition once, and then measures how long it takes to open it for writing, including the
 * recovery that the mode's `state` needs.
 */
export class OpenSubject implements BenchSubject {
  readonly mode: BenchMode
  readonly #resources: BenchResources
  #prepared: { readonly partition: string; readonly content: Tally } | undefined

  constructor(mode: BenchMode, resources: BenchResources) {
    this.mode = mode
    this.#resources = resources
    // The workload is built here, so that an impossible one is refused before any measurement.
    resources.workloads.of(mode)
  }

  async prepare(): Promise<void> {
    const { benchDir, watch } = this.#resources
    const partition = benchDir.nextPartition(this.mode.size)
    const content = await writePartition(partition, this.mode, this.#resources)
    this.#prepared = { partition, content }
    const progress = await watch.start('Warming up', content.bytes)
    try {
      this.#open(partition, content)
    } finally {
      progress.stop()
    }
  }

  async round(text: string, latency: LatencyHistogram): Promise<Round> {
    const { watch } = this.#resources
    if (this.#prepared === undefined) throw new TypeError('a round before there is a partition')
    const { partition, content } = this.#prepared
    const progress = await watch.start(`Opening, ${text}`, content.bytes)
    let ms = 0
    let passes = 0
    try {
      while (ms < MIN_ROUND_MS && passes < MAX_OPENINGS) {
        await watch.yieldToEventLoop()
        const openingMs = this.#open(partition, content)
        latency.add(openingMs)
        ms += openingMs
        passes++
        progress.update(content.bytes * Math.min(1, ms / MIN_ROUND_MS))
      }
    } finally {
      progress.stop()
    }
    return {
      bytes: content.bytes * passes,
      records: content.records * passes,
      batches: content.batches * passes,
      ms,
      warmUpBytes: content.bytes,
      passes,
    }
  }

  close(): void {
    this.#prepared = undefined
  }

  /**
   * Puts the closed partition into the mode's state, opens it, and closes it again. Returns the
   * milliseconds that the opening alone took.
   */
  #open(partition: string, content: Tally): number {
    const { state = 'clean' } = this.mode
    const options = { config: logConfigOf(this.mode), create: false, permit: permitWithoutCuts() }
    if (state !== 'clean') leaveAsACrash(Log.load(partition, options), state)
    assert.equal(wasClosedCleanly(diskFileSystem, partition), state === 'clean', partition)
    const startedAt = performance.now()
    const log = Log.load(partition, options)
    const ms = performance.now() - startedAt
    try {
      assert.equal(log.logEndOffset, BigInt(content.records), 'recovery keeps every record')
    } finally {
      log.close({ sync: false })
    }
    return ms
  }
}

/**
 * Closes the files of `log` as a crash would, so that the next opening has to recover all of it.
 * For `no-indexes` it also removes the index files.
 */
function leaveAsACrash(log: Log, state: DirState): void {
  log.abandon()
  // A writer that crashes has written no producer snapshot at the log end offset.
  rmSync(join(log.dir, snapshotFileName(log.logEndOffset)), { force: true })
  if (state !== 'no-indexes') return
  for (const name of readdirSync(log.dir)) {
    if (INDEX_SUFFIXES.some((suffix) => name.endsWith(suffix))) rmSync(join(log.dir, name))
  }
}

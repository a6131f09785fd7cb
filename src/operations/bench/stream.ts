/**
 * Implements `bench stream`, which measures how fast a log's bytes are sent to a socket. It writes
 * a log, and sends it to a reader in another process (operations/bench/stream-reader.ts). A mode is
 * one combination of settings, and a round sends the whole log once.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { createReadStream, rmSync } from 'node:fs'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { join } from 'node:path'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { InvalidArgumentError } from '../../base/errors.ts'
import { workerFiles } from '../../base/platform/worker-entry.ts'
import type { CompressionType } from '../../records/compression.ts'
import { canSendfile, Log, type LogSlice, transfer } from '../../storage/index.ts'
import { BenchDir } from './bench-dir.ts'
import { LatencyHistogram } from './latency.ts'
import {
  benchResultOf,
  type BenchConfig,
  type BenchPlace,
  type BenchResult,
  type BenchWatch,
  type Round,
} from './result.ts'
import { BenchWorkloads, writePartition } from './timed-loops.ts'

/**
 * The ways to send. `sendfile` and `copy` are those of the `stream` command, and `pipe` is Node's
 * `createReadStream().pipe()`, for comparison.
 */
export const STREAM_METHODS = ['sendfile', 'copy', 'pipe'] as const
export const STREAM_SOCKETS = ['tcp', 'unix'] as const
/**
 * The ways in which the reader process takes the bytes. `discard` lets the kernel drop them where
 * it can.
 */
export const STREAM_READERS = ['discard', 'copy'] as const

export interface StreamMode {
  /** The number of log bytes that a round sends. */
  readonly size: number
  readonly recordSize: number
  readonly recordsPerBatch: number
  readonly compression: CompressionType
  readonly method: (typeof STREAM_METHODS)[number]
  readonly to: (typeof STREAM_SOCKETS)[number]
  readonly reader: (typeof STREAM_READERS)[number]
}

/**
 * The result that `bench stream --json` prints. It has the fields of the other benchmarks, and the
 * cost of sending.
 */
export interface StreamBenchResult extends Omit<BenchResult, 'bench' | 'config'> {
  readonly bench: 'stream'
  /** The CPU time of all threads of the sending process for each GiB, over all rounds. */
  readonly cpuSecondsPerGib: number
  /**
   * The longest delay of the event loop in an extra round, during which other transfers were
   * blocked on readers that read nothing. It includes the sampling interval of 1 ms.
   */
  readonly eventLoopDelayMs: number
  readonly config: Omit<BenchConfig, keyof StreamMode> &
    StreamMode & { readonly stalledReaders: number }
}

const STALLED_READERS = 8
/** The size of one transfer. `latencyMs` is the time that one transfer takes. */
const TRANSFER_BYTES = 16 * 1024 * 1024
const DEFAULT_ROUNDS = 5
const MIN_SAMPLED_MS = 50
const GIB = 2 ** 30

/**
 * Writes a partition for each codec, and measures how fast each mode sends it over a local socket.
 * The modes take turns round by round. Throws InvalidArgumentError for an unusable directory or
 * mode, and any error of the engine.
 */
export async function runStreamBenches(
  modes: readonly StreamMode[],
  options: {
    readonly dir?: string | undefined
    readonly watch: BenchWatch
    readonly rounds?: number | undefined
  },
): Promise<StreamBenchResult[]> {
  const { watch, rounds = DEFAULT_ROUNDS } = options
  for (const { size, recordsPerBatch } of modes) {
    if (size < 1) throw new InvalidArgumentError('there is nothing to measure in 0 bytes')
    if (recordsPerBatch < 1) throw new InvalidArgumentError('a batch needs at least one record')
  }
  const benchDir = BenchDir.open(options.dir)
  const logs = new Map<CompressionType, StreamLog>()
  const subjects: StreamSubject[] = []
  try {
    for (const mode of modes) {
      let log = logs.get(mode.compression)
      if (log === undefined) {
        log = await StreamLog.write(mode, benchDir, watch)
        logs.set(mode.compression, log)
      }
      subjects.push(
        await StreamSubject.open(mode, log, join(benchDir.path, `${subjects.length}.sock`)),
      )
    }
    for (const subject of subjects) await subject.warmUp()
    for (let n = 1; n <= rounds; n++) {
      for (const subject of subjects) {
        const { method } = subject.mode
        const progress = await watch.start(
          `Sending by ${method}, round ${n} of ${rounds}`,
          subject.bytes,
        )
        try {
          await subject.round((doneBytes) => {
            progress.update(doneBytes)
          })
        } finally {
          progress.stop()
        }
      }
    }
    const results: StreamBenchResult[] = []
    for (const subject of subjects) results.push({ ...(await subject.result()), ...benchDir.place })
    return results
  } finally {
    for (const subject of subjects) subject.close()
    for (const log of logs.values()) log.close()
    benchDir.close()
  }
}

/** An open log that is to be sent, with its totals and its byte ranges for each transfer. */
class StreamLog {
  readonly slices: readonly LogSlice[]
  readonly bytes: number
  readonly records: number
  readonly batches: number
  readonly #log: Log

  private constructor(log: Log, content: { readonly records: number; readonly batches: number }) {
    this.#log = log
    this.slices = log.segments.flatMap(({ file, size }) =>
      transfersOf({ file, position: 0, length: size }),
    )
    this.bytes = this.slices.reduce((sum, { length }) => sum + length, 0)
    this.records = content.records
    this.batches = content.batches
  }

  static async write(mode: StreamMode, benchDir: BenchDir, watch: BenchWatch): Promise<StreamLog> {
    const partition = benchDir.nextPartition(mode.size)
    const { size, recordSize, recordsPerBatch, compression } = mode
    const content = await writePartition(
      partition,
      { bench: 'read', size, recordSize, recordsPerBatch, compression },
      { benchDir, watch, workloads: new BenchWorkloads() },
    )
    return new StreamLog(Log.load(partition, { readOnly: true }), content)
  }

  close(): void {
    this.#log.close()
  }
}

function transfersOf({ file, position, length }: LogSlice): LogSlice[] {
  return Array.from({ length: Math.ceil(length / TRANSFER_BYTES) }, (_, i) => {
    const done = i * TRANSFER_BYTES
    return { file, position: position + done, length: Math.min(TRANSFER_BYTES, length - done) }
  })
}

/** Measures one mode, with its own reader process and its own connection to it. */
class StreamSubject {
  readonly mode: StreamMode
  readonly #log: StreamLog
  readonly #reader: ChildProcess
  readonly #socket: Socket
  readonly #path: string
  readonly #latency = new LatencyHistogram()
  readonly #rounds: (Round & { readonly cpuSeconds: number })[] = []

  private constructor(
    mode: StreamMode,
    log: StreamLog,
    peer: { readonly reader: ChildProcess; readonly socket: Socket; readonly path: string },
  ) {
    this.mode = mode
    this.#log = log
    this.#reader = peer.reader
    this.#socket = peer.socket
    this.#path = peer.path
  }

  static async open(mode: StreamMode, log: StreamLog, path: string): Promise<StreamSubject> {
    const reader = startReader(mode, path)
    try {
      const [line] = (await once(reader.stdout, 'data')) as [Buffer]
      const at = line.toString().trim()
      const socket =
        mode.to === 'unix' ? connect(at) : connect({ port: Number(at), host: '127.0.0.1' })
      await once(socket, 'connect')
      return new StreamSubject(mode, log, { reader, socket, path })
    } catch (error) {
      reader.kill()
      rmSync(path, { force: true })
      throw error
    }
  }

  /** The number of bytes that a round sends. */
  get bytes(): number {
    return this.#log.bytes
  }

  async warmUp(): Promise<void> {
    for (const slice of this.#log.slices.slice(0, 4)) await send(this.mode, this.#socket, slice)
  }

  async round(onProgress: (doneBytes: number) => void): Promise<void> {
    const { bytes, records, batches, slices } = this.#log
    const cpu = process.cpuUsage()
    const startedAt = performance.now()
    let before = startedAt
    let done = 0
    for (const slice of slices) {
      await send(this.mode, this.#socket, slice)
      const now = performance.now()
      this.#latency.add(now - before)
      before = now
      done += slice.length
      onProgress(done)
    }
    const ms = performance.now() - startedAt
    const { user, system } = process.cpuUsage(cpu)
    const warmUpBytes = slices.slice(0, 4).reduce((sum, { length }) => sum + length, 0)
    const cpuSeconds = (user + system) / 1e6
    this.#rounds.push({ bytes, records, batches, ms, warmUpBytes, cpuSeconds })
  }

  async result(): Promise<Omit<StreamBenchResult, keyof BenchPlace>> {
    const { size, recordSize, recordsPerBatch, compression, method, to, reader } = this.mode
    const sizes = { size, recordSize, recordsPerBatch, compression }
    const result = benchResultOf({ bench: 'read', ...sizes }, this.#rounds, this.#latency)
    // The CPU time is summed over all rounds, because the system counts it in ticks of some
    // milliseconds.
    const cpuSeconds = this.#rounds.reduce((sum, round) => sum + round.cpuSeconds, 0)
    const bytes = this.#rounds.reduce((sum, round) => sum + round.bytes, 0)
    return {
      ...result,
      bench: 'stream',
      cpuSecondsPerGib: Math.round((cpuSeconds / (bytes / GIB)) * 1000) / 1000,
      eventLoopDelayMs: await this.#delayWithStalled(),
      config: { ...result.config, method, to, reader, stalledReaders: STALLED_READERS },
    }
  }

  /**
   * Runs one more round while other transfers are blocked on readers that read nothing. Returns the
   * longest delay of the event loop in milliseconds.
   */
  async #delayWithStalled(): Promise<number> {
    const stalled = await StalledReaders.connect(STALLED_READERS)
    const [first] = this.#log.slices
    const ended = Promise.allSettled(
      first === undefined ? [] : stalled.sockets.map((socket) => send(this.mode, socket, first)),
    )
    try {
      const delay = monitorEventLoopDelay({ resolution: 1 })
      delay.enable()
      for (const slice of this.#log.slices) await send(this.mode, this.#socket, slice)
      // Wait a little, because a short round is over before the monitor takes its first sample.
      await sleep(MIN_SAMPLED_MS)
      delay.disable()
      return Math.round(delay.max / 1e4) / 100
    } finally {
      stalled.close()
      // Wait for the blocked transfers. They keep a segment open, and Windows may not remove its
      // directory until they end.
      await ended
    }
  }

  close(): void {
    this.#socket.destroy()
    this.#reader.kill()
    rmSync(this.#path, { force: true })
  }
}

async function send({ method }: StreamMode, socket: Socket, slice: LogSlice): Promise<void> {
  if (method !== 'pipe') {
    await transfer({ to: socket, parts: [slice], method })
    return
  }
  const { file, position, length } = slice
  const stream = createReadStream(file.path, { start: position, end: position + length - 1 })
  stream.pipe(socket, { end: false })
  const onClose = (): void => {
    stream.destroy(new Error('the reader has closed the connection'))
  }
  socket.once('close', onClose)
  await once(stream, 'close')
  socket.off('close', onClose)
}

function startReader({ to, reader }: StreamMode, path: string): ChildProcess & { stdout: object } {
  const program = fileURLToPath(workerFiles.locate('stream-reader'))
  const argv = [program, reader, ...(to === 'unix' ? [path] : [])]
  return spawn(process.execPath, argv, { stdio: ['pipe', 'pipe', 'inherit'] })
}

/** A set of loopback connections whose other ends read nothing. */
class StalledReaders {
  readonly sockets: readonly Socket[]
  readonly #server: Server
  readonly #peers: readonly Socket[]

  private constructor(server: Server, sockets: readonly Socket[], peers: readonly Socket[]) {
    this.#server = server
    this.sockets = sockets
    this.#peers = peers
  }

  static async connect(count: number): Promise<StalledReaders> {
    const peers: Socket[] = []
    const server = createServer({ pauseOnConnect: true }, (peer) => {
      peer.on('error', () => undefined)
      peers.push(peer)
    }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const address = server.address()
    const port = typeof address === 'object' && address !== null ? address.port : 0
    const sockets = Array.from({ length: count }, () => connect(port, '127.0.0.1'))
    for (const socket of sockets) socket.on('error', () => undefined)
    await Promise.all(sockets.map((socket) => once(socket, 'connect')))
    return new StalledReaders(server, sockets, peers)
  }

  close(): void {
    for (const socket of [...this.sockets, ...this.#peers]) socket.destroy()
    this.#server.close()
  }
}

/** Returns the methods that work on this machine. */
export async function availableMethods(): Promise<readonly (typeof STREAM_METHODS)[number][]> {
  const can = await canSendfile()
  return STREAM_METHODS.filter((method) => can || method !== 'sendfile')
}

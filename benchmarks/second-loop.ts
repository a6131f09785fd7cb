/**
 * What a second event loop would cost: requests are read by a thread of their own and handed to the main one, against one loop
 * that does both. Neither does anything with a request but answer it. Run by `npx tsx benchmarks/second-loop.ts`.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads'
import { threadEntry } from '../src/base/platform/worker-entry.ts'
import { median } from './peers/statistics.ts'

const SELF = fileURLToPath(import.meta.url)
const ROUNDS = 7
const CONNECTIONS = 100
const WARM_UP_MS = 500
const MEASURED_MS = 1500
const REQUEST_BYTES = [1000, 16_000]
const ANSWER_BYTES = 60
const LOOPS = ['one', 'two'] as const
/** Clock ticks of /proc a second. */
const TICKS = 100

interface Handed {
  readonly id: number
  readonly bytes: Uint8Array<ArrayBuffer>
}

const [, , loops, size] = process.argv
if (!isMainThread) {
  handOver(Number(workerData))
} else if (loops === undefined) {
  await measure()
} else if (loops === 'one') {
  listen(Number(size), (_, socket) => socket.write(Buffer.alloc(ANSWER_BYTES)))
} else {
  const worker = new Worker(threadEntry(new URL(import.meta.url)), { workerData: size })
  worker.on('message', ({ id }: Handed) => {
    worker.postMessage({ id, bytes: new Uint8Array(ANSWER_BYTES) })
  })
}

/** Prints its port. */
function listen(requestBytes: number, onRequest: (request: Buffer, socket: Socket) => void): void {
  const server = createServer({ noDelay: true }, (socket) => {
    let chunks: Buffer[] = []
    let bytes = 0
    socket.on('error', () => socket.destroy())
    socket.on('data', (chunk: Buffer) => {
      chunks.push(chunk)
      bytes += chunk.length
      if (bytes < requestBytes) return
      const request = Buffer.concat(chunks)
      chunks = []
      bytes = 0
      onRequest(request, socket)
    })
  })
  server.listen(0, '127.0.0.1', () => {
    process.stdout.write(`${(server.address() as AddressInfo).port}\n`)
  })
}

/** The sockets are here, the requests are answered in the main thread. */
function handOver(requestBytes: number): void {
  const waiting = new Map<number, Socket>()
  let next = 0
  listen(requestBytes, (request, socket) => {
    const id = next++
    waiting.set(id, socket)
    const bytes = Uint8Array.from(request)
    parentPort?.postMessage({ id, bytes }, [bytes.buffer])
  })
  parentPort?.on('message', ({ id, bytes }: Handed) => {
    waiting.get(id)?.write(bytes)
    waiting.delete(id)
  })
}

async function measure(): Promise<void> {
  const rows = new Map<string, { readonly cpu: number[]; readonly rate: number[] }>()
  for (let round = 0; round < ROUNDS; round++) {
    for (const bytes of REQUEST_BYTES) {
      for (const count of LOOPS) {
        const name = `requests of ${bytes} bytes, ${count} loop${count === 'one' ? '' : 's'}`
        const row = rows.get(name) ?? { cpu: [], rate: [] }
        rows.set(name, row)
        const { cpuSeconds, seconds, calls } = await load(count, bytes)
        row.cpu.push((cpuSeconds / calls) * 1e6)
        row.rate.push(calls / seconds)
      }
    }
  }
  for (const [name, { cpu, rate }] of rows) {
    const figures = `${median(cpu).toFixed(1)} µs of CPU each, ${median(rate).toFixed(0)} a second`
    process.stdout.write(`${name}: ${figures}\n`)
  }
}

/** One request in flight on each connection. */
async function load(
  count: (typeof LOOPS)[number],
  bytes: number,
): Promise<{ readonly cpuSeconds: number; readonly seconds: number; readonly calls: number }> {
  const server = spawn(process.execPath, [...process.execArgv, SELF, count, String(bytes)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const port = Number(String((await once(server.stdout, 'data'))[0]))
  const request = Buffer.alloc(bytes)
  let calls = 0
  const sockets = Array.from({ length: CONNECTIONS }, () => {
    const socket = connect({ port, host: '127.0.0.1', noDelay: true })
    let received = 0
    socket.on('data', (chunk: Buffer) => {
      received += chunk.length
      if (received < ANSWER_BYTES) return
      received = 0
      calls++
      socket.write(request)
    })
    socket.write(request)
    return socket
  })
  await sleep(WARM_UP_MS)
  const [cpuBefore, callsBefore, from] = [cpuOf(server.pid), calls, performance.now()]
  await sleep(MEASURED_MS)
  const result = {
    cpuSeconds: cpuOf(server.pid) - cpuBefore,
    seconds: (performance.now() - from) / 1000,
    calls: calls - callsBefore,
  }
  for (const socket of sockets) socket.destroy()
  server.kill('SIGKILL')
  await once(server, 'exit')
  return result
}

/** User and system time of all threads. */
function cpuOf(pid: number | undefined): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? []
  return (Number(fields[11]) + Number(fields[12])) / TICKS
}

import { execFileSync } from 'node:child_process'
import { appendFileSync, cpSync, existsSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { ZERO_UUID } from '../../src/base/bytes/uuid.ts'
import { offsetRecord } from '../../src/kafka/internal-topics/groups/offset-record.ts'
import { BatchBuilder, buildEndTransactionMarker } from '../../src/records/batch-builder.ts'
import type { RecordInput } from '../../src/records/record.ts'
import { diskFileSystem } from '../../src/storage/files/disk.ts'
import { Log } from '../../src/storage/log/log.ts'
import { logFiles, makePartition } from '../peers/data.ts'
import { FIRST_TIME_MS, type Order, orderOf } from './orders.ts'
import {
  type Depth,
  encoderOf,
  FRAMES,
  type SchemaFormat,
  schemaTextOf,
  typedOrderOf,
  type ValueFormat,
} from './typed-orders.ts'

const DUCKDB = 'duckdb==2.0.1'
const ROWS_PER_WRITE = 10_000
const BATCH_BYTES = 16_000
/** So many orders in JSON make a batch of about that size. */
const JSON_RECORDS_PER_BATCH = 100
/** A record has about so many bytes beside its value. */
const RECORD_BYTES = 25
/** Without it, the batches of a large input would grow beyond those of the other logs. */
const AS_LINES = ['-K', '\t', '--batch-size', '16KiB']
const ORDER_SCHEMA = {
  type: 'record',
  name: 'Order',
  fields: [
    { name: 'id', type: 'long' },
    { name: 'customer', type: 'string' },
    { name: 'status', type: 'string' },
    { name: 'amount', type: 'double' },
    { name: 'created', type: 'string' },
    { name: 'note', type: 'string' },
  ],
}

/** Each two Latin letters become one Cyrillic letter, so the text keeps its size in bytes. */
function inCyrillic(order: Order): Order {
  const changed = (text: string): string =>
    text.replaceAll(/[a-z]{2}/g, (pair) => String.fromCharCode(0x3cf + pair.charCodeAt(0)))
  const { customer, status, note } = order
  return { ...order, customer: changed(customer), status: changed(status), note: changed(note) }
}

function jsonRecord(order: Order, value: object = order): RecordInput {
  return { key: Buffer.from(order.customer), value: Buffer.from(JSON.stringify(value)) }
}

/** Other shapes of an order. Their names are chosen so that a record has as many bytes as a plain one, and times can be compared. */
const SHAPES = {
  transactions: jsonRecord,
  cyrillic: (order: Order): RecordInput => jsonRecord(inCyrillic(order)),
  nested: (order: Order): RecordInput => {
    const { id, customer: name, status, amount: net, created: time, note } = order
    return jsonRecord(order, { id, to: { name, tags: [status, note] }, total: { net }, time })
  },
  headers: (order: Order): RecordInput => {
    const { status, created, ...rest } = order
    const headers = Object.entries({ 'order-status': status, 'placed-at': created }).map(
      ([key, value]) => ({ key: Buffer.from(key), value: Buffer.from(value) }),
    )
    return { ...jsonRecord(order, rest), headers }
  },
}

export type Shape = keyof typeof SHAPES

/** The commits of 200 groups on 7 partitions. */
function commitOf(index: number): RecordInput {
  return offsetRecord(
    { group: `group-${index % 200}`, topic: 'orders', partition: index % 7 },
    {
      offset: BigInt(index),
      leaderEpoch: 0,
      metadata: '',
      commitTimestamp: BigInt(FIRST_TIME_MS + index),
      expireTimestamp: -1n,
      topicId: ZERO_UUID,
      recordOffset: BigInt(index),
    },
  )
}

/** The files that the commands work on. Each is made on first use and kept in the directory for the next run. */
export class Inputs {
  readonly rows: number
  readonly #dir: string
  readonly #kafkats: string

  /** @param options.kafkats the `bin/run.js` that makes the partition */
  constructor(options: { readonly dir: string; readonly rows: number; readonly kafkats: string }) {
    this.rows = options.rows
    this.#dir = options.dir
    this.#kafkats = options.kafkats
  }

  /** The same inputs with so many times the rows. */
  times(scale: number): Inputs {
    return new Inputs({ dir: this.#dir, rows: scale * this.rows, kafkats: this.#kafkats })
  }

  /** A key, a tab and the order as JSON. */
  get lines(): string {
    return this.#text('orders.txt', '', (order) => `${order.customer}\t${JSON.stringify(order)}`)
  }

  get ndjson(): string {
    return this.#text('orders.ndjson', '', (order) =>
      JSON.stringify({ key: order.customer, value: JSON.stringify(order) }),
    )
  }

  /** The records of {@link ndjson} as `read --value-decoder` prints them. */
  get decodedNdjson(): string {
    return this.#text('decoded.ndjson', '', (order) =>
      JSON.stringify({ key: order.customer, value: order }),
    )
  }

  /** What `read --format ndjson` prints for {@link partition}. */
  get printedNdjson(): string {
    return this.#made('printed.ndjson', (path) => {
      const read = this.kafkats(['read', this.partition, '--format', 'ndjson'])
      run(['bash', '-c', '"${@:2}" > "$1"', 'bash', path, ...read])
    })
  }

  /** The orders alone, as JSON lines. */
  get values(): string {
    return this.#text('values.ndjson', '', (order) => JSON.stringify(order))
  }

  get csv(): string {
    return this.#csv('orders.csv', (order) => order)
  }

  get cyrillicCsv(): string {
    return this.#csv('cyrillic.csv', inCyrillic)
  }

  /** The table as DuckDB writes it, by default in row groups of DuckDB's own size. */
  parquet(groupRows = 122_880): string {
    return this.#made(`orders-${groupRows}.parquet`, (path) => {
      const options = `FORMAT parquet, ROW_GROUP_SIZE ${groupRows}`
      run(this.duckdb(`COPY (FROM '${this.csv}') TO '${path}' (${options})`))
    })
  }

  /** The lines as records. */
  get partition(): string {
    return this.#appended('partition', 'none')
  }

  get zstdPartition(): string {
    return this.#appended('zstd', 'zstd')
  }

  /** The same records, each in a batch of its own. */
  get singlesPartition(): string {
    const root = this.#made('singles', (path) => {
      this.#writeLog(join(path, 'orders-0'), 1, (index) => jsonRecord(orderOf(index)))
    })
    return join(root, 'orders-0')
  }

  /** A log directory with the lines in 12 partitions. */
  get topic(): string {
    return this.#made('topic', (path) => {
      const topic = ['--topic', 'orders', '--partitions', '12']
      run(this.kafkats(['append', path, this.lines, ...AS_LINES, ...topic]))
    })
  }

  #appended(name: string, codec: string): string {
    const root = this.#made(name, (path) => {
      const into = join(path, 'orders-0')
      run(this.kafkats(['append', into, this.lines, ...AS_LINES, '--compression', codec]))
    })
    return join(root, 'orders-0')
  }

  /** The records of {@link partition} in another shape. With `transactions`, each batch is a committed transaction. */
  shaped(shape: Shape): string {
    const recordOf = (index: number): RecordInput => SHAPES[shape](orderOf(index))
    const root = this.#made(join('shapes', shape), (path) => {
      this.#writeLog(
        join(path, 'orders-0'),
        JSON_RECORDS_PER_BATCH,
        recordOf,
        shape === 'transactions',
      )
    })
    return join(root, 'orders-0')
  }

  /** The file is named after the id of the schema. */
  get avroSchema(): string {
    return this.#made('1.avsc', (path) => appendFileSync(path, JSON.stringify(ORDER_SCHEMA)))
  }

  typedSchema(format: SchemaFormat, depth: Depth): string {
    return this.#made(join(depth, format === 'avro' ? '1.avsc' : '1.proto'), (path) =>
      appendFileSync(path, schemaTextOf(format, depth)),
    )
  }

  typedPartition(format: ValueFormat, depth: Depth): string {
    const root = this.#made(join(depth, format), (path) => {
      const encode = encoderOf(format, depth)
      const recordsPerBatch = Math.floor(BATCH_BYTES / (RECORD_BYTES + encode(orderOf(1)).length))
      this.#writeLog(join(path, 'orders-0'), recordsPerBatch, (index) => {
        const order = orderOf(index)
        const value = Buffer.concat([FRAMES[format], encode(order)])
        return { key: Buffer.from(order.customer), value }
      })
    })
    return join(root, 'orders-0')
  }

  /** The values of the nested {@link typedPartition}, as `library-peer.js` reads them. */
  typedValues(format: SchemaFormat): string {
    const encode = encoderOf(format, 'nested')
    return this.#file(join('nested', `${format}.bin`), '', (order) => {
      const value = encode(order)
      return Buffer.concat([Buffer.of(value.length >> 8, value.length), value])
    })
  }

  /** The flat typed orders, with their times in ISO 8601. */
  get typedCsv(): string {
    return this.#csv(join('flat', 'orders.csv'), (order) => ({
      ...typedOrderOf(order, 'flat'),
      created: order.created,
    }))
  }

  /** A log directory with an offset commit for each row, each in a batch of its own. */
  get commits(): string {
    return this.#made('commits', (path) => {
      this.#writeLog(join(path, '__consumer_offsets-0'), 1, commitOf)
    })
  }

  /** The rows and columns that an export of the partition has, for DuckDB to write them again. */
  exported(codec = 'snappy'): string {
    return this.#made(`exported-${codec}.parquet`, (path) => {
      const options = ['--format', 'parquet', '--value-as', 'utf8', '--compression', codec]
      run(this.kafkats(['export', this.partition, '--output', path, ...options]))
    })
  }

  /** A partition of 1 KiB for each row, so about 1 GiB for a million rows, in batches of 16 KB. */
  get largePartition(): string {
    const bytes = Math.round((this.rows / 1e6) * 2 ** 30)
    return makePartition(join(this.#dir, String(this.rows), 'large-0'), bytes)
  }

  /** A new copy of {@link largePartition} with one damaged batch in the middle of its first segment. */
  damagedPartition(): string {
    const dir = join(this.#dir, String(this.rows), 'damaged', 'large-0')
    rmSync(dir, { recursive: true, force: true })
    cpSync(this.largePartition, dir, { recursive: true })
    const file = diskFileSystem.open(logFiles(dir)[0] ?? '', 'read-write')
    file.write(Buffer.from('damage'), Math.floor(file.size() / 2) + 100)
    file.sync()
    file.close()
    return dir
  }

  kafkats(args: readonly string[]): string[] {
    return [process.execPath, this.#kafkats, ...args]
  }

  /** The command that runs a statement in DuckDB. The first call installs DuckDB from PyPI. */
  duckdb(sql: string, threads = 1): string[] {
    const environment = join(this.#dir, 'python')
    const python = join(environment, 'bin/python')
    if (!existsSync(python)) {
      run(['python3', '-m', 'venv', environment])
      run([python, '-m', 'pip', 'install', '--quiet', DUCKDB])
    }
    const script = `import duckdb, sys; duckdb.connect(config={'threads': ${threads}}).execute(sys.argv[1])`
    return [python, '-c', script, sql]
  }

  #writeLog(
    dir: string,
    recordsPerBatch: number,
    recordOf: (index: number) => RecordInput,
    isTransactional = false,
  ): void {
    const producer = { producerId: 1n, producerEpoch: 0 }
    mkdirSync(dir, { recursive: true })
    const log = Log.open(dir)
    for (let first = 0; first < this.rows; first += recordsPerBatch) {
      const builder = new BatchBuilder(
        isTransactional ? { ...producer, isTransactional, baseSequence: first } : {},
      )
      const timestamp = BigInt(FIRST_TIME_MS + first)
      for (let index = first; index < Math.min(first + recordsPerBatch, this.rows); index++) {
        builder.append(timestamp, recordOf(index))
      }
      const batch = builder.build()
      if (batch !== undefined) log.appendAsLeader(batch, { leaderEpoch: 0 })
      if (!isTransactional) continue
      const marker = buildEndTransactionMarker(
        { type: 'COMMIT', coordinatorEpoch: 0 },
        { ...producer, timestamp },
      )
      log.appendAsLeader(marker, { leaderEpoch: 0, origin: 'coordinator' })
    }
    log.close()
  }

  #csv(name: string, rowOf: (order: Order) => object): string {
    const cell = (value: unknown) => (String(value).includes(',') ? JSON.stringify(value) : value)
    const header = `${Object.keys(rowOf(orderOf(0))).join(',')}\n`
    return this.#text(name, header, (order) => Object.values(rowOf(order)).map(cell).join(','))
  }

  #text(name: string, header: string, lineOf: (order: Order) => string): string {
    return this.#file(name, header, (order) => Buffer.from(`${lineOf(order)}\n`))
  }

  #file(name: string, header: string, bytesOf: (order: Order) => Buffer): string {
    return this.#made(name, (path) => {
      appendFileSync(path, header)
      for (let first = 0; first < this.rows; first += ROWS_PER_WRITE) {
        const length = Math.min(ROWS_PER_WRITE, this.rows - first)
        const rows = Array.from({ length }, (_, index) => bytesOf(orderOf(first + index)))
        appendFileSync(path, Buffer.concat(rows))
      }
    })
  }

  /** A file gets its name when it is complete, so an interrupted run leaves no short input behind. */
  #made(name: string, make: (path: string) => void): string {
    const path = join(this.#dir, String(this.rows), name)
    if (existsSync(path)) return path
    const unfinished = `${path}.unfinished`
    mkdirSync(dirname(path), { recursive: true })
    rmSync(unfinished, { recursive: true, force: true })
    make(unfinished)
    renameSync(unfinished, path)
    return path
  }
}

/** Runs a command whose output goes nowhere. Throws if it fails. */
export function run([program = '', ...args]: readonly string[]): void {
  execFileSync(program, args, { stdio: ['ignore', 'ignore', 'inherit'] })
}

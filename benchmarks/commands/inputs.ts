import { execFileSync } from 'node:child_process'
import { appendFileSync, existsSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { makePartition } from '../peers/data.ts'

const DUCKDB = 'duckdb==2.0.1'
const STATUSES = ['created', 'paid', 'shipped', 'cancelled']
const NOTES = ['leave at the door', 'ring twice, then wait', 'gift', 'für Müller abgeben', 'none']
const ROWS_PER_WRITE = 10_000

/** An order of six columns. The same index always gives the same order. */
function orderOf(index: number) {
  const mixed = Math.imul(index + 1, 0x9e3779b1) >>> 0
  return {
    id: index,
    customer: `customer-${mixed % 100_000}`,
    status: STATUSES[(mixed >>> 8) % STATUSES.length] ?? '',
    amount: ((mixed >>> 4) % 100_000) / 100,
    created: new Date(1_767_225_600_000 + index * 37).toISOString(),
    note: NOTES[(mixed >>> 16) % NOTES.length] ?? '',
  }
}

type Order = ReturnType<typeof orderOf>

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

  /** A key, a tab and the order as JSON. */
  get lines(): string {
    return this.#text('orders.txt', '', (order) => `${order.customer}\t${JSON.stringify(order)}`)
  }

  get ndjson(): string {
    return this.#text('orders.ndjson', '', (order) =>
      JSON.stringify({ key: order.customer, value: JSON.stringify(order) }),
    )
  }

  get csv(): string {
    const cell = (value: unknown) => (String(value).includes(',') ? JSON.stringify(value) : value)
    const header = `${Object.keys(orderOf(0)).join(',')}\n`
    return this.#text('orders.csv', header, (order) => Object.values(order).map(cell).join(','))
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
    const root = this.#made('partition', (path) => {
      run(this.kafkats(['append', join(path, 'orders-0'), this.lines, '-K', '\t']))
    })
    return join(root, 'orders-0')
  }

  /** The rows and columns that an export of the partition has, for DuckDB to write them again. */
  get exported(): string {
    return this.#made('exported.parquet', (path) => {
      const options = ['--format', 'parquet', '--value-as', 'utf8']
      run(this.kafkats(['export', this.partition, '--output', path, ...options]))
    })
  }

  /** A partition of 1 KiB for each row, so about 1 GiB for a million rows, in batches of 16 KB. */
  get largePartition(): string {
    const bytes = Math.round((this.rows / 1e6) * 2 ** 30)
    return makePartition(join(this.#dir, String(this.rows), 'large-0'), bytes)
  }

  kafkats(args: readonly string[]): string[] {
    return [process.execPath, this.#kafkats, ...args]
  }

  /** The command that runs a statement in DuckDB on one thread. The first call installs DuckDB from PyPI. */
  duckdb(sql: string): string[] {
    const environment = join(this.#dir, 'python')
    const python = join(environment, 'bin/python')
    if (!existsSync(python)) {
      run(['python3', '-m', 'venv', environment])
      run([python, '-m', 'pip', 'install', '--quiet', DUCKDB])
    }
    const script = "import duckdb, sys; duckdb.connect(config={'threads': 1}).execute(sys.argv[1])"
    return [python, '-c', script, sql]
  }

  #text(name: string, header: string, lineOf: (order: Order) => string): string {
    return this.#made(name, (path) => {
      appendFileSync(path, header)
      for (let first = 0; first < this.rows; first += ROWS_PER_WRITE) {
        const length = Math.min(ROWS_PER_WRITE, this.rows - first)
        const lines = Array.from({ length }, (_, index) => `${lineOf(orderOf(first + index))}\n`)
        appendFileSync(path, lines.join(''))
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

function run([program = '', ...args]: readonly string[]): void {
  execFileSync(program, args, { stdio: ['ignore', 'ignore', 'inherit'] })
}

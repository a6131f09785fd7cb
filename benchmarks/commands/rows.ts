import { join } from 'node:path'
import { logFiles } from '../peers/data.ts'
import { dumpLogArguments, kafkaClassPath } from '../peers/machine.ts'
import type { Inputs } from './inputs.ts'

/** What a run of a command works with. */
export interface Workplace {
  readonly inputs: Inputs
  /** An empty directory for what the run writes. */
  readonly output: string
}

/** A running Kafka. Each function returns the arguments that name the broker and a topic for kcat. */
export interface Topics {
  readonly empty: () => Promise<string[]>
  readonly filled: () => Promise<string[]>
}

/** A command that people type, and the program that does the same work. */
export interface CommandRow {
  readonly id: string
  readonly work: string
  readonly args: (place: Workplace) => string[]
  readonly peer?: {
    readonly name: string
    /** A peer whose broker works beside it is compared by the clock, the others by CPU time. */
    readonly by: 'wall' | 'CPU'
    /** The target: kafkats takes at most so many times as long. */
    readonly atMost: number
    readonly command: (place: Workplace, topics: Topics) => string[] | Promise<string[]>
  }
}

const TEMPLATE = '%o %k %s\\n'
/** By default kcat stops fetching for a second whenever its queue is full, and that wait would count against it. */
const LARGE_QUEUE = [
  '-X',
  'queued.min.messages=10000000',
  '-X',
  'queued.max.messages.kbytes=1000000',
]

function appendLines({ inputs, output }: Workplace): string[] {
  return ['append', join(output, 'orders-0'), inputs.lines, '-K', '\t']
}

function exportTo(name: string, ...options: string[]): CommandRow['args'] {
  return ({ inputs, output }) => ['export', inputs.partition, '-o', join(output, name), ...options]
}

function kcatReading(name: string, ...format: string[]): NonNullable<CommandRow['peer']> {
  return {
    name,
    by: 'wall',
    atMost: 1,
    command: async ({ inputs }, topics) => {
      const range = ['-o', 'beginning', '-c', String(inputs.rows)]
      return ['kcat', '-C', '-q', ...(await topics.filled()), ...range, ...LARGE_QUEUE, ...format]
    },
  }
}

function duckdbCopying(
  options: { readonly name: string; readonly format: string; readonly atMost: number },
  source: (inputs: Inputs) => string,
): NonNullable<CommandRow['peer']> {
  const { name, format, atMost } = options
  return {
    name: `DuckDB, ${name}`,
    by: 'CPU',
    atMost,
    command: ({ inputs, output }) =>
      inputs.duckdb(`COPY (FROM '${source(inputs)}') TO '${output}/copy' (FORMAT ${format})`),
  }
}

function importOf(
  row: { readonly id: string; readonly what: string; readonly atMost: number },
  file: (inputs: Inputs) => string,
): CommandRow {
  const key = ['--key-column', 'customer']
  return {
    id: row.id,
    work: `\`import\` of ${row.what}`,
    args: ({ inputs, output }) => ['import', join(output, 'orders-0'), file(inputs), ...key],
    peer: duckdbCopying({ name: 'to JSON lines', format: 'json', atMost: row.atMost }, file),
  }
}

export const COMMAND_ROWS: readonly CommandRow[] = [
  {
    id: 'append-lines',
    work: '`append -K` of lines',
    args: appendLines,
    peer: {
      name: '`kcat -P` into Kafka',
      by: 'wall',
      atMost: 1,
      command: async ({ inputs }, topics) => producing(await topics.empty(), inputs),
    },
  },
  {
    id: 'append-ndjson',
    work: '`append --input ndjson`',
    args: ({ inputs, output }) => [
      ...['append', join(output, 'orders-0'), inputs.ndjson],
      ...['--input', 'ndjson'],
    ],
    peer: {
      name: '`append -K` of lines',
      by: 'CPU',
      atMost: 2.5,
      command: (place) => place.inputs.kafkats(appendLines(place)),
    },
  },
  importOf({ id: 'import-csv', what: 'CSV', atMost: 2.5 }, (inputs) => inputs.csv),
  importOf({ id: 'import-parquet', what: 'Parquet', atMost: 4 }, (inputs) => inputs.parquet()),
  importOf({ id: 'import-one-group', what: 'Parquet in one row group', atMost: 4 }, (inputs) =>
    inputs.parquet(inputs.rows),
  ),
  {
    id: 'read-template',
    work: '`read --template`',
    args: ({ inputs }) => ['read', inputs.partition, '--template', TEMPLATE],
    peer: kcatReading('`kcat -C -f`', '-f', TEMPLATE),
  },
  {
    id: 'read-ndjson',
    work: '`read --format ndjson`',
    args: ({ inputs }) => ['read', inputs.partition, '--format', 'ndjson'],
    peer: kcatReading('`kcat -C -J`', '-J'),
  },
  {
    id: 'read-where',
    work: '`read --where`',
    args: ({ inputs }) => ['read', inputs.partition, '--where', 'customer = customer-42'],
  },
  {
    id: 'export-csv',
    work: '`export` to CSV',
    args: exportTo('orders.csv'),
    peer: duckdbCopying({ name: 'to CSV', format: 'csv', atMost: 2 }, (inputs) => inputs.exported),
  },
  {
    id: 'export-parquet',
    work: '`export` to Parquet',
    args: exportTo('orders.parquet'),
    peer: duckdbCopying(
      { name: 'to Parquet', format: 'parquet', atMost: 3 },
      (inputs) => inputs.exported,
    ),
  },
  {
    id: 'export-decoded',
    work: '`export --value-as decoded`',
    args: exportTo('orders.parquet', '--value-as', 'decoded'),
  },
  {
    id: 'redact',
    work: '`redact`',
    args: ({ inputs, output }) => ['redact', inputs.partition, '-o', join(output, 'copy')],
  },
  {
    id: 'verify-large',
    work: '`verify`, 1 GiB for a million rows',
    args: ({ inputs }) => ['verify', inputs.largePartition],
    peer: {
      name: '`kafka-dump-log.sh`',
      by: 'wall',
      atMost: 0.3,
      command: ({ inputs }) => [
        ...['java', ...dumpLogArguments(kafkaClassPath())],
        ...['--files', logFiles(inputs.largePartition).join(',')],
      ],
    },
  },
]

/** The command with which kcat sends the lines to a topic. */
export function producing(topic: readonly string[], inputs: Inputs): string[] {
  return ['kcat', '-P', ...topic, '-K', '\t', '-l', inputs.lines]
}

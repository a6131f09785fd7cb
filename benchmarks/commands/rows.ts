import { availableParallelism } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { shellQuoted } from '../../src/base/text/shell-quoted.ts'
import { logFiles } from '../peers/data.ts'
import { dumpLogArguments, kafkaClassPath } from '../peers/machine.ts'
import { followDelay, followedTopic } from './follow-delay.ts'
import type { Inputs, Shape } from './inputs.ts'
import { type Batching, producing, type Topic } from './kafka.ts'
import type { CommandRow, Workplace } from './row.ts'
import type { Depth, SchemaFormat } from './typed-orders.ts'

const LIBRARY_PEER = fileURLToPath(new URL('library-peer.js', import.meta.url))
const CONDITION = 'amount > 999'
const TEMPLATE = '%o %k %s\\n'
const NDJSON = { own: ['--format', 'ndjson'], kcat: ['-J'] }
/** By default kcat stops fetching for a second whenever its queue is full, and that wait would count against it. */
export const LARGE_QUEUE = [
  '-X',
  'queued.min.messages=10000000',
  '-X',
  'queued.max.messages.kbytes=1000000',
]

function clusterArgs({ bootstrap, name }: Topic): string[] {
  return ['--bootstrap-server', bootstrap, '--topic', name]
}

/** Seven copies of a million lines are a little more than 1 GiB. */
const BACKUP_COPIES = 7

function backupTopic({ kafka }: Workplace): Promise<Topic> {
  return kafka.filled('full', 24, BACKUP_COPIES)
}

function appendLines({ inputs, output }: Workplace): string[] {
  return ['append', join(output, 'orders-0'), inputs.lines, '-K', '\t']
}

function appendNdjson({ inputs, output }: Workplace): string[] {
  return ['append', join(output, 'orders-0'), inputs.ndjson, '--input', 'ndjson']
}

function exportTo(name: string): CommandRow['args'] {
  return ({ inputs, output }) => ['export', inputs.partition, '-o', join(output, name)]
}

/** `read` takes the broker's own directory of the topic that kcat consumes. */
function readingBesideKcat(
  row: {
    readonly id: string
    readonly work: string
    readonly atMost: number
    readonly copies?: number
  },
  batching: Batching,
  format = { own: ['--template', TEMPLATE], kcat: ['-f', TEMPLATE] },
): CommandRow {
  return {
    id: row.id,
    work: row.work,
    args: async ({ kafka }) => [
      'read',
      (await kafka.filled(batching, 1, row.copies)).partition,
      ...format.own,
    ],
    isPiped: true,
    peer: {
      name: `\`kcat -C ${format.kcat[0]}\` from Kafka`,
      by: 'wall',
      atMost: row.atMost,
      command: async ({ inputs, kafka }) => [
        ...['kcat', '-C', '-q', ...(await kafka.filled(batching, 1, row.copies)).args],
        ...['-o', 'beginning', '-c', String(inputs.rows), ...LARGE_QUEUE, ...format.kcat],
      ],
    },
  }
}

/** Another command of kafkats as the peer. */
function ownCommand(
  name: string,
  atMost: number,
  args: (place: Workplace) => string[],
): NonNullable<CommandRow['peer']> {
  return {
    name,
    isOwn: true,
    by: 'CPU',
    atMost,
    command: (place) => place.inputs.kafkats(args(place)),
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

function plainRecords(args: (place: Workplace) => string[]): NonNullable<CommandRow['peer']> {
  return ownCommand('plain records', 1.5, args)
}

/** A command on records of another shape, beside the same command on as many bytes of plain records. */
function onShape(
  row: { readonly id: string; readonly work: string; readonly shape: Shape },
  args: (partition: string, output: string) => string[],
): CommandRow {
  return {
    id: row.id,
    work: row.work,
    args: ({ inputs, output }) => args(inputs.shaped(row.shape), output),
    peer: plainRecords(({ inputs, output }) => args(inputs.partition, output)),
  }
}

function readTemplate({ inputs }: Workplace): string[] {
  return ['read', inputs.partition, '--template', '%o %T %k %s\\n']
}

function readNdjson(partition: string): string[] {
  return ['read', partition, '--format', 'ndjson']
}

function exportDecoded(partition: string, output: string, format = 'parquet'): string[] {
  return ['export', partition, '-o', join(output, `orders.${format}`), '--value-as', 'decoded']
}

function importing(file: (inputs: Inputs) => string): (place: Workplace) => string[] {
  const key = ['--key-column', 'customer']
  return ({ inputs, output }) => ['import', join(output, 'orders-0'), file(inputs), ...key]
}

function importOf(
  row: { readonly id: string; readonly what: string; readonly atMost: number },
  file: (inputs: Inputs) => string,
): CommandRow {
  return {
    id: row.id,
    work: `\`import\` of ${row.what}`,
    args: importing(file),
    peer: duckdbCopying({ name: 'to JSON lines', format: 'json', atMost: row.atMost }, file),
  }
}

/** Commands on values with a schema, beside the same values in JSON and beside a library. */
function decodingRows(
  format: SchemaFormat,
  { name, library }: { readonly name: string; readonly library: string },
): CommandRow[] {
  const besideJson = (
    depth: Depth,
    atMost: number,
    args: (partition: string, output: string) => string[],
  ): Omit<CommandRow, 'id' | 'work'> => ({
    args: ({ inputs, output }) => [
      ...args(inputs.typedPartition(format, depth), output),
      ...['--value-decoder', format, '--value-schema', inputs.typedSchema(format, depth)],
    ],
    belowMegabytes: 200,
    peer: ownCommand('the same records in JSON', atMost, ({ inputs, output }) =>
      args(inputs.typedPartition('json', depth), output),
    ),
  })
  const reading = {
    work: `\`read\` of ${name} as NDJSON`,
    isPiped: true,
    ...besideJson('nested', 2, readNdjson),
  }
  return [
    { id: `read-${format}`, ...reading },
    {
      id: `read-${library}`,
      ...reading,
      peer: {
        name: `${library} with \`JSON.stringify\``,
        by: 'CPU',
        atMost: 0.6,
        command: ({ inputs }) => [
          ...[process.execPath, LIBRARY_PEER, format],
          ...[inputs.typedSchema(format, 'nested'), inputs.typedValues(format)],
        ],
      },
    },
    {
      id: `where-${format}`,
      work: `\`read --where --count\` of ${name}`,
      ...besideJson('nested', 2.2, (dir) => ['read', dir, '--where', 'quantity > 96', '--count']),
    },
    {
      id: `export-${format}`,
      work: `decoded \`export\` of ${name}`,
      ...besideJson('flat', 1.5, exportDecoded),
    },
  ]
}

/** A command beside DuckDB, both on all cores. */
function besideDuckdb(
  row: Pick<CommandRow, 'id' | 'work' | 'args' | 'scale'>,
  peer: { readonly name: string; readonly options: string; readonly atMost: number },
  query: (inputs: Inputs) => string,
): CommandRow {
  return {
    ...row,
    belowMegabytes: 250,
    peer: {
      name: `DuckDB, ${peer.name}`,
      by: 'wall',
      atMost: peer.atMost,
      command: ({ inputs, output }) =>
        inputs.duckdb(
          `COPY (${query(inputs)}) TO '${output}/copy' (${peer.options})`,
          availableParallelism(),
        ),
    },
  }
}

function appendCompressed(codec: string): CommandRow {
  return {
    id: `append-${codec}`,
    work: `\`append -K\` from stdin, ${codec}`,
    args: ({ output }) => ['append', join(output, 'orders-0'), '-K', '\t', '--compression', codec],
    stdin: (inputs) => inputs.lines,
    belowMegabytes: 250,
    peer: {
      name: '`kcat -P -z` into Kafka',
      by: 'wall',
      atMost: 1,
      command: async ({ kafka }) => [...producing(await kafka.empty()), '-z', codec],
    },
  }
}

function appendingToKafka(
  row: { readonly id: string; readonly work: string; readonly atMost: number },
  partitions: number,
): CommandRow {
  return {
    id: row.id,
    warmUps: 3,
    work: `\`append -K\` to Kafka, ${row.work}`,
    args: async ({ kafka }) => [
      'append',
      ...clusterArgs(await kafka.empty(partitions)),
      '-K',
      '\t',
    ],
    stdin: (inputs) => inputs.lines,
    peer: {
      name: 'kcat, idempotent',
      by: 'wall',
      atMost: row.atMost,
      command: async ({ kafka }) => [
        ...producing(await kafka.empty(partitions)),
        ...['-X', 'enable.idempotence=true'],
      ],
    },
  }
}

/** The command with which one kcat passes so many records of a topic to another kcat. */
function kcatPipe(from: Topic, to: Topic, count: number): string[] {
  const consuming = [
    ...['kcat', '-C', '-q', ...from.args, ...LARGE_QUEUE],
    ...['-o', 'beginning', '-c', String(count), '-K', '\t'],
  ]
  const pipe = [consuming, producing(to)].map((words) => words.map(shellQuoted).join(' '))
  return ['bash', '-o', 'pipefail', '-c', pipe.join(' | ')]
}

/** Six million records are about 1 GB. */
const LARGE = 6

const ROWS_ON_ALL_CORES: readonly CommandRow[] = [
  besideDuckdb(
    {
      id: 'cores-decoded',
      scale: LARGE,
      work: 'decoded `export` to Parquet',
      args: ({ inputs, output }) => exportDecoded(inputs.partition, output),
    },
    { name: 'JSON lines to Parquet', options: 'FORMAT parquet', atMost: 2.5 },
    (inputs) => `FROM '${inputs.values}'`,
  ),
  besideDuckdb(
    { id: 'cores-csv', scale: LARGE, work: '`export` to CSV', args: exportTo('orders.csv') },
    { name: 'to CSV', options: 'FORMAT csv', atMost: 2 },
    (inputs) => `FROM '${inputs.exported()}'`,
  ),
  {
    ...readingBesideKcat(
      { id: 'cores-ndjson', work: '`read --format ndjson`', atMost: 1, copies: LARGE },
      'full',
      NDJSON,
    ),
    scale: LARGE,
    belowMegabytes: 250,
  },
  besideDuckdb(
    {
      id: 'cores-latest',
      scale: LARGE,
      work: '`read --latest-per-key`, 12 partitions',
      args: ({ inputs }) => [...readNdjson(inputs.topic), '--latest-per-key'],
    },
    { name: '`arg_max` on Parquet', options: 'FORMAT json', atMost: 1.5 },
    latestQuery,
  ),
]

function latestQuery(inputs: Inputs): string {
  return `SELECT key, arg_max(value, "offset") FROM '${inputs.exported()}' GROUP BY key`
}

const importTypedCsv = importing((inputs) => inputs.typedCsv)

export const COMMAND_ROWS: readonly CommandRow[] = [
  {
    id: 'append-lines',
    work: '`append -K` from stdin',
    args: ({ output }) => ['append', join(output, 'orders-0'), '-K', '\t'],
    stdin: (inputs) => inputs.lines,
    peer: {
      name: '`kcat -P` into Kafka',
      by: 'wall',
      atMost: 0.8,
      command: async ({ kafka }) => producing(await kafka.empty()),
    },
  },
  appendCompressed('gzip'),
  appendCompressed('zstd'),
  {
    id: 'append-ndjson',
    work: '`append --input ndjson`',
    args: appendNdjson,
    peer: ownCommand('`append -K` of lines', 2.2, appendLines),
  },
  {
    id: 'append-printed',
    work: '`append` of the NDJSON that `read` prints',
    args: ({ inputs, output }) => [
      ...['append', join(output, 'orders-0'), inputs.printedNdjson],
      ...['--input', 'ndjson'],
    ],
    peer: ownCommand('`append -K` of lines', 2.2, appendLines),
  },
  {
    id: 'append-avro',
    work: '`append --input ndjson` as Avro',
    args: ({ inputs, output }) => [
      ...['append', join(output, 'orders-0'), inputs.decodedNdjson],
      ...['--input', 'ndjson', '--value-schema', inputs.avroSchema],
    ],
    peer: ownCommand('the same records in JSON', 2, appendNdjson),
  },
  importOf({ id: 'import-csv', what: 'CSV', atMost: 1.2 }, (inputs) => inputs.csv),
  {
    id: 'import-avro',
    work: '`import` of CSV as Avro',
    args: (place) => [
      ...importTypedCsv(place),
      '--value-schema',
      place.inputs.typedSchema('avro', 'flat'),
    ],
    peer: ownCommand('the same without a schema', 3, importTypedCsv),
  },
  importOf({ id: 'import-parquet', what: 'Parquet', atMost: 4 }, (inputs) => inputs.parquet()),
  importOf({ id: 'import-one-group', what: 'Parquet in one row group', atMost: 4 }, (inputs) =>
    inputs.parquet(inputs.rows),
  ),
  readingBesideKcat(
    { id: 'read-template', work: '`read --template`, batches of 16 KB', atMost: 0.5 },
    'full',
  ),
  readingBesideKcat(
    { id: 'read-full-zstd', work: '`read --template`, batches of 16 KB, zstd', atMost: 0.8 },
    'full-zstd',
  ),
  readingBesideKcat(
    { id: 'read-single', work: '`read --template`, batches of 1 record', atMost: 0.7 },
    'single',
  ),
  readingBesideKcat(
    { id: 'read-lz4', work: '`read --template`, batches of 7, lz4', atMost: 0.7 },
    'lz4',
  ),
  readingBesideKcat(
    { id: 'read-zstd', work: '`read --template`, batches of 7, zstd', atMost: 0.8 },
    'zstd',
  ),
  readingBesideKcat(
    { id: 'read-ndjson', work: '`read --format ndjson`', atMost: 1 },
    'full',
    NDJSON,
  ),
  {
    id: 'read-text',
    work: '`read` as text',
    args: ({ inputs }) => ['read', inputs.partition],
    isPiped: true,
    peer: ownCommand('the same fields by `--template`', 1.2, readTemplate),
  },
  {
    id: 'read-json',
    work: '`read --format ndjson`',
    args: ({ inputs }) => readNdjson(inputs.partition),
    isPiped: true,
    peer: ownCommand('four fields by `--template`', 1.8, readTemplate),
  },
  ...decodingRows('avro', { name: 'Avro', library: 'avsc' }),
  ...decodingRows('protobuf', { name: 'Protobuf', library: 'protobufjs' }),
  {
    id: 'read-regex',
    work: '`read --value-regex --count`, a rare word',
    args: ({ inputs }) => ['read', inputs.partition, '--value-regex', 'customer-4242', '--count'],
    peer: ownCommand('`verify`', 1.3, ({ inputs }) => ['verify', inputs.partition]),
  },
  {
    id: 'read-where',
    work: '`read --where --count`',
    args: ({ inputs }) => ['read', inputs.partition, '--where', CONDITION, '--count'],
    peer: {
      name: 'DuckDB, on JSON lines',
      by: 'CPU',
      atMost: 1,
      command: ({ inputs }) =>
        inputs.duckdb(`SELECT count(*) FROM '${inputs.values}' WHERE ${CONDITION}`),
    },
  },
  besideDuckdb(
    {
      id: 'read-latest',
      work: '`read --latest-per-key`, 100,000 keys',
      args: ({ inputs }) => [...readNdjson(inputs.partition), '--latest-per-key'],
    },
    { name: '`arg_max` on Parquet', options: 'FORMAT json', atMost: 1.5 },
    latestQuery,
  ),
  {
    id: 'read-one',
    work: '`read -n 1`',
    args: ({ inputs }) => ['read', inputs.partition, '-n', '1'],
    times: 5,
    peer: {
      name: '`node -e 0`',
      by: 'wall',
      atMost: 3,
      command: () => [process.execPath, '-e', '0'],
    },
  },
  {
    id: 'export-csv',
    work: '`export` to CSV',
    args: exportTo('orders.csv'),
    peer: duckdbCopying({ name: 'to CSV', format: 'csv', atMost: 2 }, (inputs) =>
      inputs.exported(),
    ),
  },
  {
    id: 'export-parquet',
    work: '`export` to Parquet',
    args: exportTo('orders.parquet'),
    peer: duckdbCopying({ name: 'to Parquet', format: 'parquet', atMost: 3 }, (inputs) =>
      inputs.exported(),
    ),
  },
  {
    id: 'export-decoded',
    work: '`export --value-as decoded`',
    args: ({ inputs, output }) => exportDecoded(inputs.partition, output),
    peer: duckdbCopying(
      { name: 'JSON lines to Parquet', format: 'parquet', atMost: 2 },
      (inputs) => inputs.values,
    ),
  },
  {
    id: 'export-fields',
    work: 'decoded `export` to CSV',
    args: ({ inputs, output }) => exportDecoded(inputs.partition, output, 'csv'),
    peer: ownCommand('the same to Parquet', 1.5, ({ inputs, output }) =>
      exportDecoded(inputs.partition, output),
    ),
  },
  {
    id: 'export-singles',
    work: 'decoded `export`, batches of 1 record',
    args: ({ inputs, output }) => exportDecoded(inputs.singlesPartition, output),
    peer: ownCommand('batches of 16 KB', 1.5, ({ inputs, output }) =>
      exportDecoded(inputs.partition, output),
    ),
  },
  ...ROWS_ON_ALL_CORES,
  besideDuckdb(
    { id: 'export-gzip', work: '`export` to `.csv.gz`', args: exportTo('orders.csv.gz') },
    { name: 'to CSV with gzip', options: 'FORMAT csv, COMPRESSION gzip', atMost: 1 },
    (inputs) => `FROM '${inputs.exported()}'`,
  ),
  besideDuckdb(
    {
      id: 'export-zstd',
      work: '`export` from zstd to Parquet with zstd',
      args: ({ inputs, output }) => [
        ...['export', inputs.zstdPartition, '-o', join(output, 'orders.parquet')],
        ...['--compression', 'zstd'],
      ],
    },
    { name: 'Parquet with zstd', options: 'FORMAT parquet, COMPRESSION zstd', atMost: 3 },
    (inputs) => `FROM '${inputs.exported('zstd')}'`,
  ),
  onShape(
    { id: 'read-headers', work: '`read` as NDJSON, two headers', shape: 'headers' },
    readNdjson,
  ),
  onShape(
    { id: 'read-cyrillic', work: '`read` as NDJSON, Cyrillic text', shape: 'cyrillic' },
    readNdjson,
  ),
  onShape(
    {
      id: 'read-committed',
      work: '`read --template`, committed transactions',
      shape: 'transactions',
    },
    (partition) => ['read', partition, '--template', TEMPLATE, '--isolation', 'read_committed'],
  ),
  {
    id: 'where-nested',
    work: '`read --where --count`, nested JSON',
    args: ({ inputs }) => [
      'read',
      inputs.shaped('nested'),
      '--where',
      'total.net > 999',
      '--count',
    ],
    peer: plainRecords(({ inputs }) => ['read', inputs.partition, '--where', CONDITION, '--count']),
  },
  onShape(
    { id: 'export-nested', work: 'decoded `export`, nested JSON', shape: 'nested' },
    exportDecoded,
  ),
  onShape(
    { id: 'export-cyrillic', work: 'decoded `export`, Cyrillic text', shape: 'cyrillic' },
    exportDecoded,
  ),
  onShape(
    { id: 'export-headers', work: 'decoded `export`, two headers', shape: 'headers' },
    exportDecoded,
  ),
  {
    id: 'append-transaction',
    work: '`append -K`, with a header, in a transaction',
    args: (place) => [
      ...appendLines(place),
      ...['--header', 'source=shop', '--producer-id', '1', '--transactional', '--commit'],
    ],
    peer: plainRecords(appendLines),
  },
  {
    id: 'import-cyrillic',
    work: '`import` of CSV, Cyrillic text',
    args: importing((inputs) => inputs.cyrillicCsv),
    peer: plainRecords(importing((inputs) => inputs.csv)),
  },
  {
    id: 'groups',
    work: '`groups`, a commit for each row',
    args: ({ inputs }) => ['groups', inputs.commits],
    peer: ownCommand('`verify`', 2.5, ({ inputs }) => ['verify', inputs.commits]),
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
  {
    id: 'recover-from',
    work: '`recover --from`, one batch in that partition',
    args: ({ inputs }) => ['recover', inputs.damagedPartition(), '--from', inputs.largePartition],
    peer: {
      name: '`verify`, and a synced copy of the segment',
      isOwn: true,
      by: 'wall',
      atMost: 2,
      command: ({ inputs, output }) => [
        ...['bash', '-c', '"${@:3}" && cp --reflink=never "$1" "$2" && sync "$2"', 'bash'],
        ...[logFiles(inputs.largePartition)[0] ?? '', join(output, 'copy.log')],
        ...inputs.kafkats(['verify', inputs.largePartition]),
      ],
    },
  },
  appendingToKafka({ id: 'cluster-append-one', work: 'one partition', atMost: 1 }, 1),
  appendingToKafka({ id: 'cluster-append', work: '24 partitions', atMost: 1.3 }, 24),
  {
    id: 'cluster-read',
    work: '`read --template` from Kafka, 24 partitions',
    args: async ({ kafka }) => [
      'read',
      ...clusterArgs(await kafka.filled('full', 24)),
      '--template',
      TEMPLATE,
    ],
    isPiped: true,
    peer: {
      name: 'kcat',
      by: 'wall',
      atMost: 1.5,
      command: async ({ kafka, inputs }) => [
        ...['kcat', '-C', '-q', ...(await kafka.filled('full', 24)).args, ...LARGE_QUEUE],
        ...['-o', 'beginning', '-c', String(inputs.rows), '-f', TEMPLATE],
      ],
    },
  },
  {
    id: 'cluster-restore',
    warmUps: 1,
    work: '`restore --no-compare` into Kafka, 1 GiB in 24 partitions',
    args: async (place) => {
      const [from, to] = [await backupTopic(place), await place.kafka.empty(24)]
      return [
        ...['restore', dirname(from.partition), ...clusterArgs(from)],
        ...['--rename', `${from.name}=${to.name}`, '--no-compare'],
      ]
    },
    peer: {
      name: '`kcat -C` into `kcat -P`',
      by: 'wall',
      atMost: 1,
      command: async (place) =>
        kcatPipe(
          await backupTopic(place),
          await place.kafka.empty(24),
          BACKUP_COPIES * place.inputs.rows,
        ),
    },
  },
  {
    id: 'cluster-replay',
    warmUps: 1,
    work: '`copy --from-topic` within Kafka, 24 partitions',
    args: async ({ kafka }) => [
      ...['copy', '--from-topic', (await kafka.filled('full', 24)).name],
      ...clusterArgs(await kafka.empty(24)),
    ],
    peer: {
      name: '`kcat -C` into `kcat -P`',
      by: 'wall',
      atMost: 1,
      command: async ({ inputs, kafka }) =>
        kcatPipe(await kafka.filled('full', 24), await kafka.empty(24), inputs.rows),
    },
  },
  {
    id: 'cluster-copy',
    warmUps: 1,
    work: '`copy` from one Kafka to another, 24 partitions',
    args: async ({ kafka }) => {
      const { bootstrap, name } = await kafka.filled('full', 24)
      const from = ['--from-bootstrap-server', bootstrap, '--from-topic', name]
      return ['copy', ...from, ...clusterArgs(await kafka.other.empty(24))]
    },
    peer: {
      name: '`kcat -C` into `kcat -P`',
      by: 'wall',
      atMost: 1,
      command: async ({ inputs, kafka }) =>
        kcatPipe(await kafka.filled('full', 24), await kafka.other.empty(24), inputs.rows),
    },
  },
  {
    id: 'cluster-follow',
    work: '`read --follow` of 50 partitions, delay of a record',
    args: async ({ kafka }) => [
      ...['read', ...clusterArgs(await followedTopic(kafka)), '--follow'],
      ...['--offset', 'latest', '--template', '%s\\n'],
    ],
    measure: (command, { kafka }) => followDelay(command, kafka),
    peer: {
      name: 'kcat',
      by: 'wall',
      atMost: 1,
      plusSeconds: 0.1,
      command: async ({ kafka }) => [
        'kcat',
        '-C',
        '-q',
        '-u',
        '-o',
        'end',
        ...(await followedTopic(kafka)).args,
      ],
    },
  },
]

import { cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Append from '../../src/commands/append.ts'
import BenchWrite from '../../src/commands/bench/write.ts'
import Copy from '../../src/commands/copy.ts'
import Export from '../../src/commands/export.ts'
import Groups from '../../src/commands/groups.ts'
import Import from '../../src/commands/import.ts'
import Info from '../../src/commands/info.ts'
import Metadata from '../../src/commands/metadata.ts'
import Offsets from '../../src/commands/offsets.ts'
import Read from '../../src/commands/read.ts'
import Reindex from '../../src/commands/reindex.ts'
import Retain from '../../src/commands/retain.ts'
import Serve from '../../src/commands/serve.ts'
import Truncate from '../../src/commands/truncate.ts'
import Segments from '../../src/commands/segments.ts'
import Verify from '../../src/commands/verify.ts'
import { startBroker } from '../../src/server/index.ts'
import { FIXTURES } from '../support/fixtures.ts'
import { runBin } from '../support/run-bin.ts'
import { runCommand } from '../support/run-command.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'

const DAMAGED = join(FIXTURES, 'damaged/flip-mid-segment/before/ledger-0')

it('damage that ends read or export names the flag that continues after it', async () => {
  for (const command of [Read, Export]) {
    const { stderr, exitStatus } = await runCommand(command, [DAMAGED])
    expect(stderr).toContain('give --skip-damaged to continue after the damage')
    expect(exitStatus).toBe(3)
  }
})

it.each([
  [Read, '--topics', 'did you mean --topic? '],
  [Truncate, '--topic', 'name the directory of a partition'],
  [Offsets, '--xyz', 'offsets takes --timestamp, --topic, '],
])('the error for an unknown flag says what to use: %o %s', async (command, flag, hint) => {
  const { stderr, exitStatus } = await runCommand(command, [DAMAGED, flag, 'orders'])
  expect(stderr).toContain(`Hint: ${hint}`)
  expect(exitStatus).toBe(2)
})

it.each([
  [Read, 'orders-none', 'that is a topic: name its partition directories, as in '],
  [Read, 'nothing', 'name a partition directory, '],
  [Export, 'orders.parquet', '--output '],
])(
  'the error for a path that is not there says what to name: %o %s',
  async (command, name, hint) => {
    const path = join(FIXTURES, 'broker-4.1.0', name)
    const { stderr, exitStatus } = await runCommand(command, [path])
    expect(stderr).toContain(`${path}: no such file or directory\nHint: ${hint}`)
    expect(exitStatus).toBe(1)
  },
)

it.each([
  [Groups, 'to ask a running cluster, give "--bootstrap-server localhost:9092"'],
  [Verify, 'to ask a running cluster, give "--bootstrap-server localhost:9092"'],
  [Info, 'to ask a running cluster, give "--bootstrap-server localhost:9092"'],
  [
    Segments,
    'this command reads a broker\'s log directory, even while the broker runs; to copy a cluster into a directory, run "kafkats mirror DIR --bootstrap-server localhost:9092 --once --keep 30d"',
  ],
  [
    Read,
    'to read a topic of a running cluster, give "--bootstrap-server localhost:9092 --topic NAME"',
  ],
  [Metadata, 'to ask a running cluster, give --bootstrap-controller HOST:PORT'],
])('the error for the address of a broker says what takes it: %o', async (command, hint) => {
  const { stderr, exitStatus } = await runCommand(command, ['localhost:9092'])
  expect(stderr).toContain(`localhost:9092: no such file or directory\nHint: ${hint}`)
  expect(exitStatus).toBe(1)
})

it.each([
  [['--timestamp', '2026-01-01', '--until-timestamp', '2026-01-01'], '--until-timestamp'],
  [['--offset', '20', '--until-offset', '10'], '--until-offset'],
  [['--timestamp', '2026-01-01', '--until-timestamp', '2026-01-02'], undefined],
  [['--offset', 'earliest', '--until-offset', '0'], undefined],
])('a range without anything in it is noted: %j', async (flags, name) => {
  const path = join(FIXTURES, 'broker-4.1.0/keyed-0')
  for (const command of [Read, Export]) {
    const { stdout, stderr, exitStatus } = await runCommand(command, [path, ...flags])
    expect(stderr).toContain(
      name === undefined ? '' : `Note: the range is empty: ${name} is exclusive`,
    )
    if (name === undefined) expect(stderr).toBe('')
    else expect(stdout).toBe('')
    expect(exitStatus).toBe(0)
  }
})

it('a control record in an export is refused with the way to leave it out', async () => {
  const dir = temporaryDir()
  for (const format of ['ndjson', 'csv', 'parquet']) {
    const file = join(dir, `payments.${format}`)
    const payments = join(FIXTURES, 'broker-4.1.0/payments-0')
    await runCommand(Export, [payments, '--control', '--output', file])
    const { stderr, exitStatus } = await runCommand(Import, [join(dir, `${format}-0`), file])
    expect(stderr).toContain('export or read the records without --control')
    expect(exitStatus).toBe(1)
  }
})

it('append takes the lines of a file as they are, without a note', async () => {
  const dir = temporaryDir()
  for (const name of ['a.ndjson', 'a.csv']) {
    writeFileSync(join(dir, name), '{"value":"a"}\n')
    const run = await runCommand(Append, [join(dir, 'lines-0'), join(dir, name)])
    expect(run).toMatchObject({ exitStatus: 0, stderr: '' })
  }
})

it.each([
  ['a.json', '{\n  "id": 1\n}\n', '--input whole makes one value'],
  ['a.json', '[\n  { "id": 1 }\n]\n', '"kafkats import" reads'],
])('the hint on the lines of %s with %j leads to one record', async (name, text, hint) => {
  const dir = temporaryDir()
  const file = join(dir, name)
  writeFileSync(file, text)
  expect((await runCommand(Append, [join(dir, 'lines-0'), file])).stderr).toContain(hint)
  const words = [join(dir, 'meant-0'), file]
  const { stdout } = await (hint.includes('import')
    ? runCommand(Import, words)
    : runCommand(Append, [...words, '--input', 'whole']))
  expect(stdout).toMatch(/^1 record /)
})

it('a second broker on a directory is led to --read-only', async () => {
  const dir = join(temporaryDir(), 'root')
  cpSync(join(FIXTURES, 'cases/zeroed-first-segment'), dir, { recursive: true })
  await using broker = await startBroker({ dir, acceptLoss: true })
  const { stderr } = await runCommand(Serve, [broker.logs.root, '--listen', '127.0.0.1:0'])
  expect(stderr).toContain('serve the directory with --read-only')
})

it.each([
  ['--dir NEW', Read, 'give paths as arguments', 2],
  ['NEW --grep a', Read, '--value-regex', 2],
  ['NEW --to-offset 5', Read, '--until-offset N', 2],
  ['NEW --format CSV', Read, '"kafkats export"', 2],
  ['ROOT --count 2', Read, '--limit 2', 1],
  ['ROOT --deep true', Verify, '--deep takes no value', 1],
  ['ROOT keyed', Read, '--topic keyed', 1],
  ['NEW hello!', Append, "--value 'hello!'", 1],
  ['NEW --rate 5', Append, '--throughput N', 2],
  ['NEW --segment-bytes 5', Append, '--config segment.bytes=', 2],
  ['NEW --key-field id', Append, '--key-column NAME', 2],
  ['NEW --key-column id', Append, 'kafkats import', 2],
  ['NEW --key-field id', Import, '--key-column, --value-column and', 2],
  ['NEW --property null.marker=NULL', Append, '--null-marker TEXT', 2],
  ['-t orders', BenchWrite, 'kafkats bench write data/orders-0', 2],
  ['NEW --dry-run', Append, 'kafkats import', 2],
  ['FILE NEW', Import, 'the directory comes first', 1],
  ['NEW --input csv', Import, '--format', 2],
  ['NEW -o NEW', Copy, 'the last argument', 2],
  ['NEW --fix', Verify, 'kafkats recover', 2],
  ['NEW -v', Verify, '--verbose', 2],
  ['NEW --force', Truncate, '--yes', 2],
  ['NEW --offset 5', Truncate, '--before-offset N', 2],
  ['NEW --yes', Reindex, 'asks no question', 2],
  ['NEW --older-than 7d', Retain, 'retention.ms', 2],
  ['--duration 5', BenchWrite, '--rounds N', 2],
])('the guess %s gets a hint that names our way', async (line, command, hint, status) => {
  const paths: Record<string, string> = {
    ROOT: join(FIXTURES, 'broker-4.1.0'),
    NEW: join(temporaryDir(), 'orders-0'),
    FILE: join(temporaryDir(), 'orders.csv'),
  }
  writeFileSync(paths['FILE'] ?? '', 'key,value\n')
  const { stderr, exitStatus } = await runCommand(
    command,
    line.split(' ').map((word) => paths[word] ?? word),
  )
  expect(stderr.split('Hint: ')[1]).toContain(hint)
  expect(exitStatus).toBe(status)
})

it('a flag of other commands is not taken for the beginning of a longer one', async () => {
  const { stderr } = await runBin(['dump', DAMAGED, '--key', 'a'])
  expect(stderr).toContain(
    'Hint: --key is a flag of append, copy, erase, export, read; dump takes --',
  )
})

it.each([
  ['a,b', true],
  ['{"key":"k","value":"a","valueEncoding":"not JSON"}', false],
])('import suggests another format only for input that is not JSON: %s', async (line, isHinted) => {
  const dir = temporaryDir()
  const input = join(dir, 'input')
  writeFileSync(input, `${line}\n`)
  const { stderr, exitStatus } = await runCommand(Import, [
    join(dir, 'orders-0'),
    input,
    '--format',
    'ndjson',
  ])
  expect(stderr).toContain('line 1: ')
  expect(stderr.includes('--format csv reads a table')).toBe(isHinted)
  expect(exitStatus).toBe(1)
})

it('copy to a cluster names mirror for a path that is not there', async () => {
  await using broker = await startBroker({ dir: temporaryDir() })
  const missing = join(temporaryDir(), 'orders-0')
  const target = ['--bootstrap-server', broker.bootstrapServers.join(), '--topic', 'orders']
  const { stderr } = await runCommand(Copy, [missing, ...target])
  expect(stderr).toContain('"kafkats mirror" copies from one')
})

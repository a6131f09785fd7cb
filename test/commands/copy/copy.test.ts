import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import Read from '../../../src/commands/read.ts'
import Segments from '../../../src/commands/segments.ts'
import Verify from '../../../src/commands/verify.ts'
import { partitionForKey } from '../../../src/records/murmur2.ts'
import { DAMAGES, FIXTURES, partitionFixture } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const { folder: PAYMENTS } = partitionFixture('broker-4.1.0/payments-0')
const { folder: KEYED } = partitionFixture('broker-4.1.0/keyed-0')

async function lines(path: string): Promise<string> {
  return (await runCommand(Read, [path, '--control', '--format', 'ndjson'])).stdout
}

function logs(dir: string): Record<string, string> {
  const names = readdirSync(dir).filter((name) => name.endsWith('.log'))
  return Object.fromEntries(names.map((name) => [name, readFileSync(join(dir, name), 'hex')]))
}

test('a plain copy has the same logs', async () => {
  const copy = join(temporaryDir(), 'payments-0')
  const run = await runCommand(Copy, [PAYMENTS, copy])
  expect(run).toMatchObject({ stderr: '', exitStatus: 0 })
  expect(logs(copy)).toEqual(logs(PAYMENTS))
})

test('a copy of one segment is a log that starts with it', async () => {
  const segment = join(KEYED, '..', 'orders-none-0', '00000000000000000450.log')
  const copy = join(temporaryDir(), 'orders-0')
  const run = await runCommand(Copy, [segment, copy, '--json'])
  expect(JSON.parse(run.stdout)).toMatchObject([{ logStartOffset: 450, logEndOffset: 900 }])
  expect(logs(copy)).toEqual({ '00000000000000000450.log': readFileSync(segment, 'hex') })
  expect(readFileSync(join(copy, 'leader-epoch-checkpoint'), 'utf8')).toBe('0\n1\n0 450\n')
})

test('a copy has the leader epochs of its source, and those without a record', async () => {
  const source = join(temporaryDir(), 'orders-0')
  for (const epoch of ['1', '4']) {
    const run = await runCommand(Append, [source, '--leader-epoch', epoch], { stdin: 'a\nb\n' })
    expect(run.exitStatus).toBe(0)
  }
  const epochs = '0\n3\n1 0\n4 2\n6 4\n'
  writeFileSync(join(source, 'leader-epoch-checkpoint'), epochs)
  const copy = join(temporaryDir(), 'orders-0')
  expect(await runCommand(Copy, [source, copy])).toMatchObject({ stderr: '', exitStatus: 0 })
  expect(readFileSync(join(copy, 'leader-epoch-checkpoint'), 'utf8')).toBe(epochs)
})

test.each(['zstd'])(
  'offsets, producers, times and markers stay with %s and other segments',
  async (codec) => {
    const dir = temporaryDir()
    const argv = [PAYMENTS, dir, '--compression', codec, '--config', 'segment.bytes=100000']
    expect(await runCommand(Copy, argv)).toMatchObject({ stderr: '', exitStatus: 0 })
    const copy = join(dir, 'payments-0')
    expect(await lines(copy)).toBe(await lines(PAYMENTS))
    expect(await runCommand(Verify, [copy, '--deep', '--fail-on', 'warning'])).toMatchObject({
      exitStatus: 0,
    })
    const { stdout } = await runCommand(Segments, [copy, '--json'])
    expect((JSON.parse(stdout) as unknown[]).length).toBeLessThan(10)
  },
)

test('with --topic the committed records are spread by key', async () => {
  const dir = temporaryDir()
  const argv = [KEYED, dir, '--topic', 'wide', '--partitions', '5']
  expect(await runCommand(Copy, argv)).toMatchObject({ stderr: '', exitStatus: 0 })
  const template = ['--template', '%p %k\\n']
  const { stdout } = await runCommand(Read, [dir, ...template])
  const found = stdout.trim().split('\n')
  expect(found).toHaveLength(87)
  for (const line of found) {
    const [partition, key = ''] = line.split(' ')
    expect(Number(partition)).toBe(partitionForKey(Buffer.from(key), 5))
  }
})

test('of a log directory with several topics, --topic copies the one of that name', async () => {
  const logDir = join(FIXTURES, 'broker-4.1.0')
  const dir = temporaryDir()
  const run = await runCommand(Copy, [logDir, dir, '--topic', 'keyed', '--partitions', '2'])
  expect(run).toMatchObject({ stderr: '', exitStatus: 0 })
  expect((await runCommand(Read, [dir, '--count'])).stdout).toBe('400\n')
  const other = await runCommand(Copy, [logDir, dir, '--topic', 'wide'])
  expect(other.stderr).toContain('has no records of the topic wide')
  expect(other.exitStatus).toBe(2)
})

test('damage ends a copy, and --skip-damaged passes it', async () => {
  const damaged = DAMAGES.find(({ name }) => name === 'flip-mid-segment')?.before ?? ''
  const run = await runCommand(Copy, [damaged, temporaryDir()])
  expect(run).toMatchObject({ exitStatus: 3 })
  expect(run.stderr).toContain('crc differs')
  const dir = temporaryDir()
  const skipped = await runCommand(Copy, [damaged, dir, '--skip-damaged'])
  expect(skipped).toMatchObject({ exitStatus: 3 })
  const { stdout } = await runCommand(Read, [dir, '--count', '--isolation=read_uncommitted'])
  expect(Number(stdout)).toBe(300)
})

test('nothing is overwritten', async () => {
  const dir = temporaryDir()
  await runCommand(Copy, [KEYED, dir])
  const again = await runCommand(Copy, [KEYED, dir])
  expect(again).toMatchObject({ stdout: '', exitStatus: 2 })
  expect(again.stderr).toContain('is not empty')
})

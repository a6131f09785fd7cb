import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { describe, expect, it } from 'vitest'
import { openLog, type ReadOptions } from '../../../src/index.ts'
import { exportRecords, readRecords } from '../../../src/operations/index.ts'
import { logFileName } from '../../../src/storage/index.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { copyAsBroker } from '../../support/dirs/replicas.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { jbodNode } from '../../support/dirs/unpacked.ts'
import { skipUnlessTaken } from '../../support/part.ts'
import { commandNamed } from '../../support/readers.ts'
import { TieredSet } from '../../support/remote/tiered-fixtures.ts'
import { newTarget } from '../../support/restore.ts'
import { runCommand } from '../../support/run-command.ts'

/** Of `orders-0`, offsets 0 to 439 are only in the bucket, and 440 to 599 on the disk. */
const tiered = new TieredSet('aiven-plain')
const BROKER = tiered.path('broker-1')
const ORDERS = join(BROKER, 'orders-0')
const { first, second } = jbodNode()

/** Runs a line in which PATH stands for the paths, and NEW for one in an empty directory. */
async function run(line: string, ...paths: string[]) {
  const [name = '', ...words] = line.split(' ')
  const dir = temporaryDir()
  const argv = words.flatMap((word) =>
    word === 'PATH' ? paths : word.replace('NEW', `${dir}/new`),
  )
  return { ...(await runCommand(await commandNamed(name), argv)), written: readdirSync(dir) }
}

async function countOf(...call: Parameters<typeof readRecords>): Promise<number> {
  const offsets = []
  for await (const { offset } of readRecords(...call)) offsets.push(offset)
  return offsets.length
}

describe.each([
  ['read PATH --count', '--skip-damaged'],
  ['export PATH --topic orders', '--skip-damaged'],
  ['export PATH --topic orders -o NEW.csv --resume', '--skip-damaged'],
  ['copy PATH NEW', '--skip-damaged'],
  ['copy PATH NEW --topic orders --partitions 1', '--skip-damaged'],
  ['adopt PATH --topic orders --into NEW', '--accept-loss'],
])('%s', (line, flag) => {
  it.each([
    ['one disk of two', [first], second, [first, second]],
    ['the disk without the metadata log', [second], first, [first, second]],
    ['a tiered topic', [BROKER], '--remote', [BROKER, '--remote', tiered.bucket]],
  ])('refuses %s, and names what is missing', async (_, part, missing, whole) => {
    skipUnlessTaken(2)
    const refused = await run(line, ...part)
    expect(refused).toMatchObject({ exitStatus: 2, stdout: '', written: [] })
    expect(refused.stderr).toContain(missing)
    expect(refused.stderr).toContain(flag)
    expect((await run(line, ...whole)).exitStatus).toBe(0)
    expect((await run(`${line} ${flag}`, ...part)).exitStatus).toBe(0)
  })
})

describe('one disk of two', () => {
  it('gives the partitions that are named', async () => {
    const count = async (flags: string, ...paths: string[]) =>
      (await run(`read PATH --count${flags}`, ...paths)).stdout
    expect(await count('', join(first, 'orders-0'), join(first, 'orders-2'))).toBe('20\n')
    expect(await count(' --topic orders --partition 2', first)).toBe('10\n')
    expect(await count(' --topic prices', first, join(second, 'prices-0'))).toBe('20\n')
  })

  it('is refused also if the other cannot be found, or beside other brokers', async () => {
    const [alone, other] = [join(temporaryDir(), 'data'), join(temporaryDir(), 'data')]
    cpSync(first, alone, { recursive: true })
    copyAsBroker(first, other, 9)
    for (const paths of [[alone], [alone, other]]) {
      const { exitStatus, stderr } = await run('export PATH', ...paths)
      expect([exitStatus, stderr]).toEqual([2, expect.stringMatching(/orders-1.*another log dir/s)])
    }
  })

  it('is not erased from', async () => {
    const node = jbodNode()
    const before = dirState(node.top)
    const line = 'erase PATH --topic orders --key k1'
    const { exitStatus, stderr } = await run(line, node.first)
    expect([exitStatus, stderr]).toEqual([2, expect.stringContaining(node.second)])
    expect(dirState(node.top)).toEqual(before)
    expect((await run(`${line} --partition 0`, node.first)).exitStatus).toBe(0)
    expect((await run(line, node.first, node.second)).exitStatus).toBe(0)
  })
})

it("names unread logs in a directory whose name only begins like the bucket's", async () => {
  const dir = temporaryDir()
  cpSync(tiered.bucket, join(dir, 'bucket'), { recursive: true })
  cpSync(ORDERS, join(dir, 'orders-0'), { recursive: true })
  cpSync(join(FIXTURES, 'broker-4.1.0/keyed-0'), join(dir, 'bucket2/keyed-0'), { recursive: true })
  const { stderr } = await run('read PATH --count', dir, '--remote', join(dir, 'bucket'))
  expect(stderr).toContain('bucket2')
  expect(stderr).not.toMatch(/bucket\s+looks/)
})

describe('a tiered partition without its bucket', () => {
  const timeOf = async (offset: number) =>
    Number((await run(`read PATH -f %T -n 1 --offset ${offset}`, ORDERS)).stdout)
  const count = (flags: string) => run(`read PATH --count ${flags}`, ORDERS)

  it('gives a range that is on the disk', async () => {
    expect((await count('--offset 500')).stdout).toBe('100\n')
    expect((await count('--last 160')).stdout).toBe('160\n')
    // One later record is older than the first.
    expect((await count(`--timestamp ${await timeOf(440)}`)).stdout).toBe('159\n')
    const [segment = ''] = readdirSync(ORDERS).filter((name) => name.endsWith('.log'))
    expect((await run('read PATH --count', join(ORDERS, segment))).exitStatus).toBe(0)
  })

  it('refuses a range that begins in the bucket', async () => {
    const time = `--timestamp ${(await timeOf(440)) - 1}`
    for (const flags of ['--offset earliest', '-n 1', '--last 161', '--last 1 --key none', time])
      expect(await count(flags), flags).toMatchObject({ exitStatus: 2, stdout: '' })
  })

  it('is streamed as far as it is here, and fails for the rest', async () => {
    const stream = (...more: string[]) => run('stream PATH --to -', ORDERS, ...more)
    const [part, local] = [await stream(), await stream('--offset', '440')]
    expect([part.exitStatus, local.exitStatus]).toEqual([2, 0])
    expect(part.stdoutBytes).toEqual(local.stdoutBytes)
    expect(part.stderr).toContain('Error: the source is incomplete: offsets 0 to 439')
    expect(local.stderr).not.toContain('remote')
    expect((await stream('--remote', tiered.bucket)).exitStatus).toBe(0)
  })

  it('is read by openLog as far as it is here, which rejects for the rest', async () => {
    const notes: string[] = []
    await using log = await openLog(ORDERS, { readOnly: true, onNote: (it) => notes.push(it) })
    const read = async (options: ReadOptions) => {
      const records = []
      for await (const record of log.read(options)) records.push(record)
      return records.length
    }
    const timestamp = await timeOf(440)
    for (const options of [{}, { last: 161 }, { timestamp: timestamp - 1 }]) {
      await expect(read(options)).rejects.toMatchObject({
        message: expect.stringContaining('0 to 439 of orders-0 are only in remote') as string,
        hint: expect.stringContaining('offset: 440n') as string,
      })
    }
    expect(await read({ offset: log.logStartOffset })).toBe(160)
    expect(await read({ last: 5 })).toBe(5)
    expect(await read({ timestamp })).toBe(159)
    expect((await log.get(440n))?.offset).toBe(440n)
    expect(notes).toEqual([])
  })

  it('continues an export that has the remote records, and no other', async () => {
    const file = join(temporaryDir(), 'orders.ndjson')
    const resume = (...more: string[]) =>
      run('export PATH --topic orders --resume', BROKER, '-o', file, ...more)
    const remote = ['--remote', tiered.bucket]
    await resume(...remote, '--until-offset', '445')
    expect((await resume()).exitStatus).toBe(0)
    expect(readFileSync(file, 'utf8').match(/\n/g)).toHaveLength(1000)
    rmSync(file)
    await resume(...remote, '--key', 'none')
    expect((await resume()).stderr).toContain('Error: the source is incomplete')
  })
})

it('stream fails for a gzipped segment that it leaves out of its range', async () => {
  const dir = join(temporaryDir(), 'payments-0')
  const bytesOf = (base: bigint) =>
    readFileSync(join(FIXTURES, 'broker-4.1.0/payments-0', logFileName(base)))
  mkdirSync(dir)
  for (const base of [0n, 20n]) writeFileSync(join(dir, logFileName(base)), bytesOf(base))
  writeFileSync(join(dir, `${logFileName(172n)}.gz`), gzipSync(bytesOf(172n)))
  const { exitStatus, stderr } = await run('stream PATH --to -', dir)
  expect([exitStatus, stderr]).toEqual([2, expect.stringContaining('gunzip')])
  expect((await run('stream PATH --to - --max-bytes 100', dir)).exitStatus).toBe(0)
})

it('readRecords and exportRecords reject a part', async () => {
  const dir = temporaryDir()
  const options = { topic: 'orders', onNote: () => undefined }
  const output = join(dir, 'orders.csv')
  for (const [path, text] of [
    [first, 'another log directory'],
    [BROKER, 'remote storage'],
  ] as const) {
    await expect(readRecords(path, options).next()).rejects.toThrow(text)
    await expect(exportRecords(path, { ...options, output })).rejects.toThrow(text)
  }
  expect(readdirSync(dir)).toEqual([])
  expect(await countOf(BROKER, { ...options, skipDamaged: true })).toBe(267)
  expect(await countOf(BROKER, { ...options, partition: 0, offset: 500n })).toBe(100)
})

describe.each(['adopt', 'restore'])('%s of a directory with another log', (command) => {
  async function take(...paths: string[]) {
    return command === 'adopt'
      ? run('adopt PATH --into NEW', ...paths)
      : (await newTarget()).restore(...paths)
  }

  it.each([
    ['outbox', 'to TOPIC-0 with the name of a new topic;', []],
    ['old/outbox', 'to TOPIC-0 with the name of a new topic, and name it too', ['old/outbox-0']],
    ['old/orders-0', 'to TOPIC-0 with the name of a new topic, and name it too', ['old/outbox-0']],
    ['old/outbox-0', 'Hint: name it too', ['old']],
  ])('gives a hint that works for %s', async (name, hint, others) => {
    skipUnlessTaken(2)
    const dir = temporaryDir()
    cpSync(join(FIXTURES, 'broker-4.1.0/orders-none-0'), join(dir, 'orders-0'), { recursive: true })
    cpSync(join(FIXTURES, 'broker-4.1.0/keyed-0'), join(dir, name), { recursive: true })
    expect(await take(dir)).toMatchObject({
      exitStatus: 2,
      stderr: expect.stringContaining(hint) as string,
    })
    expect((await take(dir, '--topic=orders')).exitStatus).toBe(0)
    renameSync(join(dir, name), join(dir, name, '..', 'outbox-0'))
    const { exitStatus, output } = await take(dir, ...others.map((each) => join(dir, each)))
    expect([exitStatus, output]).toEqual([0, expect.stringContaining('outbox')])
  })
})

describe('restore', () => {
  /** A copy of a broker's directory that has only some partitions of `keyed`. */
  function withSomeKeyed(...names: string[]): string {
    const dir = temporaryDir()
    for (const name of ['meta.properties', 'keyed-0', 'keyed-2', ...names])
      cpSync(join(FIXTURES, 'broker-4.1.0', name), join(dir, name), { recursive: true })
    return dir
  }

  it.each([
    ['one disk of two', () => [first], 'orders-1, orders-3 and prices-0'],
    ['a tiered topic', () => [BROKER, '--topic=orders'], '--remote'],
    ['a tiered partition', () => [ORDERS], '--remote'],
    ['a topic that lacks partitions', () => [withSomeKeyed('__cluster_metadata-0')], 'keyed-3'],
    ['a gap in the partition numbers', () => [withSomeKeyed()], 'keyed-1'],
  ])('refuses %s without --skip-damaged', async (_, source, missing) => {
    const [argv, target] = [source(), await newTarget()]
    for (const flags of [[], ['--dry-run']]) {
      const { exitStatus, stderr } = await target.restore(...argv, ...flags)
      expect([exitStatus, stderr]).toEqual([2, expect.stringContaining(missing)])
    }
    expect(target.broker.services.metadata.image.topics.size).toBe(0)
    expect((await target.restore(...argv, '--skip-damaged')).exitStatus).toBe(0)
  })

  it('takes the partitions that are named', async () => {
    const dir = withSomeKeyed('__cluster_metadata-0')
    const { exitStatus } = await (await newTarget()).restore(join(dir, 'keyed-2'))
    expect(exitStatus).toBe(0)
  })

  it('needs the offsets of all groups, unless it restores none', async () => {
    const [node, target] = [jbodNode(), await newTarget()]
    cpSync(join(node.second, 'prices-0'), join(node.first, 'prices-0'), { recursive: true })
    const { exitStatus, stderr } = await target.restore(node.first, '--topic=prices')
    expect([exitStatus, stderr]).toEqual([2, expect.stringMatching(/offsets-1.*--no-groups/s)])
    expect((await target.restore(node.first, '--topic=prices', '--no-groups')).exitStatus).toBe(0)
  })
})

import { copyFileSync, existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import Export from '../../../src/commands/export.ts'
import Read from '../../../src/commands/read.ts'
import { openLog } from '../../../src/index.ts'
import { PartitionReader } from '../../../src/operations/cluster/partition-reader.ts'
import { ListingPass } from '../../../src/read/partition/listing-pass.ts'
import { TransactionScan } from '../../../src/read/transactions/transaction-scan.ts'
import { logFileName } from '../../../src/storage/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { skipUnlessTaken } from '../../support/part.ts'
import { withPieces } from '../../support/pieces.ts'
import { type CommandRun, runCommand } from '../../support/run-command.ts'
import { served } from '../../support/server/served.ts'
import { succeeds } from '../../support/succeeds.ts'
import { producerAt } from '../../support/transaction-ledger.ts'

const read = (...args: string[]) => runCommand(Read, [...args, '--template', '%k '])
const ALL = ['--isolation', 'read_uncommitted']

/** Each step is a key, or `KEY:PRODUCER` with an optional `:commit` or `:abort`. */
async function append(dir: string, ...steps: string[]): Promise<string> {
  for (const step of steps) {
    const [key = '', producer, end] = step.split(':')
    const transaction = producer === undefined ? [] : ['--transactional', '--producer-id', producer]
    const flags = [...transaction, ...(end === undefined ? [] : [`--${end}`])]
    await succeeds(Append, dir, '--key', key, '--value', `{"name":"${key}"}`, ...flags)
  }
  return dir
}

const logWith = (...steps: string[]) => append(join(temporaryDir(), 'pay-0'), ...steps)
/** The transaction of `open` begins at offset 5. */
const mixedLog = () => logWith('a', 'paid:1:commit', 'undone:1:abort', 'open:2', 'b')

describe('a stopped log', () => {
  it('is read to its end, and one note counts what is left out', async () => {
    const dir = await mixedLog()
    const { stdout, stderr, exitStatus } = await read(dir)
    expect([stdout, exitStatus]).toEqual(['a paid b ', 0])
    expect(stderr.match(/left out \d+/g)).toEqual(['left out 2'])
    expect((await read(dir, '--last', '2')).stdout).toBe('paid b ')
    expect((await read(dir, '-n', '2')).stderr).toBe('')
    expect((await read(dir, '--isolation', 'read_committed')).stdout).toBe('a paid ')
    expect(await read(dir, ...ALL)).toMatchObject({ stdout: 'a paid undone open b ', stderr: '' })
  })

  it.each([[['--control']], [['--format', 'batches']]])('is shown whole by %j', async (flags) => {
    const dir = await mixedLog()
    expect(await succeeds(Read, dir, ...flags)).toBe(await succeeds(Read, dir, ...flags, ...ALL))
  })

  it.each([
    [['--key', 'undone']],
    [['--key', 'undone', '--last', '1']],
    [['--key', 'undone', '--latest-per-key']],
    [['--where', 'name = "undone"', '--value-decoder', 'json']],
    [['--offset', '3', '--until-offset', '5']],
  ])('names the flag when %j matches only an aborted record', async (flags) => {
    const { stdout, stderr, exitStatus } = await read(await mixedLog(), ...flags)
    expect([stdout, exitStatus]).toEqual(['', 0])
    expect(stderr).toMatch(/left out 1 record .* --isolation read_uncommitted/)
  })

  it('has no note if no match is left out', async () => {
    expect(await read(await mixedLog(), '--key', 'b')).toMatchObject({ stdout: 'b ', stderr: '' })
  })

  it.each([[[]], [['--key', 'customer-38']], [['--timestamp', '1767225610000']]])(
    'gives the same records and note with %j if workers read it',
    async (flags) => {
      const dir = copyFixture('broker-4.1.0/payments-0')
      const [all, own] = [await read(dir, ...flags, ...ALL), await read(dir, ...flags)]
      const count = all.stdout.split(' ').length - own.stdout.split(' ').length
      expect(own.stderr).toContain(`left out ${count} records`)
      const { result, passedBytes } = await withPieces(8192, 'ahead', () => read(dir, ...flags))
      expect(passedBytes).toBeGreaterThan(0)
      expect(result.output).toBe(own.output)
    },
  )

  it('is scanned only from a transactional batch to its marker', async () => {
    const advance = vi.spyOn(TransactionScan.prototype, 'advance')
    atEndOfTest(() => advance.mockRestore())
    await read(await logWith('a', 'b'))
    expect(advance).not.toHaveBeenCalled()
    await read(await logWith('paid:1:commit', 'b', 'c:1:commit', 'd'), '-n', '1')
    // The marker was read together with its batch, and the scan does not go on to the log end.
    expect(advance).toHaveBeenCalledTimes(1)
  })
})

describe('beside a writer', () => {
  it.each([
    [[], 'a paid '],
    [['--last', '1'], 'paid '],
    [['--last', '1', '--key', 'b'], ''],
    [['--latest-per-key'], 'a paid '],
  ])('a read with %j ends at the first open transaction', async (flags, keys) => {
    const dir = await mixedLog()
    const writer = await openLog(dir)
    atEndOfTest(() => writer.close())
    const { stdout, stderr, exitStatus } = await read(dir, ...flags)
    expect([stdout, exitStatus]).toEqual([keys, 0])
    expect(stderr.match(/stops at offset \d+/g)).toEqual(['stops at offset 5'])
  })

  it("the writer's own read passes that transaction, which nobody can end", async () => {
    const notes: string[] = []
    await using log = await openLog(await mixedLog(), { onNote: (text) => notes.push(text) })
    const keys: string[] = []
    for await (const { key } of log.read()) keys.push(String(key))
    expect(keys).toEqual(['a', 'paid', 'b'])
    expect(notes).toEqual([expect.stringContaining('left out 2 records')])
    expect(await log.get(3)).toBeUndefined()
  })

  it('a reader that follows waits for the marker', async () => {
    const dir = await mixedLog()
    let ending: Promise<unknown> | undefined
    const onNote = (text: string) => {
      if (text.includes('waits at offset 5')) ending = append(dir, 'last:2:commit')
    }
    await using log = await openLog(dir, { readOnly: true, onNote })
    const keys: string[] = []
    for await (const { key } of log.read({ follow: true })) if (keys.push(String(key)) === 5) break
    await ending
    expect(keys).toEqual(['a', 'paid', 'open', 'b', 'last'])
  })
})

describe.each(['a cluster', 'the directory of its broker'])('following %s', (place) => {
  it.each([
    ['--offset latest', 'debit other credit '],
    ['--offset latest --isolation read_committed', 'debit other credit '],
    ['--last 0', 'debit other credit '],
    ['--last 1', 'earlier debit other credit '],
  ])('with %s shows the whole of a transaction that is open', async (flags, keys) => {
    skipUnlessTaken(2)
    const dir = temporaryDir()
    const broker = await served({ dir, topics: { pay: {} } })
    const bootstrap = broker.bootstrapServers.join()
    const [plain, payer] = [producerAt(bootstrap), producerAt(bootstrap, 'payer')]
    const message = (key: string) => ({ topic: 'pay', messages: [{ key, value: key }] })
    for (const producer of [plain, payer]) await producer.connect()
    await plain.send(message('earlier'))
    const transaction = await payer.transaction()
    await transaction.send(message('debit'))
    await plain.send(message('other'))

    // A pass is refreshed when it has reached the end, so it has chosen its start by then.
    const refresh = vi.spyOn(
      (place === 'a cluster' ? PartitionReader : ListingPass).prototype,
      'refresh',
    )
    atEndOfTest(() => refresh.mockRestore())
    const at = place === 'a cluster' ? ['--bootstrap-server', bootstrap] : [dir]
    const reading = read(...at, '--topic=pay', '--follow', '--until-offset=4', ...flags.split(' '))
    await vi.waitFor(() => expect(refresh).toHaveBeenCalled(), 30_000)
    await transaction.send(message('credit'))
    await transaction.commit()
    for (const producer of [plain, payer]) await producer.disconnect()
    await vi.waitFor(async () => expect(await broker.records('pay')).toHaveLength(4), 30_000)
    await broker.services.logs.checkpointHighWatermarksAsync()
    expect((await reading).stdout).toBe(keys)
  })
})

describe.each(['a cluster', 'the directory of its broker'])(
  'an open transaction in %s',
  (place) => {
    it('is named in the results of export and copy', async () => {
      const dir = temporaryDir()
      const broker = await served({ dir, topics: { pay: { partitions: 2 }, copied: {} } })
      const bootstrap = broker.bootstrapServers.join()
      const [plain, payer] = [producerAt(bootstrap), producerAt(bootstrap, 'payer')]
      const message = (key: string, partition = 1) => ({
        topic: 'pay',
        messages: [{ key, value: key, partition }],
      })
      for (const producer of [plain, payer]) await producer.connect()
      await plain.send(message('a', 0))
      await plain.send(message('b'))
      await (await payer.transaction()).send(message('open'))
      await plain.send(message('c'))
      for (const producer of [plain, payer]) await producer.disconnect()
      await broker.services.logs.checkpointHighWatermarksAsync()

      const cluster = ['--bootstrap-server', bootstrap]
      const resultOf = ({ exitStatus, stdout, stderr }: CommandRun): unknown => {
        expect(exitStatus, stderr).toBe(0)
        return JSON.parse(stdout)
      }
      const exported = async (name: string, ...flags: string[]) => {
        const words = [
          ...(place === 'a cluster' ? cluster : [dir]),
          '--topic=pay',
          '--json',
          ...flags,
        ]
        return resultOf(await runCommand(Export, [...words, '-o', join(temporaryDir(), name)]))
      }
      const copied = async (...flags: string[]) => {
        const words = [...(place === 'a cluster' ? [] : [dir]), ...cluster, '--json', ...flags]
        return resultOf(await runCommand(Copy, [...words, '--from-topic=pay', '--topic=copied']))
      }
      const stoppedAt = [{ partition: 'pay-1', offset: 1 }]
      for (const flags of [
        [],
        ['--latest-per-key'],
        ['--merge=time'],
        ['--isolation=read_committed'],
      ])
        expect(await exported('out.csv', ...flags), flags.join()).toMatchObject({
          records: 2,
          stoppedAt,
        })
      expect(await exported('out.parquet')).toMatchObject({ records: 2, stoppedAt })
      for (const flags of [ALL, ['--until-offset=1']])
        expect(await exported('out.csv', ...flags)).not.toHaveProperty('stoppedAt')
      expect(await copied()).toMatchObject([{ partition: 'copied-0', records: 2, stoppedAt }])
      expect(await copied('--key=c')).toEqual([{ records: 0, stoppedAt }])
      expect(await copied('--dry-run')).toEqual({ dryRun: true, records: 2, stoppedAt })
    })
  },
)

it('a cluster is read up to its first open transaction', async () => {
  const broker = await served({ topics: { pay: {} } })
  const bootstrap = broker.bootstrapServers.join()
  const [plain, payer] = [producerAt(bootstrap), producerAt(bootstrap, 'payer')]
  const message = (key: string) => ({ topic: 'pay', messages: [{ key, value: key }] })
  for (const producer of [plain, payer]) await producer.connect()
  const aborted = await payer.transaction()
  await aborted.send(message('undone'))
  await aborted.abort()
  await plain.send(message('a'))
  await (await payer.transaction()).send(message('open'))
  await plain.send(message('b'))
  for (const producer of [plain, payer]) await producer.disconnect()

  const at = ['--bootstrap-server', bootstrap, '--topic', 'pay']
  const { stdout, stderr } = await read(...at)
  expect(stdout).toBe('a ')
  expect(stderr).toMatch(/pay-0 stops at offset 3[^]*left out 1 record/)
  expect((await read(...at, '--last', '1')).stdout).toBe('a ')
  expect((await read(...at, '--key', 'undone')).stderr).toContain('left out 1 record')
  expect((await read(...at, '--key', 'a', '--until-offset', '3')).stderr).toBe('')
  expect((await read(...at, ...ALL)).stdout).toBe('undone a open b ')
})

describe('missing markers', () => {
  it('are not replaced by a later commit in a directory of copied segments', async () => {
    const [dir, copy] = [join(temporaryDir(), 'pay-0'), temporaryDir()]
    const flags = ['--transactional', '--producer-id', '1', '--config', 'segment.bytes=100']
    await succeeds(Append, dir, '--key', 'undone', '--value', 'v', ...flags, '--abort')
    await succeeds(Append, dir, '--key', 'paid', '--value', 'v', ...flags, '--commit')
    // Each batch has its own segment, and the abort marker has offset 1.
    for (const name of [0n, 2n, 3n].map((base) => logFileName(base)))
      copyFileSync(join(dir, name), join(copy, name))
    const refused = await runCommand(Export, [copy])
    expect([refused.stdout, refused.exitStatus], refused.stderr).toEqual(['', 2])
    expect(refused.stderr).toMatch(/transaction at offset 0 .* is undecided/)
  })

  it('are undecided in a copied segment', async () => {
    const [dir, directory] = [await mixedLog(), temporaryDir()]
    const file = join(directory, 'copied.log')
    copyFileSync(join(dir, '00000000000000000000.log'), file)
    const shown = await read(file)
    expect([shown.stdout, shown.exitStatus]).toEqual(['a paid open b ', 0])
    expect(shown.stderr).toMatch(/transaction at offset 5 .* is undecided/)
    for (const refused of [
      await runCommand(Read, [file, '--count']),
      await runCommand(Export, [file]),
      await runCommand(Export, [file, '-o', join(directory, 'out.csv'), '--key-regex', 'a|open']),
      await runCommand(Copy, [file, join(directory, 'new'), '--topic', 'pay', '--partitions', '1']),
    ]) {
      expect([refused.stdout, refused.exitStatus], refused.stderr).toEqual(['', 2])
      expect(refused.stderr).toContain('--isolation')
    }
    expect(readdirSync(directory)).toEqual(['copied.log'])
    const count = async (...flags: string[]) =>
      (await runCommand(Read, [file, '--count', ...flags])).stdout
    expect(await count('--key', 'b')).toBe('1\n')
    expect(await count('--until-offset', '5')).toBe('2\n')
    expect(await count('--isolation', 'read_committed')).toBe('2\n')
  })

  it('give status 3 if they are lost, also outside the range', async () => {
    const dir = join(copyFixture('broker-4.1.0'), 'payments-0')
    for (const name of readdirSync(dir).filter((it) => /^0+328\./.test(it))) rmSync(join(dir, name))
    const { exitStatus, stderr } = await read(dir, '--until-offset', '328')
    expect(stderr).toContain('in doubt')
    expect(exitStatus).toBe(3)
    expect((await read(dir, '--until-offset', '328', ...ALL)).exitStatus).toBe(0)
  })
})

describe('--resume', () => {
  const resume = (dir: string, ...flags: string[]) =>
    runCommand(Export, [dir, '-o', `${dir}.ndjson`, '--resume', ...flags])
  const keysIn = (dir: string) => readFileSync(`${dir}.ndjson`, 'utf8').match(/(?<="key":")\w+/g)

  it('refuses a file that has passed a transaction which has since committed', async () => {
    const dir = await mixedLog()
    await resume(dir)
    await append(dir, 'c')
    expect((await resume(dir)).exitStatus).toBe(0)
    await append(dir, 'last:2:commit')
    const { exitStatus, stderr } = await resume(dir)
    expect(exitStatus).toBe(2)
    expect(stderr).toContain('lacks offset 5 of pay-0')
    expect(keysIn(dir)).toEqual(['a', 'paid', 'b', 'c'])
    expect(existsSync(`${dir}.ndjson.partial`)).toBe(false)
    await succeeds(Export, dir, '-o', `${dir}.ndjson`, '--force')
    expect((await resume(dir)).exitStatus).toBe(0)
    expect(keysIn(dir)).toEqual(['a', 'paid', 'open', 'b', 'c', 'last'])
  })

  it.each([
    ['that was aborted', 'last:2:abort', [], ['a', 'paid', 'b', 'c']],
    ['without selected records', 'last:2:commit', ['--key-regex', '^.$'], ['a', 'b', 'c']],
  ])('continues after one %s', async (_, end, flags, keys) => {
    const dir = await mixedLog()
    await resume(dir, ...flags)
    await append(dir, end, 'c')
    expect((await resume(dir, ...flags)).exitStatus).toBe(0)
    expect(keysIn(dir)).toEqual(keys)
  })
})

it('copy --topic does not take its own lock for that of a writer', async () => {
  const logDir = copyFixture('broker-4.1.0')
  const dir = await append(join(logDir, 'keyed-0'), 'open:900', 'later')
  await succeeds(Copy, dir, logDir, '--topic', 'disorder', '--broker-is-stopped')
  expect((await read(logDir, '--topic', 'disorder', '--key-regex', 'open|later')).stdout).toBe(
    'later ',
  )
})

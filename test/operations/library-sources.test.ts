import { execFileSync } from 'node:child_process'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { CorruptObjectError } from '../../src/base/errors.ts'
import { exportRecords, readRecords, recover, topics, verify } from '../../src/operations/index.ts'
import Append from '../../src/commands/append.ts'
import { diskFileSystem } from '../../src/storage/index.ts'
import { atEndOfTest } from '../support/cleanup.ts'
import { copyFixture, FIXTURES } from '../support/fixtures.ts'
import { dirState } from '../support/dirs/state.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { jbodNode } from '../support/dirs/unpacked.ts'
import { TieredSet } from '../support/remote/tiered-fixtures.ts'
import { runCommand } from '../support/run-command.ts'

const ROOT = join(FIXTURES, 'broker-4.1.0')
const SCHEMA = JSON.stringify({
  type: 'record',
  name: 'Order',
  fields: [{ name: 'n', type: 'int' }],
})

/** Writes the orders with these numbers in Avro, and their schema as a registry does. */
async function writeOrders(logDir: string, numbers: readonly number[]): Promise<void> {
  const lines = numbers.map((n) =>
    JSON.stringify({ value: { base64: Buffer.of(0, 0, 0, 0, 1, 2 * n).toString('base64') } }),
  )
  await runCommand(Append, [join(logDir, 't-0'), '--input=ndjson'], { stdin: lines.join('\n') })
  const stdin = JSON.stringify({ subject: 't-value', version: 1, id: 1, schema: SCHEMA })
  await runCommand(Append, [join(logDir, '_schemas-0')], { stdin })
}

async function backupOf(numbers: readonly number[]): Promise<string> {
  const cwd = temporaryDir()
  await writeOrders(join(cwd, 'data'), numbers)
  execFileSync('tar', ['-czf', 'backup.tar.gz', 'data'], { cwd })
  return join(cwd, 'backup.tar.gz')
}

it('two archives are read at once, each with the schemas in it, and the disk shows neither', async () => {
  const paths = [join(await backupOf([1, 2]), 't-0'), join(await backupOf([3, 4]), 't-0')]
  const readers = paths.map((path) => readRecords(path, { valueDecoder: 'avro' }))
  const next = (): Promise<unknown[]> =>
    Promise.all(readers.map(async (each) => (await each.next()).value?.value))
  expect(await next()).toEqual([{ n: 1 }, { n: 3 }])
  expect(paths.filter((path) => diskFileSystem.exists(path))).toEqual([])
  expect(await next()).toEqual([{ n: 2 }, { n: 4 }])
  expect(await next()).toEqual([undefined, undefined])
})

it('the schemas may be on another disk of the node', async () => {
  const { first, second } = jbodNode()
  // No command writes a partition that the node's metadata log does not list.
  const made = temporaryDir()
  await writeOrders(made, [1, 2, 3])
  cpSync(join(made, 't-0'), join(first, 't-0'), { recursive: true })
  cpSync(join(made, '_schemas-0'), join(second, '_schemas-0'), { recursive: true })
  const output = join(temporaryDir(), 'orders.ndjson')
  await exportRecords([first, second], { topic: 't', valueDecoder: 'avro', where: 'n = 2', output })
  expect(JSON.parse(readFileSync(output, 'utf8'))).toMatchObject({ value: { n: 2 } })
})

it('encrypted tiered storage is read with remoteKeys', async () => {
  const set = new TieredSet('aiven-zstd-encrypted')
  const remoteKeys = { 'test-key': set.path('keys/test-key.private.pem') }
  const found = await topics(set.path('broker-1'), {
    topic: 'payments',
    remote: set.bucket,
    remoteKeys,
  })
  expect(found.map(({ records }) => Number(records))).toEqual([set.truth('payments-0').length])
})

it('an archive that is cut short is a finding, a note or an error', async () => {
  const archive = join(temporaryDir(), 'cut.tar')
  execFileSync('tar', ['-cf', archive, '-C', ROOT, 'keyed-0', 'orders-none-0'])
  writeFileSync(archive, readFileSync(archive).subarray(0, 100_001))
  expect((await verify(archive)).findings.map(({ code }) => code)).toContain('R2-damaged-object')
  await expect(readRecords(archive).next()).rejects.toThrow(CorruptObjectError)
  const onNote = vi.fn()
  const output = join(temporaryDir(), 'rest.csv')
  expect(
    (await exportRecords(archive, { topic: 'keyed', output, skipDamaged: true, onNote })).records,
  ).toBe(87)
  expect(onNote).toHaveBeenCalledWith(expect.stringContaining('cut.tar'))
})

describe('an unknown option', () => {
  it.each(['dryrun', 'dry_run', 'dry-run', 'dryRn', 'salvage', 'noBackup', 'remote'])(
    '%s is refused before anything changes',
    async (name) => {
      const logDir = copyFixture('damaged/flip-mid-segment/before')
      const before = dirState(logDir)
      await expect(recover(logDir, { [name]: true, acceptLoss: true })).rejects.toThrow(
        `recover has no option ${name}`,
      )
      expect(dirState(logDir)).toEqual(before)
    },
  )

  it.each(['isolationLevel', 'maxRecords', 'topics', 'limit', 'startOffset', 'readCommitted'])(
    '%s is refused by readRecords',
    async (name) => {
      await expect(readRecords(ROOT, { [name]: 1 }).next()).rejects.toThrow(
        `readRecords has no option ${name}`,
      )
    },
  )

  it('is refused if only another function has it, but not if it is undefined', async () => {
    const partition = join(ROOT, 'keyed-0')
    await expect(verify(partition, { onError: vi.fn() } as object)).rejects.toThrow(
      'verify has no option onError, only topic, partition',
    )
    expect((await verify(partition, { onError: undefined } as object)).ok).toBe(true)
  })
})

it('a note is a process warning unless onNote takes it', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  atEndOfTest(() => warn.mockRestore())
  const { first } = jbodNode()
  const onNote = vi.fn()
  await topics(first, { onNote })
  expect(onNote).toHaveBeenCalled()
  expect(warn).not.toHaveBeenCalled()
  await topics(first)
  expect(warn.mock.calls).toEqual(
    onNote.mock.calls.map(([text]) => [
      String(text),
      { type: 'KafkatsWarning', code: 'KAFKATS_LOG_NOTE' },
    ]),
  )
})

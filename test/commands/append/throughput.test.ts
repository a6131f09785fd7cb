import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { sleep } from '../../../src/base/platform/timers.ts'
import Append from '../../../src/commands/append.ts'
import Read from '../../../src/commands/read.ts'
import { ThroughputLimit } from '../../../src/operations/append/throughput.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { startBroker } from '../../../src/server/index.ts'
import { useFakeTimers } from '../../support/fake-timers.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { avroRecord, SchemaLog } from '../../support/schema-log.ts'

const LINES = ['0', '1', '2', '3', '4', '5']
const stdin = LINES.join('\n')
const SEGMENT = '00000000000000000000.log'

function fileOf(name: string, text: string): string {
  const path = join(temporaryDir(), name)
  writeFileSync(path, text)
  return path
}

/** Files with a batch of two records each. */
async function batchesOfTwo(): Promise<string[]> {
  const files = []
  for (let at = 0; at < LINES.length; at += 2) {
    const dir = join(temporaryDir(), 'from-0')
    await runCommand(Append, [dir, ...LINES.slice(at, at + 2).flatMap((it) => ['--value', it])])
    files.push(join(dir, SEGMENT))
  }
  return files
}

/** The records in the partition directories of a log directory, while a command writes them. */
function recordsIn(logDir: string): number {
  const files = readdirSync(logDir).map((name) => join(logDir, name, SEGMENT))
  const batches = files.filter(existsSync).flatMap((file) => [...batchesIn(readFileSync(file))])
  return batches.reduce((sum, { count }) => sum + count, 0)
}

const TARGETS = {
  folder(logDir = temporaryDir()) {
    return { target: [join(logDir, 't-0')], written: () => recordsIn(logDir) }
  },
  root(logDir = temporaryDir()) {
    return {
      target: [logDir, '--topic', 't', '--partitions', '2'],
      written: () => recordsIn(logDir),
    }
  },
  async cluster() {
    const broker = await startBroker({ topics: { t: { partitions: 2 } } })
    onTestFinished(() => broker.close())
    return {
      target: ['--bootstrap-server', broker.bootstrapServers.join(), '--topic', 't'],
      written: async () => (await broker.records('t')).length,
    }
  },
}
const INPUTS = {
  stdin: () => [],
  values: () => LINES.flatMap((line) => ['--value', line]),
  file: () => [fileOf('lines.txt', stdin)],
  gzip: () => ['--compression', 'gzip'],
  batches: async () => ['--input', 'batches', ...(await batchesOfTwo())],
}
const CASES = Object.keys(TARGETS)
  .flatMap((target) => Object.keys(INPUTS).map((input) => [input, target]))
  .filter(([input, target]) => input !== 'batches' || target === 'folder')

test.each(CASES)(
  'the records of %s reach a %s one by one, when they are due',
  async (input, to) => {
    const { target, written } = await TARGETS[to as keyof typeof TARGETS]()
    const argv = [...target, ...(await INPUTS[input as keyof typeof INPUTS]()), '--throughput', '2']
    useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
    const takes = vi.spyOn(ThroughputLimit.prototype, 'take')
    onTestFinished(() => {
      takes.mockRestore()
      vi.useRealTimers()
    })
    const run = runCommand(Append, argv, { stdin })
    const perBatch = input === 'batches' ? 2 : 1
    for (let due = perBatch; due < LINES.length; due += perBatch) {
      // The clock stands still until the command waits for its next record.
      while (takes.mock.calls.length <= due / perBatch) await sleep(1)
      await vi.advanceTimersByTimeAsync(10)
      while ((await written()) < due) await sleep(1)
      await vi.advanceTimersByTimeAsync(500 * perBatch - 11)
      await sleep(5)
      expect(await written()).toBe(due)
      await vi.advanceTimersByTimeAsync(1)
    }
    expect(await run).toMatchObject({ exitStatus: 0 })
    expect(await written()).toBe(LINES.length)
  },
)

test('a schema encodes the same values with and without a limit', async () => {
  const { root: logDir } = new SchemaLog('avro', avroRecord({ id: 'int' }))
  const schema = JSON.stringify(avroRecord({ id: 'int' }))
  const key = { keytype: 'SCHEMA', subject: 's', version: 1, magic: 1 }
  const value = { subject: 's', version: 1, id: 1, schema }
  const record = ['--key', JSON.stringify(key), '--value', JSON.stringify(value)]
  await runCommand(Append, [join(logDir, '_schemas-0'), ...record])
  const lines = Array.from({ length: 300 }, (_, id) => `{"id":${id}}\n`).join('')
  const dir = join(logDir, 'limited-0')
  await runCommand(Append, [dir, '--value-subject', 's', '--throughput', '5000'], { stdin: lines })
  const read = await runCommand(Read, [dir, '--value-decoder', 'avro', '--template', '%s\\n'])
  expect(read.stdout).toBe(lines)
})

test('--throughput -1 writes the same bytes as no limit', async () => {
  const segmentOf = async (flags: string[]) => {
    const dir = join(temporaryDir(), 't-0')
    await runCommand(Append, [dir, '--now', '1000', ...flags], { stdin })
    return readFileSync(join(dir, SEGMENT))
  }
  expect(await segmentOf(['--throughput', '-1'])).toEqual(await segmentOf([]))
})

test.each(['0', '', 'fast', '10/s', 'Infinity'])('--throughput "%s" is refused', async (rate) => {
  const run = await runCommand(Append, [...TARGETS.folder().target, '--throughput', rate], {
    stdin,
  })
  expect(run.exitStatus).toBe(2)
  expect(run.stderr).toContain('is not a rate')
})

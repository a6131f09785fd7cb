import { once } from 'node:events'
import { cpSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { crc32c } from '../../../src/base/bytes/checksum.ts'
import { OptionalWorkers } from '../../../src/base/platform/optional-workers.ts'
import { TaskList, WorkAhead } from '../../../src/base/platform/work-ahead.ts'
import Verify from '../../../src/commands/verify.ts'
import type { Finding } from '../../../src/sources/finding.ts'
import { checkChunk } from '../../../src/sources/parallel/check-chunk.ts'
import { verifyInThreads } from '../../../src/operations/verify/threads.ts'
import type { VerifyTotals } from '../../../src/operations/verify/run.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import { DAMAGES, FIXTURES } from '../../support/fixtures.ts'
import { part } from '../../support/part.ts'
import { runCommand } from '../../support/run-command.ts'
import { writeNumberedLog } from '../../support/dirs/numbered-log.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { walkToEnd } from '../../../src/sources/operation.ts'
import { verified } from '../../support/verified.ts'
import { useOrderCode, useWorkerCode } from '../../support/worker-code.ts'

const BROKER = join(FIXTURES, 'broker-4.1.0')

interface Threaded {
  readonly findings: readonly Finding[]
  readonly totals: VerifyTotals
  readonly progress: readonly number[]
}

async function verifiedInThreads(
  paths: readonly string[],
  options: { readonly deep?: boolean; readonly threads?: number } = {},
): Promise<Threaded> {
  const findings: Finding[] = []
  const progress: number[] = []
  const totals = await verifyInThreads(
    paths,
    { deep: false, threads: 2, onFinding: (finding) => findings.push(finding), ...options },
    { onProgress: ({ doneBytes }) => progress.push(doneBytes) },
  )
  return { findings, totals, progress }
}

/** Threads and none find the same; shows how many findings that are. */
async function expectSame(
  paths: readonly string[],
  options: { readonly deep?: boolean; readonly threads?: number } = {},
): Promise<number> {
  const { findings, totals } = verified(paths, options)
  const threaded = await verifiedInThreads(paths, options)
  expect(threaded.findings).toEqual(findings)
  expect(threaded.totals).toEqual(totals)
  const { progress } = threaded
  expect(progress).toEqual([...progress].sort((a, b) => a - b))
  // The zeros that end a log are read, but are no part of its size.
  const zeros = findings.filter(({ code }) => code === 'L1-zero-tail')
  const readBytes = zeros.reduce((sum, { message }) => sum + parseInt(message), totals.bytes)
  expect(progress.at(-1)).toBeLessThanOrEqual(readBytes)
  return findings.length
}

/** Numbers that look random and are the same in every run. */
function randoms(seed: number): () => number {
  let state = seed
  return () => (state = (state * 1_103_515_245 + 12_345) & 0x7fffffff)
}

/** Flips `flips` bits in the logs and indexes of a directory. */
function flipBits(dir: string, flips: number, seed: number): void {
  const random = randoms(seed)
  const files = readdirSync(dir, { recursive: true, encoding: 'utf8' })
    .filter((name) => /\.(log|index|timeindex|txnindex|snapshot)$/.test(name))
    .map((name) => join(dir, name))
    .filter((path) => statSync(path).size > 0)
    .sort()
  for (let i = 0; i < flips; i++) {
    const path = files[(random() >> 8) % files.length] ?? dir
    const bytes = readFileSync(path)
    const at = (random() >> 4) % bytes.length
    bytes[at] = (bytes[at] ?? 0) ^ (1 << ((random() >> 8) % 8))
    writeFileSync(path, bytes)
  }
}

function copyOf(dir: string): string {
  const copy = join(temporaryDir(), basename(dir))
  cpSync(dir, copy, { recursive: true })
  return copy
}

describe('with threads', () => {
  it.each(
    part(
      [
        [2, false],
        [2, true],
        [3, false],
        [4, true],
        [5, false],
        [5, true],
      ],
      3,
    ),
  )('a log directory has the same result with %i threads (deep: %s)', async (threads, deep) => {
    expect(await expectSame([BROKER], { deep, threads })).toBeGreaterThan(0)
  })

  it.each(
    part(
      [
        [1, false],
        [2, true],
        [3, false],
        [4, true],
      ],
      4,
    ),
  )('a damaged log directory has the same result (seed %i, deep: %s)', async (seed, deep) => {
    const copy = copyOf(BROKER)
    flipBits(copy, 60, seed)
    expect(await expectSame([copy], { deep, threads: 3 })).toBeGreaterThan(40)
  })

  it.each(part(['orders-none-0', 'orders-zstd-0', 'payments-0', 'compacted-0'], 4))(
    'one partition in segments has the same result: %s',
    async (name) => {
      const sound = join(BROKER, name)
      await expectSame([sound], { deep: true })
      const copy = copyOf(sound)
      flipBits(copy, 8, 5)
      expect(await expectSame([copy])).toBeGreaterThan(0)
      expect(await expectSame([copy], { deep: true })).toBeGreaterThan(0)
    },
  )

  it('the walk takes every partition from a worker, although t-10 is listed before t-2', async () => {
    const logDir = temporaryDir()
    for (const name of ['t-2', 't-9', 't-10'])
      writeNumberedLog(join(logDir, name), [[{ at: 0, times: [1, 2] }]])
    const waitFor = vi.spyOn(TaskList.prototype, 'waitFor')
    onTestFinished(() => waitFor.mockRestore())
    await expectSame([logDir])
    expect(waitFor.mock.calls).toEqual([[0], [1], [2]])
  })

  it('all damaged directories have the same result, named one by one', async () => {
    const paths = DAMAGES.map(({ before }) => before)
    expect(await expectSame(paths)).toBeGreaterThan(paths.length)
  })

  it('legacy logs, files and directories named twice have the same result', async () => {
    const legacy = readdirSync(join(FIXTURES, 'legacy')).map((name) =>
      join(FIXTURES, 'legacy', name),
    )
    const dir = join(BROKER, 'orders-none-0')
    const log = join(dir, '00000000000000000000.log')
    await expectSame([...legacy, log, ...legacy, dir], { deep: true })
  })

  it('more findings of a kind than are listed have the same result', async () => {
    const copy = copyOf(BROKER)
    for (const name of ['orders-none-0', 'payments-0']) {
      const dir = join(copy, name)
      const log = readdirSync(dir).find((file) => file.endsWith('.log')) ?? ''
      // An index whose entries all fall.
      const index = Buffer.alloc(8 * 300)
      for (let i = 0; i < 300; i++) index.writeUInt32BE(300 - i, i * 8)
      writeFileSync(join(dir, log.replace('.log', '.index')), index)
    }
    expect(await expectSame([copy])).toBeGreaterThan(100)
  })
})

describe('the part of a log that is checked ahead', () => {
  const checkedTo = (path: string, deep: boolean): number => {
    const file = diskFileSystem.open(path, 'read')
    try {
      const end = file.size()
      let checked = 0
      for (const { header, position } of checkChunk(
        file,
        undefined,
        { from: 0, to: end, end },
        deep,
      ))
        checked = position + header.readInt32BE(8) + 12
      return checked
    } finally {
      file.close()
    }
  }

  it.each(['orders-none-0', 'orders-zstd-0', 'payments-0'])('is all of a valid log: %s', (name) => {
    const path = join(BROKER, name, '00000000000000000000.log')
    expect(checkedTo(path, false)).toBe(statSync(path).size)
    expect(checkedTo(path, true)).toBe(statSync(path).size)
  })

  it.each([false, true])('ends before the first damage (deep: %s)', (deep) => {
    const before = join(FIXTURES, 'damaged/flip-mid-segment/before/ledger-0')
    expect(checkedTo(join(before, '00000000000000000160.log'), deep)).toBe(846)
  })

  it('ends before invalid records, if they are checked', () => {
    const copy = copyOf(join(BROKER, 'orders-none-0'))
    const path = join(copy, '00000000000000000000.log')
    const bytes = readFileSync(path)
    const second = bytes.readInt32BE(8) + 12
    const end = second + bytes.readInt32BE(second + 8) + 12
    bytes[second + 61] = (bytes[second + 61] ?? 0) ^ 2 // The first record's length.
    bytes.writeUInt32BE(crc32c(bytes.subarray(second + 21, end)), second + 17)
    writeFileSync(path, bytes)
    expect(checkedTo(path, false)).toBe(bytes.length)
    expect(checkedTo(path, true)).toBe(second)
  })
})

describe('a thread that ends early', () => {
  const ON_MESSAGE = "port.on('message', () => "

  it.each([
    ['throws', `${ON_MESSAGE}{ throw new Error('out of luck') })`],
    ['exits', `${ON_MESSAGE}process.exit(7))`],
    ['does not start', 'import "node:absent"'],
    ['has nothing to do', ''],
  ])('leaves its partition to the walk when it %s', async (_, code) => {
    useWorkerCode(code)
    const { findings, totals } = await verifiedInThreads([BROKER])
    expect({ findings, totals }).toEqual(verified([BROKER]))
  })

  it('leaves its chunk to the walk', async () => {
    const dir = join(BROKER, 'orders-none-0')
    const submit = vi.spyOn(WorkAhead.prototype, 'submit')
    const end = vi.spyOn(WorkAhead.prototype, 'end').mockImplementation(() => {
      // The first chunk is claimed before the walk begins.
      const chunks = submit.mock.results.at(-1)?.value as TaskList<unknown>
      Atomics.store(chunks.spec.board, 0, 1)
    })
    onTestFinished(() => [submit, end].forEach((spy) => spy.mockRestore()))
    useWorkerCode('process.exit(1)')
    const { findings, totals } = await verifiedInThreads([dir])
    expect(end).toHaveBeenCalled()
    expect({ findings, totals }).toEqual(verified([dir]))
  })

  it('leaves the others time to fail: Node aborts if one is terminated while it does', async () => {
    const terminate = vi.spyOn(Worker.prototype, 'terminate')
    onTestFinished(() => terminate.mockRestore())
    useWorkerCode('throw new Error("out of luck")')
    const workers = new OptionalWorkers('verify')
    await Promise.race(workers.start(3).map((worker) => once(worker, 'error')))
    await workers.stop()
    expect(terminate).not.toHaveBeenCalled()
    expect(workers.running).toEqual([])
  })

  it('does not matter if it reports that it failed: the walk does the work itself', async () => {
    useOrderCode(
      'for (let n = 0; n < order.count; n++) channel.postMessage([order.id, n, { bytes: 0 }])',
    )
    const { findings, totals } = await verifiedInThreads([BROKER])
    expect({ findings, totals }).toEqual(verified([BROKER]))
  })
})

it('ends when no more is wanted, though a thread would run for ever', async () => {
  useOrderCode('channel.postMessage([order.id, 1, 77]); for (;;);')
  const stop = new AbortController()
  const totals = verifyInThreads(
    [BROKER],
    { deep: false, threads: 2, onFinding: () => undefined },
    {
      signal: stop.signal,
      // The progress is the sum of both threads, which may have reported before the first call.
      onProgress: ({ doneBytes }) => doneBytes >= 77 && stop.abort('enough'),
    },
  )
  await expect(totals).rejects.toBe('enough')
})

it('`--threads` prints what one thread prints', async () => {
  const prints = async (threads: string): Promise<unknown> => {
    const { stdout, stderr, exitStatus } = await runCommand(Verify, [BROKER, '--threads', threads])
    return { stdout: stdout.replace(/ in [\d.]+ \w+$/m, ''), stderr, exitStatus }
  }
  expect(await prints('3')).toEqual(await prints('1'))
})

it('waits for no thread after a report of progress has ended the walk', async () => {
  const stop = new AbortController()
  const ready = vi.fn<() => undefined>()
  const steps = function* (): Generator<number, void, void> {
    yield 0
  }
  const options = { signal: stop.signal, onProgress: () => stop.abort('enough'), ready }
  await expect(walkToEnd(steps(), options)).rejects.toBe('enough')
  expect(ready).not.toHaveBeenCalled()
})

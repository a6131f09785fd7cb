import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { runTasks, WorkAhead } from '../../../src/base/platform/work-ahead.ts'
import type { Finding } from '../../../src/sources/finding.ts'
import {
  type BatchesAhead,
  chunkChecker,
  ChunksAhead,
  planChunks,
} from '../../../src/sources/parallel/chunks.ts'
import { verifyInThreads } from '../../../src/operations/verify/threads.ts'
import type { VerifyTotals } from '../../../src/operations/verify/run.ts'
import { DAMAGES, FIXTURES } from '../../support/fixtures.ts'
import { part } from '../../support/part.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { verified } from '../../support/verified.ts'

const BROKER = join(FIXTURES, 'broker-4.1.0')

async function inThreads(
  paths: readonly string[],
  options: { readonly threads: number; readonly chunkBytes: number; readonly deep: boolean },
): Promise<{ findings: Finding[]; totals: VerifyTotals }> {
  const findings: Finding[] = []
  const totals = await verifyInThreads(paths, { ...options, onFinding: (f) => findings.push(f) })
  return { findings, totals }
}

/** A partition whose one log repeats the batches of another, to more than the scanner's window. */
function longLog(): { readonly dir: string; readonly log: string } {
  const dir = join(temporaryDir(), 'long-0')
  mkdirSync(dir)
  const source = readFileSync(join(BROKER, 'payments-0', '00000000000000000000.log'))
  const copies: Buffer[] = []
  let offset = 0n
  for (let bytes = 0; bytes < 3_000_000; bytes += source.length) {
    const copy = Buffer.from(source)
    for (let at = 0; at < copy.length; at += copy.readInt32BE(at + 8) + 12) {
      copy.writeBigInt64BE(offset, at) // No checksum covers it.
      offset += BigInt(copy.readInt32BE(at + 23) + 1)
    }
    copies.push(copy)
  }
  const log = join(dir, '00000000000000000000.log')
  writeFileSync(log, Buffer.concat(copies))
  return { dir, log }
}

function flip(path: string, at: number): void {
  const bytes = readFileSync(path)
  bytes[at] = (bytes[at] ?? 0) ^ 4
  writeFileSync(path, bytes)
}

describe('a log in chunks', () => {
  const CASES: readonly (readonly [threads: number, chunkBytes: number, deep: boolean])[] = [
    [1, 65_536, false],
    [2, 65_536, false],
    [3, 65_536, true],
    [3, 300, false],
    [2, 10_000_000, true],
  ]
  it.each(part(CASES, 3))(
    'returns the same with %i threads and chunks of %i bytes (deep: %s)',
    async (threads, chunkBytes, deep) => {
      const { dir, log } = longLog()
      expect(await inThreads([dir], { threads, chunkBytes, deep })).toEqual(
        verified([dir], { deep }),
      )
      expect(await inThreads([log], { threads, chunkBytes, deep })).toEqual(
        verified([log], { deep }),
      )
      const size = readFileSync(log).length
      // In payloads, sizes, offsets and magic bytes, near to where chunks and windows end.
      for (const at of [8, 11, 70, 65_520, 65_540, 131_072, 1_048_570, 1_900_000, size - 20])
        flip(log, at)
      const damaged = verified([dir], { deep })
      expect(damaged.findings.length).toBeGreaterThan(9)
      expect(await inThreads([dir], { threads, chunkBytes, deep })).toEqual(damaged)
      expect(await inThreads([log], { threads, chunkBytes, deep })).toEqual(
        verified([log], { deep }),
      )
    },
  )

  it.each(part([1, 2, 3], 3))(
    'returns the same for every damaged directory with %i threads',
    async (threads) => {
      for (const { before } of DAMAGES) {
        const options = { threads, chunkBytes: 400, deep: false }
        expect(await inThreads([before], options)).toEqual(verified([before]))
      }
    },
  )

  it('returns the same if a file is shorter than when the work was planned', async () => {
    const { dir, log } = longLog()
    const totals = verifyInThreads([dir], {
      threads: 2,
      chunkBytes: 65_536,
      deep: false,
      onFinding: () => undefined,
    })
    writeFileSync(log, readFileSync(log).subarray(0, 100_000))
    expect((await totals).bytes).toBeGreaterThan(0)
  })
})

describe('the chunks of a log', () => {
  /** Lets this thread work as a worker does, until it has to wait for the walk. */
  async function workedAhead(log: string) {
    const logs = [{ path: log, baseOffset: 0n, size: readFileSync(log).length }]
    const plan = planChunks(logs, { deep: false, chunkBytes: 20_000 })
    const workers = new WorkAhead('verify')
    const submit = vi.spyOn(workers, 'submit')
    const ahead = new ChunksAhead(workers, plan)
    const [tasks = expect.fail()] = submit.mock.results.flatMap((it) =>
      it.type === 'return' ? it.value : [],
    )
    const wait = vi.spyOn(Atomics, 'wait').mockImplementation(() => expect.unreachable('waits'))
    onTestFinished(() => wait.mockRestore())
    const check = vi.fn(chunkChecker(plan))
    const work = (): Promise<void> =>
      expect(
        runTasks(tasks.spec, check, { postMessage: (answer) => tasks.accept(answer) }),
      ).rejects.toThrow('waits')
    await work()
    const known: BatchesAhead = ahead.batches(log) ?? expect.fail()
    return { ahead, known, work, checked: () => check.mock.calls.map(([chunk]) => chunk) }
  }

  it('are done once each, and no further ahead than there is space', async () => {
    const { known, work, checked } = await workedAhead(longLog().log)
    expect(checked()).toEqual([...Array(25).keys()])
    known.headerAt(0)
    await work()
    expect(checked()).toEqual([...Array(26).keys()])
  })

  it('are not given to a second walk, which may follow a change of the log', async () => {
    const { log } = longLog()
    expect((await workedAhead(log)).ahead.batches(log)).toBeUndefined()
  })

  it('return the header of every batch of a valid log', async () => {
    const { log } = longLog()
    const { known } = await workedAhead(log)
    const bytes = readFileSync(log)
    let told = 0
    for (let at = 0; at < 300_000; at += bytes.readInt32BE(at + 8) + 12) {
      const header = known.headerAt(at)
      if (!Buffer.isBuffer(header)) expect.fail(`nothing is known at byte ${at}`)
      expect(header).toEqual(bytes.subarray(at, at + header.length))
      told++
    }
    expect(told).toBeGreaterThan(100)
    expect(known.headerAt(bytes.length)).toBeUndefined()
  })

  it('return nothing for invalid batches, nor for places where none begins', async () => {
    const { log } = longLog()
    flip(log, 21_000)
    const { known } = await workedAhead(log)
    const bytes = readFileSync(log)
    let at = 0
    let next = 0
    for (; next <= 21_000; next += bytes.readInt32BE(at + 8) + 12) {
      at = next
      const isDamaged = at + bytes.readInt32BE(at + 8) + 12 > 21_000
      if (!isDamaged) expect(Buffer.isBuffer(known.headerAt(at)), `byte ${at}`).toBe(true)
      else expect(known.headerAt(at)).toBeUndefined()
      expect(known.headerAt(at + 1)).toBeUndefined()
    }
  })
})

it('copies of a directory without indexes have the same result', async () => {
  const copy = join(temporaryDir(), basename('orders-none-0'))
  cpSync(join(BROKER, 'orders-none-0'), copy, { recursive: true })
  rmSync(join(copy, '00000000000000000000.index'))
  const options = { threads: 3, chunkBytes: 500, deep: true }
  expect(await inThreads([copy], options)).toEqual(verified([copy], { deep: true }))
})

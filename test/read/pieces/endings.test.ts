import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { afterEach, expect, test, vi } from 'vitest'
import { workerFiles } from '../../../src/base/platform/worker-entry.ts'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import { Output } from '../../../src/cli/output.ts'
import Export from '../../../src/commands/export.ts'
import Read from '../../../src/commands/read.ts'
import { PartialFile } from '../../../src/formats/output/partial-file.ts'
import { exportRecords } from '../../../src/operations/index.ts'
import { PIECE_MAKERS } from '../../../src/render/printed-pieces.ts'
import { pieceSize } from '../../../src/read/pieces/piece-cut.ts'
import { PieceMaker } from '../../../src/read/pieces/piece-maker.ts'
import { type PieceOrder, PiecePool } from '../../../src/read/pieces/pool.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { seededTopic } from '../../support/dirs/seeded-topic.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { asWorker, withPieces } from '../../support/pieces.ts'
import { runLine } from '../../support/readers.ts'
import { runCommand } from '../../support/run-command.ts'
import { useOrderCode, useWorkerCode } from '../../support/worker-code.ts'

const logDir = seededTopic(1)
const PIECE_BYTES = 16_000
const { bytes } = pieceSize

afterEach(() => {
  vi.restoreAllMocks()
  pieceSize.bytes = bytes
})

test.each(['process.exit(1)', 'throw new Error()'])(
  'a worker that ends by %s in a piece leaves it to the command',
  async (end) => {
    const expected = await runCommand(Read, [logDir])
    useOrderCode(`Atomics.store(order.board, 0, 1); ${end}`)
    const { result } = await withPieces(PIECE_BYTES, 'workers', () =>
      runCommand(Read, [logDir, '--threads', '2']),
    )
    expect(result).toEqual(expected)
  },
)

test('a worker that never starts is not waited for', async () => {
  const expected = await runCommand(Read, [logDir])
  useWorkerCode('Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)')
  pieceSize.bytes = PIECE_BYTES
  expect(await runCommand(Read, [logDir, '--threads', '3'])).toEqual(expected)
})

test('the command and its workers share the pieces in any way', async () => {
  const expected = await runCommand(Read, [logDir])
  pieceSize.bytes = PIECE_BYTES
  const order = vi.spyOn(PiecePool.prototype, 'order')
  let made: unknown[] = []
  // The command would be done before its worker has started.
  vi.spyOn(Output.prototype, 'flush').mockImplementationOnce(async function (this: Output) {
    await this.flush()
    const tasks = order.mock.results.flatMap(({ value }) => {
      const { task, isReleased } = value as PieceOrder
      return isReleased ? [] : task
    })
    await vi.waitUntil(() => (made = tasks.filter((it) => it.hasResult(0))).length > 0, 30_000)
  })
  expect(await runCommand(Read, [logDir, '--threads', '2'])).toEqual(expected)
  expect(made.length).toBeGreaterThan(0)
})

test.each(['read --until-offset 300', 'read --value-decoder json', 'read'])(
  '%s is right if workers still write pieces that are no longer wanted',
  async (words) => {
    const line = `${words} ${shellQuoted(logDir)}`
    const expected = await runLine(line)
    const maker = new PieceMaker(PIECE_MAKERS)
    atEndOfTest(() => maker.close())
    /** Each order that a worker has claimed, with what lets that worker finish it. */
    const begun = new Map<PieceOrder, () => Promise<void>>()
    let lateCount = 0
    const begin = (order: PieceOrder): void => {
      const gate = Promise.withResolvers<void>()
      const done = asWorker(order, () => gate.promise.then(() => maker.make(order.message)))
      begun.set(order, () => Promise.resolve(gate.resolve()).then(() => done))
    }
    const finish = async (order: PieceOrder): Promise<void> => {
      await begun.get(order)?.()
      begun.delete(order)
    }
    const { result } = await withPieces(PIECE_BYTES, 'ahead', () => {
      vi.spyOn(PiecePool.prototype, 'resultOf').mockImplementation(async (order, later) => {
        const wanted = [order, ...later]
        const late = [...begun.keys()].filter((each) => !wanted.includes(each))
        for (const each of wanted) if (each.task.isUntouched) begin(each)
        for (const each of [...(late.length > 0 ? wanted : [order]), ...late]) await finish(each)
        lateCount += late.length
        return order.task.take(0)
      })
      return runLine(line)
    })
    expect(lateCount).toBeGreaterThan(0)
    expect(result).toEqual(expected)
  },
)

test('a small job starts no worker', async () => {
  const locate = vi.spyOn(workerFiles, 'locate')
  const growFor = vi.spyOn(PiecePool.prototype, 'growFor')
  pieceSize.bytes = PIECE_BYTES
  await runCommand(Read, [logDir])
  expect(growFor).toHaveBeenCalled()
  expect(locate).not.toHaveBeenCalled()
})

test('a signal ends the wait for a piece, and the export can be resumed', async () => {
  const output = join(temporaryDir(), 't.ndjson')
  const controller = new AbortController()
  await withPieces(PIECE_BYTES, 'ahead', async () => {
    const resultOf = vi.spyOn(PiecePool.prototype, 'resultOf')
    const onProgress = ({ doneBytes }: { doneBytes: number }): void => {
      if (doneBytes < 20_000) return
      resultOf.mockImplementation(() => new Promise(() => setImmediate(() => controller.abort())))
    }
    await expect(
      exportRecords(logDir, { output, onProgress, signal: controller.signal }),
    ).rejects.toThrow('aborted')
  })
  const resumed = await withPieces(PIECE_BYTES, 'ahead', () =>
    exportRecords(logDir, { output, resume: true }),
  )
  expect(resumed.passedBytes).toBeGreaterThan(0)
  expect(readFileSync(output, 'utf8')).toBe((await runCommand(Export, [logDir])).stdout)
})

test('a second export of a program needs no further shared memory', async () => {
  const order = vi.spyOn(PiecePool.prototype, 'order')
  const countAfterExport = async (): Promise<number> => {
    const output = join(temporaryDir(), 't.csv')
    await withPieces(PIECE_BYTES, 'ahead', () => exportRecords(logDir, { output }))
    return new Set(order.mock.results.map(({ value }) => (value as PieceOrder).message.memory)).size
  }
  const count = await countAfterExport()
  expect(count).toBeGreaterThan(1)
  expect(await countAfterExport()).toBe(count)
})

test('a full disk ends the export and its workers', async () => {
  const dir = temporaryDir()
  const terminate = vi.spyOn(Worker.prototype, 'terminate')
  vi.spyOn(PartialFile.prototype, 'write').mockImplementation(({ buffer }) => {
    if (buffer instanceof SharedArrayBuffer)
      throw Object.assign(new Error('ENOSPC: no space left on device, write'), { code: 'ENOSPC' })
  })
  const { result } = await withPieces(PIECE_BYTES, 'workers', () =>
    runCommand(Export, [logDir, '-o', join(dir, 't.parquet'), '--threads', '2']),
  )
  expect(result.exitStatus).toBe(1)
  expect(result.stderr).toMatch(/space|full/)
  expect(readdirSync(dir)).toEqual([])
  expect(terminate).toHaveBeenCalledOnce()
})

// Only read gets as far as an aborted transaction before its sixth write.
test.each([
  [Read, /^Note: left out 9 records of aborted .*\n$/],
  [Export, /^$/],
])('a closed pipe ends the reading (%#)', async (command, notes) => {
  const write = vi.spyOn(Output.prototype, 'write')
  vi.spyOn(Output.prototype, 'closed', 'get').mockImplementation(() => write.mock.calls.length > 5)
  const { result, passedBytes } = await withPieces(PIECE_BYTES, 'ahead', () =>
    runCommand(command, [logDir]),
  )
  expect(result.exitStatus).toBe(0)
  expect(result.stderr).toMatch(notes)
  expect(passedBytes).toBeGreaterThan(0)
  expect(passedBytes).toBeLessThan(PIECE_BYTES)
})

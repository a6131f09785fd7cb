import { appendFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import { partitionPath } from '../../../src/sources/locate/resolve-path.ts'
import { LivePartitionReader } from '../../../src/read/partition/live-partition-reader.ts'
import { diskFileSystem, logFileName } from '../../../src/storage/index.ts'
import { numberedBatch, writeNumberedLog } from '../../support/dirs/numbered-log.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runLine } from '../../support/readers.ts'

const plain = (at: number) => ({ at, times: [at] })
const range = (from: number, to: number) => Array.from({ length: to - from }, (_, n) => from + n)
const BATCH_BYTES = numberedBatch(plain(0)).length

/** Calls `act` before each `stat` or `open` of a file. */
function before(call: 'stat' | 'open', file: string, act: () => void): void {
  const real = diskFileSystem[call].bind(diskFileSystem) as (...words: unknown[]) => never
  const spy = vi.spyOn(diskFileSystem, call).mockImplementation((...words: unknown[]) => {
    if (words[0] === file) act()
    return real(...words)
  })
  onTestFinished(() => spy.mockRestore())
}

describe.each([[[3, 4]], [[1, 5, 7]], [[9]]])('damage in the batches %j', (damaged) => {
  it.each(['read DIR --skip-damaged', 'dump DIR --skip-damaged', 'dump DIR --print-data-log'])(
    'is reported by "%s" as often while the segment grows',
    async (words) => {
      const dir = writeNumberedLog(join(temporaryDir(), 'a-0'), [range(0, 10).map(plain)])
      const file = join(dir, logFileName(0n))
      const bytes = readFileSync(file)
      for (const n of damaged) bytes.writeUInt8(0xff, (n + 1) * BATCH_BYTES - 2)
      writeFileSync(file, bytes)
      const line = words.replace('DIR', shellQuoted(dir))
      const still = await runLine(line)
      let next = 10
      before('stat', file, () => appendFileSync(file, numberedBatch(plain(next++))))
      const growing = await runLine(line)
      expect(next).toBeGreaterThan(10)
      expect([growing.exitStatus, growing.stderr]).toEqual([3, still.stderr])
    },
  )
})

it('dump shows a named file that is deleted before its turn', async () => {
  const dir = writeNumberedLog(join(temporaryDir(), 'a-0'), [[plain(0)], [plain(1)], [plain(2)]])
  const files = [0n, 1n, 2n].map((base) => join(dir, logFileName(base)))
  const [first = '', second = ''] = files
  before('open', first, () => rmSync(second, { force: true }))
  const run = await runLine(`dump ${files.map(shellQuoted).join(' ')} --print-data-log`)
  expect([run.exitStatus, run.stderr]).toEqual([0, ''])
  expect(run.stdout).toContain('v1')
  expect(run.stdout).toContain('v2')
})

it('follows a topic that was created again from its start, although it has rolled', () => {
  const dir = writeNumberedLog(join(temporaryDir(), 'a-0'), [range(0, 3).map(plain)])
  const options = { segment: undefined, threads: undefined, replicaHint: undefined }
  const pass = new LivePartitionReader(partitionPath(diskFileSystem, dir, dir), options).open({
    follow: true,
  })
  onTestFinished(() => pass.close())
  const poll = (): number[] => {
    const offsets: number[] = []
    pass.refresh()
    for (let event = pass.next(); event !== undefined; event = pass.next())
      if ('batch' in event && event.kind === 'batch') offsets.push(Number(event.batch.baseOffset))
    return offsets
  }
  expect(poll()).toEqual([0, 1, 2])
  rmSync(dir, { recursive: true })
  expect(poll()).toEqual([])
  const later = (at: number) => ({ at, times: [100 + at] })
  writeNumberedLog(dir, [range(0, 2).map(later), range(2, 4).map(later)])
  expect(poll()).toEqual([0, 1, 2, 3])
})

import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { afterEach, expect, test, vi } from 'vitest'
import { StorageIoError } from '../../../src/base/errors.ts'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { writeNumberedLog } from '../../support/dirs/numbered-log.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { withPieces } from '../../support/pieces.ts'
import { runLine } from '../../support/readers.ts'

const logDir = temporaryDir()
for (const [partition, length] of [600, 40, 2].entries()) {
  const batches = Array.from({ length }, (_, n) => ({ at: 2 * n, times: [n, n] }))
  writeNumberedLog(join(logDir, `t-${partition}`), [batches])
}
const HEALTHY = ['t-0', 't-1'].map((name) => shellQuoted(join(logDir, name))).join(' ')

afterEach(() => vi.restoreAllMocks())

async function outputOf(line: string) {
  const out = join(temporaryDir(), 'o')
  const run = await runLine(line.replace(/OUT(\S+)/, (_, end) => shellQuoted(out + end)))
  const path = ['.csv', '.csv.gz']
    .flatMap((end) => [out + end, `${out + end}.partial`])
    .find(existsSync)
  const bytes = path === undefined ? run.stdoutBytes : readFileSync(path)
  return { text: String(path?.includes('.gz') ? gunzipSync(bytes) : bytes), status: run.exitStatus }
}

const READERS = [
  'read',
  'read --format ndjson',
  'read --template %p:%o,',
  'read --latest-per-key',
  'export',
  'export -o OUT.csv',
  'export -o OUT.csv.gz',
]

test.each(READERS)(
  '%s keeps the records before a partition that lacks the offset',
  async (line) => {
    const before = await outputOf(`${line} ${HEALTHY} --offset 10`)
    for (const mode of ['command', 'ahead'] as const) {
      const { result } = await withPieces(8000, mode, () =>
        outputOf(`${line} ${shellQuoted(logDir)} --offset 10`),
      )
      expect(result.status).toBe(1)
      expect(result.text.slice(0, before.text.length)).toBe(before.text)
    }
  },
)

test.each([...READERS, 'dump', 'dump-index'])(
  '%s keeps its output before a partition at which it fails',
  async (line) => {
    const before = await outputOf(`${line} ${HEALTHY}`)
    const open = diskFileSystem.open.bind(diskFileSystem)
    for (const error of [new StorageIoError('a failed disk'), new Error('a bug')]) {
      vi.spyOn(diskFileSystem, 'open').mockImplementation((path, mode) => {
        if (path.startsWith(join(logDir, 't-2'))) throw error
        return open(path, mode)
      })
      const { text, status } = await outputOf(
        `${line} ${HEALTHY} ${shellQuoted(join(logDir, 't-2'))}`,
      )
      expect(status).toBe(1)
      expect(text.slice(0, before.text.length)).toBe(before.text)
    }
  },
)

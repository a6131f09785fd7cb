import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { Header } from 'tar'
import { expect, it, onTestFinished, vi } from 'vitest'
import Read from '../../../src/commands/read.ts'
import { StoreMount } from '../../../src/sources/objects/store-mount.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runBin } from '../../support/run-bin.ts'
import { runCommand } from '../../support/run-command.ts'

function entry(type: 'File' | 'ExtendedHeader', path: string, text = ''): Buffer {
  const blocks = Buffer.alloc(512 + 512 * Math.ceil(text.length / 512))
  new Header({ type, path, size: text.length }).encode(blocks)
  blocks.write(text, 512)
  return blocks
}

/** Writes an archive with an empty partition, and with other files that have these settings in their pax headers. */
function archiveOf(fileCount: number, settings: (i: number) => string[]): string {
  const line = (text: string): string =>
    `${text.length + 2 + String(text.length + 4).length} ${text}\n`
  const files = Array.from({ length: fileCount }, (_, i) => {
    const pax = entry('ExtendedHeader', 'pax', settings(i).map(line).join(''))
    return gzipSync(Buffer.concat([pax, entry('File', `file${i}`)]), { level: 1 })
  })
  const end = Buffer.concat([
    entry('File', 'data/t-0/00000000000000000000.log'),
    Buffer.alloc(1024),
  ])
  const archive = join(temporaryDir(), 'odd.tgz')
  writeFileSync(archive, Buffer.concat([...files, gzipSync(end)]))
  return archive
}

const deep = (i: number): string[] => [`path=${i}/${'a/'.repeat(2000)}file`]

it.each([
  [
    'long headers',
    (i: number) => [`path=a-file-with-a-long-name${i}`, `comment=${'a'.repeat(900_000)}`],
    /^0\n$/,
  ],
  ['many directories', deep, /^Error: the list of the files in/],
  [
    'long sparse maps',
    () => [
      'GNU.sparse.size=0',
      'GNU.sparse.numblocks=25000',
      `GNU.sparse.map=0${',0'.repeat(49_999)}`,
    ],
    /^Error: the list of the files in/,
  ],
])('does not run out of a small heap with %s', async (_, settings, output) => {
  const env = { NODE_OPTIONS: '--max-old-space-size=80 --max-semi-space-size=1' }
  const { stdout, stderr } = await runBin(['read', archiveOf(120, settings), '--count'], { env })
  expect(stdout + stderr).toMatch(output)
})

it('does not look for a log directory at every level of a deep path', async () => {
  const lookups = vi.spyOn(StoreMount.prototype, 'keyOf')
  onTestFinished(() => lookups.mockRestore())
  expect((await runCommand(Read, [archiveOf(1, deep), '--count'])).output).toBe('0\n')
  expect(lookups.mock.calls.length).toBeLessThan(1000)
})

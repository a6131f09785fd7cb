import { execFileSync } from 'node:child_process'
import { chmodSync, cpSync, mkdirSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { FIXTURES } from '../support/fixtures.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'
import { needLinux } from '../support/linux.ts'
import { runLine } from '../support/readers.ts'
import { shellQuoted } from '../../src/base/text/shell-quoted.ts'

const [GROUP, OTHERS] = [0o050, 0o005]

let umask: number
beforeAll(() => void (umask = process.umask(0o022)))
afterAll(() => void process.umask(umask))

/** Whether the group or the others can get from a path to a segment with records, and read it. */
function isOpen(path: string, who: number): boolean {
  const stats = statSync(path)
  if (stats.isFile())
    return /-\d+\/\d+\.log$/.test(path) && stats.size > 0 && (stats.mode & who & 0o444) !== 0
  const names = readdirSync(path).filter((name) => !name.startsWith('__cluster'))
  return (stats.mode & who & 0o111) !== 0 && names.some((name) => isOpen(join(path, name), who))
}

/** Copies `data/orders-0` to `to` after a command has changed the modes, and tells who can read the copy. */
async function readers(line: string, change: string): Promise<[group: boolean, others: boolean]> {
  needLinux()
  const top = temporaryFolder()
  cpSync(join(FIXTURES, 'broker-4.1.0/orders-none-0'), join(top, 'data/orders-0'), {
    recursive: true,
  })
  mkdirSync(join(top, 'empty-0'))
  chmodSync(top, 0o755)
  execFileSync('sh', ['-c', `chmod -R u+w,go=rX data && ${change}`], { cwd: top })
  const { exitStatus, output } = await runLine(
    line.replace(/@(\S+)/g, (_, path: string) => shellQuoted(join(top, path))),
  )
  expect(exitStatus, output).toBe(0)
  const copy = join(top, line.includes('@empty-0') ? 'empty-0' : 'to')
  return [isOpen(copy, GROUP), isOpen(copy, OTHERS)]
}

describe.each([
  'copy @data/orders-0 @to',
  'copy @data/orders-0 @empty-0',
  'copy @data/orders-0 @to --topic other --partitions 2',
  'recover @data/orders-0 --salvage @to',
  'adopt @data --into @to',
  'adopt @data --into @to --link',
])('%s is no more readable than its source', (line) => {
  it.each([
    ['true', true, true],
    ['chmod 700 data', false, false],
    ['chmod 750 data/orders-0', true, false],
    ['chmod 600 data/orders-0/*900.log', false, false],
  ])('after %s', async (change, ...expected) => {
    expect(await readers(line, change)).toEqual(expected)
  })
})

it.each([
  ['copy @data.tar @to', 'tar cf data.tar data && chmod 600 data.tar'],
  ['adopt @data.tar --into @to', 'tar cf data.tar data && chmod 600 data.tar'],
  [
    'copy @renamed @to --topic other --partitions 1',
    'cp data/orders-0/*900.log renamed && chmod 600 renamed',
  ],
])('%s is as private as that file', async (line, change) => {
  expect(await readers(line, change)).toEqual([false, false])
})

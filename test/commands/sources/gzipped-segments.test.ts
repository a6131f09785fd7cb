/** Segments that somebody has gzipped to free the disk need `gunzip`, and no replica. */
import { execSync } from 'node:child_process'
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { copyFixture } from '../../support/fixtures.ts'
import { needLinux } from '../../support/linux.ts'
import { commandNamed } from '../../support/readers.ts'
import { runCommand } from '../../support/run-command.ts'

const run = async ([name = '', ...argv]: readonly string[]) =>
  runCommand(await commandNamed(name), argv)

function gzipped(pattern: RegExp): string {
  const dir = join(copyFixture('broker-4.1.0'), 'orders-none-0')
  for (const name of readdirSync(dir).filter((each) => pattern.test(each))) {
    writeFileSync(join(dir, `${name}.gz`), gzipSync(readFileSync(join(dir, name))))
    rmSync(join(dir, name))
  }
  return dir
}

test.each([
  ['the first segment', /0{20}\.log$/],
  ['a middle segment', /450\.log$/],
  ['two segments with their indexes', /0(450|900)\.(log|index|timeindex)$/],
  ['the last segment', /1800\.log$/],
  ['all segments', /\.log$/],
])('the hint for %s is gunzip, and it helps', async (name, pattern) => {
  needLinux()
  const dir = gzipped(pattern)
  const hints = new Set<string>()
  for (const line of [
    ['verify', dir],
    ['verify', dirname(dir)],
    ['read', dir, '--count'],
    ['read', dirname(dir), '--topic', 'orders-none', '--count'],
    ['segments', dirname(dir), '--topic', 'orders-none'],
    ['recover', dir, '--dry-run'],
  ]) {
    const { output, exitStatus } = await run(line)
    expect(exitStatus, output).not.toBe(0)
    expect(output).not.toMatch(/REPLICA|--from|are lost/)
    hints.add(/"(gunzip [^"]+)"/.exec(output)?.[1] ?? expect.fail(output))
  }
  // The hint must still help after the repair itself has been tried.
  const { output, exitStatus } = await run(['recover', dir])
  expect(exitStatus, output).toBe(3)
  expect(output).not.toMatch(/reset|--commit/)
  execSync([...hints][0] ?? '')
  expect(await run(['read', dir, '--count'])).toMatchObject({ output: '2000\n', exitStatus: 0 })
})

test('a segment that is really lost beside a gzipped one still needs a replica', async () => {
  const dir = gzipped(/450\.log$/)
  rmSync(join(dir, '00000000000000001350.log'))
  const { stderr } = await run(['read', dir, '--count'])
  expect(stderr).toMatch(/450 to 899 are absent .*gunzip/)
  expect(stderr).toMatch(/1350 to 1799 are lost .*--from REPLICA/)
})

import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { checksumImplementation } from '../../src/base/bytes/checksum.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { BIN, runBin } from '../support/run-bin.ts'
import { needLinux } from '../support/linux.ts'

const pjson = JSON.parse(
  readFileSync(new URL('../../package.json', import.meta.url), 'utf8'),
) as Record<string, unknown>
const version = `kafkats/${String(pjson['version'])} ${process.platform}-${process.arch} node-${process.version}\n`

test('the version is printed without loading oclif, in the same format as by oclif', async () => {
  const run = join(import.meta.dirname, '../../bin/run.js')
  for (const flag of ['--version', '-v']) {
    const { stdout, status } = spawnSync(process.execPath, [run, flag], { encoding: 'utf8' })
    expect({ stdout, status }).toEqual({ stdout: version, status: 0 })
  }
  expect((await runBin(['--version'])).stdout).toBe(version)
  const [first, checksum, docs] = (await runBin(['--version', '--verbose'])).stdout.split('\n')
  expect(`${first}\n`).toBe(version)
  expect(checksum).toBe(`CRC-32C: ${checksumImplementation()}`)
  expect(docs).toMatch(/^docs: \/.*\/docs$/)
})

test('an unknown command is wrong usage', async () => {
  const { stdout, stderr, exitStatus } = await runBin(['veryfi'])
  expect(stdout).toBe('')
  expect(stderr).toContain('veryfi is not a kafkats command')
  expect(exitStatus).toBe(2)
})

test.each([
  ['assign orders', 'Unexpected argument: orders\nHint: see "kafkats assign --help"'],
  ['bench open orders', 'Unexpected argument: orders\nHint: see "kafkats bench open --help"'],
  ['completion bash now', 'Unexpected argument: now\nHint: see "kafkats completion bash --help"'],
  ['serve', 'there is no directory to serve\nHint: name a directory'],
  ['diff', 'A is missing (A partition directory, a log directory, or the parent of several)'],
  ['assign', '--members is missing; --topic is missing\n'],
  ['bench orders', 'bench orders is not a kafkats command'],
])('%s: the error names what is wrong', async (line, message) => {
  const { stderr, exitStatus } = await runBin(line.split(' '))
  expect(stderr).toContain(`Error: ${message}`)
  expect(exitStatus).toBe(2)
})

test('a reader that goes away is not a failure', () => {
  needLinux()
  const { stdout, stderr } = spawnSync(
    'bash',
    ['-c', `"$0" "$1" --help | true; echo "\${PIPESTATUS[0]}"`, process.execPath, BIN],
    { encoding: 'utf8' },
  )
  expect({ stdout, stderr }).toEqual({ stdout: '0\n', stderr: '' })
})

test('packages outside the bundle are found', async () => {
  const argv = ['append', '--bootstrap-server', '127.0.0.1:1', '--topic', 'orders']
  const { stderr, exitStatus } = await runBin(argv, { input: 'a\n' })
  expect(stderr).toContain('127.0.0.1:1 does not answer')
  expect(exitStatus).toBe(1)
})

test('with --json, an error that no command has seen is JSON too', async () => {
  const { stdout, exitStatus } = await runBin(['bench', 'open', 'orders', '--json'])
  expect(JSON.parse(stdout)).toMatchObject({ error: { message: 'Unexpected argument: orders' } })
  expect(exitStatus).toBe(2)
})

test('a key or a value that looks like a request for help is appended', async () => {
  const dir = join(temporaryDir(), 't-0')
  await runBin(['append', dir, '--key', '-h', '--value', '--help'])
  expect((await runBin(['read', dir, '--template', '%k %s'])).stdout).toBe('-h --help')
})

test('flags that exclude each other are named without a value that nobody gave', async () => {
  const { stderr } = await runBin(['bench', 'write', '--size', '1MiB', '--records', '17'])
  expect(stderr).toContain('--size cannot also be provided when using --records')
})

test('a home directory that cannot be read gives no warning', async () => {
  // A path below a file cannot be read by anybody, not even by root.
  const home = import.meta.filename
  const { stderr, exitStatus } = await runBin(['version'], {
    env: { HOME: home, XDG_DATA_HOME: home },
  })
  expect({ stderr, exitStatus }).toEqual({ stderr: '', exitStatus: 0 })
})

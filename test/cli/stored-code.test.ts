import { execFile, spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { beforeAll, beforeEach, expect, test } from 'vitest'
import { devBundle } from '../../scripts/dev-bundle.js'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { EXHAUSTIVE } from '../support/part.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const PARTITION = join(ROOT, 'fixtures/broker-4.1.0/orders-none-0')
const READ = ['read', PARTITION, '-n', '1']

/** An installation that no other test uses. */
let [bin, bundle, code] = ['', '', '']
let expected: ReturnType<typeof run>

function run(argv: readonly string[], env: Record<string, string> = {}) {
  const { stdout, stderr, status } = spawnSync(process.execPath, [bin, ...argv], {
    encoding: 'utf8',
    env: { ...process.env, DEBUG: '', NODE_OPTIONS: '', ...env },
  })
  return { stdout, stderr, status }
}

const codeFiles = (): string[] => fs.readdirSync(bundle).filter((name) => name.includes('.v8'))
const inodeOfCode = (): number => fs.statSync(code).ino

function statusOf(env?: Record<string, string>): string | undefined {
  const { stdout } = run(['version', '--verbose'], env)
  fs.rmSync(join(bundle, 'version.v8'), { force: true })
  return /^compiled code: (.*)/m.exec(stdout)?.[1]
}

beforeAll(() => {
  const dir = temporaryDir()
  fs.cpSync(devBundle(), dir, {
    recursive: true,
    filter: (path) => !/\.v8|\.js\.map$/.test(path),
  })
  fs.symlinkSync(join(ROOT, 'node_modules'), join(dir, 'node_modules'), 'junction')
  bin = join(dir, 'bin/run.js')
  bundle = join(dir, 'dist/bundle')
  code = join(bundle, 'read.v8')
  expected = run(READ, { DEBUG: 'nothing' })
  expect(expected).toMatchObject({ stdout: expect.stringMatching(/^0 /) as string, stderr: '' })
})

beforeEach(() => {
  for (const name of codeFiles()) fs.rmSync(join(bundle, name), { recursive: true })
})

test('the first run stores the code, and later ones use it', () => {
  expect(statusOf()).toBe('not in use yet; each command stores its own')
  expect(run(READ)).toEqual(expected)
  expect(codeFiles()).toEqual(['read.v8'])
  const first = inodeOfCode()
  expect(run(READ)).toEqual(expected)
  expect(inodeOfCode()).toBe(first)
  expect(statusOf()).toBe('in use for read')
})

test('a failure and the help store no code for the command', () => {
  expect(run(['read', '--nothing']).status).toBe(2)
  expect(run(['../read']).status).toBe(2)
  expect(run(['read', '--help']).status).toBe(0)
  expect(codeFiles()).toEqual(['help.v8'])
})

test.each<[string, (bytes: Buffer) => Buffer]>([
  ['empty', () => Buffer.alloc(0)],
  ['truncated', (bytes) => bytes.subarray(0, bytes.length >> 1)],
  ['changed', (bytes) => bytes.fill(0x55, bytes.length >> 1, (bytes.length >> 1) + 4096)],
])('code that is %s is replaced', (_, damage) => {
  run(READ)
  fs.writeFileSync(code, damage(fs.readFileSync(code)))
  expect(statusOf()).toMatch(/^not in use/)
  expect(run(READ)).toEqual(expected)
  expect(statusOf()).toBe('in use for read')
})

test.each([
  ['other flags', '--expose-gc'],
  [
    'another Node',
    `--import=data:text/javascript,Object.defineProperty(process,'version',{value:'v26.0.0'})`,
  ],
])('code of %s is replaced', (_, NODE_OPTIONS) => {
  expect(run(READ, { NODE_OPTIONS })).toEqual(expected)
  expect(statusOf()).toMatch(/^not in use/)
  expect(run(READ)).toEqual(expected)
  expect(statusOf()).toBe('in use for read')
})

test('code of another build is not run, even if its source is as long', () => {
  const file = join(bundle, 'run-cli.cjs')
  const source = fs.readFileSync(file, 'utf8')
  run(READ)
  try {
    fs.writeFileSync(file, source.replace('"use strict";', 'throw"other";'))
    expect(run(READ).stderr).toContain('other')
  } finally {
    fs.writeFileSync(file, source)
  }
})

test('code that V8 has dropped during a run is not stored', () => {
  const decoder = join(temporaryDir(), 'collect.mjs')
  fs.writeFileSync(
    decoder,
    `const probe = new (await import('node:vm')).Script('0')
     const whole = probe.createCachedData()
     while (probe.createCachedData().equals(whole)) {
       globalThis.garbage = Array.from({ length: 8 }, () => Buffer.alloc(9e6))
       await new Promise(setImmediate)
     }
     export default () => 'decoded'`,
  )
  expect(run([...READ, '--value-decoder', decoder]).stdout).toContain('decoded')
  expect(codeFiles()).toEqual([])
})

test('a file that cannot be written is no failure, and leaves nothing', () => {
  fs.mkdirSync(code)
  expect(run(READ)).toEqual(expected)
  expect(codeFiles()).toEqual(['read.v8'])
})

test('a user who does not own the installation stores nothing', () => {
  const NODE_OPTIONS = '--import=data:text/javascript,process.geteuid=()=>-2'
  expect(run(READ, { NODE_OPTIONS })).toEqual(expected)
  expect(codeFiles()).toEqual([])
  expect(statusOf({ NODE_OPTIONS })).toBe('not in use, and commands cannot store it')
})

test('commands that start at once leave one sound file', async () => {
  const env = { ...process.env, DEBUG: '', NODE_OPTIONS: '' }
  const start = () => promisify(execFile)(process.execPath, [bin, ...READ], { env })
  for (const each of await Promise.all(Array.from({ length: EXHAUSTIVE ? 20 : 5 }, start)))
    expect(each).toEqual({ stdout: expected.stdout, stderr: '' })
  expect(codeFiles()).toEqual(['read.v8'])
  expect(statusOf()).toBe('in use for read')
})

test('with DEBUG, a stack has the places in the sources', () => {
  const { stderr } = run(['read', join(PARTITION, 'absent')], { DEBUG: '*' })
  const [, path = '', line = ''] = /at .*[( ]\S*?(src\/sources\/\S+\.ts):(\d+):/.exec(stderr) ?? []
  const text = fs.readFileSync(join(ROOT, path), 'utf8').split('\n')[Number(line) - 1]
  expect(text).toMatch(/new \w+Error\(/)
})

import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, it } from 'vitest'
import {
  NO_LOG,
  type OutputFile,
  type OutputOptions,
  OutputPath,
} from '../../../src/formats/output/output-path.ts'
import { linuxCalls } from '../../../src/base/platform/linux.ts'
import { Inputs } from '../../../src/sources/locate/destinations/inputs.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { needLinux } from '../../support/linux.ts'

const FORCE = { force: true }
const RESUME = { force: false, resume: true }

let top = ''
const at = (name: string): string => join(top, name)
const open = (options: OutputOptions): Promise<OutputFile> =>
  new OutputPath(at('out'), new Inputs([]), NO_LOG).open(options)
const contents = (): Record<string, string> =>
  Object.fromEntries(fs.readdirSync(top).map((name) => [name, fs.readFileSync(at(name), 'utf8')]))

async function finish(file: OutputFile, text = '!'): Promise<void> {
  await file.write(Buffer.from(text))
  file.commit()
}

beforeEach(() => {
  needLinux()
  top = temporaryDir()
})

it.each([FORCE, RESUME])(
  'keeps the mode and the owner from the first byte on with %o',
  async (options) => {
    fs.writeFileSync(at('out'), 'a')
    fs.chmodSync(at('out'), 0o660)
    if (process.getuid?.() === 0) fs.chownSync(at('out'), 1001, 1002)
    const { mode, uid, gid } = fs.statSync(at('out'))
    const file = await open(options)
    expect(fs.statSync(at('out.partial'))).toMatchObject({ mode, uid, gid })
    await finish(file)
    expect(fs.statSync(at('out'))).toMatchObject({ mode, uid, gid })
  },
)

it.each([
  [FORCE, FORCE],
  [FORCE, RESUME],
  [RESUME, FORCE],
  [RESUME, RESUME],
])('lets only one of %o and %o finish', async (a, b) => {
  fs.writeFileSync(at('out'), '')
  const first = await open(a)
  if (linuxCalls() === undefined) {
    await finish(await open(b))
    await expect(finish(first, 'lost')).rejects.toThrow('another command has replaced')
  } else {
    await expect(open(b)).rejects.toThrow('another command is writing')
    await finish(first)
  }
  expect(contents()).toEqual({ out: '!' })
})

it('does not give the name to the partial file of another command', async () => {
  const file = await open(FORCE)
  fs.rmSync(at('out.partial'))
  fs.writeFileSync(at('out.partial'), 'other')
  await expect(finish(file)).rejects.toThrow('another command has replaced')
  expect(contents()).toEqual({ 'out.partial': 'other' })
})

it.each([
  [{}, { out: '!', real: '!' }],
  [{ real: 'ab' }, { out: 'ab!', real: 'ab!' }],
  [
    { real: 'ab', 'real.partial': 'abc' },
    { out: 'abc!', real: 'abc!' },
  ],
  [
    { real: 'ab', 'real.partial': '', 'real.~0123ab': 'a' },
    { out: 'ab!', real: 'ab!' },
  ],
  [
    { real: 'ab', 'out.partial': 'abc' },
    { out: 'abc!', real: 'abc!' },
  ],
  [
    { real: 'ab', 'out.partial': 'a' },
    { out: 'ab!', real: 'ab!' },
  ],
  [
    { real: 'ab', 'out.partial': 'x' },
    { out: 'x!', real: 'ab' },
  ],
])('resumes %o through a link', async (before, after) => {
  fs.symlinkSync('real', at('out'))
  for (const [name, text] of Object.entries<string>(before)) fs.writeFileSync(at(name), text)
  await finish(await open(RESUME))
  expect(contents()).toEqual(after)
})

it.each(['linkSync', 'symlinkSync'] as const)(
  'does not write through a partial file from %s',
  async (make) => {
    fs.writeFileSync(at('other'), 'a')
    fs[make](at('other'), at('out.partial'))
    await finish(await open(RESUME))
    expect(contents()).toEqual({ other: 'a', out: 'a!' })
  },
)

it.each([
  ['is read-only', 'out', 0o444],
  ['has the longest name', 'x'.repeat(255 - '.partial'.length), 0o644],
])('resumes a file that %s', async (_, name, mode) => {
  fs.writeFileSync(at(name), 'a')
  fs.chmodSync(at(name), mode)
  await finish(await new OutputPath(at(name), new Inputs([]), NO_LOG).open(RESUME))
  expect(contents()).toEqual({ [name]: 'a!' })
  expect(fs.statSync(at(name)).mode & 0o777).toBe(mode)
})

it('refuses the event queues and pipes of Node.js', () => {
  const paths = fs
    .readdirSync('/dev/fd')
    .map((fd) => `/dev/fd/${fd}`)
    .filter((path) => fs.existsSync(path))
  const named = (start: string) => paths.filter((path) => fs.readlinkSync(path).startsWith(start))
  const modesOf = (path: string) =>
    new Set(named(fs.readlinkSync(path)).map((end) => fs.lstatSync(end).mode))
  const pipes = named('pipe:').filter((path) => modesOf(path).size === 2)
  expect(pipes).not.toEqual([])
  for (const path of [...pipes, ...named('anon_inode:')])
    expect(() => new OutputPath(path, new Inputs([]), NO_LOG)).toThrow('not opened for output')
})

it('stops waiting for a pipe at the signal, and fails when its reader leaves', async () => {
  execFileSync('mkfifo', [at('out')])
  await expect(open(RESUME)).rejects.toThrow('is a pipe')
  await expect(open({ ...FORCE, signal: AbortSignal.abort() })).rejects.toThrow('aborted')
  const reader = fs.openSync(at('out'), 'r+')
  const file = await open(FORCE)
  fs.closeSync(reader)
  await expect(finish(file)).rejects.toThrow('its reader has closed it')
  file.close()
})

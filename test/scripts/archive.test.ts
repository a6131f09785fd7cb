import { spawnSync } from 'node:child_process'
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { beforeEach, describe, expect, test } from 'vitest'
import { installedDependencies } from '../../scripts/archive/contents.ts'
import { portableNode, TARGETS } from '../../scripts/archive/node.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'
import { needLinux } from '../support/linux.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))

/** Writes a file with the ELF headers and the version of a Node, beside a licence. */
function madeNode({
  machine = 62,
  loader = '/lib64/ld-linux-x86-64.so.2',
  libraries = ['libstdc++.so.6', 'libc.so.6'],
  version = '26.14.0',
  licence = 'Node.js is licensed for use as follows:',
  length = 1024,
} = {}): string {
  const bytes = Buffer.alloc(1024)
  const [address, loaderAt, dynamicAt, namesAt] = [0x400000, 256, 320, 512]
  const write = (at: number, ...values: number[]): void =>
    values.forEach((value, i) => bytes.writeBigUInt64LE(BigInt(value), at + 8 * i))
  bytes.write('\x7fELF\x02\x01')
  bytes.writeUInt16LE(machine, 18)
  write(32, 64)
  bytes.writeUInt16LE(56, 54)
  bytes.writeUInt16LE(loader === '' ? 1 : 3, 56)
  write(64, 1, 0, address, 0, bytes.length)
  write(120, 2, dynamicAt, address + dynamicAt, 0, namesAt - dynamicAt)
  write(176, 3, loaderAt, address + loaderAt, 0, loader.length + 1)
  bytes.write(loader, loaderAt)
  write(dynamicAt, 5, address + namesAt, ...libraries.flatMap((_, i) => [1, 32 * i]))
  libraries.forEach((name, i) => bytes.write(name, namesAt + 32 * i))
  bytes.write(`node.js/v${version}`, 900)
  const folder = temporaryFolder()
  writeFileSync(join(folder, 'LICENSE'), licence)
  writeFileSync(join(folder, 'node'), bytes.subarray(0, length))
  return join(folder, 'node')
}

describe('the Node of an archive', () => {
  test.each(TARGETS)('tells its target, $name', (target) => {
    expect(portableNode(madeNode(target))).toMatchObject({ target, version: '26.14.0' })
  })

  test.each([
    [{ length: 0 }, /not a complete program/],
    [{ length: 100 }, /not a complete program/],
    [{ length: 1000 }, /not a complete program/],
    [{ machine: 21 }, /on x64 or arm64/],
    [TARGETS[1], /is for linux-arm64, not linux-x64/],
    [{ loader: '' }, /linked statically/],
    [{ loader: '/nix/store/ld-linux-x86-64.so.2' }, /needs the loader \/nix/],
    [
      { libraries: ['libnode.so.127', 'libc.so.6', 'libcrypto.so.3'] },
      /lack: libnode.so.127, libcrypto.so.3$/,
    ],
    [{ version: '' }, /does not name a version/],
    [{ version: '26.9.0' }, /is Node 26.9.0, and kafkats needs 26.14 or newer/],
    [{ licence: 'of another program' }, /without its licence/],
  ])('is refused with %j', (made, cause) => {
    expect(() => portableNode(madeNode(made), 'linux-x64')).toThrow(cause)
  })
})

test('a codec that npm has left out is a failure', () => {
  expect(() => installedDependencies(temporaryFolder(), TARGETS[1])).toThrow(
    /lz4-napi-linux-arm64-gnu, (?!.*(musl|x64))/,
  )
})

test('a failure keeps the earlier archive, and leaves no other file', () => {
  const folder = temporaryFolder()
  writeFileSync(join(folder, 'old.tar.gz'), 'earlier')
  const argv = ['scripts/archive/run.ts', 'old.tar.gz', '--node', madeNode(), '--package', 'no.tgz']
  const { status, stderr } = spawnSync(process.execPath, argv, {
    cwd: ROOT,
    env: { ...process.env, INIT_CWD: folder, TMPDIR: folder },
    encoding: 'utf8',
  })
  expect(stderr).toContain(join(folder, 'no.tgz'))
  expect(status).toBe(1)
  expect(readdirSync(folder)).toEqual(['old.tar.gz'])
  expect(readFileSync(join(folder, 'old.tar.gz'), 'utf8')).toBe('earlier')
})

describe('the launcher', () => {
  let folder: string
  const run = (line: string) =>
    spawnSync('/bin/sh', ['-c', `${line} 'a b' '' '*'`], {
      cwd: folder,
      env: { PATH: '', CDPATH: folder, self: 'mine' },
      encoding: 'utf8',
    })

  beforeEach(() => {
    needLinux()
    folder = realpathSync(temporaryFolder())
    cpSync(join(ROOT, 'scripts/archive/launcher.sh'), join(folder, 'top/bin/kafkats'))
    mkdirSync(join(folder, 'top/libexec'))
    writeFileSync(
      join(folder, 'top/libexec/node'),
      '#!/bin/sh\nprintf "%s|" "$self" "$@"; exit 3',
      { mode: 0o755 },
    )
    symlinkSync('top/bin', join(folder, 'directory'))
    symlinkSync('directory/kafkats', join(folder, 'link'))
    symlinkSync(join(folder, 'link'), join(folder, 'second'))
  })

  test.each([
    'top/bin/kafkats',
    'directory/kafkats',
    './link',
    '"$PWD/second"',
    'cd ./top/bin; /bin/sh kafkats',
  ])('passes on the arguments, the environment and the status as %s', (line) => {
    const stdout = `mine|${folder}/top/lib/kafkats/bin/run.js|a b||*|`
    expect(run(line)).toMatchObject({ stdout, stderr: '', status: 3 })
  })

  test('says that a copy of it does not work', () => {
    cpSync(join(folder, 'top/bin'), join(folder, 'copy'), { recursive: true })
    const { stderr, status } = run('copy/kafkats')
    expect(stderr).toContain('instead of copying')
    expect(status).toBe(1)
  })
})

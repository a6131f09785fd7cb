import { spawnSync } from 'node:child_process'
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { installedDependencies } from '../../scripts/archive/contents.ts'
import { checkAddons, libatomicFor } from '../../scripts/archive/libraries.ts'
import { portableNode, TARGETS } from '../../scripts/archive/node.ts'
import { runChild } from '../../src/cli/child-command.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { needLinux } from '../support/linux.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))

/** Writes a file with the ELF headers and the version of a Node, beside a licence. */
function madeNode({
  machine = 62,
  loader = '/lib64/ld-linux-x86-64.so.2',
  libraries = ['libstdc++.so.6', 'libc.so.6'],
  version = '26.14.0',
  licence = 'Node.js is licensed for use as follows:',
  glibc = 'GLIBC_2.28',
  isLibrary = false,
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
  bytes.writeUInt16LE(loader === '' ? 1 : isLibrary ? 2 : 3, 56)
  write(64, 1, 0, address, 0, bytes.length)
  write(120, 2, dynamicAt, address + dynamicAt, 0, namesAt - dynamicAt)
  write(176, 3, loaderAt, address + loaderAt, 0, loader.length + 1)
  bytes.write(loader, loaderAt)
  write(dynamicAt, 5, address + namesAt, 10, 300, ...libraries.flatMap((_, i) => [1, 32 * i]))
  libraries.forEach((name, i) => bytes.write(name, namesAt + 32 * i))
  bytes.write(glibc, namesAt + 200)
  bytes.write(`node.js/v${version}`, 900)
  const dir = temporaryDir()
  writeFileSync(join(dir, 'LICENSE'), licence)
  writeFileSync(join(dir, 'node'), bytes.subarray(0, length))
  return join(dir, 'node')
}

describe('the Node of an archive', () => {
  test.each(TARGETS)('tells its target, $name', (target) => {
    expect(portableNode(madeNode(target))).toMatchObject({ target, version: '26.14.0' })
  })

  test('is packed with the licence that lies beside it', () => {
    const node = realpathSync(madeNode())
    expect(portableNode(node).licencePath).toBe(join(dirname(node), 'LICENSE'))
  })

  test("is packed with Node's licence if it has none beside it, or only that of another program", () => {
    const [alone, besideOther] = [madeNode(), madeNode({ licence: 'of another program' })]
    rmSync(join(dirname(alone), 'LICENSE'))
    for (const node of [alone, besideOther])
      expect(readFileSync(portableNode(node).licencePath, 'utf8')).toMatch(/^Node.js is licensed/)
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
  ])('is refused with %j', (made, cause) => {
    expect(() => portableNode(madeNode(made), 'linux-x64')).toThrow(cause)
  })
})

describe('the shared libraries of an archive', () => {
  const libraries = ['libatomic.so.1', 'libc.so.6']
  function withLibatomic(made: Parameters<typeof madeNode>[0]): { node: string; library: string } {
    const node = realpathSync(madeNode({ ...TARGETS[1], libraries }))
    const library = join(dirname(node), 'libatomic.so.1')
    cpSync(madeNode({ machine: TARGETS[1].machine, isLibrary: true, ...made }), library)
    return { node, library }
  }

  test('include the libatomic beside a Node that needs it', () => {
    const { node, library } = withLibatomic({})
    expect(portableNode(node).libatomicPath).toBe(library)
    expect(portableNode(madeNode()).libatomicPath).toBeUndefined()
  })

  test.each([
    [{ machine: 62 }, /none was found; .* is not a library for that processor$/],
    [{ libraries: ['libc.musl-aarch64.so.1'] }, /is not for glibc/],
    [{ glibc: 'GLIBC_2.34' }, /needs glibc 2.34/],
    [{ glibc: 'GLIBC_ABI_DT_RELR' }, /needs glibc 2.36/],
    [{ libraries: ['libc.so.6', 'libz.so.1'] }, /needs libz.so.1/],
  ])('include no libatomic with %j', (made, cause) => {
    const node = { ...portableNode(madeNode(TARGETS[1])), path: withLibatomic(made).node }
    expect(() => libatomicFor(node, [])).toThrow(cause)
  })

  test('are checked for each addon of the target', () => {
    const check = (made: Parameters<typeof madeNode>[0]): boolean => {
      const dir = temporaryDir()
      cpSync(madeNode({ isLibrary: true, ...made }), join(dir, 'node_modules/codec/x.node'))
      return checkAddons(dir, TARGETS[0])
    }
    expect([check({}), check({ libraries })]).toEqual([false, true])
    expect(() => check({ libraries: ['libz.so.1'] })).toThrow(/x.node needs .*: libz.so.1$/)
    expect(check({ machine: 183, libraries: ['libz.so.1'] })).toBe(false)
  })
})

test('a codec that npm has left out is a failure', () => {
  expect(() => installedDependencies(temporaryDir(), TARGETS[1])).toThrow(
    /lz4-napi-linux-arm64-gnu, (?!.*(musl|x64))/,
  )
})

test('a failure keeps the earlier archive, and leaves no other file', () => {
  const dir = temporaryDir()
  writeFileSync(join(dir, 'old.tar.gz'), 'earlier')
  const argv = ['scripts/archive/run.ts', 'old.tar.gz', '--node', madeNode(), '--package', 'no.tgz']
  const { status, stderr } = spawnSync(process.execPath, argv, {
    cwd: ROOT,
    env: { ...process.env, INIT_CWD: dir, TMPDIR: dir },
    encoding: 'utf8',
  })
  expect(stderr).toContain(join(dir, 'no.tgz'))
  expect(status).toBe(1)
  expect(readdirSync(dir)).toEqual(['old.tar.gz'])
  expect(readFileSync(join(dir, 'old.tar.gz'), 'utf8')).toBe('earlier')
})

describe('the launcher', () => {
  let dir: string
  const run = (line: string) =>
    spawnSync('/bin/sh', ['-c', `${line} 'a b' '' '*'`], {
      cwd: dir,
      env: { PATH: '', CDPATH: dir, self: 'mine' },
      encoding: 'utf8',
    })

  beforeEach(() => {
    needLinux()
    dir = realpathSync(temporaryDir())
    cpSync(join(ROOT, 'scripts/archive/launcher.sh'), join(dir, 'top/bin/kafkats'))
    mkdirSync(join(dir, 'top/libexec'))
    writeFileSync(join(dir, 'top/libexec/node'), '#!/bin/sh\nprintf "%s|" "$self" "$@"; exit 3', {
      mode: 0o755,
    })
    symlinkSync('top/bin', join(dir, 'directory'))
    symlinkSync('directory/kafkats', join(dir, 'link'))
    symlinkSync(join(dir, 'link'), join(dir, 'second'))
  })

  test.each([
    'top/bin/kafkats',
    'directory/kafkats',
    './link',
    '"$PWD/second"',
    'cd ./top/bin; /bin/sh kafkats',
  ])('passes on the arguments, the environment and the status as %s', (line) => {
    const stdout = `mine|${dir}/top/lib/kafkats/bin/run.js|a b||*|`
    expect(run(line)).toMatchObject({ stdout, stderr: '', status: 3 })
  })

  test.each([
    ['top', '', 'TOP/lib/shared'],
    ['top', '/mine', '/mine:TOP/lib/shared'],
    ['a:b', '', '$ORIGIN/../lib/shared'],
  ])('in %s adds the packed libraries to the library path "%s"', (top, given, expected) => {
    mkdirSync(join(dir, 'top/lib/shared'), { recursive: true })
    writeFileSync(join(dir, 'top/libexec/node'), '#!/bin/sh\nprintf %s "$LD_LIBRARY_PATH"')
    renameSync(join(dir, 'top'), join(dir, top))
    const { stdout } = run(`LD_LIBRARY_PATH=${given} ${top}/bin/kafkats`)
    expect(stdout).toBe(expected.replace('TOP', join(dir, top)))
  })

  test.each([
    ['/packed', 'unset'],
    ['/mine::/other:/packed', '/mine::/other'],
  ])('has made the library path %s, and a command of the user gets %s', async (path, expected) => {
    vi.stubEnv('KAFKATS_LIBRARY_PATH', '/packed')
    vi.stubEnv('LD_LIBRARY_PATH', path)
    onTestFinished(() => void vi.unstubAllEnvs())
    const script = 'printf %s "${LD_LIBRARY_PATH-unset}$KAFKATS_LIBRARY_PATH" >"$0"'
    await runChild(['/bin/sh', '-c', script, join(dir, 'seen')], {}, expect.unreachable)
    expect(readFileSync(join(dir, 'seen'), 'utf8')).toBe(expected)
  })

  test('says that a copy of it does not work', () => {
    cpSync(join(dir, 'top/bin'), join(dir, 'copy'), { recursive: true })
    const { stderr, status } = run('copy/kafkats')
    expect(stderr).toContain('instead of copying')
    expect(status).toBe(1)
  })
})

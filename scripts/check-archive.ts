/**
 * Unpacks an archive of `npm run archive`, and runs the six jobs from it with every codec, as in a pod: from a read-only
 * directory, with an empty environment, and under a uid without a name if this process may take one. The root directory has
 * only a shell and the runtimes of C and C++, if this process may change it.
 *
 *   node scripts/check-archive.ts FILE.tar.gz [EMULATOR ARGUMENT…]
 *
 * An emulator, such as `/usr/bin/qemu-aarch64 -L /usr/aarch64-linux-gnu`, runs the Node of another processor.
 */
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { bashQuoted } from '../src/base/text/shell-quoted.ts'
import { HOST_LIBRARY, LIBATOMIC } from './archive/libraries.ts'

const FIXTURE = fileURLToPath(new URL('../fixtures/broker-4.1.0', import.meta.url))
const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd']
const WORK = '/kafkats unpacked'

type User = { readonly uid: number; readonly gid: number }
type Kafkats = (line: string, status?: number) => string

function runJobs(kafkats: Kafkats, cwd: string): void {
  const value = 'paid'.repeat(100)
  for (const codec of CODECS) {
    const partition = `data/orders-${codec}-0`
    assert.match(
      kafkats(`append ${partition} --value ${value} --compression ${codec}`),
      /at offset 2000/,
    )
    // Kafka wrote the first of these two records.
    assert.match(
      kafkats(`read ${partition} --last 2 --format ndjson`),
      new RegExp(`^{"offset":1999,.*\n{"offset":2000,.*"${value}"`),
    )
  }
  assert.match(kafkats('dump-index data/payments-0/0'), /17 +1818/)
  assert.match(kafkats('truncate data/payments-0 --to-epoch 2 --yes'), /800 records were removed/)

  const segment = join(cwd, 'data/orders-lz4-0', `${'0'.repeat(20)}.log`)
  const bytes = fs.readFileSync(segment)
  fs.writeFileSync(segment, bytes.fill(0xff, bytes.length - 9))
  kafkats('verify data/orders-lz4-0', 3)
  kafkats('recover data/orders-lz4-0 --recovery-point 0 --accept-loss --yes')
  assert.match(kafkats('verify data --deep --threads 2'), /Intact/)
  assert.match(kafkats('bench write --size 1MiB --rounds 1'), /MiB\/s/)
}

/** Returns undefined if this process may not change its uid, or if another user cannot reach `dir`. */
function findUnlistedUser(dir: string): User | undefined {
  let uid = 54321
  while (spawnSync('id', [String(uid)]).status === 0) uid++
  const user = { uid, gid: uid }
  return spawnSync('test', ['-x', dir], user).status === 0 ? user : undefined
}

/** The files that the loader has loaded for a command, which it prints with LD_DEBUG. */
function loadedLibraries(program: string, ...argv: string[]): string[] {
  const { stderr } = spawnSync(program, argv, { env: { LD_DEBUG: 'libs' }, encoding: 'utf8' })
  return [...stderr.matchAll(/calling init: (.*)/g)].map(([, path = '']) => path)
}

/** Fills a root directory with a shell, `readlink` and those of the libraries that are runtimes of C and C++. */
function makeBareHost(dir: string, libraries: readonly string[]): void {
  const copy = (from: string, to = from): void =>
    fs.cpSync(from, join(dir, to), { dereference: true })
  // Without its cache, the loader searches only its own directories, such as that of libc.
  const searched = dirname(libraries.find((path) => basename(path) === 'libc.so.6') ?? '')
  const readlink = execFileSync('/bin/sh', ['-c', 'command -pv readlink'], { encoding: 'utf8' })
  for (const program of ['/bin/sh', readlink.trim()]) copy(program)
  // The codecs need parts of the C runtime that Node does not load.
  const parts = fs.globSync(join(searched, 'lib*.so.[0-9]'))
  for (const path of [
    ...[...parts, ...libraries].filter((each) => HOST_LIBRARY.test(basename(each))),
    ...loadedLibraries('/bin/sh', '-c', 'command -p readlink /'),
  ])
    copy(path, basename(path).startsWith('ld-') ? path : join(searched, basename(path)))
  fs.mkdirSync(join(dir, 'tmp'))
  fs.chmodSync(join(dir, 'tmp'), 0o1777)
}

/** The command that runs another one in a root directory. It is undefined if the system allows this process none. */
function findChroot(dir: string, cwd: string, user: User | undefined): string[] | undefined {
  const unshare = spawnSync('/bin/sh', ['-c', 'command -v unshare'], { encoding: 'utf8' })
  const rights =
    user === undefined ? ['--map-root-user'] : [`--setuid=${user.uid}`, `--setgid=${user.gid}`]
  const command = (root: string, wd: string): string[] => [
    ...rights,
    `--root=${root}`,
    `--wd=${wd}`,
  ]
  const program = unshare.stdout.trim()
  // The trial is in the present root, so that a fault of the new one fails the check.
  if (program === '' || spawnSync(program, [...command('/', '/'), 'true']).status !== 0)
    return undefined
  return [program, ...command(dir, cwd)]
}

const [archive, ...emulator] = process.argv.slice(2)
if (archive === undefined) {
  console.error('usage: check-archive.ts FILE.tar.gz [EMULATOR ARGUMENT…]')
  process.exit(2)
}
const host = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'kafkats-host-')))
const work = join(host, WORK)
try {
  process.umask(0o022)
  fs.chmodSync(host, 0o755)
  fs.mkdirSync(work)
  execFileSync('tar', ['-xpzf', archive, '-C', work])
  assert.deepEqual(fs.readdirSync(work), ['kafkats'])
  const [root, link, cwd] = [join(work, 'kafkats'), join(work, 'link'), join(work, 'user')]
  const textOf = (name: string): string => fs.readFileSync(join(root, name), 'utf8')
  assert.match(textOf('LICENSE'), /Apache License/)
  assert.match(textOf('licenses/LICENSE-node.txt'), /Node\.js is licensed/)
  assert.match(textOf('licenses/THIRD-PARTY-NOTICES.txt'), /^lz4-napi [^]*^@oclif\/core /m)
  if (fs.existsSync(join(root, 'lib/shared', LIBATOMIC)))
    assert.match(textOf('licenses/LICENSE-libatomic.txt'), /RUNTIME LIBRARY EXC[^]*GENERAL PUBLIC/)
  if (emulator.length > 0) {
    const node = join(root, 'libexec/node')
    fs.renameSync(node, `${node}.emulated`)
    const words = emulator.map((word) => bashQuoted(word)).join(' ')
    fs.writeFileSync(node, `#!/bin/sh\nexec ${words} "$0.emulated" "$@"\n`)
    fs.chmodSync(node, 0o755)
  }
  execFileSync('chmod', ['-R', 'a-w', root])
  fs.symlinkSync('kafkats/bin/kafkats', link)
  fs.cpSync(FIXTURE, join(cwd, 'data'), { recursive: true })
  const user = findUnlistedUser(work)
  if (user !== undefined) execFileSync('chown', ['-R', `${user.uid}:${user.gid}`, cwd])

  // The loader of musl does not print its libraries, and an emulator brings its own.
  const libraries = emulator.length === 0 ? loadedLibraries(link, '--version') : []
  const hasLibraries = libraries.some((path) => basename(path).startsWith('libstdc++'))
  const foreign = libraries.filter(
    (path) => !HOST_LIBRARY.test(basename(path)) && !path.startsWith(`${root}/`),
  )
  assert.deepEqual(foreign, [], 'the archive takes more than the runtimes from this host')
  const chroot = hasLibraries ? findChroot(host, join(WORK, 'user'), user) : undefined
  if (chroot !== undefined) makeBareHost(host, libraries)
  const [program = '', ...argv] = chroot === undefined ? [link] : [...chroot, join(WORK, 'link')]

  const kafkats: Kafkats = (line, status = 0) => {
    const run = spawnSync(program, [...argv, ...line.split(' ')], {
      cwd,
      env: { PATH: '' },
      encoding: 'utf8',
      ...(chroot === undefined && user),
    })
    assert.ifError(run.error)
    assert.equal(
      run.status,
      status,
      `kafkats ${line} ended with ${run.signal ?? run.status}:\n${run.stdout}${run.stderr}`,
    )
    return run.stdout
  }
  runJobs(kafkats, cwd)
  if (emulator.length === 0) {
    // The reader of this benchmark is a second process of the packed Node.
    assert.match(kafkats('bench stream --size 1MiB --rounds 1'), /MiB\/s/)
  }
  if (emulator.length === 0)
    assert.match(kafkats('version --verbose'), /^compiled code: in use for \d+ commands$/m)
  const who =
    user === undefined
      ? 'this user, who cannot take another uid here'
      : `the unlisted uid ${user.uid}`
  console.log(`archive, ${kafkats('--version').trim()}, as ${who}: works`)
  if (chroot !== undefined) console.log('It ran in a root directory with only the runtimes.')
  else if (hasLibraries)
    console.log('No other root directory is allowed here. It loaded only the runtimes of this one.')
  else console.log('Which libraries it takes from its host was NOT checked.')
} finally {
  execFileSync('chmod', ['-R', 'u+w', host])
  fs.rmSync(host, { recursive: true })
}

/**
 * Unpacks an archive of `npm run archive`, and runs the six jobs from it with every codec, as in a pod: from a read-only
 * directory, with an empty environment, and under a uid without a name if this process may take one.
 *
 *   node scripts/check-archive.ts FILE.tar.gz [EMULATOR ARGUMENT…]
 *
 * An emulator, such as `/usr/bin/qemu-aarch64 -L /usr/aarch64-linux-gnu`, runs the Node of another processor.
 */
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { bashQuoted } from '../src/base/text/shell-quoted.ts'

const FIXTURE = fileURLToPath(new URL('../fixtures/broker-4.1.0', import.meta.url))
const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd']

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
function findUnlistedUser(dir: string): { uid: number; gid: number } | undefined {
  let uid = 54321
  while (spawnSync('id', [String(uid)]).status === 0) uid++
  const user = { uid, gid: uid }
  return spawnSync('test', ['-x', dir], user).status === 0 ? user : undefined
}

const [archive, ...emulator] = process.argv.slice(2)
if (archive === undefined) {
  console.error('usage: check-archive.ts FILE.tar.gz [EMULATOR ARGUMENT…]')
  process.exit(2)
}
const work = fs.mkdtempSync(join(tmpdir(), 'kafkats unpacked-'))
try {
  fs.chmodSync(work, 0o755)
  execFileSync('tar', ['-xpzf', archive, '-C', work])
  assert.deepEqual(fs.readdirSync(work), ['kafkats'])
  const [root, link, cwd] = [join(work, 'kafkats'), join(work, 'link'), join(work, 'user')]
  const textOf = (name: string): string => fs.readFileSync(join(root, name), 'utf8')
  assert.match(textOf('LICENSE'), /Apache License/)
  assert.match(textOf('licenses/LICENSE-node.txt'), /Node\.js is licensed/)
  assert.match(textOf('licenses/THIRD-PARTY-NOTICES.txt'), /^lz4-napi [^]*^@oclif\/core /m)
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

  const kafkats: Kafkats = (line, status = 0) => {
    const run = spawnSync(link, line.split(' '), {
      cwd,
      env: { PATH: '' },
      encoding: 'utf8',
      ...user,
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
  if (emulator.length === 0)
    assert.match(kafkats('version --verbose'), /^compiled code: in use for \d+ commands$/m)
  const who =
    user === undefined
      ? 'this user, who cannot take another uid here'
      : `the unlisted uid ${user.uid}`
  console.log(`archive, ${kafkats('--version').trim()}, as ${who}: works`)
} finally {
  execFileSync('chmod', ['-R', 'u+w', work])
  fs.rmSync(work, { recursive: true })
}

import { generateKeyPairSync } from 'node:crypto'
import { readFileSync, rmSync, statSync, truncateSync, utimesSync, writeFileSync } from 'node:fs'
import { expect, it, onTestFinished } from 'vitest'
import { memoized } from '../../../src/base/collections/memoized.ts'
import Verify from '../../../src/commands/verify.ts'
import type { VerifyResult } from '../../../src/operations/verify/source.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { readRecords, type TIERED_SETS, TieredSet } from '../../support/remote/tiered-fixtures.ts'
import { runCommand } from '../../support/run-command.ts'

const edit = (change: (text: string) => string) => (path: string) =>
  writeFileSync(path, change(readFileSync(path, 'utf8')))
const halve = (path: string): void => truncateSync(path, statSync(path).size >> 1)
const flip = (position: number) => (path: string) => {
  const bytes = readFileSync(path)
  bytes.writeUInt8(bytes.readUInt8(position) ^ 0x10, position)
  writeFileSync(path, bytes)
}

/** The object is of the second segment of `orders-0`, which begins at offset 78. */
const DAMAGES: readonly (readonly [
  string,
  (typeof TIERED_SETS)[number],
  string,
  (path: string) => void,
  RegExp,
])[] = [
  [
    'a missing log',
    'aiven-plain',
    '.log',
    rmSync,
    /offsets 78 to \d+ of orders-0 are missing: the object \S+.* is missing/,
  ],
  ['a missing manifest', 'aiven-plain', '.rsm-manifest', rmSync, /is missing/],
  [
    'a truncated plain log',
    'aiven-plain',
    '.log',
    halve,
    /is truncated: it has \d+ bytes instead of \d+/,
  ],
  ['a truncated chunk', 'aiven-zstd', '.log', halve, /is truncated/],
  ['a truncated copy', 'local-tiered-storage', '.log', halve, /is truncated/],
  ['a broken frame', 'aiven-zstd', '.log', flip(1), /chunk 0 does not decompress/],
  [
    'a wrong tag',
    'aiven-zstd-encrypted',
    '.log',
    flip(1500),
    /chunk \d has a wrong authentication tag/,
  ],
  ['a wrong checksum', 'aiven-plain', '.log', flip(1400), /crc/i],
  [
    'an unknown version',
    'aiven-plain',
    '.rsm-manifest',
    edit((text) => text.replace('"version":"1"', '"version":"2"')),
    /has version 2, which is unknown/,
  ],
  ['half a manifest', 'aiven-plain', '.rsm-manifest', halve, /the manifest .* is damaged/],
  [
    'two starts of an epoch',
    'aiven-plain',
    '.rsm-manifest',
    edit((text) => text.replace('"segmentLeaderEpochs":{', '$&"0":77,')),
    /is damaged: it has two values for "0"/,
  ],
  [
    'a chunk size of 0',
    'aiven-zstd',
    '.rsm-manifest',
    edit((text) => text.replace(':1024', ':0')),
    /is damaged: its chunk size/,
  ],
]

/** Each set is unpacked once, and each test puts back the object that it has harmed. */
const setNamed = memoized((name: string) => new TieredSet(name))

it.each(DAMAGES)(
  'names the object with %s, and reads on when asked to',
  async (_, name, suffix, harm, cause) => {
    const set = setNamed(name)
    const object = set.object('orders', 78, suffix)
    const [bytes, { atime, mtime }] = [readFileSync(object), statSync(object)]
    onTestFinished(() => {
      writeFileSync(object, bytes)
      utimesSync(object, atime, mtime)
    })
    harm(object)
    const argv = [set.path('broker-1/orders-0'), '--remote', set.bucket, ...set.keyFlags]
    const truth = set.truth('orders-0')
    const stopped = await readRecords(...argv)
    expect(stopped.exitStatus).toBe(3)
    expect(stopped.stderr).toMatch(cause)
    expect(stopped.stderr).toContain(object)
    expect(stopped.records).toEqual(truth.slice(0, stopped.records.length))
    expect(stopped.records.length).toBeGreaterThanOrEqual(78)
    const skipping = await readRecords(...argv, '--skip-damaged')
    expect(skipping.exitStatus).toBe(3)
    expect(skipping.records.slice(-400)).toEqual(truth.slice(-400))
    expect(await readRecords(...argv, '--offset', '300')).toMatchObject({
      exitStatus: 0,
      stderr: '',
    })
    const verified = await runCommand(Verify, [...argv, '--json'])
    expect(verified.exitStatus).toBe(3)
    expect((JSON.parse(verified.stdout) as VerifyResult).findings).toContainEqual(
      expect.objectContaining({ file: object, severity: 'error' }),
    )
    const alone = await readRecords(`${set.bucket}/orders-0`, ...set.keyFlags)
    expect(alone.exitStatus).toBe(3)
  },
)

it('verifies a remote segment whose records are still read from the disk', async () => {
  const set = new TieredSet('aiven-plain')
  const object = set.object('orders', 515, '.log')
  flip(1500)(object)
  const run = await runCommand(Verify, [
    set.path('broker-1/orders-0'),
    '--remote',
    set.bucket,
    '--json',
  ])
  expect((JSON.parse(run.stdout) as VerifyResult).findings).toContainEqual(
    expect.objectContaining({ file: object, code: 'L4-crc-mismatch' }),
  )
})

it('says that retention may have taken the oldest segments, and refuses a location without objects', async () => {
  const set = new TieredSet('aiven-plain')
  for (const suffix of ['.log', '.indexes', '.rsm-manifest'])
    rmSync(set.object('orders', 0, suffix))
  const run = await readRecords(set.path('broker-1/orders-0'), '--remote', set.bucket)
  expect(run.exitStatus).toBe(3)
  expect(run.stderr).toMatch(
    /offsets 0 to 77 of orders-0 are missing[^]*retention may have deleted them/,
  )
  const other = await readRecords(
    set.path('broker-1/orders-1'),
    '--remote',
    new TieredSet('aiven-zstd').bucket,
  )
  expect(other).toMatchObject({
    exitStatus: 3,
    stderr: expect.stringContaining('this is not its bucket') as string,
  })
  const empty = await readRecords(set.path('broker-1/orders-0'), '--remote', temporaryDir())
  expect(empty).toMatchObject({
    exitStatus: 1,
    stderr: expect.stringContaining('holds no objects of tiered storage') as string,
  })
})

it('names a key that is missing or wrong with status 1, and takes one as Windows saves it', async () => {
  const set = new TieredSet('aiven-zstd-encrypted')
  const argv = [set.path('broker-1/orders-0'), '--remote', set.bucket]
  const [right, other, saved] = [
    set.path('keys/test-key.private.pem'),
    set.path('other.pem'),
    set.path('saved.pem'),
  ]
  writeFileSync(
    other,
    generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({
      type: 'pkcs8',
      format: 'pem',
    }),
  )
  writeFileSync(saved, `\ufeff${readFileSync(right, 'utf8').replaceAll('\n', '\r\n')}`)
  const failures = [
    [
      `old=${right}`,
      1,
      /\.log is encrypted with the key test-key, which is missing; the given keys are old/,
    ],
    [`test-key=${other}`, 1, /other\.pem is the wrong key: it does not decrypt .*\.log/],
    [`test-key=${set.path('keys/test-key.public.pem')}`, 1, /holds a public key/],
    [`test-key=${set.path('none.pem')}`, 1, /cannot read the key/],
    [right, 2, /is not of the form ID=FILE/],
  ] as const
  for (const [key, exitStatus, message] of failures) {
    for (const run of [
      await readRecords(...argv, '--remote-key', key),
      await runCommand(Verify, [...argv, '--remote-key', key]),
    ]) {
      expect(run).toMatchObject({ exitStatus, stderr: expect.stringMatching(message) as string })
    }
  }
  const run = await readRecords(
    ...argv,
    '--remote-key',
    `old=${other}`,
    '--remote-key',
    `test-key=${saved}`,
  )
  expect(run.records).toEqual(set.truth('orders-0'))
})

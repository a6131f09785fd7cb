import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, it } from 'vitest'
import Recover from '../../../src/commands/recover.ts'
import Restore from '../../../src/commands/restore.ts'
import Truncate from '../../../src/commands/truncate.ts'
import { snapshotsIn } from '../../../src/kafka/internal-topics/metadata/snapshot-files.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { threeNodes } from '../../support/dirs/three-nodes.ts'
import {
  all,
  type Change,
  cut,
  METADATA,
  poke,
  remove,
} from '../../support/kafka/broker-states/changes.ts'
import { runCommand } from '../../support/run-command.ts'
import { verified } from '../../support/verified.ts'

const SNAPSHOT = '00000000000000000512-0000000003.checkpoint'
const spoil = poke(SNAPSHOT, 1000, Buffer.from('damage'))
/** What retention leaves: the log from offset 457, and one snapshot. */
const retained: Change = (dir) => {
  for (const name of readdirSync(dir)) if (Number.parseInt(name) < 457) rmSync(join(dir, name))
  writeFileSync(join(dir, 'leader-epoch-checkpoint'), '0\n2\n3 457\n4 567\n')
}

let disks: string
let dir: string
beforeEach(() => {
  disks = threeNodes()
  dir = join(disks, 'node-1', METADATA)
})

const newest = (): bigint | undefined => snapshotsIn(diskFileSystem, dir).at(-1)?.offset
const errors = (): readonly string[] =>
  verified([dir])
    .findings.filter(({ severity }) => severity === 'fatal' || severity === 'error')
    .map(({ code }) => code)

it.each([
  ['--to-epoch', '2', 420n],
  ['--to-offset', '511', 420n],
  ['--to-offset', '512', 512n],
])('truncate %s %s leaves the snapshot at %s, and restore undoes it', async (flag, value, kept) => {
  const { stdout } = await runCommand(Truncate, [dir, flag, value, '--json'])
  expect([newest(), errors()]).toEqual([kept, []])
  await runCommand(Restore, [(JSON.parse(stdout) as { backup: string }).backup])
  expect([newest(), errors()]).toEqual([512n, []])
})

it.each([
  ['--to-offset', '500'],
  ['--before-offset', '540'],
])('truncate %s %s refuses to leave the log without a snapshot', async (...flags) => {
  retained(dir)
  const before = readdirSync(dir)
  const { stderr, exitStatus } = await runCommand(Truncate, [dir, ...flags])
  expect(stderr).toContain('without a snapshot')
  expect([exitStatus, readdirSync(dir)]).toEqual([2, before])
})

it.each([
  ['damaged', all(retained, spoil), 'node-2', 512n],
  ['incomplete', all(retained, cut(SNAPSHOT, 5)), 'node-2', 512n],
  ['lost', all(retained, remove(SNAPSHOT)), 'node-2', 512n],
  ['damaged and not on the other node', spoil, 'node-3', 420n],
])('recover --from makes up for a snapshot that is %s', async (_, change, node, kept) => {
  change(dir)
  const args = [dir, '--from', join(disks, node)]
  expect((await runCommand(Recover, [...args, '--dry-run'])).exitStatus).toBe(3)
  expect(errors()).not.toEqual([])
  expect((await runCommand(Recover, args)).exitStatus).toBe(0)
  expect([newest(), errors()]).toEqual([kept, []])
  expect((await runCommand(Recover, [...args, '--dry-run'])).exitStatus).toBe(0)
})

it('recover changes nothing if no copy has the records of a damaged snapshot', async () => {
  all(retained, spoil)(dir)
  const before = readdirSync(dir)
  for (const flags of [[], ['--from', join(disks, 'node-3')]])
    expect((await runCommand(Recover, [dir, ...flags])).exitStatus).toBe(3)
  expect(readdirSync(dir)).toEqual(before)
})

import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { expect, test } from 'vitest'
import Diff from '../../../src/commands/diff.ts'
import Recover from '../../../src/commands/recover.ts'
import { verify } from '../../../src/operations/index.ts'
import { threeNodes } from '../../support/dirs/three-nodes.ts'
import { partOfRow } from '../../support/part.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'
import { writable } from '../../support/dirs/writable.ts'

function disksWithout(...names: string[]): string {
  const disks = threeNodes()
  for (const name of names) rmSync(join(disks, name), { recursive: true })
  return disks
}

async function problemsOf(disks: string, node: string, topic?: string): Promise<string[]> {
  const { findings } = await verify(join(disks, node), { topic })
  return findings
    .filter(({ severity }) => severity !== 'info')
    .map(({ code, file }) => `${code} ${relative(disks, file)}`)
}

test('an in-sync replica without its directory is an error, however it is named', async () => {
  const disks = disksWithout('node-1/quiet-0')
  const lost = 'K40-replica-lost node-1/quiet-0'
  for (const [row, node] of ['', 'node-1'].entries())
    for (const topic of partOfRow(row, [undefined, 'quiet'], 2))
      expect(await problemsOf(disks, node, topic)).toEqual([lost])
  expect(await problemsOf(disks, '', 'late')).toEqual([])
  mkdirSync(join(disks, 'node-1/quiet-0'))
  expect(await problemsOf(disks, 'node-1')).toContain(lost)
})

test('a replica that is out of sync, had no records or was deleted is none', async () => {
  const disks = disksWithout(
    'node-3/quiet-0',
    'node-3/gone-0',
    'node-3/reborn-0',
    'node-1/__consumer_offsets-0',
  )
  expect(await problemsOf(disks, '')).toEqual([])
  expect(await problemsOf(disks, 'node-3', 'quiet')).toEqual(['K41-maybe-in-sync node-3/quiet-0'])
})

test('replicas do not agree if one or all of them are lost', async () => {
  const disks = threeNodes()
  const nodes = ['node-1', 'node-2'].map((name) => join(disks, name))
  for (const node of nodes) {
    rmSync(join(node, 'late-0'), { recursive: true })
    const { exitStatus, output } = await runCommand(Diff, [...nodes, '--cluster'])
    expect(output).toMatch(/late-0 +1 +missing/)
    expect(exitStatus).toBe(4)
  }
})

test.each<[string, (metadata: string) => void]>([
  ['gone', (metadata) => rmSync(metadata, { recursive: true })],
  [
    'damaged',
    (metadata) => {
      const snapshot = join(metadata, '00000000000000000512-0000000003.checkpoint')
      writeFileSync(writable(snapshot), readFileSync(snapshot).fill('X', 3000, 3002))
    },
  ],
])("the other nodes show a lost replica if the node's own metadata is %s", async (_, harm) => {
  const disks = disksWithout('node-1/orders-1', 'node-3/quiet-0', 'node-3/reborn-0')
  harm(join(disks, 'node-1/__cluster_metadata-0'))
  rmSync(join(disks, 'node-3/__cluster_metadata-0'), { recursive: true })
  const lost = async (): Promise<string[]> =>
    (await problemsOf(disks, '')).filter((each) => /^K(26|4[01])/.test(each))
  expect(await lost()).toEqual(['K40-replica-lost node-1/orders-1'])
  await succeeds(Recover, join(disks, 'node-1'), '--topic=orders', '--from', disks)
  expect(await lost()).toEqual([])
})

import { mkdirSync, rmSync } from 'node:fs'
import { join, relative } from 'node:path'
import { expect, test } from 'vitest'
import { lostPartitions } from '../../../src/sources/losses/lost-partitions.ts'
import { Source } from '../../../src/sources/locate/source.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { threeNodes } from '../../support/dirs/three-nodes.ts'

test('a replica is lost if its checkpoints prove records of a topic that still exists', () => {
  const disks = threeNodes()
  const lostIn = (name: string): string[] =>
    lostPartitions(new Source(diskFileSystem, [join(disks, name)])).map(
      ({ path, firstOffset, lastOffset, election }) =>
        `${relative(disks, path.dir)} ${firstOffset}-${lastOffset} ${election}`,
    )
  expect(lostIn('')).toEqual([])
  const ofFirst = ['1/audit-0', '1/quiet-0', '1/__consumer_offsets-0']
  for (const name of [...ofFirst, '3/gone-0', '3/orders-0', '3/reborn-0'])
    rmSync(join(disks, `node-${name}`), { recursive: true })
  mkdirSync(join(disks, 'node-1/quiet-0'))

  const inSync = ['node-1/audit-0 205-299 eligible', 'node-1/quiet-0 0-299 eligible']
  expect(lostIn('node-1')).toEqual(inSync)
  expect(lostIn('')).toEqual([...inSync, 'node-3/orders-0 0-299 ineligible'])
  expect(lostIn('node-3')).toContain('node-3/orders-0 0-299 unknown')
})

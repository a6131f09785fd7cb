import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import Append from '../../../src/commands/append.ts'
import { verify } from '../../../src/operations/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { threeNodes } from '../../support/dirs/three-nodes.ts'
import { runLine } from '../../support/readers.ts'
import { runCommand } from '../../support/run-command.ts'

async function append(dir: string, epoch: number): Promise<string> {
  const run = await runCommand(Append, [
    dir,
    '--value=v',
    `--leader-epoch=${epoch}`,
    '--allow-lower-epoch',
  ])
  expect(run.exitStatus).toBe(0)
  return run.stderr
}

async function hintsOf(path: string, prefix: string): Promise<string[]> {
  const { findings } = await verify(path)
  return findings.filter(({ code }) => code.startsWith(prefix)).map(({ hint = '' }) => hint)
}

async function follow(hint = ''): Promise<void> {
  expect(await runLine(/"kafkats ([^"]+)"/.exec(hint)?.[1] ?? '')).toMatchObject({ exitStatus: 0 })
}

it('warns of an epoch above that of a single node, and its hint helps', async () => {
  const dir = join(copyFixture('broker-4.1.0'), 'payments-0')
  expect(await append(dir, 4)).not.toContain('is above')
  expect(await hintsOf(dir, 'E6')).toEqual([])
  expect(await append(dir, 50)).toContain('leader epoch 50 is above')
  const [hint] = await hintsOf(dir, 'E6')
  const adopted = temporaryDir()
  await follow(hint?.replace('--into NEW', `--into ${shellQuoted(adopted)}`))
  expect(await hintsOf(adopted, 'E6')).toEqual([])
})

it('warns in a cluster only if all voters are named', async () => {
  const disks = threeNodes()
  expect(await hintsOf(disks, 'E6')).toEqual([])
  expect(await append(join(disks, 'node-1/orders-0'), 50)).not.toContain('is above')
  expect(await hintsOf(join(disks, 'node-1'), 'E6')).toEqual([])
  expect(await hintsOf(disks, 'E6')).toHaveLength(1)
})

it('advises a repair of the leader epochs only if that works', async () => {
  const dir = join(copyFixture('broker-4.1.0'), 'payments-0')
  const checkpoint = join(dir, 'leader-epoch-checkpoint')
  for (const harm of [() => writeFileSync(checkpoint, '0\n1\n0 0\n'), () => rmSync(checkpoint)]) {
    harm()
    await follow((await hintsOf(dir, 'E'))[0])
    expect(await hintsOf(dir, 'E')).toEqual([])
  }
  await append(dir, 1)
  expect((await hintsOf(dir, 'E4')).map((hint) => hint.includes('kafkats'))).toEqual([false, false])
})

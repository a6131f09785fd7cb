import { renameSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Stats from '../../../src/commands/stats.ts'
import Topics from '../../../src/commands/topics.ts'
import type { TopicStats } from '../../../src/operations/stats/by-topic.ts'
import { formatBytes } from '../../../src/render/format.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { threeNodes } from '../../support/dirs/three-nodes.ts'
import { runCommand } from '../../support/run-command.ts'

const ROOT = join(FIXTURES, 'broker-4.1.0')

async function byTopic(...argv: string[]): Promise<TopicStats[]> {
  const { stdout, exitStatus } = await runCommand(Stats, [...argv, '--by=topic', '--json'])
  expect(exitStatus, stdout).toBe(0)
  return JSON.parse(stdout) as TopicStats[]
}

it('sums up the partitions of each topic, the largest first', async () => {
  const topics = await byTopic(ROOT)
  expect(topics).toEqual(topics.toSorted((a, b) => b.bytes - a.bytes))
  expect(topics.find(({ topic }) => topic === 'keyed')).toMatchObject({
    partitions: 4,
    records: 400,
  })
  expect(await byTopic(ROOT, '--threads=2')).toEqual(topics)
  const { stdout } = await runCommand(Stats, [ROOT, '--by=topic', '--topic=orders-zstd'])
  expect(stdout).toMatch(/\norders-zstd +1 +2,000 +140.4 KiB +zstd +2.0x +1.8 KiB +5.4 %\n$/)
})

it('counts the bytes of headers, and has no shares for an empty log', async () => {
  const dir = join(temporaryDir(), 't-0')
  await runCommand(Append, [dir], { stdin: '' })
  expect(await byTopic(dir)).toMatchObject([
    { ratio: null, meanBatchBytes: null, headerShare: null },
  ])
  // Each record has 16 bytes, of which its header takes 4.
  await runCommand(Append, [dir, '--header=a=b', '--value=12345', '--value=12345'])
  expect(await byTopic(dir)).toMatchObject([{ meanBatchBytes: 93, headerShare: 0.25 }])
})

it('counts replicas once, however they are named', async () => {
  const disks = threeNodes()
  const nodes = [1, 2, 3].map((id) => join(disks, `node-${id}`))
  const sizes = (all: TopicStats[]): string[] =>
    all.map(({ topic, bytes }) => `${topic} ${bytes}`).sort()
  const listed = await runCommand(Topics, [disks, '--internal', '--json'])
  expect(sizes(await byTopic(disks))).toEqual(sizes(JSON.parse(listed.stdout) as TopicStats[]))
  const replicas = nodes.flatMap((node) => [0, 1, 2].map((n) => join(node, `orders-${n}`)))
  for (const argv of [[...nodes, '--topic=orders'], replicas])
    expect(await byTopic(...argv)).toMatchObject([{ partitions: 3, records: 1500 }])
})

it('exits with 3 at damage', async () => {
  const run = await runCommand(Stats, [
    join(FIXTURES, 'damaged/flip-mid-segment/before/ledger-0'),
    '--by=topic',
  ])
  expect([run.exitStatus, run.stdout]).toEqual([3, expect.stringContaining('ledger')])
})

it('is named by a note when many partitions are printed', async () => {
  expect((await runCommand(Stats, [ROOT, '--topic=keyed'])).stderr).toContain('--by topic')
  expect((await runCommand(Stats, [ROOT, '--topic=payments'])).stderr).toBe('')
})

it('names the stray, future and deleted partitions with their bytes', async () => {
  const logDir = copyFixture('broker-4.1.0')
  const id = '5c1d0e7a9b3f4c2e8d6a1b0f7e9c3d24'
  const suffixes = { none: 'stray', zstd: 'stray', gzip: 'future', lz4: 'delete' }
  const pathOf = (codec: keyof typeof suffixes) =>
    join(logDir, `orders-${codec}-0.${id}-${suffixes[codec]}`)
  const sizes = new Map(
    (await byTopic(logDir)).map(({ topic, bytes }) => [topic, formatBytes(bytes)]),
  )
  for (const codec of ['none', 'zstd', 'gzip', 'lz4'] as const)
    renameSync(join(logDir, `orders-${codec}-0`), pathOf(codec))
  const notesOf = async (...argv: string[]) =>
    (await runCommand(Stats, [logDir, '--by=topic', ...argv])).stderr.replace(/\s+/g, ' ')
  for (const notes of [await notesOf(), await notesOf('--json')]) {
    expect(notes).toContain(
      `418.9 KiB in stray partitions: ${pathOf('none')} (278.5 KiB) and ${pathOf('zstd')} (140.4 KiB)`,
    )
    expect(notes).toContain(`${sizes.get('orders-gzip')} in future partitions: ${pathOf('gzip')}`)
    expect(notes).toContain(`${sizes.get('orders-lz4')} in deleted partitions: ${pathOf('lz4')}`)
  }
  expect(await notesOf('--topic=keyed')).not.toContain('no row')
})

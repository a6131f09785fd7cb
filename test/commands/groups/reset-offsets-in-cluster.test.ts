import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Groups from '../../../src/commands/groups.ts'
import { failNext } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { numbered, put } from '../../support/follower.ts'
import { memberOf, newTarget, writtenLog } from '../../support/restore.ts'
import { runCommand } from '../../support/run-command.ts'

const reset = ({ flags }: { flags: string[] }, words: string, ...more: string[]) =>
  runCommand(Groups, [...flags, '--reset-offsets', ...words.split(' '), ...more])

/** The topic has the offsets 2 to 9, which are also their timestamps, and the group `g` stands at 5. */
async function running() {
  const cluster = await newTarget({ topics: { t: { config: { 'retention.ms': '-1' } } } })
  await put(cluster.bootstrap, numbered(10))
  await cluster.purge('2')
  await cluster.commit('g', 5n)
  return cluster
}

test.each([
  ['--to-earliest', 2],
  ['--to-latest', 10],
  ['--to-current', 5],
  ['--to-offset 99', 10],
  ['--shift-by -1', 4],
  ['--to-datetime 1970-01-01T00:00:00.007', 7],
  ['--by-duration PT1M', 10],
])('%s moves a group to %i, but only with --execute', async (goal, offset) => {
  const cluster = await running()
  const plan = await reset(cluster, `--group g --all-topics ${goal} --json`)
  expect(JSON.parse(plan.stdout)).toMatchObject({
    executed: false,
    offsets: [{ offsetBefore: 5, offset }],
  })
  expect(await cluster.offsets()).toEqual(['g 5'])
  expect((await reset(cluster, `--group g --all-topics ${goal} --execute`)).exitStatus).toBe(0)
  expect(await cluster.offsets()).toEqual([`g ${offset}`])
})

test('an exported plan creates a group, also while its coordinator moves', async () => {
  const [cluster, file] = [await running(), join(temporaryDir(), 'plan.csv')]
  writeFileSync(file, (await reset(cluster, '--group g --topic t --to-current --export')).stdout)
  cluster.broker.intercept('OffsetCommit', failNext(1, 'NOT_COORDINATOR'))
  expect((await reset(cluster, '--group h --execute --from-file', file)).stderr).toContain(
    'no group h yet',
  )
  expect(await cluster.offsets()).toEqual(['g 5', 'h 5'])
})

test('a group with members fails, and the others move', async () => {
  const cluster = await running()
  await cluster.commit('h', 6n)
  await memberOf('g', cluster.bootstrap)
  for (const groups of ['--group g', '--all-groups']) {
    const { exitStatus, stderr } = await reset(
      cluster,
      `${groups} --all-topics --to-earliest --execute`,
    )
    expect(stderr).toContain('the group g has members')
    expect(exitStatus).toBe(1)
  }
  expect(await cluster.offsets()).toEqual(['g 5', 'h 2'])
  await expect(cluster.commit('g', 1n)).rejects.toThrow('has members')
})

test('a time whose first record was deleted does not skip the later records', async () => {
  const [log, cluster] = [writtenLog(), await newTarget()]
  log.batch({ ['a'.repeat(700_000)]: 50, b: 1 })
  log.batch({ ['c'.repeat(700_000)]: 60 })
  await cluster.restore(log.dir, '--config', 'segment.bytes=1048576')
  await cluster.purge('1')
  await reset(cluster, '--group g --topic t --to-datetime 1970-01-01T00:00:00.040 --execute')
  expect(await cluster.offsets()).toEqual(['g 2'])
})

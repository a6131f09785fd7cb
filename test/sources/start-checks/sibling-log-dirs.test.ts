import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, it } from 'vitest'
import Reindex from '../../../src/commands/reindex.ts'
import { partOfLogDir } from '../../support/dirs/partial-log-dir.ts'
import { appendCopies } from '../../support/dirs/metadata-topic.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'
import { verified } from '../../support/verified.ts'

const META = 'meta.properties'
const CLUSTER = 'OhBtE3USSg6flJqCxqDQDw'
const OTHER_CLUSTER = 'ckmGzLGRTFqDZNZ2RXHV2A'

/** The log directories of one node; the first has the metadata log. */
let first: string
let second: string
let original: string
beforeEach(() => {
  first = partOfLogDir('payments-0', 'trimmed-0')
  // Otherwise reindex would note that the partitions of the other topics are missing.
  appendCopies(first, ({ type, value }) =>
    type === 'TopicRecord' && !['payments', 'trimmed'].includes(value.name)
      ? { type: 'RemoveTopicRecord', value: { topicId: value.topicId } }
      : undefined,
  )
  second = `${first}-b`
  mkdirSync(second)
  renameSync(join(first, 'payments-0'), join(second, 'payments-0'))
  original = readFileSync(join(first, META), 'utf8')
  writeFileSync(join(second, 'recovery-point-offset-checkpoint'), '0\n1\npayments 0 2642\n')
  writeFileSync(join(second, META), original.replace(/directory.id=.*\n/, ''))
})

/** What keeps a broker from starting with both. */
function problems(): readonly string[] {
  const { findings } = verified([first, second])
  return findings.flatMap(({ severity, hint = '' }) => (severity === 'fatal' ? [hint] : []))
}

/** Does what the first hint says. */
async function follow([hint = '']: readonly string[]): Promise<void> {
  const [, line = ''] = /"kafkats reindex ([^"]+)"/.exec(hint) ?? []
  const { stderr, exitStatus } = await runCommand(Reindex, [...shellWords(line)])
  expect({ stderr, exitStatus }).toEqual({ stderr: '', exitStatus: 0 })
}

const lines = (text: string): readonly string[] =>
  text.split('\n').filter((line) => !line.startsWith('#'))

describe('the hint about a meta.properties that is missing in', () => {
  it('one log directory takes the ids of the node from the other, and its own from the metadata log', async () => {
    rmSync(join(first, META))
    await follow(problems())
    expect(lines(readFileSync(join(first, META), 'utf8'))).toEqual(lines(original))
    expect(problems()).toEqual([])
  })

  it('the one without the metadata log does, too', async () => {
    rmSync(join(second, META))
    await follow(problems())
    expect(readFileSync(join(second, META), 'utf8')).toContain(`cluster.id=${CLUSTER}`)
    expect(problems()).toEqual([])
  })

  it('both makes one new cluster id', async () => {
    rmSync(join(first, META))
    rmSync(join(second, META))
    await follow(problems())
    expect(problems()).toEqual([])
  })
})

it('log directories that disagree about the cluster get the id of one of them', async () => {
  writeFileSync(join(first, META), original.replace(CLUSTER, OTHER_CLUSTER))
  const alone = await runCommand(Reindex, [first, '--cluster-id', CLUSTER])
  expect(alone.stderr).toContain('also name a log directory that has the right id')
  await follow(problems())
  expect(readFileSync(join(first, META), 'utf8')).toContain(`cluster.id=${CLUSTER}`)
  expect(problems()).toEqual([])
})

it('log directories with the same partition are of two nodes, and keep their ids apart', async () => {
  const copy = partOfLogDir('payments-0', 'trimmed-0')
  rmSync(join(copy, META))
  writeFileSync(join(first, META), original.replace(CLUSTER, OTHER_CLUSTER))
  expect((await runCommand(Reindex, [copy, first])).exitStatus).toBe(0)
  expect(readFileSync(join(copy, META), 'utf8')).not.toContain(OTHER_CLUSTER)
})

it('reindex invents no cluster id if the metadata log knows another log directory, which has it', async () => {
  rmSync(join(first, META))
  appendCopies(first, ({ type, value }) =>
    type === 'RegisterBrokerRecord'
      ? { type, value: { ...value, logDirs: [...value.logDirs, '4dKcKzYzQ1yTn3y0qf7c1w'] } }
      : undefined,
  )
  const { stderr, exitStatus } = await runCommand(Reindex, [first])
  expect(exitStatus).toBe(3)
  expect(stderr).toContain('--cluster-id ID')
  expect(stderr).not.toContain('--node-id')
  expect((await runCommand(Reindex, [first, '--cluster-id', CLUSTER])).exitStatus).toBe(0)
  expect(lines(readFileSync(join(first, META), 'utf8'))).toEqual(lines(original))
})

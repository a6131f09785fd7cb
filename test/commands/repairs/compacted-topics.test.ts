import { appendFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import Append from '../../../src/commands/append.ts'
import Erase from '../../../src/commands/erase.ts'
import Read from '../../../src/commands/read.ts'
import Retain from '../../../src/commands/retain.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

const LIMIT = ['--config=retention.bytes=0', '--no-backup']

/** The fixture as a broker with ZooKeeper would have it, with a record in each of some more partitions. */
async function withoutMetadata(...partitions: string[]): Promise<string> {
  const logDir = copyFixture('broker-4.1.0')
  for (const name of ['__cluster_metadata-0', 'bootstrap.checkpoint'])
    rmSync(join(logDir, name), { recursive: true })
  writeFileSync(join(logDir, 'meta.properties'), 'version=0\nbroker.id=1\n')
  for (const name of partitions)
    await runCommand(Append, [join(logDir, name), '-K:'], { stdin: 'a:1\n' })
  return logDir
}

it('retain spares compacted topics, unless cleanup.policy=delete is given', async () => {
  const added = [
    '_schemas-0',
    'connect-offsets-0',
    'shop-connect-status-0',
    'app-store-changelog-0',
    'compacted-1',
    '__remote_log_metadata-0',
  ]
  const logDir = await withoutMetadata(...added, 'connections-0')
  for (const name of [...added, '__consumer_offsets-0', 'compacted-0']) {
    const dir = join(logDir, name)
    const count = await succeeds(Read, dir, '--count')
    expect(await succeeds(Retain, dir, ...LIMIT), name).toContain('is treated as compacted')
    expect(await succeeds(Read, dir, '--count'), name).toBe(count)
    await succeeds(Retain, dir, ...LIMIT, '--config=cleanup.policy=delete')
    expect(await succeeds(Read, dir, '--count'), name).toBe('0\n')
  }
  expect(await succeeds(Retain, join(logDir, 'connections-0'), ...LIMIT)).toContain(
    '1 record was removed',
  )
})

it('adopt compacts the known topics, and only names one that may be compacted', async () => {
  const logDir = await withoutMetadata('_schemas-0', 'connect-offsets-0', 'price-changelog-0')
  const run = await runCommand(Adopt, [logDir, '--into', temporaryDir(), '--json'])
  const { topics } = JSON.parse(run.stdout) as {
    topics: { topic: string; config: Record<string, string> }[]
  }
  const compacted = topics.filter(({ config }) => config['cleanup.policy'] === 'compact')
  expect(compacted.map(({ topic }) => topic).sort()).toEqual([
    '__consumer_offsets',
    '__transaction_state',
    '_schemas',
    'compacted',
    'connect-offsets',
  ])
  expect(run.stderr).toContain('price-changelog was probably compacted')
})

it('erase names exactly the keys whose older value comes back', async () => {
  const dir = join(await withoutMetadata(), 'compacted-0')
  const stdin = 'ada:old\nada:GONE\nbob:GONE\nbob:new\neve:GONE\n'
  await runCommand(Append, [dir, '-K:'], { stdin })
  expect(await succeeds(Erase, dir, '--value-regex=GONE', '--dry-run')).toContain(
    'current again for the key "ada";',
  )
  expect(await succeeds(Erase, dir, '--key=ada', '--dry-run')).not.toContain('current again')
})

it("retain believes the intact lines of a damaged cleaner's checkpoint", async () => {
  const logDir = await withoutMetadata()
  appendFileSync(join(logDir, 'cleaner-offset-checkpoint'), 'junk\n')
  expect(await succeeds(Retain, join(logDir, 'compacted-0'), ...LIMIT)).toContain(
    'is treated as compacted',
  )
})

import { appendFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Recover from '../../src/commands/recover.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { logsOf, nth } from '../support/dirs/written-replicas.ts'
import { adminOf } from '../support/follower.ts'
import { once } from '../support/mirrored.ts'
import { newTarget, recordsIn } from '../support/restore.ts'
import { runCommand } from '../support/run-command.ts'

it('recover --from a mirror succeeds, whatever else the mirror has under the same names', async () => {
  const dir = temporaryDir()
  const brokerConfig = { 'offsets.topic.num.partitions': '1' }
  const live = await newTarget({ dir, brokerConfig, topics: { t: {}, replaced: {} } })
  await live.broker.seed('t', [{ value: 'a' }])
  await live.commit('g', 1n)
  const { root: logDir } = await once(live.broker, temporaryDir())
  const admin = await adminOf(live.bootstrap)
  await admin.deleteTopics({ topics: ['replaced'] })
  await admin.createTopics({ topics: [{ topic: 'replaced' }] })
  await live.broker.close()
  rmSync(join(dir, 't-0'), { recursive: true })
  appendFileSync(nth(logsOf(join(dir, '__consumer_offsets-0')), -1), 'torn')
  for (const flags of [[], [], ['--dry-run']]) {
    const { exitStatus, output } = await runCommand(Recover, [dir, '--from', logDir, ...flags])
    expect(exitStatus, output).toBe(0)
  }
  expect(await recordsIn(dir, '--topic', 't')).toMatchObject([{ value: 'a' }])
})

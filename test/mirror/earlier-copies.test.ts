import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { adminOf } from '../support/follower.ts'
import { once } from '../support/mirrored.ts'
import { runLine } from '../support/readers.ts'
import { newStateDirectory, newTarget } from '../support/restore.ts'

const ROWS = ['a', 'b'].map((value, partition) => ({ value, partition }))

type Target = Awaited<ReturnType<typeof newTarget>>

async function mirrored() {
  const dir = temporaryDir()
  const live = await newTarget({ dir, topics: { t: { partitions: 2 } } })
  await live.broker.seed('t', ROWS)
  await live.commit('g', 1n)
  return { dir, live, logDir: (await once(live.broker, temporaryDir())).root }
}

/** Runs the command of the notes twice, and returns what it has restored. */
async function follow(notes: string, target: Target) {
  newStateDirectory()
  const [, line = ''] = /"kafkats (restore .*) --bootstrap-server HOST:PORT"/.exec(notes) ?? []
  for (let run = 0; run < 2; run++) {
    const { exitStatus, output } = await runLine(`${line} ${target.flags.join(' ')}`)
    expect(exitStatus, output).toBe(0)
  }
  return target.values('t-old')
}

it('gives the command that restores a partition which the cluster has lost', async () => {
  const { dir, live, logDir } = await mirrored()
  await live.broker.close()
  for (const name of ['t-1', 'recovery-point-offset-checkpoint', 'replication-offset-checkpoint'])
    rmSync(join(dir, name), { recursive: true })
  const again = await newTarget({ dir })
  const { notes } = await once(again.broker, logDir)
  for (const text of [notes.join('\n'), (await again.restore(logDir, '--dry-run')).stderr])
    expect(await follow(text, await newTarget())).toEqual(['b'])
})

it('gives one command for all partitions of a topic that was created again', async () => {
  const { live, logDir } = await mirrored()
  const admin = await adminOf(live.bootstrap)
  await admin.deleteTopics({ topics: ['t'] })
  await admin.createTopics({ topics: [{ topic: 't' }] })
  const { notes } = await once(live.broker, logDir)
  for (const text of [notes.join('\n'), (await live.restore(logDir, '--dry-run')).stderr])
    expect((await follow(text, await newTarget())).sort()).toEqual(['a', 'b'])
})

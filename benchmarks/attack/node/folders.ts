import { strict as assert } from 'node:assert'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, rmSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Attack, batch, createTopics, fetchOf, produceTo } from '../attacks.ts'
import { AttackClient } from '../client.ts'
import { FETCH, PRODUCE } from '../exchanges.ts'

const FIRST_SEGMENT = `t-0/${'0'.repeat(20)}.log`

async function append(port: number, name: string, count: number, bytes: number): Promise<void> {
  const client = await AttackClient.connect(port)
  for (let i = 0; i < count; i++) {
    const answer = await client.call(PRODUCE, 9, produceTo([{ name, records: batch(bytes) }]))
    assert.equal(answer?.responses[0]?.partitionResponses[0]?.errorCode, 0)
  }
}

/** Runs a second broker over the folder meanwhile. */
async function withSecond(root: string, work: (port: number) => Promise<void>): Promise<void> {
  const script = new URL('../../../scripts/dev-bundle.js', import.meta.url)
  const { devBundle } = (await import(script.href)) as { readonly devBundle: () => string }
  const words = [join(devBundle(), 'bin/run.js'), 'serve', root, '--listen', '127.0.0.1:0']
  const child = spawn(process.execPath, words)
  try {
    const said = await once(child.stdout, 'data', { signal: AbortSignal.timeout(20_000) })
    await work(Number(String(said[0]).split(':').at(-1)))
  } finally {
    child.kill('SIGKILL')
  }
}

/** Attacks by folders that change under the broker. */
export const ATTACKS_BY_FOLDERS: readonly Attack[] = [
  {
    name: 'folders: an older segment that is cut, and a consumer that also reads another topic',
    run: async (port, root) => {
      await createTopics(port, ['t', 'other'], 1, { 'segment.bytes': '1048576' })
      await append(port, 't', 150, 10_000)
      await append(port, 'other', 1, 100)
      truncateSync(join(root, FIRST_SEGMENT), 500_000)
      const topics = ['other', 't'].flatMap((name) => fetchOf(name, [0]).topics)
      for (let i = 0; i < 20; i++, await sleep(300)) {
        const client = await AttackClient.connect(port)
        if (await client.call(FETCH, 12, { ...fetchOf('t', []), topics })) return 'answered'
      }
      return assert.fail('20 fetches have ended their connections')
    },
  },
  {
    name: 'folders: a root that is removed, and a new broker there while the old one runs',
    retentionCheckMs: 1000,
    removesRoot: true,
    run: async (port, root) => {
      await createTopics(port, ['t'], 1, { 'retention.ms': '8000' })
      await append(port, 't', 10, 100)
      rmSync(root, { recursive: true })
      await withSecond(root, async (second) => {
        await createTopics(second, ['t'])
        await append(second, 't', 100, 100)
        assert.ok(existsSync(join(root, FIRST_SEGMENT)))
        await sleep(10_000)
      })
      await withSecond(root, async (third) => {
        const client = await AttackClient.connect(third)
        const data = (await client.call(FETCH, 12, fetchOf('t', [0])))?.responses[0]?.partitions[0]
        assert.ok(
          existsSync(join(root, FIRST_SEGMENT)),
          `100 records are gone: error ${data?.errorCode}`,
        )
        assert.equal(data?.highWatermark, 100n)
      })
      return 'the records stay'
    },
  },
]

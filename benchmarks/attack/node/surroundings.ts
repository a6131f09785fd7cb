import { strict as assert } from 'node:assert'
import { execFileSync } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { type Attack, createTopics, produceTo } from '../attacks.ts'
import { AttackClient } from '../client.ts'
import { PRODUCE } from '../exchanges.ts'

/** @returns the error code */
type Ask = (client: AttackClient) => Promise<number | undefined>

/** The broker gets no new descriptor meanwhile. @param root begins with `/proc/PID` */
async function withoutDescriptors<T>(root: string, work: () => Promise<T>): Promise<T> {
  const prlimit = (...words: string[]): string =>
    execFileSync('prlimit', [`--pid=${root.split('/')[2]}`, ...words], { encoding: 'utf8' }).trim()
  const before = prlimit('--nofile', '--noheadings', '--output=SOFT')
  prlimit('--nofile=3:')
  return work().finally(() => prlimit(`--nofile=${before}:`))
}

function producing(compressionType: 'none' | 'lz4' | 'zstd'): Ask {
  return async (client) => {
    const builder = new BatchBuilder({ compressionType })
    builder.append(BigInt(Date.now()), { key: null, value: Buffer.alloc(1000) })
    const request = produceTo([{ name: 't', records: builder.build() ?? null }])
    return (await client.call(PRODUCE, 9, request))?.responses[0]?.partitionResponses[0]?.errorCode
  }
}

/** Attacks by what happens around the process. */
export const ATTACKS_BY_SURROUNDINGS: readonly Attack[] = (['lz4', 'zstd'] as const).map(
  (codec) => ({
    name: `surroundings: a first ${codec} batch in a moment without descriptors, and a later one`,
    run: async (port, root) => {
      await createTopics(port, ['t'])
      const client = await AttackClient.connect(port)
      await producing('none')(client)
      const first = await withoutDescriptors(root, () => producing(codec)(client))
      await sleep(3000)
      const later = await producing(codec)(client)
      const outcome = `error code ${first}, later ${later}`
      assert(later === 0, outcome)
      return outcome
    },
  }),
)

// Memory that stays after things have come and gone.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Attack, range } from '../attacks.ts'
import { connectToCoordinators } from '../coordinators.ts'
import { ALTER_USER_SCRAM_CREDENTIALS, JOIN_GROUP } from '../exchanges.ts'
import { staticJoin } from '../groups.ts'

export const ATTACKS_BY_CYCLES: readonly Attack[] = [
  {
    name: 'cycles: users that stay among users whose salts change, of whom half then go',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const secret = { mechanism: 1, iterations: 4096, saltedPassword: Buffer.alloc(32, 2) }
      let kept = 0
      for (const end = Date.now() + 55_000; Date.now() < end && kept < 45_000;) {
        const upsertions = range(4000).map((i) =>
          i % 8 === 0
            ? { ...secret, name: `stays-${kept++}`, salt: Buffer.alloc(16, 1) }
            : { ...secret, name: `changes-${i}`, salt: Buffer.alloc(1024, kept) },
        )
        const answer = await client.call(ALTER_USER_SCRAM_CREDENTIALS, 0, {
          deletions: [],
          upsertions,
        })
        assert.equal(answer?.results[0]?.errorCode, 0)
      }
      for (let from = 0; from < kept; from += 500) {
        const deletions = range(250).map((i) => ({ name: `stays-${from + 2 * i}`, mechanism: 1 }))
        await client.call(ALTER_USER_SCRAM_CREDENTIALS, 0, { deletions, upsertions: [] })
      }
      // Garbage that makes V8 collect the heap.
      const protocols = [{ name: 'range', metadata: Buffer.alloc(1_000_000) }]
      for (let i = 0; i < 300; i++)
        await client.call(JOIN_GROUP, 9, { ...staticJoin(0), protocols })
      await sleep(15_000)
      return `${kept} users with salts of 16 bytes`
    },
  },
]

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { groupHash, topicHash } from '../../../src/server/groups/consumer/metadata-hash.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { FIXTURES } from '../../support/fixtures.ts'

/** Topics with what `Utils.computeTopicHash` and `computeGroupHash` of Kafka 4.1.0 make of them. */
const recorded = JSON.parse(
  readFileSync(join(FIXTURES, 'coordinators', 'metadata-hash.json'), 'utf8'),
) as readonly {
  readonly rack: string | null
  readonly topics: readonly {
    readonly name: string
    readonly id: string
    readonly partitions: number
    readonly hash: string
  }[]
  readonly groupHash: string
}[]

it('topics of a broker without a rack hash as in Kafka', () => {
  const { topics, groupHash: hash } =
    recorded.find(({ rack }) => rack === null) ?? expect.fail('none is without a rack')
  const hashes = new Map(
    topics.map(({ name, id, partitions }) => {
      const image = {
        name,
        topicId: id,
        partitions: Array.from({ length: partitions }, () => ({
          leaderEpoch: 0,
          partitionEpoch: 0,
        })),
      }
      return [name, topicHash(image)]
    }),
  )
  expect([...hashes.values()].map(String)).toEqual(topics.map((topic) => topic.hash))
  expect(String(runToCompletion(groupHash(hashes)))).toBe(hash)
})

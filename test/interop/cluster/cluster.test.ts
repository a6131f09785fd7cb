import { afterAll, beforeAll, expect, test } from 'vitest'
import { randomNumbers } from '../../../src/operations/bench/workload.ts'
import { play, verifyDirs } from './play.ts'
import { Stage } from './stage.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

/** A broker of Kafka and one of kafkats fail under load; `npm run test:cluster` does more of it with more of them. */
let stage: Stage

beforeAll(async () => {
  stage = await Stage.start({
    folder: temporaryDir(),
    controllers: 1,
    programs: ['kafka', 'kafkats'],
    random: randomNumbers(1),
    tell: () => undefined,
  })
}, 600_000)

afterAll(() => stage.close(), 60_000)

test.each([
  ['leaders', 2],
  ['links', 1],
])(
  'nothing is lost, and replicas stay equal: %s',
  async (name, rounds) => {
    const { problems } = await play(stage, name, { rounds, number: stage.faults })
    expect(problems).toEqual([])
  },
  1_200_000,
)

test('both leave directories without damage', async () => {
  expect(await verifyDirs(stage)).toEqual([])
}, 600_000)

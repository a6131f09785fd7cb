import { it } from 'vitest'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { EXHAUSTIVE, SEED } from '../../support/part.ts'
import { Sequence } from '../../support/repair-model/sequence.ts'

/** RUNS=2000 makes a campaign of it, and SEED=n RUNS=1 repeats the sequence n. */
const RUNS = Number(process.env['RUNS'] ?? (EXHAUSTIVE ? 120 : 2))

/** These have found faults that few sequences show. */
const RARE = [6, 107, 129, 134, 508, 1083, 1466]

it.each([...new Set([...Array.from({ length: RUNS }, (_, i) => SEED + i), ...RARE])])(
  'consumers see the model after each command of sequence %i',
  async (seed) => {
    await Sequence.run(temporaryDir(), seed)
  },
)

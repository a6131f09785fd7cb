import { expect, it } from 'vitest'
import { quotaKey } from '../../../../src/kafka/internal-topics/metadata/image.ts'
import { MetadataState } from '../../../../src/kafka/internal-topics/metadata/metadata-state.ts'

const NAMES = ['a', 'b', 'c'].map((end) => end.padStart(17_000, 'x'))

it('quotas of long names have short keys that differ', () => {
  const keys = NAMES.map((name) => quotaKey(new Map([['client-id', name]])))
  expect([...new Set(keys)].map(({ length }) => length)).toEqual([45, 45, 45])
})

it('an image takes a step for each name that V8 does not hash', () => {
  const state = new MetadataState()
  for (const name of NAMES) state.groupConfigs.set(name, new Map())
  expect([...state.imageInSteps('', 1)]).toHaveLength(3)
})

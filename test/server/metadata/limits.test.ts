import { expect, it } from 'vitest'
import type { MetadataChange } from '../../../src/cluster/metadata/image.ts'
import { emptyImage } from '../../../src/server/metadata/apply-change.ts'
import { checkLimits } from '../../../src/server/metadata/limits.ts'
import { served } from '../../support/server/served.ts'

const values = new Map([['consumer.session.timeout.ms', '50000']])
const ofGroup = (name: string): MetadataChange => ({
  kind: 'configure',
  resource: { type: 'group', name },
  values,
})

it('refuses one entry too many, and a long name, but no change of what exists', () => {
  const groupConfigs = new Map(Array.from({ length: 49_999 }, (_, i) => [`g${i}`, values]))
  const check = (...names: string[]): void =>
    checkLimits({ ...emptyImage('', 1), groupConfigs }, names.map(ofGroup))
  expect(() => check('new', 'g1', 'g2')).not.toThrow()
  expect(() => check('new', 'other')).toThrow('at most 50000 groups with settings')
  expect(() => check('x'.repeat(1025))).toThrow('a name has a length of 1025')
})

it('a broker refuses more partitions than it has memory for, and writes nothing', async () => {
  const { topics, metadata } = (await served({})).services
  const before = metadata.lastOffset
  expect(() => topics.create('wide', 2 ** 30, new Map())).toThrow(
    expect.objectContaining({ kafkaError: 'POLICY_VIOLATION' }),
  )
  expect(metadata.lastOffset).toBe(before)
})

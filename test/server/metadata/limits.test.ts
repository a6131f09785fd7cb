import { expect, it } from 'vitest'
import type { MetadataChange } from '../../../src/kafka/internal-topics/metadata/image.ts'
import { emptyImage } from '../../../src/server/metadata/apply-change.ts'
import { checkMetadataLimits } from '../../../src/server/metadata/limits.ts'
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
    checkMetadataLimits({ ...emptyImage('', 1), groupConfigs }, names.map(ofGroup))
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

it('the settings of the broker are bounded by number and length, and can always be removed', () => {
  const settings = (count: number, value: string): Map<string, string> =>
    new Map(Array.from({ length: count }, (_, i) => [`unknown.${i}`, value]))
  const check = (clusterConfigs: Map<string, string>, name: string, value?: string): void =>
    checkMetadataLimits({ ...emptyImage('', 1), clusterConfigs }, [
      {
        kind: 'configure',
        resource: { type: 'broker', name: '' },
        values: new Map([[name, value]]),
      },
    ])
  expect(() => check(settings(499, '1'), 'new', '1')).not.toThrow()
  expect(() => check(settings(500, '1'), 'new', '')).toThrow('at most 500 altered configs')
  expect(() => check(settings(32, 'x'.repeat(32_767)), 'new', '1')).toThrow('1048576 characters')
  expect(() => check(settings(600, '1'), 'unknown.1', '2')).not.toThrow()
  expect(() => check(settings(600, '1'), 'unknown.1')).not.toThrow()
  expect(() => check(new Map(), 'log.retention.ms', '1'.padStart(65, '0'))).toThrow('more than 64')
})

it('the long values of all topics are bounded together', () => {
  const ofLength = (length: number) => new Map([['cleanup.policy', 'delete'.padEnd(length)]])
  const topicConfigs = new Map(Array.from({ length: 1024 }, (_, i) => [`t${i}`, ofLength(16_384)]))
  const create = (length: number): void =>
    checkMetadataLimits({ ...emptyImage('', 1), topicConfigs }, [
      {
        kind: 'create-topic',
        name: 'new',
        topicId: '',
        partitionCount: 1,
        configs: ofLength(length),
      },
    ])
  expect(() => create(64)).not.toThrow()
  expect(() => create(65)).toThrow('characters in long values')
  const shorter = {
    kind: 'configure',
    resource: { type: 'topic', name: 't0' },
    values: ofLength(100),
  } as const
  expect(() => checkMetadataLimits({ ...emptyImage('', 1), topicConfigs }, [shorter])).not.toThrow()
})

it('refuses an index whose entries are too far apart', () => {
  const check = (bytes: number): void => {
    const values = new Map([['index.interval.bytes', String(bytes)]])
    checkMetadataLimits(emptyImage('', 1), [
      { kind: 'configure', resource: { type: 'topic', name: 't' }, values },
    ])
  }
  expect(() => check(1_048_576)).not.toThrow()
  expect(() => check(1_048_577)).toThrow('index.interval.bytes may be 1048576 at most')
})

it('the settings of all groups are bounded by number, and can always be changed', () => {
  const three = new Map([...values, ['a', '1'], ['b', '1']])
  const groupConfigs = new Map(Array.from({ length: 33_333 }, (_, i) => [`g${i}`, three]))
  const check = (...names: string[]): void =>
    checkMetadataLimits({ ...emptyImage('', 1), groupConfigs }, names.map(ofGroup))
  expect(() => check('new', 'g1')).not.toThrow()
  expect(() => check('new', 'other')).toThrow('at most 100000 settings of groups')
  groupConfigs.set('beyond', three)
  expect(() => check('g1')).not.toThrow()
})

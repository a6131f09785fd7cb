import { expect, it } from 'vitest'
import { type RetentionFacts, retentionRule } from '../../../src/operations/retain/rules.ts'

/** An ordinary topic in a log directory, with both limits given. */
const PLAIN: RetentionFacts = {
  topic: 'orders',
  named: 'no',
  isRetired: false,
  isTiered: false,
  compaction: undefined,
  own: {},
  wanted: { 'retention.ms': '10', 'retention.bytes': '20' },
}
const DELETING = { wanted: { ...PLAIN.wanted, 'cleanup.policy': 'delete' } }
const SHARES = { topic: '__share_group_state', ...DELETING }
const WINDOWS = { compaction: 'compact,delete', own: { 'retention.ms': '99' } }
const KSQL = { topic: '_confluent-ksql-default__command_topic' }

it.each<[Partial<RetentionFacts>, string]>([
  [{}, 'delete 10 20'],
  [{ wanted: {} }, 'delete -1 -1'],
  [{ own: { 'retention.ms': '-1' } }, 'delete 10 20'],
  [{ isRetired: true, named: 'topic' }, 'set-aside'],
  [{ isTiered: true }, 'tiered'],
  [{ isTiered: true, named: 'directory' }, 'tiered'],

  [SHARES, 'internal'],
  [{ ...SHARES, named: 'directory' }, 'internal compact 10 20'],
  [{ ...SHARES, named: 'topic' }, 'delete 10 20'],
  [{ topic: SHARES.topic, named: 'topic' }, 'compact 10 20'],

  [{ compaction: 'compact', ...DELETING }, 'compacted'],
  [{ compaction: 'compact', ...DELETING, named: 'directory' }, 'compacted compact 10 20'],
  [{ compaction: 'compact', ...DELETING, named: 'topic' }, 'delete 10 20'],
  [{ compaction: 'compact', named: 'topic' }, 'compact 10 20'],

  [WINDOWS, 'compacted compact,delete 99 -1'],
  [{ ...WINDOWS, ...DELETING, named: 'directory' }, 'compacted delete 99 -1'],
  [{ ...WINDOWS, wanted: { 'retention.ms': '500' } }, 'compacted compact,delete 500 -1'],
  [{ ...WINDOWS, wanted: { 'retention.ms': '-1' } }, 'compacted compact,delete -1 -1'],
  [{ ...WINDOWS, named: 'topic' }, 'compact,delete 10 20'],

  [KSQL, 'internal delete -1 -1'],
  [{ ...KSQL, own: { 'retention.bytes': '99' }, named: 'directory' }, 'internal delete -1 99'],
  [{ ...KSQL, named: 'topic' }, 'delete 10 20'],
])('a partition with %j gets: %s', (facts, expected) => {
  const { protection = [], isOpened, settings } = retentionRule({ ...PLAIN, ...facts })
  expect([protection, isOpened ? Object.values(settings) : []].flat().join(' ')).toBe(expected)
})

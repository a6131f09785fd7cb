import { expect, test } from 'vitest'
import type { ListedTopic } from '../../src/operations/summary/topics.ts'
import { withoutStyles } from '../../src/render/color.ts'
import { topicsText } from '../../src/render/summary/topics.ts'

const SMALL: ListedTopic = {
  topic: 'clicks',
  topicId: null,
  internal: false,
  partitions: 3,
  partitionsOfCluster: 3,
  records: 1201n,
  bytes: 13_000,
  segments: 4,
  firstTimestamp: BigInt(Date.UTC(2026, 0, 1, 10, 5)),
  lastTimestamp: BigInt(Date.UTC(2026, 0, 2, 11, 6)),
  leaderEpoch: 7,
  settings: {},
  replicatedBytes: 13_000,
  isReplicatedBytesComplete: true,
  unmeasuredBrokers: [],
}
const LARGE = { records: 1_234_567_890n, bytes: 5e11, replicatedBytes: 15e11, segments: 1200 }
const UNDATED = { firstTimestamp: null, lastTimestamp: null }

const KINDS: Record<string, Partial<ListedTopic>> = {
  'a directory': {},
  'one broker of several': { ...LARGE, partitionsOfCluster: 120, isReplicatedBytesComplete: false },
  'a cluster': { ...LARGE, segments: null, recordsAreEstimated: true },
  'a cluster without sizes': { bytes: null, replicatedBytes: null, segments: null },
  'tiered storage': { ...LARGE, remoteOffsets: 99_999_999_999n },
  'a list without counts': { ...UNDATED, records: null },
  'empty topics': { ...UNDATED, records: 0n, leaderEpoch: -1 },
}

function rowsOf(text: string): string[] {
  const lines = text.trimEnd().split('\n\n')[0]?.split('\n') ?? []
  return lines.slice(lines.findIndex((line) => line.includes('─')) + 1)
}

test.each(Object.entries(KINDS))('a topic of %s takes at most two lines', (_, kind) => {
  for (let length = 1; length <= 80; length++) {
    const names = ['clicks', 'n'.repeat(length)]
    const topics = names.map((topic) => ({ ...SMALL, ...kind, topic }))
    const text = topicsText(topics, { width: 80 })
    expect(text).not.toMatch(/.{81}/)
    const rows = rowsOf(text)
    expect(rows.length, text).toBeLessThanOrEqual(4)
    expect(rows.flatMap((line) => /^[a-z]\S*/.exec(line) ?? [])).toEqual(names)
    expect(withoutStyles(topicsText(topics, { width: 80, color: true }))).toBe(text)
  }
})

test('a name stands above its figures if they do not fit beside it', () => {
  const topics = [SMALL, { ...SMALL, ...LARGE, topic: 'shop.orders-restored' }]
  expect(topicsText(topics, { width: 80 })).toMatchInlineSnapshot(`
    "topic                                            bytes  first
    partitions        records  segments  epoch  replicated  last
    ──────────  ─────────────  ────────  ─────  ──────────  ────────────────
    clicks                                        12.7 KiB  2026-01-01 10:05
             3          1,201         4      7    12.7 KiB  2026-01-02 11:06
    shop.orders-restored                         465.7 GiB  2026-01-01 10:05
             3  1,234,567,890     1,200      7     1.4 TiB  2026-01-02 11:06

    "replicated" is the size of a topic with all its replicas.
    "
  `)
})

test('the longest name stays whole, and a note names the columns without room', () => {
  const topic = 'n'.repeat(239)
  const text = topicsText([{ ...SMALL, ...LARGE, topic }], { width: 80 })
  expect(text.replaceAll('\n', '')).toContain(topic)
  expect(rowsOf(text).slice(3)).toEqual([
    '         3  1,234,567,890  465.7 GiB     1.4 TiB  2026-01-01  2026-01-02',
  ])
  expect(text).toContain('There is no room for "epoch" and "segments"')
})

test('each of many rows keeps its name', () => {
  const topics = Array.from({ length: 100 }, (_, n) => {
    return { ...SMALL, topic: `shop.orders-restored-${n}`, leaderEpoch: n }
  })
  const pairs = topicsText(topics, { width: 80 }).matchAll(/restored-(\d+) .*\n.* (\d+) {2}2026/g)
  expect(Array.from(pairs, ([, name, epoch]) => [name, epoch])).toEqual(
    topics.map((_, n) => [String(n), String(n)]),
  )
})

test('the topics whose configs are hidden are named', () => {
  const topics = [SMALL, { ...SMALL, topic: 'secret', settings: null }]
  expect(topicsText(topics.map((each) => ({ ...each, segments: null })))).toContain(
    'The configs of secret are not known, because the user is not authorized',
  )
})

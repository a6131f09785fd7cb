import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import {
  leaderChangeBatch,
  metadataBatch,
} from '../../../../src/kafka/internal-topics/metadata/kraft-control.ts'
import { METADATA_DIR_NAME } from '../../../../src/kafka/internal-topics/metadata/metadata-log.ts'
import { ObservedLog } from '../../../../src/kafka/internal-topics/metadata/observed-log.ts'
import { encodeMetadataRecord } from '../../../../src/kafka/internal-topics/metadata/record-version.ts'
import { batchesIn } from '../../../../src/records/batches.ts'
import { runToCompletion } from '../../../../src/base/concurrency/steps.ts'
import { FIXTURES } from '../../../support/fixtures.ts'
import { metadataLines, orderedMetadata } from '../../../support/metadata-lines.ts'

const CHANGES = join(FIXTURES, 'quorum/changes')
const LEVEL = 27

const theirs = (): unknown[] =>
  orderedMetadata(readFileSync(join(CHANGES, 'image.ndjson'), 'utf8').trim().split('\n'))

const recorded = (name: string): Buffer => readFileSync(join(CHANGES, METADATA_DIR_NAME, name))

/** A batch with one new topic for each name. */
function topics(baseOffset: bigint, epoch: number, ...names: readonly string[]): Buffer {
  const values = names.map((name) => {
    const value = { name, topicId: name.padEnd(22, 'x') }
    return encodeMetadataRecord({ type: 'TopicRecord', value }, LEVEL)
  })
  return metadataBatch({ baseOffset, epoch, timestamp: 0n }, values)
}

const namesIn = (log: ObservedLog): string[] =>
  Array.from(log.state.topics.values(), ({ name }) => name)

describe('the log of real controllers', () => {
  it('gives the same image in pieces as at once', () => {
    const log = new ObservedLog()
    for (const batch of batchesIn(recorded('00000000000000000000.log'))) {
      // The high watermark follows an answer later.
      runToCompletion(
        log.appendInSteps(batch.buffer.subarray(0, batch.sizeInBytes), batch.baseOffset),
      )
      expect(log.committed.offset).toBe(batch.baseOffset)
    }
    runToCompletion(log.appendInSteps(Buffer.alloc(0), log.end.offset))
    expect(log.committed).toEqual({ offset: 2089n, epoch: 2 })
    expect(orderedMetadata(metadataLines(log.state))).toEqual(theirs())
  })

  it('continues after a snapshot, which replaces everything before', () => {
    const log = new ObservedLog()
    runToCompletion(log.appendInSteps(topics(0n, 1, 'of-another-life'), 1n))
    runToCompletion(
      log.restartInSteps(recorded('00000000000000002035-0000000002.checkpoint'), {
        offset: 2035n,
        epoch: 2,
      }),
    )
    const rest = [...batchesIn(recorded('00000000000000000000.log'))]
      .filter(({ baseOffset }) => baseOffset >= 2035n)
      .map((batch) => batch.buffer.subarray(0, batch.sizeInBytes))
    runToCompletion(log.appendInSteps(Buffer.concat(rest), 2089n))
    expect(orderedMetadata(metadataLines(log.state))).toEqual(theirs())
  })
})

describe('records that are not committed', () => {
  const log = (): ObservedLog => {
    const made = new ObservedLog()
    runToCompletion(made.appendInSteps(topics(0n, 1, 'a', 'b'), 2n))
    runToCompletion(made.appendInSteps(topics(2n, 1, 'c'), 2n))
    runToCompletion(
      made.appendInSteps(leaderChangeBatch({ baseOffset: 3n, epoch: 2, timestamp: 0n }, 7), 2n),
    )
    runToCompletion(made.appendInSteps(topics(4n, 2, 'd'), 2n))
    return made
  }

  it('are not in the state', () => {
    const { committed, end } = log()
    expect([namesIn(log()), committed, end]).toEqual([
      ['a', 'b'],
      { offset: 2n, epoch: 1 },
      { offset: 5n, epoch: 2 },
    ])
  })

  it.each([
    ['an epoch that we have', { offset: 4n, epoch: 2 }, { offset: 4n, epoch: 2 }],
    ['an epoch that we know more of', { offset: 2n, epoch: 1 }, { offset: 2n, epoch: 1 }],
    ['an epoch that we have all of', { offset: 3n, epoch: 1 }, { offset: 3n, epoch: 1 }],
  ])('go if the leader ends %s there', (_, diverging, end) => {
    const observed = log()
    expect(observed.truncate(diverging)).toBe(true)
    expect(observed.end).toEqual(end)
    runToCompletion(observed.appendInSteps(topics(end.offset, 3, 'e'), end.offset + 1n))
    expect(namesIn(observed)).toEqual(end.offset === 2n ? ['a', 'b', 'e'] : ['a', 'b', 'c', 'e'])
  })

  it('go, but what is committed stays', () => {
    const observed = log()
    expect(observed.truncate({ offset: 1n, epoch: 1 })).toBe(false)
    expect(observed.end).toEqual({ offset: 5n, epoch: 2 })
  })
})

describe('what is refused', () => {
  it('a gap', () => {
    const append = (): void =>
      runToCompletion(new ObservedLog().appendInSteps(topics(1n, 1, 'a'), 2n))
    expect(append).toThrow('a batch begins at offset 1 instead of 0')
  })

  it('a damaged batch', () => {
    const batch = topics(0n, 1, 'a')
    batch.writeUInt8(batch.readUInt8(batch.length - 3) ^ 1, batch.length - 3)
    expect(() => runToCompletion(new ObservedLog().appendInSteps(batch, 1n))).toThrow('crc')
  })

  it('a snapshot without its end', () => {
    const log = new ObservedLog()
    runToCompletion(log.appendInSteps(topics(0n, 1, 'a'), 1n))
    const snapshot = recorded('00000000000000002035-0000000002.checkpoint')
    const restart = (): void =>
      runToCompletion(log.restartInSteps(snapshot.subarray(0, -10), { offset: 2035n, epoch: 2 }))
    expect(restart).toThrow('the metadata snapshot at offset 2035 has no footer')
    expect(namesIn(log)).toEqual(['a'])
  })
})

it('a snapshot is replayed in steps, and counts only after the last', () => {
  const log = new ObservedLog()
  runToCompletion(log.appendInSteps(topics(0n, 1, 'a'), 1n))
  const snapshot = recorded('00000000000000002035-0000000002.checkpoint')
  const steps = log.restartInSteps(snapshot, { offset: 2035n, epoch: 2 })
  const seen = Array.from(steps, () => namesIn(log).join())
  expect(new Set(seen)).toEqual(new Set(['a']))
  expect(namesIn(log)).not.toContain('a')
})

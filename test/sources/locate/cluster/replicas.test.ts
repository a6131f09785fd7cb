import {
  cpSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join, relative } from 'node:path'
import { beforeEach, describe, expect, it } from 'vitest'
import { METADATA_DIR_NAME } from '../../../../src/kafka/internal-topics/metadata/metadata-log.ts'
import { Source, type SourceOptions } from '../../../../src/sources/locate/source.ts'
import { batchesIn } from '../../../../src/records/batches.ts'
import { PARTITION_LEADER_EPOCH_POSITION } from '../../../../src/records/layout.ts'
import { diskFileSystem, logFileName, topicIdIn } from '../../../../src/storage/index.ts'
import { setMeta } from '../../../support/dirs/replicas.ts'
import { temporaryDir } from '../../../support/dirs/temporary.ts'
import { logDirWith } from '../../../support/readers.ts'

const model = logDirWith(temporaryDir(), ['keyed-0'])
const TOPIC_ID = topicIdIn(diskFileSystem, join(model, 'keyed-0'))
const OTHER_ID = 'ckmGzLGRTFqDZNZ2RXHV2A'
const modelLog = readFileSync(join(model, 'keyed-0', logFileName(0n)))
const [first] = batchesIn(modelLog)
const BATCH = modelLog.subarray(0, first?.sizeInBytes)
const STEP = (first?.lastOffset ?? 0n) + 1n

let top: string
let notes: string
beforeEach(() => {
  top = temporaryDir()
})

interface Made {
  /** The epoch of each batch. */
  readonly epochs: readonly number[]
  /** How many of the batches retention has deleted. */
  readonly expired?: number
  /** An epoch without records at the end. */
  readonly led?: number
  readonly topicId?: string | null
  readonly name?: string
  /** Changes the last batch. */
  readonly harm?: (batch: Buffer) => Buffer | number
}

function broker(id: number, made: Made, logDir = join(top, `b${id}`)): string {
  const { epochs, expired = 0, led, topicId = TOPIC_ID, name = 'keyed-0', harm } = made
  const dir = join(logDir, name)
  const offsetOf = (i: number): bigint => BigInt(i) * STEP
  mkdirSync(dir, { recursive: true })
  cpSync(join(model, 'meta.properties'), join(logDir, 'meta.properties'))
  setMeta(logDir, { 'node.id': id, 'directory.id': null })
  const batches = epochs.map((epoch, i) => {
    const batch = Buffer.from(BATCH)
    batch.writeBigInt64BE(offsetOf(i))
    batch.writeInt32BE(epoch, PARTITION_LEADER_EPOCH_POSITION)
    const harmed = i === epochs.length - 1 && harm?.(batch)
    return Buffer.isBuffer(harmed) ? harmed : batch
  })
  writeFileSync(join(dir, logFileName(offsetOf(expired))), Buffer.concat(batches.slice(expired)))
  const starts = [...epochs, ...(led === undefined ? [] : [led])].flatMap((epoch, i) =>
    epoch === epochs[i - 1] ? [] : `${epoch} ${offsetOf(i)}\n`,
  )
  writeFileSync(join(dir, 'leader-epoch-checkpoint'), `0\n${starts.length}\n${starts.join('')}`)
  writeFileSync(
    join(logDir, 'recovery-point-offset-checkpoint'),
    `0\n1\nkeyed 0 ${offsetOf(epochs.length)}\n`,
  )
  if (topicId !== null)
    writeFileSync(join(dir, 'partition.metadata'), `version: 0\ntopic_id: ${topicId}`)
  return logDir
}

function addMetadata(logDir: string): string {
  cpSync(join(model, METADATA_DIR_NAME), join(logDir, METADATA_DIR_NAME), { recursive: true })
  return join(logDir, METADATA_DIR_NAME, logFileName(0n))
}

function sourceOf(paths = [top], options: SourceOptions = {}): Source {
  notes = ''
  const onNote = (text: string): void => void (notes += `${text}\n`)
  return new Source(diskFileSystem, paths, { topic: 'keyed', onNote, ...options })
}

const taken = (...given: Parameters<typeof sourceOf>): string[] =>
  sourceOf(...given)
    .partitions()
    .map(({ dir }) => relative(top, dir))

const flip = (batch: Buffer): number => batch.writeUInt8(batch.readUInt8(70) ^ 1, 70)

describe('the better replica is chosen over', () => {
  it.each<[string, Made, Made]>([
    ['one that is behind', { epochs: [0] }, { epochs: [0, 0] }],
    ['a longer stale leader', { epochs: [0, 0, 0] }, { epochs: [0, 1] }],
    ['a leader that wrote nothing', { epochs: [0], led: 5 }, { epochs: [0, 0] }],
    ['an empty leader', { epochs: [], led: 5 }, { epochs: [0] }],
    ['stale records that have expired', { epochs: [0] }, { epochs: [0, 1], expired: 2 }],
    ['one with less of the head', { epochs: [0, 0], expired: 1 }, { epochs: [0, 0] }],
    ['a torn end', { epochs: [0, 0], harm: (it) => it.subarray(0, 65) }, { epochs: [0] }],
    ['a damaged end', { epochs: [0, 1], harm: flip }, { epochs: [0, 1] }],
    ['one that would hide a loss', { epochs: [0] }, { epochs: [0, 0], harm: flip }],
    ['a stale one that would hide a loss', { epochs: [0, 0, 0] }, { epochs: [0, 1], harm: flip }],
    [
      'a false last epoch',
      { epochs: [0, 0], harm: (it) => it.writeInt32BE(64, PARTITION_LEADER_EPOCH_POSITION) },
      { epochs: [0, 0, 0] },
    ],
    [
      'a false last offset',
      { epochs: [0, 0], harm: (it) => it.writeUInt8(1, 5) },
      { epochs: [0, 0, 0] },
    ],
  ])('%s', (_, worse, better) => {
    broker(1, worse)
    broker(2, better)
    broker(3, worse)
    expect(taken()).toEqual(['b2/keyed-0'])
    expect(notes).toContain(`keyed-0 from ${join(top, 'b2')}`)
  })
})

it('chooses the same among equals in any order, and all on request', () => {
  const logDirs = [3, 1, 2].map((id) => broker(id, { epochs: [0] }))
  expect(taken(logDirs)).toEqual(['b1/keyed-0'])
  expect(taken(logDirs, { allReplicas: true })).toHaveLength(3)
  expect(taken(logDirs.map((logDir) => join(logDir, 'keyed-0')))).toHaveLength(3)
  expect(notes).toBe('')
})

it('keeps the order of the paths for partitions with one replica', () => {
  broker(1, { epochs: [0], name: 'keyed-1' })
  broker(2, { epochs: [0] })
  expect(taken()).toEqual(['b1/keyed-1', 'b2/keyed-0'])
})

it.each([true, false])('leaves out an earlier topic of the name (metadata: %s)', (hasMetadata) => {
  for (const name of ['keyed-0', 'keyed-1']) broker(1, { epochs: [7, 7], topicId: OTHER_ID, name })
  const logDir = broker(2, { epochs: [] })
  if (hasMetadata) addMetadata(logDir)
  else broker(3, { epochs: [] })
  expect(taken()).toEqual(['b2/keyed-0'])
  expect(notes).toMatch(/another id, is left out: .*keyed-0 and .*keyed-1/)
})

it('takes a topic that the metadata never had, with a note', () => {
  addMetadata(broker(1, { epochs: [0] }))
  broker(2, { epochs: [0], name: 'gone-0', topicId: OTHER_ID })
  expect(taken([top], { topic: undefined })).toContain('b2/gone-0')
  expect(taken([top], { topic: 'gone' })).toEqual(['b2/gone-0'])
  expect(notes).toContain('probably deleted')
})

it.each(['future', 'stray', 'delete'])('takes no %s directory', (suffix) => {
  broker(1, { epochs: [0, 1], name: `keyed-0.${'a'.repeat(32)}-${suffix}` })
  broker(2, { epochs: [0] })
  expect(taken()).toEqual(['b2/keyed-0'])
})

it('takes the newest metadata, even if it is damaged', () => {
  const [older = '', newer = ''] = [1, 2].map((id) => addMetadata(broker(id, { epochs: [0] })))
  const bytes = readFileSync(older)
  writeFileSync(older, bytes.subarray(0, [...batchesIn(bytes)].at(-1)?.place.position))
  expect(sourceOf().node().node.metadataDir).toBe(join(top, 'b2'))
  flip(bytes)
  writeFileSync(newer, bytes)
  expect(sourceOf().node().node.metadataDir).toBe(join(top, 'b2'))
  expect(notes).toContain('other files hold the same records')
})

it('finds the disks of brokers in their volumes, and behind links', () => {
  broker(1, { epochs: [0] }, join(top, 'kafka-1/data-0/kafka-log1'))
  broker(1, { epochs: [0], name: 'keyed-1' }, join(top, 'kafka-1/data-1/kafka-log1'))
  broker(2, { epochs: [0, 0] }, join(top, 'kafka-2/data-0/kafka-log2'))
  const best = ['kafka-2/data-0/kafka-log2/keyed-0', 'kafka-1/data-1/kafka-log1/keyed-1']
  expect(taken()).toEqual(best)
  expect(taken([join(top, 'kafka-1'), join(top, 'kafka-2')])).toEqual(best)
  symlinkSync(broker(3, { epochs: [1] }, temporaryDir()), join(top, 'link'))
  expect(sourceOf().replicas()[0]?.best?.brokerId).toBe(3)
})

it('knows a broker without meta.properties by its topic ids', () => {
  for (const id of [1, 2]) broker(id, { epochs: [0] })
  rmSync(join(broker(3, { epochs: [0, 0] }), 'meta.properties'))
  expect(taken()).toEqual(['b3/keyed-0'])
})

it('knows brokers from before cluster ids and topic ids by their batches', () => {
  for (const id of [1, 2]) {
    const logDir = broker(id, { epochs: [0, id], topicId: null })
    writeFileSync(join(logDir, 'meta.properties'), `version=0\nbroker.id=${id}\n`)
  }
  expect(taken()).toEqual(['b2/keyed-0'])
})

describe('does not merge', () => {
  it('two clusters', () => {
    const logDirs = [1, 2, 3, 4].map((id) => broker(id, { epochs: [id] }))
    for (const logDir of logDirs.slice(2)) setMeta(logDir, { 'cluster.id': OTHER_ID })
    expect(taken(logDirs)).toEqual(['b2/keyed-0', 'b4/keyed-0'])
    expect(notes).toContain('each copy of keyed-0')
    expect(() => sourceOf(logDirs).node()).toThrow(/b1 and .*b3 are not/)
    expect(() => taken()).toThrow('neither a partition nor a log directory')
  })

  it('two clusters with the same id', () => {
    const logDirs = [broker(1, { epochs: [0] }), broker(2, { epochs: [0], topicId: OTHER_ID })]
    for (const [i, logDir] of logDirs.entries()) {
      addMetadata(logDir)
      const state = {
        leaderId: i + 1,
        leaderEpoch: 1,
        votedId: -1,
        appliedOffset: 0,
        clusterId: '',
      }
      writeFileSync(
        join(logDir, METADATA_DIR_NAME, 'quorum-state'),
        JSON.stringify({ ...state, currentVoters: [{ voterId: i + 1 }], data_version: 0 }),
      )
    }
    expect(taken(logDirs)).toHaveLength(2)
  })

  it('two copies of one node', () => {
    renameSync(broker(1, { epochs: [0] }), join(top, 'copy'))
    expect(taken([join(top, 'copy'), broker(1, { epochs: [0] })])).toHaveLength(2)
    expect(notes).toContain('each copy of keyed-0')
  })
})

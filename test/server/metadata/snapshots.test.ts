import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { expect, it, vi } from 'vitest'
import {
  METADATA_DIR_NAME,
  readMetadataLog,
} from '../../../src/kafka/internal-topics/metadata/metadata-log.ts'
import { readMetadataImage } from '../../../src/kafka/internal-topics/metadata/read-metadata-image.ts'
import { NEWEST_LEVEL } from '../../../src/kafka/internal-topics/metadata/releases.ts'
import { snapshotsIn } from '../../../src/kafka/internal-topics/metadata/snapshot-files.ts'
import { Broker } from '../../../src/server/broker.ts'
import { KraftMetadataStore } from '../../../src/server/metadata/kraft-metadata-store.ts'
import { ReopeningMetadataStore } from '../../../src/server/metadata/reopening-metadata-store.ts'
import { MetadataSnapshots } from '../../../src/server/metadata/snapshots.ts'
import { writeSnapshot } from '../../../src/server/metadata/write-snapshot.ts'
import { runInBackground } from '../../../src/server/scheduling/background.ts'
import { ForwardingFileSystem } from '../../../src/storage/files/forwarding.ts'
import { diskFileSystem, type OpenFile, segmentBases } from '../../../src/storage/index.ts'
import type { Steps } from '../../../src/base/concurrency/steps.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { metadataLines } from '../../support/metadata-lines.ts'
import { changeFor, draws, plainImage } from '../../support/server/metadata-changes.ts'
import { verified } from '../../support/verified.ts'

const BETWEEN = 20_000

function snapshotOf(logDir: string, store: KraftMetadataStore): void {
  store.log.roll()
  writeSnapshot(diskFileSystem, logDir, store.log.logEndOffset, 1n)
}

function offsetsIn(logDir: string): { segments: readonly bigint[]; snapshots: readonly bigint[] } {
  const dir = join(logDir, METADATA_DIR_NAME)
  const snapshots = snapshotsIn(diskFileSystem, dir).map(({ offset }) => offset)
  return { segments: segmentBases(diskFileSystem, dir), snapshots }
}

function opened(
  finishDeletions: () => Steps<void> = function* () {
    yield
  },
): {
  logDir: string
  store: ReopeningMetadataStore
  snapshots: MetadataSnapshots
  grow: (name?: string, bytes?: number) => bigint
} {
  const logDir = temporaryDir()
  const opening = { open: () => KraftMetadataStore.openInSteps(logDir), dirExists: () => true }
  const store = ReopeningMetadataStore.open(opening, undefined)
  const snapshots = new MetadataSnapshots({ logDir, store, bytesBetween: BETWEEN, finishDeletions })
  atEndOfTest(() => snapshots.close().then(() => store.close()))
  const grow = (name = 'a', bytes = BETWEEN + 2000): bigint => {
    const values = new Map([['text', String(store.lastOffset).padEnd(bytes)]])
    store.apply([{ kind: 'configure', resource: { type: 'group', name }, values }])
    return store.lastOffset + 1n
  }
  return { logDir, store, snapshots, grow }
}

it('a snapshot holds what the log before it holds', async () => {
  await fc.assert(
    fc.property(
      fc.array(draws, { maxLength: 30 }),
      fc.integer({ min: 7, max: NEWEST_LEVEL }),
      (drawn, level) => {
        const logDir = temporaryDir()
        const store = KraftMetadataStore.open(logDir, { level })
        for (const draw of drawn) {
          const change = changeFor(draw, store.image)
          if (change !== undefined) store.apply([change])
        }
        snapshotOf(logDir, store)
        store.abandon()
        rmSync(join(logDir, METADATA_DIR_NAME, '00000000000000000000.log'))
        expect(plainImage(readMetadataImage(logDir) ?? expect.fail())).toEqual(
          plainImage(store.image),
        )
      },
    ),
    {
      numRuns: 15,
      examples: [[[{ kind: 'create-topic', pick: 0, count: 1, key: '', value: undefined }], 7]],
    },
  )
})

it.each(['broker-4.1.0', 'releases/4.2.1', 'releases/4.4.0'])(
  'a snapshot of %s has its records and its voters',
  (fixture) => {
    const logDir = temporaryDir()
    cpSync(join(FIXTURES, fixture), logDir, { recursive: true })
    const store = KraftMetadataStore.open(logDir)
    const before = readMetadataLog(diskFileSystem, logDir) ?? expect.fail()
    snapshotOf(logDir, store)
    store.abandon()
    const after = readMetadataLog(diskFileSystem, logDir) ?? expect.fail()
    expect(after.snapshotOffset).toBe(before.endOffset)
    expect(metadataLines(after.state)).toEqual(metadataLines(before.state))
    expect([after.voters, after.lastEpoch]).toEqual([before.voters, before.lastEpoch])
    expect(after.state.kraftVersion).toBe(before.state.kraftVersion)
    expect(after.snapshotStart.quorum).toEqual(before.snapshotStart.quorum)
  },
)

it('keeps two snapshots and the log after the older one', async () => {
  const { logDir, store, snapshots, grow } = opened()
  await snapshots.takeIfDue()
  expect(offsetsIn(logDir)).toEqual({ segments: [0n], snapshots: [] })
  const ends: bigint[] = []
  for (let i = 0; i < 3; i++) {
    grow()
    ends.push(grow())
    await snapshots.takeIfDue()
  }
  expect(offsetsIn(logDir)).toEqual({ segments: ends.slice(1), snapshots: ends.slice(1) })
  expect(verified([logDir]).findings.filter(({ severity }) => severity === 'error')).toEqual([])
  // As `verify` advises for a damaged one.
  rmSync(snapshotsIn(diskFileSystem, join(logDir, METADATA_DIR_NAME)).at(-1)?.file ?? '')
  expect(plainImage(readMetadataImage(logDir) ?? expect.fail())).toEqual(plainImage(store.image))
})

it('waits until the log has grown by the size of the last snapshot', async () => {
  const { logDir, snapshots, grow } = opened()
  grow('a')
  const end = grow('b')
  await snapshots.takeIfDue()
  grow()
  await snapshots.takeIfDue()
  expect(offsetsIn(logDir).snapshots).toEqual([end])
})

it('writes none before the directories of deleted topics are gone, and changes do not wait for that', async () => {
  let finish: (() => void) | undefined
  const { logDir, snapshots, grow } = opened(function* () {
    yield new Promise<void>((resolve) => (finish = resolve))
  })
  const end = grow()
  const taken = snapshots.takeIfDue()
  await expect.poll(() => finish).toBeDefined()
  grow()
  expect(offsetsIn(logDir).snapshots).toEqual([])
  finish?.()
  await taken
  expect(offsetsIn(logDir).snapshots).toEqual([end])
})

it('reports a failure once, and removes nothing', async () => {
  const { logDir, snapshots, grow } = opened()
  const end = grow()
  const first = join(logDir, METADATA_DIR_NAME, '00000000000000000000.log')
  writeFileSync(first, readFileSync(first).fill(7, 150, 160))
  await expect(snapshots.takeIfDue()).rejects.toThrow(/damaged/)
  await snapshots.takeIfDue()
  expect(offsetsIn(logDir)).toEqual({ segments: [0n, end], snapshots: [] })
})

it('a reader does without an old segment that goes while it reads', () => {
  const logDir = temporaryDir()
  const store = KraftMetadataStore.open(logDir)
  snapshotOf(logDir, store)
  store.close()
  class Removing extends ForwardingFileSystem {
    override open(path: string): OpenFile {
      if (path.endsWith('00000000000000000000.log')) rmSync(path)
      return super.open(path, 'read')
    }
  }
  const { endOffset } = readMetadataLog(diskFileSystem, logDir) ?? expect.fail()
  expect(readMetadataLog(new Removing(diskFileSystem), logDir)?.endOffset).toBe(endOffset)
})

it('a broker takes them, finishes deletions first, and starts from them', async () => {
  const dir = temporaryDir()
  const brokerConfig = { 'metadata.log.max.record.bytes.between.snapshots': '1' }
  const broker = await Broker.start({
    dir,
    port: 0,
    brokerConfig,
    topics: { kept: {}, gone: { partitions: 3 } },
  })
  atEndOfTest(() => broker.close())
  const { topics, metadata } = broker.services
  const finishDeletions = vi.spyOn(topics, 'finishDeletions')
  // A deletion that stands still after its record.
  const deletion = topics.deleteInSteps(metadata.image.topics.get('gone') ?? expect.fail())
  await runInBackground(deletion, () => !metadata.image.topics.has('gone'))
  await runInBackground(topics.finishDeletions(), () => false)
  expect(readdirSync(dir).filter((name) => /^gone-\d$/.test(name))).toEqual([])
  await expect.poll(() => offsetsIn(dir).snapshots.length, { timeout: 20_000 }).toBeGreaterThan(0)
  expect(finishDeletions.mock.calls.length).toBeGreaterThan(1)
  await broker.close()
  await using again = await Broker.start({ dir, port: 0 })
  expect([...again.services.metadata.image.topics.keys()]).toEqual(['kept'])
  expect(again.losses).toEqual([])
})

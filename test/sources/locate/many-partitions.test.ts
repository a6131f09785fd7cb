import { cpSync, statSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { topics } from '../../../src/operations/index.ts'
import { rootStateOf } from '../../../src/sources/locate/resolve-path.ts'
import { Source } from '../../../src/sources/locate/source.ts'
import { resultOf } from '../../../src/sources/operation.ts'
import { inspectOffsets } from '../../../src/operations/summary/offsets.ts'
import { listTopics } from '../../../src/operations/summary/topics.ts'
import { bytesToVerify } from '../../../src/operations/verify/plan.ts'
import { verify } from '../../../src/operations/verify/run.ts'
import {
  diskFileSystem,
  type FileSystem,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
  rereadOffsetCheckpoint,
  writeOffsetCheckpoint,
} from '../../../src/storage/index.ts'
import { CountingFileSystem } from '../../support/counting-file-system.ts'
import { sizedLog } from '../../support/folders/sized-log.ts'
import { temporaryFolder } from '../../support/folders/temporary.ts'
import { survey } from '../../../src/sources/locate/survey.ts'

const namesOf = (count: number): string[] => Array.from({ length: count }, (_, n) => `t${n}-0`)

function checkpoint(root: string, name: string, count: number, offset: bigint): void {
  writeOffsetCheckpoint(
    diskFileSystem,
    join(root, name),
    new Map(namesOf(count).map((each) => [each, offset])),
  )
}

/** Each topic has one partition with the offsets 1 to 9. */
function broker(count: number, nodeId = 1): string {
  const [root, log] = [temporaryFolder(), sizedLog({ batches: 2 })]
  for (const [n, name] of namesOf(count).entries()) {
    cpSync(log, join(root, name), { recursive: true })
    writeFileSync(
      join(root, name, 'partition.metadata'),
      `version: 0\ntopic_id: ${n}hBtE3USSg6flJqCxqDQDw`,
    )
  }
  checkpoint(root, LOG_START_OFFSET_CHECKPOINT_NAME, count, 1n)
  checkpoint(root, REPLICATION_OFFSET_CHECKPOINT_NAME, count, 10n)
  writeFileSync(
    join(root, 'meta.properties'),
    `version=1\nnode.id=${nodeId}\ncluster.id=OhBtE3USSg6flJqCxqDQDw\n`,
  )
  return root
}

type Job = (fs: FileSystem, root: string, dirs: readonly string[]) => unknown

const offsets = (source: Source): unknown => source.partitions().map((each) => inspectOffsets(each))

describe('a log directory of many partitions', () => {
  it.each<[string, number, Job]>([
    ['topics', 10, (fs, root) => listTopics(new Source(fs, [root]), {})],
    ['offsets', 6, (fs, root) => offsets(new Source(fs, [root]))],
    ['offsets of named partitions', 9, (fs, _, dirs) => offsets(new Source(fs, dirs))],
    [
      'verify of named partitions',
      50,
      (fileSystem, _, dirs) => {
        bytesToVerify(fileSystem, dirs)
        resultOf(verify(dirs, { fileSystem, deep: false, load: false, onFinding: () => undefined }))
      },
    ],
  ])(
    '%s reads no more checkpoints for more partitions, and makes at most %i calls for each',
    async (_, most, job) => {
      const costOf = async (count: number) => {
        const [root, counting] = [broker(count), new CountingFileSystem()]
        await job(
          counting.fs,
          root,
          namesOf(count).map((name) => join(root, name)),
        )
        const { calls, bytesRead } = counting
        const whole = calls.filter(({ name }) => name === 'readFile')
        const shared = calls.filter(
          ({ path }) => path === root || path.endsWith('offset-checkpoint'),
        )
        return {
          calls: calls.length,
          shared: shared.map(({ name, path }) =>
            path === root ? name : name + ' ' + basename(path),
          ),
          bytes: whole.reduce(
            (sum, { path }) => sum + (statSync(path, { throwIfNoEntry: false })?.size ?? 0),
            bytesRead,
          ),
        }
      }
      const [few, many] = [await costOf(2), await costOf(8)]
      expect(many.shared).toEqual(few.shared)
      expect(many.bytes).toBeLessThanOrEqual(4 * few.bytes)
      expect((many.calls - few.calls) / 6).toBeLessThanOrEqual(most)
    },
  )

  it.each([[[1]], [[1, 2]]])('passes the other topics of the nodes %j by their names', (ids) => {
    const callsFor = (count: number): string[] => {
      const { fs, calls } = new CountingFileSystem()
      const source = new Source(
        fs,
        ids.map((id) => broker(count, id)),
        { topic: 't0' },
      )
      expect(source.logs()).toHaveLength(1)
      survey(source, 'records')
      survey(source, 'files')
      return calls
        .map(({ path }) => path)
        .filter((path) => /[/\\]t\d-0/.test(path))
        .map((path) => basename(path))
    }
    expect(callsFor(8)).toEqual(callsFor(1))
  })

  it('shows a reader a checkpoint that was replaced by one of the same size', () => {
    const root = broker(1)
    const partitions = new Source(diskFileSystem, [root]).partitions()
    const starts = () => partitions.map((each) => rootStateOf(each)?.logStartOffset)
    expect(starts()).toEqual([1n])
    checkpoint(root, LOG_START_OFFSET_CHECKPOINT_NAME, 1, 7n)
    expect(starts()).toEqual([7n])
  })

  it('parses a checkpoint again only if its bytes differ', () => {
    const root = broker(1)
    const read = () =>
      rereadOffsetCheckpoint(diskFileSystem, join(root, LOG_START_OFFSET_CHECKPOINT_NAME))
    expect(read()).toBe(read())
    checkpoint(root, LOG_START_OFFSET_CHECKPOINT_NAME, 1, 7n)
    expect(read().get('t0-0')).toBe(7n)
  })

  it('shows a second call of the library what has changed', async () => {
    const root = broker(1)
    expect(await topics(root)).toMatchObject([{ records: 9n }])
    cpSync(join(root, 't0-0'), join(root, 't1-0'), { recursive: true })
    checkpoint(root, LOG_START_OFFSET_CHECKPOINT_NAME, 1, 7n)
    expect(await topics(root)).toMatchObject([{ records: 3n }, { records: 10n }])
  })
})

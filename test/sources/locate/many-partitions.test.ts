import { cpSync, statSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { topics } from '../../../src/operations/index.ts'
import { logDirStateOf } from '../../../src/sources/locate/resolve-path.ts'
import { Source } from '../../../src/sources/locate/source.ts'
import { walkToEndSync } from '../../../src/sources/operation.ts'
import { inspectOffsets } from '../../../src/operations/summary/offsets.ts'
import { listTopics } from '../../../src/operations/summary/topics.ts'
import { bytesToVerify } from '../../../src/operations/verify/thread-plan.ts'
import { verifyPaths } from '../../../src/operations/verify/run.ts'
import {
  diskFileSystem,
  type FileSystem,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
  rereadOffsetCheckpoint,
  writeOffsetCheckpoint,
} from '../../../src/storage/index.ts'
import { CountingFileSystem } from '../../support/counting-file-system.ts'
import { sizedLog } from '../../support/dirs/sized-log.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { survey } from '../../../src/sources/locate/survey.ts'

const namesOf = (count: number): string[] => Array.from({ length: count }, (_, n) => `t${n}-0`)

function checkpoint(logDir: string, name: string, count: number, offset: bigint): void {
  writeOffsetCheckpoint(
    diskFileSystem,
    join(logDir, name),
    new Map(namesOf(count).map((each) => [each, offset])),
  )
}

/** Each topic has one partition with the offsets 1 to 9. */
function broker(count: number, nodeId = 1): string {
  const [logDir, log] = [temporaryDir(), sizedLog({ batches: 2 })]
  for (const [n, name] of namesOf(count).entries()) {
    cpSync(log, join(logDir, name), { recursive: true })
    writeFileSync(
      join(logDir, name, 'partition.metadata'),
      `version: 0\ntopic_id: ${n}hBtE3USSg6flJqCxqDQDw`,
    )
  }
  checkpoint(logDir, LOG_START_OFFSET_CHECKPOINT_NAME, count, 1n)
  checkpoint(logDir, REPLICATION_OFFSET_CHECKPOINT_NAME, count, 10n)
  writeFileSync(
    join(logDir, 'meta.properties'),
    `version=1\nnode.id=${nodeId}\ncluster.id=OhBtE3USSg6flJqCxqDQDw\n`,
  )
  return logDir
}

type Job = (fs: FileSystem, logDir: string, dirs: readonly string[]) => unknown

const offsets = (source: Source): unknown => source.partitions().map((each) => inspectOffsets(each))

describe('a log directory of many partitions', () => {
  it.each<[string, number, Job]>([
    ['topics', 10, (fs, logDir) => listTopics(new Source(fs, [logDir]), {})],
    ['offsets', 6, (fs, logDir) => offsets(new Source(fs, [logDir]))],
    ['offsets of named partitions', 9, (fs, _, dirs) => offsets(new Source(fs, dirs))],
    [
      'verify of named partitions',
      50,
      (fileSystem, _, dirs) => {
        bytesToVerify(fileSystem, dirs)
        walkToEndSync(
          verifyPaths(dirs, { fileSystem, deep: false, load: false, onFinding: () => undefined }),
        )
      },
    ],
  ])(
    '%s reads no more checkpoints for more partitions, and makes at most %i calls for each',
    async (_, most, job) => {
      const costOf = async (count: number) => {
        const [logDir, counting] = [broker(count), new CountingFileSystem()]
        await job(
          counting.fs,
          logDir,
          namesOf(count).map((name) => join(logDir, name)),
        )
        const { calls, bytesRead } = counting
        const whole = calls.filter(({ name }) => name === 'readFile')
        const shared = calls.filter(
          ({ path }) => path === logDir || path.endsWith('offset-checkpoint'),
        )
        return {
          calls: calls.length,
          shared: shared.map(({ name, path }) =>
            path === logDir ? name : name + ' ' + basename(path),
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
    const logDir = broker(1)
    const partitions = new Source(diskFileSystem, [logDir]).partitions()
    const starts = () => partitions.map((each) => logDirStateOf(each)?.logStartOffset)
    expect(starts()).toEqual([1n])
    checkpoint(logDir, LOG_START_OFFSET_CHECKPOINT_NAME, 1, 7n)
    expect(starts()).toEqual([7n])
  })

  it('parses a checkpoint again only if its bytes differ', () => {
    const logDir = broker(1)
    const read = () =>
      rereadOffsetCheckpoint(diskFileSystem, join(logDir, LOG_START_OFFSET_CHECKPOINT_NAME))
    expect(read()).toBe(read())
    checkpoint(logDir, LOG_START_OFFSET_CHECKPOINT_NAME, 1, 7n)
    expect(read().get('t0-0')).toBe(7n)
  })

  it('shows a second call of the library what has changed', async () => {
    const logDir = broker(1)
    expect(await topics(logDir)).toMatchObject([{ records: 9n }])
    cpSync(join(logDir, 't0-0'), join(logDir, 't1-0'), { recursive: true })
    checkpoint(logDir, LOG_START_OFFSET_CHECKPOINT_NAME, 1, 7n)
    expect(await topics(logDir)).toMatchObject([{ records: 3n }, { records: 10n }])
  })
})

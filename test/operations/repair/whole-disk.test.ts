import { basename, dirname } from 'node:path'
import { describe, expect, test } from 'vitest'
import { ConsumerImpact } from '../../../src/operations/groups/consumer-impact.ts'
import { repairEach } from '../../../src/operations/repair/each-partition.ts'
import {
  type PartitionRecoveryOptions,
  RECOVERY,
} from '../../../src/operations/recover/partition.ts'
import { REINDEXING } from '../../../src/operations/reindex/run.ts'
import { Source } from '../../../src/sources/locate/source.ts'
import type { FaultFileSystem } from '../../support/fault-file-system.ts'
import {
  closedDozen,
  DAMAGES,
  DIRS,
  killedDozen,
  POINTS,
  pointsOf,
  ROOT,
} from '../../support/dirs/dozen-partitions.ts'
import { durable, repairOptions } from '../../support/dirs/repair-disk.ts'
import { partOfRow } from '../../support/part.ts'

type Kind = typeof RECOVERY

function repairAll(
  fs: FaultFileSystem,
  kind: Kind,
  {
    locksEach = false,
    plansAhead = true,
    ...own
  }: Partial<PartitionRecoveryOptions> & { locksEach?: boolean; plansAhead?: boolean } = {},
) {
  const options = repairOptions(fs, { acceptLoss: true, ...own })
  const observers = { consequences: new ConsumerImpact() }
  const repair: Kind['repair'] = (target, given) => {
    const result = kind.repair(target, given)
    return kind.inspect?.(result, target, given) ?? result
  }
  return repairEach(new Source(fs, [ROOT]), options, repair, observers, {
    locksEach,
    ...(plansAhead && { kind }),
  })
}

/** The syncs and renames, without the random numbers in the names of locks. */
function record(fs: FaultFileSystem): string[] {
  const operations: string[] = []
  fs.onOperation = (operation, _, path) => {
    if (/sync|rename/.test(operation))
      operations.push(`${operation} ${path.replace(/\.lock\..*/, '.lock')}`)
  }
  return operations
}

const ALL_DAMAGES = Object.fromEntries(Object.values(DAMAGES).map((each, i) => [2 + 2 * i, each]))
const OPTIONS = [{}, { backup: false }, { recoveryPoint: 0n }, { dryRun: true }]

describe.each<[string, Kind]>([
  ['recover', RECOVERY],
  ['reindex', REINDEXING],
])('%s under one lock', (_, kind) => {
  test.each(
    [killedDozen, closedDozen].flatMap((diskOf, row) =>
      partOfRow(row + Number(kind === RECOVERY), OPTIONS, 2).map(
        (own) => [diskOf.name, own, diskOf] as const,
      ),
    ),
  )('gives the results and files of a lock for each partition: %s, %o', async (_, own, diskOf) => {
    const [once, each] = [diskOf(ALL_DAMAGES), diskOf(ALL_DAMAGES)]
    expect(await repairAll(once, kind, own)).toEqual(
      await repairAll(each, kind, { ...own, locksEach: true }),
    )
    expect(once.contents()).toEqual(each.contents())
    expect(once.openFiles).toEqual([])
  })
})

describe('recover after a kill', () => {
  test('locks once, syncs the disk once, and then writes the recovery points', async () => {
    const fs = killedDozen()
    const operations = record(fs)
    await repairAll(fs, RECOVERY)
    expect(operations).toEqual([
      `sync ${ROOT}/.lock`,
      `sync-directory ${ROOT}`,
      `sync-disk ${DIRS[0]}`,
      `sync ${POINTS}.tmp`,
      `rename ${POINTS}.tmp`,
      `sync-directory ${ROOT}`,
    ])
  })

  test('syncs each file where the whole disk cannot be synced', async () => {
    const fs = killedDozen()
    fs.syncsWholeDisk = false
    const operations = record(fs)
    await repairAll(fs, RECOVERY)
    expect(operations.filter((each) => each.startsWith(`rename ${POINTS}`))).toHaveLength(1)
    expect(durable(fs).contents()).toMatchObject(fs.contents())
  })

  test('syncs the files of a partition that is on another disk', async () => {
    const fs = killedDozen()
    const openDisk = fs.openDisk.bind(fs)
    fs.openDisk = (path) =>
      Object.assign(openDisk(path) ?? expect.unreachable(), {
        contains: (dir: string) => dir !== DIRS[5],
      })
    const operations = record(fs)
    await repairAll(fs, RECOVERY)
    const synced = operations.flatMap((each) => /^sync (.*)\.log$/.exec(each)?.[1] ?? [])
    expect(new Set(synced.map((path) => dirname(path)))).toEqual(new Set([DIRS[5]]))
  })

  test.each(Object.entries(DAMAGES))(
    'keeps every sync of the whole repair of a partition with %s',
    async (name, damage) => {
      const syncsOf = async (locksEach: boolean) => {
        const fs = killedDozen({ 5: damage })
        const operations = record(fs)
        await repairAll(fs, RECOVERY, {
          locksEach,
          plansAhead: false,
          backup: name === 'a wrong index',
        })
        return operations.filter((each) => /\/events-5\b/.test(each))
      }
      expect(await syncsOf(false)).toEqual(await syncsOf(true))
    },
  )

  test.each([
    ['a torn end', {}],
    ['a lost end', {}],
    ['no indexes', { recoveryPoint: 0n, plansAhead: false }],
  ] as const)('stores the recovery point at once for %s, %o', async (name, own) => {
    const fs = killedDozen({ 5: DAMAGES[name] })
    let stored: bigint | undefined
    fs.onOperation = (_, __, path) => {
      if (path.startsWith(`${DIRS[6]}/`)) stored ??= pointsOf(durable(fs)).get('events-5')
    }
    await repairAll(fs, RECOVERY, own)
    expect(stored).toBe(pointsOf(fs).get('events-5'))
  })

  test.each([
    ['at the end', 1, DIRS.slice(6)],
    ['before a truncation', 0, DIRS.slice(0, 5)],
  ])('fails for the partitions that wait for a sync that fails %s', async (_, failing, failed) => {
    const fs = killedDozen({ 5: DAMAGES['a torn end'] })
    const before = pointsOf(fs)
    let count = 0
    fs.failWhen((operation) => operation === 'sync-disk' && count++ === failing)
    const results = [await repairAll(fs, RECOVERY)].flat()
    const errors = results.flatMap((result) => ('error' in result ? result.partition : []))
    expect(errors).toEqual(failed)
    const unchanged = DIRS.filter(
      (dir) => pointsOf(fs).get(basename(dir)) === before.get(basename(dir)),
    )
    expect(unchanged).toEqual(failed)
    expect(fs.exists(`${ROOT}/.lock`)).toBe(false)
  })
})

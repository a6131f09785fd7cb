import { rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { MissingOffsets } from '../../../src/sources/losses/missing-offsets.ts'
import { diskFileSystem, Log } from '../../../src/storage/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

interface Case {
  /** The four keys of each closed segment. The cleaner's checkpoint lies at the second. */
  readonly keys?: string
  readonly emptied?: readonly string[]
  readonly removed?: readonly string[]
  /** The snapshot that a restart has left inside a segment. */
  readonly restartAt?: number
  /** The segment whose transaction index has an entry. */
  readonly abortIn?: number
  readonly policy?: string
}

const filesOf = (base: number) => ['log', 'index', 'timeindex'].map((kind) => `${base}.${kind}`)

it.each<[string, string, Case]>([
  ['follows the checkpoint', 'unknown', {}],
  ['has the snapshot of a restart', 'unknown', { restartAt: 6 }],
  [
    'follows unique keys',
    'unknown',
    { keys: 'wxyz cdef abab abab', emptied: filesOf(8), restartAt: 10 },
  ],
  ['follows a repeated key', 'lost', { emptied: filesOf(8), restartAt: 10 }],
  [
    'follows a key of the clean part',
    'lost',
    { keys: 'wxyz cdxf abab abab', emptied: filesOf(8), restartAt: 10 },
  ],
  ['comes right before a key of the clean part', 'lost', { keys: 'wxyz abab xbab' }],
  [
    'comes right before a repeated key',
    'lost',
    { keys: 'wxyz cdef abab dbab', emptied: filesOf(8), restartAt: 10 },
  ],
  ['may have filled the map before a key recurs', 'unknown', { keys: 'wxyz aaaa axyz' }],
  ['may have had only aborted records', 'unknown', { keys: 'wxyz abab xbab', abortIn: 8 }],
  ['follows a repetition within the clean part', 'unknown', { keys: 'wwww abab abab' }],
  ['is the last closed one', 'lost', { keys: 'wxyz abab' }],
  ['has entries in an index', 'lost', { emptied: ['4.log', '4.timeindex'] }],
  ['has no indexes', 'lost', { removed: ['4.index', '4.timeindex'] }],
  ['has an empty snapshot', 'lost', { emptied: [...filesOf(4), '4.snapshot'] }],
  ['precedes a missing one', 'lost', { emptied: filesOf(0), removed: filesOf(4) }],
  ['is not compacted any more', 'lost', { policy: 'delete' }],
])('the offsets of an empty segment that %s are %s', (_, fate, each) => {
  const { keys = 'wxyz abab abab abab', emptied = filesOf(4), removed = [], restartAt } = each
  const logDir = temporaryDir()
  const dir = join(logDir, 'prices-0')
  const log = Log.open(dir, { config: { 'index.interval.bytes': '1' }, now: () => 1n })
  for (const word of keys.split(' ')) {
    for (const key of word) {
      const builder = new BatchBuilder()
      builder.append(1n, { key: Buffer.from(key), value: Buffer.of(1) })
      log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
      if (Number(log.logEndOffset) === restartAt) log.producerState.takeSnapshot()
    }
    log.roll()
  }
  log.segments
    .find(({ baseOffset }) => Number(baseOffset) === each.abortIn)
    ?.txnIndex.append({ producerId: 7n, firstOffset: 4n, lastOffset: 11n, lastStableOffset: 12n })
  log.close()
  writeFileSync(join(logDir, 'recovery-point-offset-checkpoint'), '0\n0\n')
  writeFileSync(join(logDir, 'cleaner-offset-checkpoint'), '0\n1\nprices 0 4\n')
  const pathOf = (name: string) =>
    join(
      dir,
      name.replace(/^\d+/, (base) => base.padStart(20, '0')),
    )
  for (const name of emptied) truncateSync(pathOf(name))
  for (const name of removed) rmSync(pathOf(name))
  const config = { 'cleanup.policy': each.policy ?? 'compact' }
  expect(new MissingOffsets({ fs: diskFileSystem, dir }, { config }).within()).toMatchObject([
    { fate },
  ])
})

import { chmodSync, chownSync, existsSync, readdirSync, rmSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import Append from '../../../src/commands/append.ts'
import Erase from '../../../src/commands/erase.ts'
import Reindex from '../../../src/commands/reindex.ts'
import Restore from '../../../src/commands/restore.ts'
import Retain from '../../../src/commands/retain.ts'
import Truncate from '../../../src/commands/truncate.ts'
import { retainPartition } from '../../../src/operations/retain/partition.ts'
import {
  diskFileSystem,
  ForwardingFile,
  ForwardingFileSystem,
  type OpenFile,
  type OpenMode,
  PartitionWriter,
  storageIoError,
} from '../../../src/storage/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { dirBytes } from '../../support/dirs/repaired.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'
import { needLinux } from '../../support/linux.ts'

/** Refuses every write until a segment has been removed. */
class RefusingDisk extends ForwardingFileSystem {
  code: string | undefined = 'ENOSPC'

  override remove(path: string): void {
    if (/\.log(\.deleted)?$/.test(path) && this.exists(path)) this.code = undefined
    super.remove(path)
  }

  override open(path: string, mode: OpenMode): OpenFile {
    const file = super.open(path, mode)
    const write = (bytes: Uint8Array, position: number): void => {
      if (this.code !== undefined) throw storageIoError('write to', path, { code: this.code })
      file.write(bytes, position)
    }
    return Object.assign(new ForwardingFile(file), { write })
  }

  override makeDirectory(dir: string): void {
    throw storageIoError('create directory', dir, { code: this.code })
  }
}

function retain(dir: string, bytes: number, fs = diskFileSystem, backup = false) {
  const config = { 'retention.bytes': String(bytes) }
  const options = { fs, config, now: 0n, dryRun: false, backup, brokerIsStopped: true }
  return retainPartition({ dir, displayPath: 'payments-0' }, options)
}

describe('retain on a full disk', () => {
  it.each(
    [100_000, 0].flatMap((bytes) =>
      ['closed', 'crashed', 'alone'].map((state) => ({ bytes, state })),
    ),
  )(
    'leaves what it leaves on any other, for $bytes bytes of a log that is $state',
    ({ bytes, state }) => {
      const [full, roomy] = [new RefusingDisk(diskFileSystem), diskFileSystem].map((fs) => {
        const dir =
          state === 'alone'
            ? copyFixture('broker-4.1.0/payments-0')
            : join(copyFixture('broker-4.1.0'), 'payments-0')
        if (state === 'crashed') rmSync(join(dir, '../.kafka_cleanshutdown'))
        return {
          result: retain(dir, bytes, fs),
          files: dirBytes(dir),
          root: dirBytes(dirname(dir)),
        }
      })
      expect(full?.result.segmentsRemoved).toBeGreaterThan(20)
      expect(full).toEqual(roomy)
    },
  )

  it('succeeds without a change if no segment is to go', () => {
    const dir = join(copyFixture('broker-4.1.0'), 'keyed-0')
    expect(retain(dir, 1e9, new RefusingDisk(diskFileSystem)).filesChanged).toEqual([])
    expect(existsSync(join(dir, '../.kafka_cleanshutdown'))).toBe(true)
  })
})

it('an append on a full disk leaves the log directory shut down cleanly', () => {
  const logDir = copyFixture('broker-4.1.0')
  const before = dirBytes(logDir)
  const options = { fs: new RefusingDisk(diskFileSystem), keepCutsFor: 'append' }
  expect(() => PartitionWriter.open(join(logDir, 'keyed-0'), options)).toThrow('the disk is full')
  expect(dirBytes(logDir)).toEqual(before)
})

it.each([
  ['ENOSPC', /^free some space/],
  ['EACCES', /^Run as the user/],
])('a backup that fails with %s gets its own advice', (code, hint) => {
  const fs = Object.assign(new RefusingDisk(diskFileSystem), { code })
  expect(() => retain(copyFixture('broker-4.1.0/payments-0'), 0, fs, true)).toThrow(
    expect.objectContaining({ hint: expect.stringMatching(hint) as string }) as Error,
  )
})

it.each([
  { file: 0o664, directory: 0o775, uid: 0 },
  { file: 0o600, directory: 0o700, uid: 1001 },
])(
  'all that commands write has the permissions of the log directory (owner $uid)',
  async ({ file, directory, uid }) => {
    needLinux()
    const logDir = copyFixture('broker-4.1.0')
    const paths = () =>
      ['.', ...readdirSync(logDir, { recursive: true, encoding: 'utf8' })].map((name) =>
        join(logDir, name),
      )
    const kinds = () =>
      new Set(
        paths()
          .map((path) => statSync(path))
          .map((it) => `${it.mode.toString(8)} ${it.uid}:${it.gid}`),
      )
    for (const path of paths()) {
      chmodSync(path, statSync(path).isFile() ? file : directory)
      if (process.getuid?.() === 0) chownSync(path, uid, 1002)
    }
    const before = kinds()
    const dir = join(logDir, 'payments-0')
    const foreign = join(temporaryDir(), 'foreign-0')
    for (const each of [foreign, join(logDir, 'new-0'), dir])
      await runCommand(Append, [each], { stdin: 'a\n' })
    await succeeds(Erase, dir, '--offset=0-300')
    rmSync(join(dir, '00000000000000000000.index'))
    await succeeds(Reindex, dir)
    const text = await succeeds(Truncate, dir, '--to-epoch=0')
    await succeeds(Restore, /removed is in (.*)/.exec(text)?.[1] ?? '')
    await succeeds(Retain, join(logDir, 'keyed-0'), '--config=retention.bytes=0')
    expect(kinds()).toEqual(before)
    // Its source is in a private directory, so only the broker keeps its rights.
    await succeeds(Adopt, foreign, '--into', logDir)
    const closed = [...before].map((kind) => kind.replace(/\d /, '0 '))
    expect(kinds()).toEqual(new Set([...before, ...closed]))
  },
)

import { join, sep } from 'node:path'
import { expect, it, test } from 'vitest'
import { Source } from '../../../src/sources/locate/source.ts'
import { checkedInfoOf } from '../../../src/operations/summary/info.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import type { FileStat, OpenFile, OpenMode } from '../../../src/storage/files/file-system.ts'
import { ForwardingFileSystem } from '../../../src/storage/files/forwarding.ts'
import { storageIoError } from '../../../src/storage/files/io-errors.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { verified } from '../../support/verified.ts'

const ROOT = join(FIXTURES, 'broker-4.1.0')

/** The disk for a user who may not read one file, or look into one directory. */
class DeniedFileSystem extends ForwardingFileSystem {
  readonly #denied: string

  constructor(name: string) {
    super(diskFileSystem)
    this.#denied = join(ROOT, name)
  }

  #ensureAllowed(action: string, path: string, isDenied = path === this.#denied): void {
    if (!isDenied && !path.startsWith(this.#denied + sep)) return
    throw storageIoError(action, path, Object.assign(new Error('EACCES'), { code: 'EACCES' }))
  }

  override open(path: string, mode: OpenMode): OpenFile {
    this.#ensureAllowed('open', path)
    return super.open(path, mode)
  }

  override readFile(path: string, maxBytes: number): Buffer {
    this.#ensureAllowed('open', path)
    return super.readFile(path, maxBytes)
  }

  override list(dir: string): string[] {
    this.#ensureAllowed('list', dir)
    return super.list(dir)
  }

  override stat(path: string): FileStat | undefined {
    this.#ensureAllowed('examine', path, false)
    return super.stat(path)
  }

  override exists(path: string): boolean {
    return this.stat(path) !== undefined
  }
}

it.each([
  ['a partition directory', 'keyed-1', 'list'],
  ['the only segment', 'keyed-1/00000000000000000000.log', 'open'],
  ['a segment before others', 'orders-none-0/00000000000000000450.log', 'open'],
  ['an index', 'orders-none-0/00000000000000000450.index', 'open'],
  ['leader epochs', 'keyed-1/leader-epoch-checkpoint', 'open'],
  ['a topic id', 'keyed-1/partition.metadata', 'open'],
  ['recovery points', 'recovery-point-offset-checkpoint', 'open'],
  ['meta.properties', 'meta.properties', 'open'],
  ['the metadata log', '__cluster_metadata-0/00000000000000000000.log', 'open'],
])('%s that this user may not read is reported as that, and nothing else is', (_, name, action) => {
  const { findings } = verified([ROOT], { fileSystem: new DeniedFileSystem(name) })
  const file = join(ROOT, name)
  expect(findings.filter(({ severity }) => severity !== 'info')).toEqual([
    {
      code: 'N5-unreadable',
      severity: 'error',
      file,
      message: `cannot ${action} ${file}: permission denied (EACCES)`,
      hint: 'give it the same owner and permissions as the files beside it, or run this command as a user who may read it',
    },
  ])
})

test('commands over a log directory show the other partitions', async () => {
  const fs = new DeniedFileSystem('keyed-1')
  // It may have a log, and opening that says why it has no row.
  expect(new Source(fs, [ROOT]).partitions()).toHaveLength(17)
  expect(await checkedInfoOf(new Source(fs, [ROOT]))).toMatchObject({
    facts: { partitions: 17 },
    found: { fatal: 0, error: 1, warning: 0 },
  })
})

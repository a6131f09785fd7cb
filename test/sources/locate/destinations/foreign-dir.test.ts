import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { InvalidArgumentError } from '../../../../src/base/errors.ts'
import { refuseForeignDir } from '../../../../src/sources/locate/destinations/foreign-dir.ts'
import { diskFileSystem } from '../../../../src/storage/files/disk.ts'
import { temporaryDir } from '../../../support/dirs/temporary.ts'

test('a directory that would stop a broker is refused, wherever below the root it would begin', () => {
  const logDir = temporaryDir()
  writeFileSync(join(logDir, 'meta.properties'), 'version=1\ncluster.id=c\nnode.id=1\n')
  mkdirSync(join(logDir, 'orders-0'))
  const ask = (path: string) => () => {
    refuseForeignDir(diskFileSystem, path, '--backup-dir')
  }
  for (const path of [logDir, join(logDir, 'saved'), join(logDir, 'saved', 'deeper', 'still')]) {
    expect(ask(path), path).toThrow(InvalidArgumentError)
  }
  expect(ask(join(logDir, 'orders-0', 'kept'))).not.toThrow()
  expect(ask(join(temporaryDir(), 'anywhere'))).not.toThrow()
})

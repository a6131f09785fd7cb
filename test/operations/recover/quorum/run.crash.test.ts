import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import {
  METADATA_DIR_NAME,
  readMetadataLog,
} from '../../../../src/kafka/internal-topics/metadata/metadata-log.ts'
import { planRevival } from '../../../../src/operations/recover/quorum/plan.ts'
import { type QuorumRevival, reviveQuorum } from '../../../../src/operations/recover/quorum/run.ts'
import { backupsIn } from '../../../../src/sources/locate/partition/backup-manifests.ts'
import { restoreBackup } from '../../../../src/operations/repair/undo/run.ts'
import { Source } from '../../../../src/sources/locate/source.ts'
import { logFileName, replaceFile } from '../../../../src/storage/index.ts'
import { FaultFileSystem } from '../../../support/fault-file-system.ts'
import { filesOf, repairOptions } from '../../../support/dirs/repair-disk.ts'
import { threeNodes } from '../../../support/dirs/three-nodes.ts'
import { verified } from '../../../support/verified.ts'

const DIR = `/node-3/${METADATA_DIR_NAME}`
const OWN_FILES = /^\/node-3\/[^/]+\/[^/]+(?<!\.tmp)$/

/** The last segments and snapshots of two nodes. */
function disks(): FaultFileSystem {
  const [top, fs] = [threeNodes(), new FaultFileSystem()]
  for (const [node, start] of Object.entries({ 'node-1': 457, 'node-3': 375 })) {
    fs.makeDirectory(`/${node}/${METADATA_DIR_NAME}`)
    const names = readdirSync(join(top, node, METADATA_DIR_NAME)).filter(
      (name) => !(Number.parseInt(name) < start),
    )
    for (const file of ['meta.properties', ...names.map((name) => `${METADATA_DIR_NAME}/${name}`)])
      replaceFile(fs, `/${node}/${file}`, readFileSync(join(top, node, file)))
  }
  fs.syncDirectory('/')
  return fs
}

/** A copy without the locks, because their owner is this process, which lives on. */
function unlocked(crashed: FaultFileSystem): FaultFileSystem {
  const fs = crashed.processDeath()
  for (const lock of ['/node-3/.lock', `${DIR}/.lock`]) fs.remove(lock)
  return fs
}

function revive(fs: FaultFileSystem, from: string | undefined): QuorumRevival {
  const options = repairOptions(fs)
  const others = from === undefined ? undefined : new Source(fs, [from])
  return reviveQuorum(planRevival(new Source(fs, ['/node-3']), others, options), options)
}

it.each([undefined, '/node-1'])(
  'after a crash at any operation, a revival from %s is undone or repeated',
  (from) => {
    const fs = disks()
    const before = filesOf(fs, OWN_FILES)
    const crashes = new Map<string, { crashed: FaultFileSystem; when: string }>()
    fs.onOperation = (operation, seed, path) => {
      for (const crashed of [
        fs.processDeath(),
        fs.powerLoss({ data: 'subset', names: 'prefix', seed }),
      ]) {
        // Most operations change only temporary files and the inside of the backup.
        const state = [filesOf(crashed, OWN_FILES), filesOf(crashed, /manifest.json$|unfinished/)]
        crashes.set(JSON.stringify(state), { crashed, when: `${operation} of ${path}` })
      }
    }
    const { logEndOffset } = revive(fs, from)
    for (const { crashed, when } of crashes.values()) {
      const undone = unlocked(crashed)
      for (const { backupDir } of backupsIn(undone, DIR))
        restoreBackup(backupDir, repairOptions(undone))
      expect(filesOf(undone, OWN_FILES), when).toEqual(before)
      const repeated = unlocked(crashed)
      expect(revive(repeated, from).logEndOffset, when).toBe(logEndOffset)
      expect(readMetadataLog(repeated, '/node-3')?.voters, when).toEqual([3])
      expect(
        verified([DIR], { fileSystem: repeated }).findings.filter(
          ({ severity }) => severity !== 'info',
        ),
        when,
      ).toEqual([])
    }
  },
)

it('does not take a half replaced log for the best copy', () => {
  const fs = disks()
  let crashed = fs
  fs.onOperation = (operation, _, path) => {
    if (operation === 'rename' && path.includes(logFileName(534n))) crashed = unlocked(fs)
  }
  revive(fs, '/node-1')
  expect(() => revive(crashed, undefined)).toThrow('was interrupted')
})

import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { crc32c } from '../../../src/base/bytes/checksum.ts'
import Erase from '../../../src/commands/erase.ts'
import Recover from '../../../src/commands/recover.ts'
import Restore from '../../../src/commands/restore.ts'
import Verify from '../../../src/commands/verify.ts'
import { recover } from '../../../src/operations/library/recover.ts'
import {
  ATTRIBUTES_POSITION,
  CRC_POSITION,
  RECORDS_COUNT_POSITION,
} from '../../../src/records/layout.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { threeNodes } from '../../support/dirs/three-nodes.ts'
import {
  alter,
  flip,
  logBytes,
  logsOf,
  nth,
  removeSegment,
  storedBatches,
} from '../../support/dirs/written-replicas.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'

/** Nodes 1 and 2 are in sync, and node 3 is not. */
function replicasOf(name: string) {
  const disks = threeNodes()
  const [a = '', b = '', c = ''] = [1, 2, 3].map((id) => join(disks, `node-${id}`, name))
  return { disks, logDir: join(disks, 'node-1'), a, b, c }
}

const remove = (dir: string): void => rmSync(dir, { recursive: true })

async function exits(
  status: number,
  command: Parameters<typeof runCommand>[0],
  ...argv: string[]
): Promise<string> {
  const { exitStatus, output } = await runCommand(command, argv)
  expect(exitStatus, output).toBe(status)
  return output.replaceAll(/\s+/g, ' ')
}

const expectIntact = (path: string) => exits(0, Verify, path, '--fail-on', 'warning')

describe('a lost directory', () => {
  test('is rebuilt with its log directory, whatever its topic', async () => {
    const { disks, logDir } = replicasOf('')
    const names = ['audit-0', 'forked-0', 'orders-2', 'payments-0', 'profiles-0', 'reborn-0']
    for (const name of names) remove(join(logDir, name))
    const before = dirState(logDir)
    await exits(3, Recover, logDir, '--from', disks, '--dry-run')
    expect(dirState(logDir)).toEqual(before)
    await exits(0, Recover, logDir, '--from', disks)
    for (const name of names) {
      const twin = join(disks, 'node-2', name)
      for (const file of readdirSync(twin).filter((each) =>
        /(log|txnindex|metadata|checkpoint)$/.test(each),
      ))
        expect(
          readFileSync(join(logDir, name, file)).equals(readFileSync(join(twin, file))),
          `${name}/${file}`,
        ).toBe(true)
    }
    await expectIntact(logDir)
    await exits(0, Recover, logDir, '--from', disks, '--dry-run')
  })

  test('is rebuilt by the hint of verify, by its topic and after mkdir, and each is undone', async () => {
    const { disks, logDir, a, b } = replicasOf('quiet-0')
    const undo = async (): Promise<void> => {
      expect(logBytes(a).equals(logBytes(b))).toBe(true)
      await exits(
        0,
        Restore,
        join(a, readdirSync(a).find((name) => name.startsWith('kafkats-cut')) ?? ''),
      )
    }
    remove(a)
    const hint = /"kafkats recover ([^"]+)"/.exec(await exits(3, Verify, disks, '--topic', 'quiet'))
    await exits(0, Recover, ...shellWords(hint?.[1] ?? ''))
    await undo()
    expect(await recover(logDir, { topic: 'quiet', from: b })).toMatchObject([
      { logEndOffset: 300n },
    ])
    await undo()
    mkdirSync(a)
    const backup = join(temporaryDir(), 'copy')
    cpSync(b, backup, { recursive: true })
    await exits(0, Recover, a, '--from', backup)
    await undo()
    expect(readdirSync(a)).toEqual([])
  })

  test.each([
    ['orders-0', 'no source can supply offsets 300 to 499'],
    ['forked-0', 'no source can supply offsets 110 to 139'],
    ['reborn-0', 'has topic id'],
  ])('is not rebuilt from the outdated %s', async (name, text) => {
    const { a, c } = replicasOf(name)
    remove(a)
    expect(await exits(3, Recover, a, '--from', c)).toContain(text)
    expect(existsSync(a)).toBe(false)
  })

  test('gives status 3 if no source has it, unless its topic was deleted', async () => {
    const { disks, logDir, a } = replicasOf('late-0')
    const third = join(disks, 'node-3')
    for (const dir of [a, join(third, 'gone-0')]) remove(dir)
    expect(await exits(3, Recover, logDir, '--from', third)).toContain('no source has a copy')
    const results = await recover(third, {
      from: logDir,
      dryRun: true,
      brokerIsStopped: true,
      onError: () => undefined,
    })
    expect([results].flat().map(({ partition }) => partition)).not.toContain(join(third, 'gone-0'))
  })
})

test('a compacted segment comes from a replica that is compacted further or less', async () => {
  for (const isFurther of [true, false]) {
    const { a, b, c } = replicasOf('profiles-0')
    const [dir, twin] = isFurther ? [a, b] : [b, a]
    rmSync(nth(logsOf(dir), 0))
    await exits(3, Recover, dir, '--from', c)
    await exits(0, Recover, dir, '--from', twin)
    expect(logBytes(dir).equals(logBytes(twin))).toBe(true)
    expect(readFileSync(join(dir, '../cleaner-offset-checkpoint'), 'utf8')).toContain(
      'profiles 0 435',
    )
    await expectIntact(dir)
  }
})

test('erased records come back only from a stale replica that is named alone, with a note', async () => {
  const { a, b, c } = replicasOf('quiet-0')
  await exits(0, Erase, a, b, '--key', 'customer-3', '--no-backup')
  const left = logBytes(a)
  const loseSegment = (): void => removeSegment(nth(logsOf(a), 0))
  const expectErased = async (): Promise<void> => {
    await exits(0, Recover, a, '--from', c, '--from', b)
    expect(logBytes(a).equals(left)).toBe(true)
    await expectIntact(a)
  }
  loseSegment()
  await expectErased()
  // The stale replica supplies this one batch, from which nothing was erased.
  const whole = storedBatches(c)
  flip(
    nth(
      storedBatches(b).filter(({ size }, i) => size === whole[i]?.size),
      0,
    ),
  )
  loseSegment()
  await expectErased()
  remove(a)
  await expectErased()
  loseSegment()
  expect(await exits(0, Recover, a, '--from', c)).toContain('erased without it may be back')
})

test('a refilled segment rolls when its index is full', async () => {
  const { a, b } = replicasOf('payments-0')
  removeSegment(nth(logsOf(a), -1))
  await exits(0, Recover, a, '--from', b)
  expect(logBytes(a).equals(logBytes(b))).toBe(true)
  await expectIntact(a)
})

test('damage that the source has too gives status 3', async () => {
  const { a, b } = replicasOf('payments-0')
  for (const dir of [a, b]) {
    const first = nth(storedBatches(dir), 0)
    alter(first, (bytes) => {
      bytes.writeInt32BE(1000, RECORDS_COUNT_POSITION)
      bytes.writeUInt32BE(crc32c(bytes.subarray(ATTRIBUTES_POSITION, first.size)), CRC_POSITION)
    })
  }
  expect(await exits(3, Recover, a, '--from', b)).toContain('damage remains')
})

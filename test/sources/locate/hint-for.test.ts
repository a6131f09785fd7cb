import { relative } from 'node:path'
import { expect, it } from 'vitest'
import { CorruptBatchError } from '../../../src/base/errors.ts'
import { advice, kafkats } from '../../../src/base/text/advice.ts'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import Read from '../../../src/commands/read.ts'
import { finishHint, hintFor } from '../../../src/sources/hints.ts'
import { refillHint } from '../../../src/storage/index.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'

it.each([
  ['/data/a-0/0.log', advice`${kafkats('recover')} cuts it`, '"kafkats recover /data/a-0" cuts it'],
  ['/my data/a-0', advice`or ${kafkats('reindex')}`, `or "kafkats reindex '/my data/a-0'"`],
  [
    '/data/a-0/0.log',
    advice`copy it with ${kafkats('recover', { flags: ['--salvage', 'DIR'] })}`,
    'copy it with "kafkats recover /data/a-0 --salvage DIR"',
  ],
  [
    '/data/meta.properties',
    advice`${kafkats('reindex')} rebuilds it`,
    '"kafkats reindex /data" rebuilds it',
  ],
])('a command that names no directory gets that of %s', (file, hint, expected) => {
  expect(hintFor(file, hint)).toBe(expected)
})

it('a command keeps its own directory', () => {
  const hint = advice`${kafkats('recover', { dirs: ['/b-0'] })} repairs it`
  expect(hintFor('/data/a-0', hint)).toBe('"kafkats recover /b-0" repairs it')
})

it('text stays as it is, even if it looks like a command', () => {
  const hint = 'move the file "kafkats recover --from REPLICA" away'
  expect(hintFor('/data/a-0', { hint }, { replicas: () => ['b'], isInStore: () => true })).toBe(
    hint,
  )
})

it('the replicas go into the command, and not into its directory', () => {
  expect(
    hintFor('/--from REPLICA/a-0', advice`first ${refillHint()}`, { replicas: () => ['b', 'c d'] }),
  ).toContain(`first "kafkats recover '/--from REPLICA/a-0' --from b --from 'c d'"`)
})

it.each([
  ['reindex', true],
  ['verify', false],
] as const)('%s in an archive needs a disk first: %s', (name, needsDisk) => {
  const hint = hintFor('/d.tar/a-0', advice`${kafkats(name)}`, { isInStore: () => true })
  expect(hint.includes('unpack or download')).toBe(needsDisk)
})

it.each([
  [{}, 'take b'],
  [refillHint(), 'take b'],
  [{ hint: 'move /a --from REPLICA away' }, 'move /a --from REPLICA away; take b'],
])('the other replicas are named once: %#', (options, expected) => {
  const error = new CorruptBatchError('damaged', options)
  finishHint(error, { replicaHint: 'take b' })
  finishHint(error, { replicaHint: 'take b' })
  expect(error.hint).toBe(expected)
})

it("the other replicas do not replace the command's own hint", () => {
  const error = new CorruptBatchError('damaged', refillHint())
  finishHint(error, { replicaHint: 'take b', commandHint: 'skip it' })
  expect(error.hint).toBe('skip it; take b')
})

it('a program sees only the text of a hint', () => {
  const error = new CorruptBatchError('damaged', advice`run ${kafkats('verify')}`)
  expect(error.hint).toBe('run "kafkats verify"')
  expect(Object.keys(error)).not.toContain('hintParts')
})

it('a hint of read names the directory as it was typed', async () => {
  const dir = relative('.', `${FIXTURES}/damaged/flip-mid-segment/before/ledger-0`)
  expect((await runCommand(Read, [dir])).stderr).toContain(`"kafkats verify ${shellQuoted(dir)}"`)
})

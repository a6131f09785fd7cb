import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { bashCompletion } from '../../../src/cli/completion/bash.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const flag = (name: string, more: object = {}) => ({ name, type: 'option', ...more })
const SCRIPT = bashCompletion('kafkats', [
  {
    id: 'read',
    flags: { format: flag('format', { options: ['text', 'ndjson'] }), offset: flag('offset') },
  },
  { id: 'bench', flags: { compare: flag('compare') } },
  { id: 'bench:write', flags: { from: flag('from', { options: ['records', 'batches'] }) } },
  { id: 'completion:fish', flags: {} },
  { id: 'secret', hidden: true, flags: {} },
])

/** What bash offers for the last of the words. */
function offered(...words: string[]): string[] {
  const asked = `${SCRIPT}
COMP_WORDS=(kafkats "$@"); COMP_CWORD=$#
_kafkats
printf '%s\\n' "\${COMPREPLY[@]}"`
  const { stdout, stderr } = spawnSync('bash', ['-c', asked, 'bash', ...words], {
    encoding: 'utf8',
  })
  expect(stderr).toBe('')
  return stdout.split('\n').filter((line) => line !== '')
}

test('completes commands, those of a topic, flags and their values', () => {
  expect(offered('')).toEqual(['bench', 'completion', 'read'])
  expect(offered('re')).toEqual(['read'])
  expect(offered('bench', '')).toEqual(['write'])
  expect(offered('bench', '--')).toEqual(['--compare'])
  expect(offered('bench', 'write', '--f')).toEqual(['--from'])
  expect(offered('read', 'some/where', '--')).toEqual(['--format', '--offset'])
  expect(offered('read', '--format', '')).toEqual(['text', 'ndjson'])
  expect(offered('read', '--offset', '')).toEqual([])
})

test('leaves paths to bash, which completes them', () => {
  expect(offered('read', 'ord')).toEqual([])
  const dir = temporaryDir()
  mkdirSync(join(dir, 'orders-0'))
  writeFileSync(join(dir, 'completion'), SCRIPT)
  // -o default is what makes readline complete a path where the function offers nothing.
  const { stdout } = spawnSync('bash', ['-c', 'source ./completion; complete -p kafkats'], {
    cwd: dir,
    encoding: 'utf8',
  })
  expect(stdout).toMatch(/^complete (?=.*-o default).* -F _kafkats kafkats$/m)
})

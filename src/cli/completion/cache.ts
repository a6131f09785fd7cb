/**
 * Completions in the cache directory, at the paths where oclif's autocomplete plugin keeps them. The start files of shells
 * that were set up with `kafkats autocomplete` load them from there.
 */
import type { Config } from '@oclif/core'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { bashQuoted } from '../../base/text/shell-quoted.ts'
import { bashCompletion } from './bash.ts'
import { powershellCompletion, zshCompletion } from './oclif.ts'

export const CACHED_SHELLS = ['bash', 'zsh', 'powershell'] as const

type Shell = (typeof CACHED_SHELLS)[number]

function setupPath({ cacheDir, bin }: Config, shell: Shell): string {
  const name = shell === 'powershell' ? `functions/powershell/${bin}.ps1` : `${shell}_setup`
  return join(cacheDir, 'autocomplete', name)
}

export function writeCompletionCache(config: Config): void {
  const zshFunctions = join(config.cacheDir, 'autocomplete/functions/zsh')
  const zshSetup = `fpath=(${bashQuoted(zshFunctions)} $fpath)\nautoload -Uz compinit\ncompinit\n`
  for (const [path, text] of [
    [setupPath(config, 'bash'), bashCompletion(config.bin, config.commands)],
    [setupPath(config, 'zsh'), zshSetup],
    [join(zshFunctions, `_${config.bin}`), zshCompletion(config)],
    [setupPath(config, 'powershell'), powershellCompletion(config)],
  ] as const) {
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, text)
  }
}

/** The line for the start file of a shell that loads the cached completions. */
export function setupLine(config: Config, shell: Shell): string {
  const path = setupPath(config, shell)
  if (shell === 'powershell') return `. '${path.replaceAll("'", "''")}'`
  const quoted = bashQuoted(path)
  return `test -f ${quoted} && source ${quoted} # ${config.bin} autocomplete setup`
}

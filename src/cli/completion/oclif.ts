// Prints the completion scripts for zsh and PowerShell with the generators of oclif's autocomplete
// plugin. They are imported from its inner files, because the package exports only its commands,
// which write the scripts into a cache instead of printing them.
import PowerShellScript from '../../../node_modules/@oclif/plugin-autocomplete/lib/autocomplete/powershell.js'
import ZshScript from '../../../node_modules/@oclif/plugin-autocomplete/lib/autocomplete/zsh.js'
import type { Config } from '@oclif/core'

export function zshCompletion(config: Config): string {
  return new ZshScript(config).generate()
}

export function powershellCompletion(config: Config): string {
  return new PowerShellScript(config).generate()
}

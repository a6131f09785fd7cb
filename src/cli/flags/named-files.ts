import type { Interfaces } from '@oclif/core'

/**
 * Returns the input files that a command's flags name, so that the command can refuse to overwrite
 * them. A flag names a file if its `helpValue` is FILE.
 * @param values the parsed flags
 * @param flags the definitions of the flags
 * @param outputs the names of the flags whose files are written, which are left out
 */
export function filesOfFlags(
  values: Readonly<Record<string, unknown>>,
  flags: Interfaces.FlagInput,
  outputs: readonly string[],
): string[] {
  return Object.entries(flags)
    .filter(
      ([name, flag]) =>
        flag.type === 'option' && flag.helpValue === 'FILE' && !outputs.includes(name),
    )
    .map(([name]) => values[name])
    .filter((value) => typeof value === 'string')
}

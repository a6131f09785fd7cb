import type { Interfaces } from '@oclif/core'

/** The files that flags name, except the flags of `outputs`. */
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

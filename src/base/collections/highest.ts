/** The largest of some offsets or timestamps. Those that are undefined do not count. */
export function highest(first: bigint, ...others: readonly (bigint | undefined)[]): bigint {
  return others.reduce<bigint>((most, each = most) => (each > most ? each : most), first)
}

/** The smallest of some offsets or timestamps. Those that are undefined do not count. */
export function lowest(first: bigint, ...others: readonly (bigint | undefined)[]): bigint {
  return others.reduce<bigint>((least, each = least) => (each < least ? each : least), first)
}

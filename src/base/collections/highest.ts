/** Returns the largest of the offsets or timestamps, ignoring undefined arguments. */
export function highest(first: bigint, ...others: readonly (bigint | undefined)[]): bigint {
  return others.reduce<bigint>((most, each = most) => (each > most ? each : most), first)
}

/** Returns the smallest of the offsets or timestamps, ignoring undefined arguments. */
export function lowest(first: bigint, ...others: readonly (bigint | undefined)[]): bigint {
  return others.reduce<bigint>((least, each = least) => (each < least ? each : least), first)
}
